//! Records the events that corosync sends to client programs, and what becomes of each event.
//!
//! A scenario can expect that a program has received an event, or has run the callback for it. The
//! simulated daemon therefore decodes what it sends into [`ClientEvent`]s, and collects them in a
//! [`ClientTrace`]. An [`EventExpectation`](crate::EventExpectation) is compared with that trace.

use std::collections::BTreeMap;
use std::fmt;

use quorate_engine::NodeId;
use quorate_ipc::Service;

use crate::api::{Argument, SERVICES, api};
use crate::log::Epoch;

/// The value of a scenario's key `service` that selects libncssdk (Novell's Cluster Services SDK),
/// which scenarios treat as one of corosync's services.
pub const NCSSDK: &str = "ncssdk";

/// The name of a callback, such as `confchg`, and the names of its arguments.
type Signature = (&'static str, &'static [&'static str]);

/// The only callback of libncssdk. It reports a new membership, which the SDK calls an epoch.
const EPOCH: Signature = ("epoch", &["epoch", "members", "failed", "master"]);

/// An event that a service sends to a client, described as the C callback that it causes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientEvent {
    /// The name of the service, or [`NCSSDK`].
    pub service: &'static str,
    /// The callback's name, shortened from its name in C: `cpg_deliver_fn` is `deliver`.
    pub name: &'static str,
    /// The callback's arguments, apart from contexts and process ids.
    pub arguments: Vec<(&'static str, Argument)>,
}

/// An event that was sent to a client program, and whether the program has read it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Delivered {
    pub node: NodeId,
    pub event: ClientEvent,
    /// The number of the step during which the client has read the event, counted from 1. It is 0
    /// before the first step, and `None` while the event is unread.
    pub read_in: Option<usize>,
    pub handling: Handling,
}

/// What a client's library does with an event that it reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Handling {
    Callback,
    /// The library drops the event, because the program's callback is NULL.
    NullCallback,
    /// The library drops a cmap event, because the program has called `cmap_track_delete`.
    DeletedTracker,
    /// The event is a fragment of a long cpg message. The callback runs only for the last fragment.
    Fragment,
    /// A callback may or may not run, because the library does not report which callbacks the
    /// program has set. Only Quorate's C libraries report that.
    Unknown,
}

/// How far the programs on a node use a service, ordered from the least use to the most. A failure
/// message uses this to explain why an expected callback has not run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Usage {
    /// All connections to the service have ended.
    Closed,
    /// A program is connected to the service, but is not subscribed to its events.
    Connected,
    /// A program has requested a single event with the current state (`CS_TRACK_CURRENT`), and has
    /// not subscribed to later changes.
    AskedOnce,
    Subscribed,
}

/// The events that corosync has sent to the programs in one run, and the services that these
/// programs have connected to.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientTrace {
    /// The events, in the order in which they were sent.
    pub events: Vec<Delivered>,
    /// The usage by node and name of the service. A service to which no program on the node has
    /// ever connected has no entry.
    pub services: BTreeMap<(NodeId, &'static str), Usage>,
}

/// Returns corosync's services and libncssdk, each with the events that it can send.
pub(crate) fn sources() -> impl Iterator<Item = (&'static str, &'static [Signature])> {
    let services = SERVICES.map(|service| (service.name(), api(service).events));
    services.into_iter().chain([(NCSSDK, [EPOCH].as_slice())])
}

/// Lists the events that a service such as `cpg` can send, or with `None` those of all services.
fn events(service: Option<&str>) -> impl Iterator<Item = &'static Signature> {
    let chosen = sources().filter(move |(name, _)| service.is_none_or(|service| service == *name));
    chosen.flat_map(|(_, events)| events)
}

/// Returns the argument names of `event`, such as `confchg`, or `None` if there is no such event.
/// Without a `service`, the result covers every service that has an event of this name.
pub(crate) fn arguments_of(service: Option<&str>, event: &str) -> Option<Vec<&'static str>> {
    let matching = events(service).filter(|(name, _)| *name == event);
    let arguments = Vec::from_iter(matching.flat_map(|(_, arguments)| *arguments).copied());
    // Every event has at least one argument, so an empty list means an unknown event.
    (!arguments.is_empty()).then_some(arguments)
}

