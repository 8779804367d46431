//! Translates the notifications of the simulated votequorum (`quorate-engine`) into the events that
//! libvotequorum receives.

use quorate_engine::{self as engine, Notification};
use quorate_proto::votequorum::{Event, Node};

use super::ring_id;
use crate::log_text;

/// Returns the text by which the log shows a notification of votequorum.
pub(crate) fn notification_text(context: u64, notification: &Notification) -> String {
    with_event(context, notification, |event| {
        log_text::notification(&event)
    })
}

/// Converts a notification into an event, and returns what `call` makes of that event.
///
/// The event borrows temporary lists, so it cannot be returned. `context` is the value that the
/// client has passed to `votequorum_trackstart`.
pub fn with_event<R>(
    context: u64,
    notification: &Notification,
    call: impl FnOnce(Event<'_>) -> R,
) -> R {
    match notification {
        Notification::NodeList { ring, members } => call(Event::NodeList {
            context,
            ring: ring_id(*ring),
            members: &mut members.iter().map(|node| node.0).collect::<Vec<_>>(),
        }),
        Notification::Quorum { quorate, nodes } => {
            let node = |entry: &engine::NodeEntry| Node {
                nodeid: entry.node.0,
                state: entry.state as u32,
            };
            call(Event::Quorum {
                context,
                quorate: (*quorate).into(),
                nodes: &mut nodes.iter().map(node).collect::<Vec<_>>(),
            })
        }
        Notification::ExpectedVotes { expected_votes } => call(Event::ExpectedVotes {
            context,
            expected_votes: *expected_votes,
        }),
        Notification::ExtraInfo { node, data } => call(Event::ExtraInfo {
            context,
            nodeid: node.0,
            info: &mut data.clone(),
        }),
    }
}
