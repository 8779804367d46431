//! Reads the state and the events of one corosync process, for `status`, `watch`, `record` and
//! `agent`.
//!
//! No call of corosync returns the state of all nodes at once, and the membership may change
//! between two calls. [`query`] therefore reads the membership, then each node, and then the
//! membership again, and starts over if the two memberships differ. [`Connections`] also subscribes
//! to the events of votequorum, quorum and cmap, and converts them to the events of Quorate's log.

use std::collections::BTreeMap;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use quorate_client::raw::EventBuffer;
use quorate_client::votequorum::{Event, Info, InfoFlags, RingId};
use quorate_client::{
    Cmap, Endpoint, Error, NodeId, NodeState, Options, Quorum, TrackFlags, Value, VoteQuorum, Wait,
    quorum, wait,
};
use quorate_cluster::notification;
use quorate_scenario::log::{LogEvent, NodeView, OWN_FLAGS, View};

/// How long `record` and `watch` wait for a reply of corosync, unless `QUORATE_TIMEOUT_MS` is set.
/// Without a timeout, a stopped daemon would block the command.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the options for connections to the local corosync, or to the simulated node on which
/// this command runs.
pub(crate) fn options() -> anyhow::Result<Options> {
    let mut options = Options::from_environment()?;
    options.timeout.get_or_insert(TIMEOUT);
    options.endpoint =
        Endpoint::with_run_dir(quorate_spawn::environment::own_run_dir().map(Into::into));
    Ok(options)
}

pub(crate) fn connection_error(error: &Error, options: &Options) -> String {
    if !matches!(error, Error::Ipc(cause) if cause.is_unreachable()) {
        return format!("corosync: {error}");
    }
    match Cmap::connect(options).and_then(|cmap| cmap.get("quorum.provider")) {
        Ok(None) => "corosync runs without a quorum provider, so it counts no votes; set \
            'provider: corosync_votequorum' in the section quorum of corosync.conf, and restart corosync"
            .to_owned(),
        _ => format!("corosync: {error}; is corosync running?"),
    }
}

/// The connection number in the field `client` of each recorded votequorum notification. The log of
/// a simulated cluster uses that field to tell the receiving connections apart. Here only one
/// connection tracks changes, so the number is fixed.
const CLIENT: u64 = 1;

/// The maximum number of attempts to read the state of all nodes without a membership change in
/// between.
const MAX_ATTEMPTS: usize = 100;

/// The connections on which `quorate record` and `quorate watch` receive the events of one
/// corosync, and query its state.
pub(crate) struct Connections {
    events: VoteQuorum,
    /// The connection for queries. corosync sends part of the answer to a query as notifications,
    /// and a separate connection keeps those out of the recorded events.
    queries: VoteQuorum,
    quorum: Quorum,
    cmap: Cmap,
    buffer: EventBuffer,
}

impl Connections {
    /// Connects to corosync, and returns the connections and the id of the local node.
    pub(crate) fn connect(options: &Options) -> Result<(Self, NodeId), Error> {
        let connections = Self {
            queries: VoteQuorum::connect(options)?,
            events: VoteQuorum::connect(options)?,
            quorum: Quorum::connect(options)?,
            cmap: Cmap::connect(options)?,
            buffer: EventBuffer::new(),
        };
        // In this request, node 0 means the local node.
        let node = connections.queries.info(0)?.node;
        Ok((connections, node))
    }

    /// Subscribes to changes, and returns a log event with the present cmap keys of `SECTIONS`.
    pub(crate) fn track(&self) -> Result<LogEvent, Error> {
        // Subscribe before reading the keys, so that no change is missed in between.
        for section in SECTIONS {
            self.cmap.track(section)?;
        }
        self.cmap.track("config.")?;
        let mut keys = BTreeMap::new();
        for section in SECTIONS {
            for key in self.cmap.keys(section)? {
                if !is_recorded(&key) {
                    continue;
                }
                let value = self.cmap.get(&key)?.as_ref().and_then(value_text);
                keys.extend(value.map(|value| (key, value)));
            }
        }
        self.events.track(TrackFlags::CHANGES)?;
        self.quorum.track(TrackFlags::CHANGES)?;
        Ok(LogEvent::Configured { keys })
    }

