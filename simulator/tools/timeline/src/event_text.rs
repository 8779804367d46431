//! The words of a timeline for events of the log.

use quorate_scenario::log::LogEvent;

use crate::text::{ranges, truncate};

/// The most characters of a line of output, a request or an event.
const CHARACTERS: usize = 400;

/// The text of an event that concerns nodes or the cluster; `None` for details.
pub(crate) fn event(event: &LogEvent) -> Option<String> {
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

/// A request without the arguments of functions that only read.
pub(crate) fn request(request: &str) -> &str {
    let name = request.split(' ').next().unwrap_or_default();
    let reads = ["get", "iter", "track"]
        .iter()
        .any(|word| name.contains(word));
    if reads { name } else { request }
}

/// An event that a program receives.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Received {
    /// A message of cpg from this node.
    Message(u32),
    /// A membership change of cpg, which is ordered with its messages.
    Membership(String),
    Other(String),
}

/// Reads a notification of the log. Events of membership and quorum are shortened, others stay as they are.
pub(crate) fn received(notification: &str) -> Received {
    shorten(notification).unwrap_or_else(|| Received::Other(notification.to_owned()))
}

fn shorten(notification: &str) -> Option<Received> {
    let (service, text) = notification.split_once(' ')?;
    let (event, arguments) = text.split_once(' ').unwrap_or((text, ""));
    // From the end, because only the first argument can be a text of the program.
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
        // Those of votequorum have no service.
        ("quorum", "0:" | "1:") => Received::Other(quorate(event == "1:")),
        ("expected", _) => Received::Other(format!("expected votes {text}")),
        ("nodelist", _) => Received::Other(format!("members {}", nodes(arguments))),
        _ => return None,
    })
}

fn quorate(is_quorate: bool) -> String {
    if is_quorate { "quorate" } else { "not quorate" }.to_owned()
}

/// `1-3` for `2 1 3`.
fn nodes(list: &str) -> String {
    let ids: Result<Vec<u32>, _> = list.split(' ').map(str::parse).collect();
    let Ok(mut ids) = ids else {
        return list.to_owned();
    };
    ids.sort_unstable();
    ranges(&ids)
}

/// A text of a program, of limited length and without tabs.
pub(crate) fn line(text: &str) -> String {
    truncate(text, CHARACTERS).replace('\t', " ")
}
