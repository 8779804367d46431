//! Puts votequorum's events, requests and replies into words.
//!
//! The log stores them in a short form with numeric states and flags, such as `quorum 0: 2/2 1/1`.
//! That form is a stable format, so the page translates it, in this case to `a quorum event: not
//! quorate; member: node 1; dead: node 2`. A function here returns `None` for a text that it does
//! not recognize, and the page then shows the text as it is.

use quorate_scenario::log::LogEvent;

use crate::text::plural;
use crate::timeline::names;

/// The value of each `VOTEQUORUM_NODESTATE_*` constant, with its meaning.
const STATES: [(&str, &str); 3] = [("1", "member"), ("2", "dead"), ("3", "leaving")];

/// The meanings of the `VOTEQUORUM_INFO_*` flags, from the lowest bit up.
const INFO_FLAGS: [&str; 11] = [
    "two_node",
    "quorate",
    "wait_for_all",
    "last_man_standing",
    "auto_tie_breaker",
    "allow_downscale",
    "device registered",
    "device alive",
    "device votes",
    "device's master wins",
    "device has extra information",
];

/// The meanings of the flags in votequorum's `nodeinfo` message, from the lowest bit up.
const NODE_FLAGS: [&str; 9] = [
    "quorate",
    "leaving",
    "waiting for all",
    "just started",
    "device registered",
    "device alive",
    "device votes",
    "device's master wins",
    "device has extra information",
];

/// The names of the flags of `votequorum_trackstart` and `quorum_trackstart`, from the lowest bit
/// up.
const TRACK_FLAGS: [&str; 3] = [
    "CS_TRACK_CURRENT",
    "CS_TRACK_CHANGES",
    "CS_TRACK_CHANGES_ONLY",
];

/// Returns the page's text for any event, with short forms such as `getinfo 2` written out. Events
/// of neither votequorum nor the quorum service keep their logged text.
pub(super) fn describe(event: &LogEvent) -> String {
    let sentence = match event {
        LogEvent::Notification {
            client,
            notification: text,
        } => notification(text).map(|it| format!("client {client} receives {it}")),
        LogEvent::ServiceEvent {
            service,
            notification: text,
        } => notification(text).map(|it| format!("{service} reports {it}")),
        LogEvent::Request {
            client,
            request: text,
        } => request(text).map(|it| format!("client {client} calls {it}")),
        LogEvent::Reply { client, reply } => {
            node_info(reply).map(|it| format!("client {client} receives the reply: {it}"))
        }
        LogEvent::Multicast { message } => multicast(message),
        _ => None,
    };
    sentence.unwrap_or_else(|| event.to_string())
}

fn words(text: &str) -> Vec<&str> {
    text.split(' ').collect()
}

/// Spells out a notification about quorum, the node list or the expected votes.
fn notification(text: &str) -> Option<String> {
    Some(match &words(text)[..] {
        ["quorum", "1:", nodes @ ..] => format!("a quorum event: quorate{}", by_state(nodes)?),
        ["quorum", "0:", nodes @ ..] => format!("a quorum event: not quorate{}", by_state(nodes)?),
        ["quorum", "quorum", "quorate", "true,", rest @ ..] => {
            format!("a quorum event: quorate; {}", rest.join(" "))
        }
        ["quorum", "quorum", "quorate", "false,", rest @ ..] => {
            format!("a quorum event: not quorate; {}", rest.join(" "))
        }
        ["nodelist", ring, members @ ..] => format!(
            "the members of ring {ring} {}",
            node_list(members.iter().copied())?
        ),
        ["expected", votes] => format!("new expected votes: {votes}"),
        _ => return None,
    })
}

/// Groups pairs of a node id and a state by the state: turns `2/2 3/2 1/1` into `; member: node 1;
/// dead: nodes 2 3`. The id 0 stands for the quorum device.
fn by_state(nodes: &[&str]) -> Option<String> {
    let mut text = String::new();
    let pairs = nodes.iter().filter_map(|node| node.split_once('/'));
    for (code, state) in STATES {
        let in_state = pairs.clone().filter(|&(id, own)| own == code && id != "0");
        let ids = Vec::from_iter(in_state.map(|(id, _)| id));
        if !ids.is_empty() {
            text += &format!("; {state}: {}", node_list(ids.into_iter())?);
        }
    }
    if nodes.iter().any(|node| node.starts_with("0/")) {
        text += "; with a quorum device";
    }
    Some(text)
}

