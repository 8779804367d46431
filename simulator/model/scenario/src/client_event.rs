//! Events that clients receive: the callbacks of all services and their arguments.

use std::collections::BTreeMap;
use std::fmt;

use quorate_engine::NodeId;
use quorate_ipc::Service;

use crate::api::{Argument, SERVICES, api};
use crate::log::Epoch;

/// The name under which libncssdk stands beside corosync's services.
pub const NCSSDK: &str = "ncssdk";

/// The name of an event, and the names of its arguments.
type Signature = (&'static str, &'static [&'static str]);

const EPOCH: Signature = ("epoch", &["epoch", "members", "failed", "master"]);

/// An event of a service, as its callback receives it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientEvent {
    /// The name of the service, or [`NCSSDK`].
    pub service: &'static str,
    /// The callback: its name in C without the service's, `_fn` and `_notify`.
    pub name: &'static str,
    /// The callback's arguments by name; contexts and process ids are left out.
    pub arguments: Vec<(&'static str, Argument)>,
}

/// An event sent to a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Delivered {
    /// The client's node.
    pub node: NodeId,
    /// The event.
    pub event: ClientEvent,
    /// The number of steps that had begun when the client read the event. `None` until it does.
    pub read_in: Option<usize>,
    /// What happens when the client reads the event.
    pub handling: Handling,
}

/// What a client's library does with an event that it reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Handling {
    /// The library runs the program's callback.
    Callback,
    /// The library drops the event, because the program's callback is NULL.
    NullCallback,
    /// The library drops the event, because the program has deleted its tracker.
    DeletedTracker,
    /// The event is a part of a long message, whose callback runs with the last part.
    Fragment,
    /// The library does not say which callbacks the program has.
    Unknown,
}

/// How far the programs of a node have got with a service.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Usage {
    /// All their connections have ended.
    Closed,
    /// They are connected, and have not asked for events.
    Connected,
    /// They have asked only for the current state, with `CS_TRACK_CURRENT`.
    AskedOnce,
    /// They receive events.
    Subscribed,
}

/// Events and connections of all clients.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientTrace {
    /// The events, in the order in which they were sent.
    pub events: Vec<Delivered>,
    /// The services that clients have ever connected to, by node and name.
    pub services: BTreeMap<(NodeId, &'static str), Usage>,
}

/// The name of each source of events, and its events.
pub(crate) fn sources() -> impl Iterator<Item = (&'static str, &'static [Signature])> {
    let services = SERVICES.map(|service| (service.name(), api(service).events));
    services.into_iter().chain([(NCSSDK, [EPOCH].as_slice())])
}

/// The events of a service, or of all services.
fn events(service: Option<&str>) -> impl Iterator<Item = &'static Signature> {
    let chosen = sources().filter(move |(name, _)| service.is_none_or(|service| service == *name));
    chosen.flat_map(|(_, events)| events)
}

/// The names of an event's arguments; of every service that has the event, if none is given.
pub(crate) fn arguments_of(service: Option<&str>, event: &str) -> Option<Vec<&'static str>> {
    let matching = events(service).filter(|(name, _)| *name == event);
    let arguments = Vec::from_iter(matching.flat_map(|(_, arguments)| *arguments).copied());
    // Every event has an argument.
    (!arguments.is_empty()).then_some(arguments)
}

/// The names of a service's events; of all services' events, if none is given.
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
    /// Decodes a message to a client; `None` if it is not an event.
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

    /// The event with the length of a program's message in place of its text, which may be long and
    /// vary between runs.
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

/// `votequorum quorum quorate true, members 1 2, nodes 1 2 3`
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
