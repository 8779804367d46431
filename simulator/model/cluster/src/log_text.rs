//! Formats votequorum's messages, requests, replies and notifications as short texts for the log.
//!
//! Recordings of real nodes contain notifications in the same form, so this module also parses
//! those texts for a replay.

use quorate_engine::{LogLevel, Message, NodeFlags, NodeId, Reconfigure, Reply, Request, Timer};
use quorate_proto::votequorum::Event;

use quorate_scenario::log::Spaced;

fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns the log's text for a message between the votequorum services of a ring.
pub(crate) fn message(message: &Message) -> String {
    match message {
        Message::NodeInfo {
            node: NodeId::QDEVICE,
            votes,
            ..
        } => format!("qdevice votes {votes}"),
        Message::NodeInfo {
            votes,
            expected_votes,
            flags: NodeFlags(flags),
            ..
        } => format!("nodeinfo votes {votes} expected {expected_votes} flags {flags}"),
        Message::Reconfigure(Reconfigure::ExpectedVotes(votes)) => {
            format!("set expected votes {votes}")
        }
        Message::Reconfigure(Reconfigure::NodeVotes { node, votes }) => {
            format!("set votes of {node} to {votes}")
        }
        Message::Reconfigure(Reconfigure::CancelWaitForAll { .. }) => {
            "cancel wait_for_all".to_owned()
        }
        Message::QdeviceRegister { name } => format!("qdevice register {}", lossy(name)),
        Message::QdeviceUnregister { name } => {
            format!("qdevice unregister {}", lossy(name))
        }
        Message::QdeviceRename { old, new } => {
            format!("qdevice rename {} to {}", lossy(old), lossy(new))
        }
        Message::ExtraInfo { data, .. } => format!("extra info, {} bytes", data.len()),
    }
}

/// Returns the log's text for a client's request to votequorum.
pub(crate) fn request(request: &Request) -> String {
    match request {
        Request::GetInfo { node } => format!("getinfo {node}"),
        Request::SetExpected { expected_votes } => format!("setexpected {expected_votes}"),
        Request::SetVotes { node, votes } => format!("setvotes {node} {votes}"),
        Request::TrackStart { flags, .. } => format!("trackstart {flags}"),
        Request::TrackStop => "trackstop".to_owned(),
        Request::QdeviceRegister { name } => format!("qdevice_register {}", lossy(name)),
        Request::QdeviceUnregister { name } => {
            format!("qdevice_unregister {}", lossy(name))
        }
        Request::QdeviceUpdate { old, new } => {
            format!("qdevice_update {} {}", lossy(old), lossy(new))
        }
        Request::QdevicePoll {
            cast_vote, ring, ..
        } => format!("qdevice_poll {} ring {ring}", u8::from(*cast_vote)),
        Request::QdeviceMasterWins { allow, .. } => {
            format!("qdevice_master_wins {}", u8::from(*allow))
        }
        Request::SetExtraInfo { data } => format!("set_qdevice_extra_info, {} bytes", data.len()),
        Request::GetExtraInfo { node } => format!("get_qdevice_extra_info {node}"),
    }
}

/// Returns the log's text for a reply of votequorum.
pub(crate) fn reply(reply: &Reply) -> String {
    match reply {
        Reply::Status(status) | Reply::Info(Err(status)) | Reply::ExtraInfo(Err(status)) => {
            status.to_string()
        }
        Reply::Info(Ok(info)) => format!(
            "node {} state {} votes {} expected {} highest {} total {} quorum {} flags {}",
            info.node,
            info.state.code(),
            info.votes,
            info.expected_votes,
            info.highest_expected,
            info.total_votes,
            info.quorum,
            info.flags
        ),
        Reply::ExtraInfo(Ok(data)) => format!("{} bytes", data.len()),
    }
}

/// Returns the log's text for a notification of votequorum.
///
/// The four forms are `nodelist 1.10: 1 2 3`, `quorum 1: 2/1 3/2` (each node with its state),
/// `expected 4` and `extra info of 2, 17 bytes`.
#[must_use]
pub fn notification(event: &Event<'_>) -> String {
    match event {
        Event::NodeList { ring, members, .. } => {
            format!(
                "nodelist {}.{:x}: {}",
                ring.nodeid,
                ring.seq,
                Spaced(members)
            )
        }
        Event::Quorum { quorate, nodes, .. } => {
            let nodes = nodes.iter();
            let nodes = nodes.map(|node| format!(" {}/{}", node.nodeid, node.state));
            format!(
                "quorum {}:{}",
                u8::from(*quorate != 0),
                nodes.collect::<String>()
            )
        }
        Event::ExpectedVotes { expected_votes, .. } => format!("expected {expected_votes}"),
        Event::ExtraInfo { nodeid, info, .. } => {
            format!("extra info of {nodeid}, {} bytes", info.len())
        }
    }
}

/// A notification of votequorum, as far as it can be recovered from its text in a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ParsedNotification {
    /// The node has entered the ring with this sequence number and these members.
    NodeList { seq: u64, members: Vec<u32> },
    /// The node has decided on quorum. `nodes` contains the id and the state of each known node.
    Quorum {
        quorate: bool,
        nodes: Vec<(u32, u32)>,
    },
    /// The expected votes have changed to this number.
    ExpectedVotes(u32),
    /// The extra information of some node's quorum device has changed.
    ExtraInfo,
}

/// Parses the hexadecimal sequence number from the text of a ring id: 16 for `1.10`.
pub(crate) fn ring_number(ring: &str) -> Option<u64> {
    u64::from_str_radix(ring.split_once('.')?.1, 16).ok()
}

/// Parses the text that [`notification`] writes. Returns `None` for any other text.
pub(crate) fn parse_notification(text: &str) -> Option<ParsedNotification> {
    if let Some(votes) = text.strip_prefix("expected ") {
        return votes.parse().ok().map(ParsedNotification::ExpectedVotes);
    }
    if text.starts_with("extra info of ") {
        return Some(ParsedNotification::ExtraInfo);
    }
    let (head, list) = text.split_once(':')?;
    let words = list.split_whitespace();
    if let Some(ring) = head.strip_prefix("nodelist ") {
        let seq = ring_number(ring)?;
        let members = words.map(|node| node.parse().ok()).collect::<Option<_>>()?;
        return Some(ParsedNotification::NodeList { seq, members });
    }
    let quorate = match head.strip_prefix("quorum ")? {
        "0" => false,
        "1" => true,
        _ => return None,
    };
    let entry = |word: &str| {
        let (node, state) = word.split_once('/')?;
        Some((node.parse().ok()?, state.parse().ok()?))
    };
    let nodes = words.map(entry).collect::<Option<_>>()?;
    Some(ParsedNotification::Quorum { quorate, nodes })
}

pub(crate) const fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::LastManStanding => "last_man_standing",
        Timer::Qdevice => "qdevice",
    }
}

pub(crate) const fn level(level: LogLevel) -> &'static str {
    match level {
        LogLevel::Info => "info",
        LogLevel::Notice => "notice",
        LogLevel::Warning => "warning",
        LogLevel::Error => "error",
        LogLevel::Critical => "critical",
    }
}