    /// Asks corosync for the membership and the votes of all nodes, in the form in which a
    /// recording stores them.
    pub(crate) fn view(&self) -> Result<View, Error> {
        Ok(query(&self.queries)?.view)
    }

    /// Lends out the connections for queries, such as a snapshot of `quorate watch`. Such queries
    /// add nothing to the events that `next_event` returns.
    pub(crate) fn sessions(&self) -> (&VoteQuorum, &Cmap) {
        (&self.queries, &self.cmap)
    }

    /// Returns the next change that corosync has reported, as an event for the log, or `None` if
    /// there is none. Does not block.
    pub(crate) fn next_event(&mut self) -> Result<Option<LogEvent>, Error> {
        loop {
            if let Some(change) = self.cmap.queued_events().next().transpose()? {
                let key = change.key;
                if is_recorded(&key) || key.starts_with("config.") {
                    let value = change.new.as_ref().and_then(value_text);
                    return Ok(Some(LogEvent::Key { key, value }));
                }
                continue;
            }
            if let Some(event) = self.events.next_event(&mut self.buffer)? {
                return Ok(Some(LogEvent::Notification {
                    client: CLIENT,
                    notification: notification(&event),
                }));
            }
            if let Some(event) = self.quorum.queued_events().next().transpose()? {
                return Ok(Some(LogEvent::ServiceEvent {
                    service: "quorum".to_owned(),
                    notification: quorum_event(&event),
                }));
            }
            return Ok(None);
        }
    }

    /// Blocks until corosync sends an event, the signalfd `signals` has a pending signal, or the
    /// time `limit` has passed.
    pub(crate) fn wait(&self, signals: BorrowedFd<'_>, limit: Duration) -> Result<(), Error> {
        let [a, b] = self.events.descriptors();
        let [c, d] = self.quorum.descriptors();
        let [e, f] = self.cmap.descriptors();
        wait::readable([a, b, c, d, e, f, signals], Some(limit))?;
        Ok(())
    }
}

/// What votequorum on one node says about the cluster, read without a membership change in between.
pub(crate) struct QuorumState {
    /// The result of `votequorum_getinfo` for the local node.
    pub(crate) local: Info,
    pub(crate) ring: RingId,
    /// The members, the totals of votes, and the state of each known node.
    pub(crate) view: View,
}

pub(crate) fn query(votequorum: &VoteQuorum) -> Result<QuorumState, Error> {
    let mut before = Membership::query(votequorum)?;
    for _ in 0..MAX_ATTEMPTS {
        // In this request, node 0 means the local node.
        let local = votequorum.info(0)?;
        // Leave out node 0, which stands for the quorum device in the list.
        let known = before.nodes.iter().filter(|(id, _)| *id != 0);
        let nodes = known.map(|&(id, state)| {
            let info = votequorum.info(id)?;
            Ok(NodeView {
                id,
                state,
                votes: info.votes,
                expected: info.expected_votes,
                // The remaining bits describe this node's quorum device.
                device: info.flags.0 & !OWN_FLAGS,
            })
        });
        let nodes = nodes.collect::<Result<_, Error>>()?;
        let after = Membership::query(votequorum)?;
        let quorate = local.flags.contains(InfoFlags::QUORATE);
        if before == after && quorate == after.quorate {
            let view = View {
                ring: after.ring.to_string(),
                members: after.members,
                quorate,
                votes: local.total_votes,
                expected: local.expected_votes,
                highest_expected: local.highest_expected,
                quorum: local.quorum,
                flags: local.flags.0 & OWN_FLAGS,
                nodes,
            };
            let ring = after.ring;
            return Ok(QuorumState { local, ring, view });
        }
        before = after;
    }
    Err(Error::Argument(
        "the membership changes faster than it can be read",
    ))
}

