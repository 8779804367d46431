//! Defines the `[[fault]]` tables that generated steps switch on and off. Each table can be rebuilt
//! from the fault's name alone.
//!
//! Such a fault makes the simulated corosync misbehave towards programs. A step stores only the
//! fault's name, for example:
//!
//! ```text
//! slow                       replies come 50 ms late
//! refuse requests            the first 3 calls of each refusable function get CS_ERR_TRY_AGAIN
//! refuse requests for long   the same for the first 25 calls
//! cpg_initialize             all calls of this connecting function get CS_ERR_TRY_AGAIN
//! late cpg on 2              the cpg events of node 2 are withheld
//! ```

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_random::Rng;
use quorate_scenario::api::SERVICES;
use quorate_scenario::fault::Function;

/// The faults that delay replies or events, each with its name and the keys of its table.
const DELAYS: [(&str, &str); 3] = [
    ("slow", "delay = \"50ms\""),
    ("very slow", "delay = \"5s\"\nnth = \"1-2\""),
    ("late events", "hold_events = true"),
];

/// The fault that imitates a busy corosync, by refusing the first calls of every refusable
/// function. A fault that is named after a function refuses only that function.
const BUSY: &str = "refuse requests";

/// The suffix of a fault that refuses 25 calls instead of 3, and so outlasts a program which
/// retries only a few times.
const FOR_LONG: &str = " for long";

/// The chance that a random fault is a delay instead of a refusal.
const DELAY_ONE_IN: u64 = 3;

/// Returns the name of a random fault that imitates a busy or starting corosync. `services` are
/// those that the programs use.
pub(super) fn draw(rng: &mut Rng, services: &[Service]) -> String {
    if rng.one_in(DELAY_ONE_IN) {
        rng.pick(&DELAYS).0.to_owned()
    } else {
        draw_refusal(rng, services)
    }
}

/// Returns the name of a random fault that refuses requests or connections. Refused connections are
/// usually those to `services`. Any other service may be chosen too, because programs may need
/// further services after a failure.
pub(super) fn draw_refusal(rng: &mut Rng, services: &[Service]) -> String {
    // Two draws in five refuse requests, and the others refuse connections.
    match rng.below(5_u32) {
        0 => BUSY.to_owned(),
        1 => format!("{BUSY}{FOR_LONG}"),
        2 | 3 if !services.is_empty() => Function::connecting(rng.pick(services)).name.to_owned(),
        _ => Function::connecting(rng.pick(&SERVICES)).name.to_owned(),
    }
}

/// Returns the names of milder faults that shrinking can try in place of the fault `name`. Each
/// refuses only some of its calls: fewer repetitions, or a single function.
pub(super) fn narrower(name: &str) -> Vec<String> {
    let mut names = Vec::from_iter(name.strip_suffix(FOR_LONG).map(str::to_owned));
    if let Some(length) = name.strip_prefix(BUSY) {
        names.extend(refused_by(name).map(|function| format!("{}{length}", function.name)));
    }
    names
}

/// Returns the functions whose calls fail while the fault `name` is on. Multicasts are not among
/// them, because they have no reply that a fault could replace. The step `flow_control` refuses
/// multicasts.
fn refused_by(name: &str) -> impl Iterator<Item = Function> {
    let name = name.trim_suffix(FOR_LONG);
    Function::all().filter(move |function| {
        if function.is_refusable() && function.has_reply() {
            name == function.name || name == BUSY
        } else {
            name == function.name && function.connects()
        }
    })
}

/// Returns the name of the fault that withholds a corosync service's events from a node's programs.
pub(super) fn late_reader(service: Service, node: NodeId) -> String {
    format!("late {} on {node}", service.name())
}

/// Parses a fault name such as `late cpg on 2` into the service and the node id.
pub(super) fn as_late_reader(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix("late ")?.split_once(" on ")
}

pub(super) fn is_generated(name: &str) -> bool {
    !tables(name).is_empty()
}

/// Returns the `[[fault]]` tables that define the fault `name`, or none if the search does not
/// generate that name. The fault is off until a step turns it on.
pub(super) fn tables(name: &str) -> Vec<String> {
    let table = |keys: &str| format!("[[fault]]\nname = \"{name}\"\non = false\n{keys}\n");
    if let Some((service, node)) = as_late_reader(name) {
        return vec![table(&format!(
            "node = {node}\nservice = \"{service}\"\nhold_events = true"
        ))];
    }
    if let Some((_, keys)) = DELAYS.iter().find(|(other, _)| *other == name) {
        return vec![table(keys)];
    }
    let refusal = |function: Function| {
        let mut keys = format!(
            "function = \"{}\"\nerror = \"CS_ERR_TRY_AGAIN\"",
            function.name
        );
        if !function.connects() {
            let calls = if name.ends_with(FOR_LONG) { 25 } else { 3 };
            keys += &format!("\nnth = \"1-{calls}\"");
        }
        table(&keys)
    };
    refused_by(name).map(refusal).collect()
}
