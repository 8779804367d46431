//! The tables `[[fault]]` that random steps switch on and off. A fault's name says all about it.

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_scenario::fault::Function;

const TRY_AGAIN: &str = "error = \"CS_ERR_TRY_AGAIN\"";

/// Faults of a busy daemon: it returns CS_ERR_TRY_AGAIN while it starts or its ring synchronizes,
/// and replies and sends events late. Those named after a function apply to its calls.
pub(super) const BUSY: [(&str, &str); 8] = [
    ("votequorum_initialize", TRY_AGAIN),
    ("quorum_initialize", TRY_AGAIN),
    ("cpg_initialize", TRY_AGAIN),
    ("cmap_initialize", TRY_AGAIN),
    ("cpg_join", "error = \"CS_ERR_TRY_AGAIN\"\nnth = \"1-3\""),
    ("slow", "delay = \"50ms\""),
    ("very slow", "delay = \"5s\"\nnth = \"1-2\""),
    ("late events", "hold_events = true"),
];

/// The name of the fault that holds a service's events on a node.
pub(super) fn late_reader(service: Service, node: NodeId) -> String {
    format!("late {} on {node}", service.name())
}

/// The service and the node of a [`late_reader`].
pub(super) fn as_late_reader(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix("late ")?.split_once(" on ")
}

/// Whether a name is that of one of these faults.
pub(super) fn is_generated(name: &str) -> bool {
    as_late_reader(name).is_some() || BUSY.iter().any(|(other, _)| *other == name)
}

/// The table of one of these faults.
pub(super) fn table(name: &str) -> String {
    let function = Function::named(name).map(|_| format!("function = \"{name}\"\n"));
    let busy = BUSY.iter().find(|(other, _)| *other == name);
    let keys = match as_late_reader(name) {
        Some((service, node)) => {
            format!("node = {node}\nservice = \"{service}\"\nhold_events = true")
        }
        None => function.unwrap_or_default() + busy.map_or("", |(_, keys)| keys),
    };
    format!("[[fault]]\nname = \"{name}\"\non = false\n{keys}\n")
}