/// What votequorum's notifications NODELIST and QUORUM report. The lists are sorted, so that
/// `query` can compare two memberships.
#[derive(Default, PartialEq)]
struct Membership {
    ring: RingId,
    members: Vec<u32>,
    quorate: bool,
    /// The id of each node that votequorum knows, with its state as a numeric code, such as
    /// `NODESTATE_MEMBER`.
    nodes: Vec<(u32, u32)>,
}

impl Membership {
    /// Asks votequorum to send its NODELIST and QUORUM notifications now, and blocks until they
    /// have arrived.
    fn query(votequorum: &VoteQuorum) -> Result<Self, Error> {
        votequorum.track(TrackFlags::CURRENT)?;
        let mut membership = Self::default();
        let mut has_node_list = false;
        let mut has_quorum = false;
        loop {
            for event in votequorum.queued_events() {
                match event? {
                    Event::NodeList { ring, members } => {
                        membership.ring = ring;
                        membership.members = sorted(members.iter().map(|node| node.0));
                        has_node_list = true;
                    }
                    Event::Quorum { quorate, nodes } => {
                        let code = |(node, state): &(NodeId, NodeState)| (node.0, state.code());
                        membership.quorate = quorate;
                        membership.nodes = sorted(nodes.iter().map(code));
                        has_quorum = true;
                    }
                    _ => {}
                }
            }
            if has_node_list && has_quorum {
                return Ok(membership);
            }
            while votequorum.wait(None)? == Wait::Nothing {}
        }
    }
}

fn sorted<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items: Vec<T> = items.collect();
    items.sort_unstable();
    items
}

/// Formats an event of the quorum service as a line for the log.
fn quorum_event(event: &quorum::Event) -> String {
    let list = |nodes: &[NodeId]| String::from_iter(nodes.iter().map(|node| format!(" {node}")));
    match event {
        quorum::Event::NodeList {
            ring,
            members,
            joined,
            left,
        } => {
            let [members, joined, left] = [members, joined, left].map(|nodes| list(nodes));
            format!("nodelist {ring}:{members}; joined{joined}; left{left}")
        }
        quorum::Event::Quorum {
            quorate,
            ring,
            members,
        } => format!(
            "quorum {} ring {ring}:{}",
            u8::from(*quorate),
            list(members)
        ),
    }
}

/// The prefixes of the cmap keys that are recorded from the start. Each is a section of
/// corosync.conf. Of the keys under `config.`, only changes are recorded.
const SECTIONS: [&str; 3] = ["totem.", "quorum.", "nodelist."];

/// Returns whether a cmap key belongs in a recording. The secret `totem.key` does not, nor does
/// `nodelist.local_node_pos`, which corosync derives.
fn is_recorded(key: &str) -> bool {
    let derived = ["totem.key", "nodelist.local_node_pos"].contains(&key);
    !derived && SECTIONS.iter().any(|section| key.starts_with(section))
}

/// Formats a cmap value as corosync.conf would have it. Returns `None` for binary and unknown
/// types, which never occur in that file.
fn value_text(value: &Value) -> Option<String> {
    let is_text = !matches!(value, Value::Binary(_) | Value::Other(..));
    is_text.then(|| value.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn is_recorded_excludes_secret_and_derived_keys() {
        for (key, expected) in [
            ("totem.token", true),
            ("nodelist.node.0.nodeid", true),
            ("quorum.expected_votes", true),
            ("totem.key", false),
            ("nodelist.local_node_pos", false),
            ("runtime.votequorum.ev_barrier", false),
        ] {
            assert_eq!(is_recorded(key), expected, "{key}");
        }
        assert_eq!(value_text(&Value::I32(-7)).as_deref(), Some("-7"));
        assert_eq!(value_text(&Value::Binary(vec![1])), None);
    }
}