/// Returns the names of the events that a service can send, or with `None` the distinct names of
/// all services' events.
#[must_use]
pub fn events_of(service: Option<&str>) -> Vec<&'static str> {
    let mut names = Vec::new();
    for (name, _) in events(service) {
        if !names.contains(name) {
            names.push(*name);
        }
    }
    names
}

impl ClientEvent {
    /// Decodes a message that a service sends to a client. Returns `None` if the message is not an
    /// event.
    #[must_use]
    pub fn decode(service: Service, bytes: &[u8]) -> Option<Self> {
        let api = api(service);
        let (name, arguments) = (api.decode_event)(bytes)?;
        let (_, names) = api.events.iter().find(|(other, _)| *other == name)?;
        Some(ClientEvent {
            service: service.name(),
            name,
            arguments: names.iter().copied().zip(arguments).collect(),
        })
    }

    /// Formats the event for the log. A cpg message is replaced by its size, because its text may
    /// be long and may vary between runs.
    #[must_use]
    pub fn log_text(mut self) -> String {
        for argument in &mut self.arguments {
            if let (_, Argument::Message(_, size)) = *argument {
                *argument = ("bytes", Argument::Number(size as u64));
            }
        }
        self.to_string()
    }
}

impl From<&Epoch> for ClientEvent {
    fn from(epoch: &Epoch) -> Self {
        let (name, names) = EPOCH;
        let values = [
            Argument::Number(epoch.epoch.into()),
            Argument::Nodes(epoch.members.clone()),
            Argument::Nodes(epoch.failed.clone()),
            Argument::Number(epoch.master.into()),
        ];
        Self {
            service: NCSSDK,
            name,
            arguments: names.iter().copied().zip(values).collect(),
        }
    }
}

/// Formats an event like `votequorum quorum quorate true, members 1 2, nodes 1 2 3`.
impl fmt::Display for ClientEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arguments = self.arguments.iter();
        let arguments = Vec::from_iter(arguments.map(|(name, value)| format!("{name} {value}")));
        write!(f, "{} {} {}", self.service, self.name, arguments.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::{cpg, quorum, votequorum};

    #[test]
    fn client_event_decodes_arguments_of_each_service() {
        let ring = votequorum::RingId { nodeid: 1, seq: 16 };
        let address = |node| cpg::Address::new(node, 77, 1);
        for (service, bytes, expected) in [
            (
                Service::VoteQuorum,
                votequorum::Event::NodeList {
                    context: 9,
                    ring,
                    members: &mut [1, 3],
                }
                .encode(),
                "votequorum nodelist ring \"1.10\", members 1 3",
            ),
            (
                Service::Quorum,
                quorum::Event::Quorum {
                    quorate: true,
                    ring,
                    members: &[2],
                }
                .encode(),
                "quorum quorum quorate true, members 2, ring \"1.10\"",
            ),
            (
                Service::Cpg,
                cpg::Event::Confchg {
                    group: b"g",
                    members: &[address(1), address(2)],
                    left: &[],
                    joined: &[address(2)],
                }
                .encode(),
                "cpg confchg group \"g\", members 1 2, joined 2, left none",
            ),
            (
                Service::Cpg,
                cpg::Event::Deliver {
                    group: b"g",
                    nodeid: 2,
                    pid: 5,
                    data: b"hi\0",
                }
                .encode(),
                "cpg deliver group \"g\", from 2, message \"hi\"",
            ),
        ] {
            let event = ClientEvent::decode(service, &bytes).unwrap();
            assert_eq!(event.to_string(), expected);
            let known = arguments_of(Some(service.name()), event.name).unwrap();
            let mut names = event.arguments.iter().map(|(name, _)| *name);
            assert!(names.all(|name| known.contains(&name)), "{expected}");
        }
        assert_eq!(ClientEvent::decode(Service::Cmap, &[0; 24]), None);
        assert_eq!(arguments_of(Some("cfg"), "quorum"), None);
        assert_eq!(arguments_of(None, "shutdown"), Some(vec!["flags"]));
    }
}