fn node_list<'a>(ids: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut ids: Vec<u32> = ids.map(|id| id.parse().ok()).collect::<Option<_>>()?;
    ids.sort_unstable();
    Some(names(&ids))
}

/// Spells out a request such as `getinfo 2` as the library call that has sent it.
fn request(text: &str) -> Option<String> {
    Some(match words(text)[..] {
        ["getinfo", "0"] => "votequorum_getinfo for its own node".to_owned(),
        ["getinfo", node] => format!("votequorum_getinfo for node {node}"),
        ["trackstart", bits] => format!("votequorum_trackstart{}", flags(bits, &TRACK_FLAGS)?),
        ["quorum_trackstart", bits] => format!("quorum_trackstart{}", flags(bits, &TRACK_FLAGS)?),
        ["setexpected", votes] => format!("votequorum_setexpected with {votes}"),
        ["setvotes", node, votes] => format!("votequorum_setvotes with {votes} for node {node}"),
        _ => return None,
    })
}

/// Spells out the reply to `votequorum_getinfo`, which the log stores as pairs of a name and a
/// value: `node 2 state 1 votes 1` and so on.
fn node_info(reply: &str) -> Option<String> {
    let words = words(reply);
    let value = |name: &str| {
        words
            .as_chunks::<2>()
            .0
            .iter()
            .find(|pair| pair[0] == name)
            .map(|pair| pair[1])
    };
    let (_, state) = STATES
        .iter()
        .find(|(code, _)| value("state") == Some(code))?;
    Some(format!(
        "node {} ({state}) has {} and expects {}; the partition has {} of {} and needs {}{}",
        value("node")?,
        plural(value("votes")?, "vote"),
        value("expected")?,
        value("total")?,
        value("highest")?,
        value("quorum")?,
        flags(value("flags")?, &INFO_FLAGS)?
    ))
}

/// Spells out a message in which a node tells its ring its own votes or its quorum device's, such
/// as `nodeinfo votes 1 expected 3 flags 0` or `qdevice votes 2`.
fn multicast(message: &str) -> Option<String> {
    Some(match words(message)[..] {
        [
            "nodeinfo",
            "votes",
            votes,
            "expected",
            expected,
            "flags",
            bits,
        ] => format!(
            "tells its ring that it has {} and expects {expected}{}",
            plural(votes, "vote"),
            flags(bits, &NODE_FLAGS)?
        ),
        ["qdevice", "votes", votes] => format!(
            "tells its ring that a quorum device would have {}",
            plural(votes, "vote")
        ),
        _ => return None,
    })
}

/// Returns the names of the bits that are set in a decimal `number`, in parentheses, or an empty
/// string if no bit is set. Returns `None` if `number` is invalid, or has a bit without a name.
fn flags(number: &str, names: &[&str]) -> Option<String> {
    let bits: u32 = number.parse().ok()?;
    if bits == 0 {
        return Some(String::new());
    }
    let set = (0..u32::BITS as usize).filter(|bit| bits & (1 << bit) != 0);
    let set: Option<Vec<&str>> = set.map(|bit| names.get(bit).copied()).collect();
    Some(format!(" ({})", set?.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_forms_become_words_and_others_stay() {
        assert_eq!(
            notification("quorum 0: 2/2 3/2 1/1").unwrap(),
            "a quorum event: not quorate; member: node 1; dead: nodes 2 3"
        );
        assert_eq!(
            node_info("node 2 state 1 votes 1 expected 2 highest 3 total 2 quorum 2 flags 6")
                .unwrap(),
            "node 2 (member) has 1 vote and expects 2; the partition has 2 of 3 and needs 2 (quorate, wait_for_all)"
        );
        assert_eq!(request("trackstart 64"), None);
        assert_eq!(notification("nodelist 1.d: 1; joined; left"), None);
    }
}
