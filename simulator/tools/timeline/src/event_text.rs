//! Classifies the events of a log, and shortens their texts for a timeline.

use quorate_scenario::log::LogEvent;

use crate::text::{ranges, truncate};
use crate::timeline::RowKind;

/// The length at which a line of output, a request or a notification is truncated.
const MAX_CHARACTERS: usize = 400;

/// Returns the text of an event that changes nodes or the cluster. Returns `None` for events that
/// get no row of their own, such as the requests and the output of programs.
pub(crate) fn describe(event: &LogEvent) -> Option<String> {
    match event {
        LogEvent::Multicast { message } if message.starts_with("set ") => Some(message.clone()),
        LogEvent::Violation { text } => Some(format!("violation: {text}")),
        LogEvent::Reload => Some("configuration reloaded".to_owned()),
        LogEvent::Ring { .. }
        | LogEvent::Log { .. }
        | LogEvent::Configured { .. }
        | LogEvent::ServiceEvent { .. } => None,
        detail if detail.is_detail() => None,
        other => Some(other.to_string()),
    }
}

/// Returns the class of an event, which decides how the timeline styles it.
pub(crate) fn kind_of(event: &LogEvent) -> RowKind {
    match event {
        LogEvent::Violation { .. }
        | LogEvent::StartFailed { .. }
        | LogEvent::Check {
            failure: Some(_), ..
        } => RowKind::Error,
        LogEvent::ProgramEnded { failed: true, .. } => RowKind::Crash,
        LogEvent::Output { .. } => RowKind::Output,
        LogEvent::Quorum { .. } => RowKind::Quorum,
        LogEvent::Ring { .. } | LogEvent::Epoch(_) => RowKind::Cluster,
        other if describe(other).is_some() => RowKind::Cluster,
        _ => RowKind::Program,
    }
}

/// Shortens the logged text of a program's request to corosync, which is a function's name and its
/// arguments. A function that only reads or tracks loses its arguments, so that a series of such
/// calls is shown once.
pub(crate) fn request(request: &str) -> &str {
    let name = request.split(' ').next().unwrap_or_default();
    let reads = ["get", "iter", "track"]
        .iter()
        .any(|word| name.contains(word));
    if reads { name } else { request }
}

/// A notification that a program has received from corosync.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Received {
    /// A cpg message, with the id of the node that has sent it.
    Message(u32),
    /// A change of the members of a cpg group or of the ring, with its text for the timeline.
    /// corosync delivers it in order with cpg messages, so the timeline counts the messages before
    /// and after it separately.
    Membership(String),
    /// The description of any other notification.
    Other(String),
}

/// Classifies the text of a notification in the log. Texts about membership and quorum are
/// shortened, and all others stay as they are.
pub(crate) fn received(notification: &str) -> Received {
    shorten(notification).unwrap_or_else(|| Received::Other(notification.to_owned()))
}

/// Turns a text such as `cpg deliver group "a", from 2, bytes 5` into `Message(2)`. Returns `None`
/// unless the notification is about a message, membership, quorum or expected votes.
fn shorten(notification: &str) -> Option<Received> {
    let (service, text) = notification.split_once(' ')?;
    let (event, arguments) = text.split_once(' ').unwrap_or((text, ""));
    // Search from the end: the first argument can be a group's name, which may contain anything.
    let value = |name: &str| {
        let mut arguments = arguments.rsplit(", ");
        arguments.find_map(|argument| argument.strip_prefix(name)?.strip_prefix(' '))
    };
    let ring = || Some(value("ring")?.trim_matches('"'));
    let members = || value("members").map(nodes);
    Some(match (service, event) {
        ("cpg", "deliver") => Received::Message(value("from")?.parse().ok()?),
        ("cpg", "confchg") => {
            let (group, _) = arguments.rsplit_once(", members ")?;
            Received::Membership(format!("{group} of {}", members()?))
        }
        ("cpg", "totem_confchg") => {
            Received::Membership(format!("ring {} of {}", ring()?, members()?))
        }
        ("quorum", "quorum") => Received::Other(quorate(value("quorate")? == "true")),
        ("quorum", "nodelist") => Received::Other(format!("members {}", members()?)),
        // The notifications of votequorum do not begin with the name of a service.
        ("quorum", "0:" | "1:") => Received::Other(quorate(event == "1:")),
        ("expected", _) => Received::Other(format!("expected votes {text}")),
        ("nodelist", _) => Received::Other(format!("members {}", nodes(arguments))),
        _ => return None,
    })
}

fn quorate(is_quorate: bool) -> String {
    if is_quorate { "quorate" } else { "not quorate" }.to_owned()
}

/// Turns a list of node ids such as `2 1 3` into `1-3`. Any other text stays as it is.
fn nodes(list: &str) -> String {
    let ids: Result<Vec<u32>, _> = list.split(' ').map(str::parse).collect();
    let Ok(mut ids) = ids else {
        return list.to_owned();
    };
    ids.sort_unstable();
    ranges(&ids)
}

/// Prepares a text that comes from a program for a row: truncates it, and replaces tabs by spaces.
pub(crate) fn line(text: &str) -> String {
    truncate(text, MAX_CHARACTERS).replace('\t', " ")
}
