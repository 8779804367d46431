//! Explains why an expected callback has not run, and names the call that the program lacks.
//!
//! "The callback did not run" would leave the user to guess. So the explanation follows the event's
//! way backwards, and reports the first of these cases that applies:
//!
//! * corosync has sent the event, but the program has not read it, has no callback for it, or has
//!   received it in another order.
//! * corosync has sent events of that kind, but with other values.
//! * No program has connected to the node.
//! * No program has connected to the service or subscribed to it, or else corosync had no such
//!   event to send.

use super::{Comparison, EventListing, ExpectedEvent, comma_separated};
use crate::client_event::{Delivered, Handling, NCSSDK, Usage, sources};

/// The failure message of the key `callbacks` if the run cannot tell whether a callback has run.
pub(super) const UNKNOWN_LIBRARY: &str = "the key callbacks cannot be checked, because the program \
    does not use the C libraries of this Quorate, which alone report their callbacks; pass \
    --libraries quorate, or use the key received";

impl Comparison<'_> {
    /// Returns the likely reason why the callback for an expected event has not run.
    pub(super) fn cause(&self, expected: &ExpectedEvent) -> String {
        // An event that was read before the step began cannot explain anything.
        let is_recent = |event: &&Delivered| event.read_in.is_none() || self.window.is_new(event);
        let recent = Vec::from_iter(self.events.iter().copied().filter(is_recent));
        let is_expected =
            |event: &&&Delivered| expected.matches(event) && event.handling != Handling::Fragment;
        // The expected event was sent, so the program has not handled it, or the order is wrong.
        if let Some(event) = recent.iter().rfind(is_expected) {
            return cause_in_program(event).unwrap_or_else(|| {
                format!(
                    "the events came in another order, or less often; {}",
                    EventListing(&recent)
                )
            });
        }
        // Otherwise, events for the same callback may have come with other arguments.
        let is_of_kind = |event: &&Delivered| event.event.name == expected.event;
        let of_kind = Vec::from_iter(recent.into_iter().filter(is_of_kind));
        if !of_kind.is_empty() {
            return format!(
                "no event of this step had these values; {}",
                EventListing(&of_kind)
            );
        }
        // corosync has sent nothing of the kind, so look at the connections and subscriptions.
        self.missing_program(expected)
            .unwrap_or_else(|| self.cause_in_subscription(expected))
    }

    /// Returns the services, such as `cpg`, that programs have used on the nodes that should have
    /// received `expected`, each with its state of use.
    fn used_services(&self, expected: &ExpectedEvent) -> Vec<(Usage, &'static str)> {
        let here = self.trace.services.iter().filter(|((node, _), _)| {
            expected
                .node
                .map_or(self.expectation.concerns(*node), |own| own == *node)
        });
        here.map(|((_, service), usage)| (*usage, *service))
            .collect()
    }

    /// Returns a message like "no program connected to node 2" if no program has ever connected to
    /// corosync on the nodes concerned.
    pub(super) fn missing_program(&self, expected: &ExpectedEvent) -> Option<String> {
        if !self.used_services(expected).is_empty() {
            return None;
        }
        Some(match (expected.node, &self.expectation.nodes[..]) {
            (None, []) => "no program connected".to_owned(),
            (Some(node), _) | (None, &[node]) => format!("no program connected to node {node}"),
            (None, nodes) => format!("no program connected to nodes {}", comma_separated(nodes)),
        })
    }

    /// Explains why corosync has sent no event of the expected kind: for example, no program has
    /// connected to the service, or subscribed to its events.
    fn cause_in_subscription(&self, expected: &ExpectedEvent) -> String {
        let senders = sources().filter(|(service, events)| {
            expected.service.is_none_or(|own| own == *service)
                && events.iter().any(|(name, _)| *name == expected.event)
        });
        let senders = Vec::from_iter(senders.map(|(service, _)| service));
        // If several services can send the event, the advice is about the one with which the
        // program has got furthest.
        let used = self.used_services(expected).into_iter();
        let Some((usage, service)) = used.filter(|(_, service)| senders.contains(service)).max()
        else {
            return match senders[..] {
                [NCSSDK] => "the program has never registered; check that it reaches \
                    NCS_Register, and that the call succeeds"
                    .to_owned(),
                _ => format!("no program connected to {}", senders.join(" or ")),
            };
        };
        let prefix = function_prefix(service);
        match (service, usage) {
            (NCSSDK, Usage::Closed) => "the program is not registered any more; call NCS_Register \
                again after NCS_Deregister, after Members == 0 and after fork".to_owned(),
            (NCSSDK, _) => "the program is registered, but no epoch callback began in this step; \
                call ncs_dispatch whenever the descriptor of ncs_fd_get is readable, and check that \
                no callback or other call blocks".to_owned(),
            (_, Usage::Closed) => format!(
                "the connection to {service} has ended, because the program has exited, gone into the \
                 background or called {prefix}_finalize, or because corosync has stopped"
            ),
            (_, Usage::Connected) => format!(
                "the program is not subscribed; check that {} succeeds, and is not undone",
                subscribing_call(service)
            ),
            (_, Usage::AskedOnce) => format!(
                "the program has not subscribed to changes; pass CS_TRACK_CHANGES as the flags of {prefix}_trackstart"
            ),
            ("votequorum" | "quorum", Usage::Subscribed) if self.window.step == 0 => "corosync has sent no such event; it sends the initial state with CS_TRACK_CHANGES, \
                 but not with CS_TRACK_CHANGES_ONLY".to_owned(),
            (_, Usage::Subscribed) => "the program is subscribed, but corosync has sent it no such \
                event since the step began".to_owned(),
        }
    }
}

/// Explains why an event that corosync has sent has not run a callback. Returns `None` if the
/// callback has run, or may have run.
fn cause_in_program(event: &Delivered) -> Option<String> {
    let prefix = function_prefix(event.event.service);
    Some(match event.handling {
        Handling::NullCallback => format!(
            "this callback was NULL when the program called {prefix}_initialize; set it before that call"
        ),
        Handling::DeletedTracker => {
            "the program called cmap_track_delete before cmap_dispatch".to_owned()
        }
        _ if event.read_in.is_none() => format!(
            "corosync has sent the event, but the program has not read it; call {prefix}_dispatch \
             with CS_DISPATCH_ALL on the subscribed handle whenever its descriptor is readable, and \
             check that no callback or other call blocks"
        ),
        Handling::Callback | Handling::Fragment | Handling::Unknown => return None,
    })
}

/// Returns the prefix of the names of a service's C functions, as `cpg` in `cpg_join`.
fn function_prefix(service: &str) -> &str {
    if service == "cfg" {
        "corosync_cfg"
    } else {
        service
    }
}

/// Returns the name of the C function with which a program subscribes to a service's events.
fn subscribing_call(service: &str) -> String {
    match service {
        "cmap" => "cmap_track_add".to_owned(),
        "cpg" => "cpg_join".to_owned(),
        _ => format!("{}_trackstart", function_prefix(service)),
    }
}
