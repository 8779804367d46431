//! Keys that corosync itself sets in cmap, as observed on corosync 3.1.7.

use std::collections::BTreeMap;

use quorate_conf::{ClusterConfig, Keys, NodeConfig, Value};
use quorate_engine::{Compat, NodeId};
use quorate_ipc::Service;
use quorate_proto::cmap::value_type;

/// A key and its value.
type Entry = (String, Value);

/// corosync's services by id: name, and number of message types between nodes.
const SERVICES: [(&str, usize); 8] = [
    ("cmap", 1),
    ("cfg", 5),
    ("cpg", 7),
    ("quorum", 0),
    ("pload", 2),
    ("votequorum", 4),
    ("mon", 0),
    ("wd", 0),
];

/// Keys that exist from the start.
pub(crate) fn at_start(config: &ClusterConfig, compat: Compat, local: NodeId) -> Vec<Entry> {
    let mut keys = services(config.has_votequorum(), compat);
    keys.extend(config.runtime_keys());
    for name in [
        "blackbox.dump_flight_data",
        "blackbox.dump_state",
        "force_gather",
    ] {
        keys.push((format!("runtime.{name}"), Value::from("no")));
    }
    keys.extend(resources());
    let Some(entry) = config.node(local) else {
        return keys;
    };
    keys.push(local_node_pos(entry.position));
    keys.extend(config.interface_keys(entry));
    keys
}

/// The keys of the services mon and wd, which watch nothing unless they are configured.
fn resources() -> Vec<Entry> {
    let mut keys = vec![("resources.watchdog_timeout".to_owned(), Value::U32(6))];
    let load = Value::Other {
        kind: value_type::F64,
        bytes: 0f64.to_ne_bytes().to_vec(),
    };
    for (name, current) in [("load_15min", load), ("memory_used", Value::I32(0))] {
        let key = |part: &str| format!("resources.system.{name}.{part}");
        keys.extend([
            (key("current"), current),
            (key("last_updated"), Value::U64(0)),
            (key("poll_period"), Value::U64(3000)),
            (key("state"), Value::from("stopped")),
        ]);
    }
    keys
}

/// corosync's id of a service.
pub(crate) fn service_id(service: Service) -> usize {
    let mut names = SERVICES.iter().map(|(name, _)| *name);
    names.position(|name| name == service.name()).unwrap_or(0)
}

fn services(has_votequorum: bool, compat: Compat) -> Vec<Entry> {
    let mut keys = Vec::new();
    let numbered = SERVICES.into_iter().enumerate();
    for (number, (name, messages)) in
        numbered.filter(|(_, (name, _))| has_votequorum || *name != "votequorum")
    {
        let internal = format!("internal_configuration.service.{number}");
        keys.push((
            format!("{internal}.name"),
            Value::Str(format!("corosync_{name}")),
        ));
        keys.push((format!("{internal}.ver"), Value::U32(0)));
        let runtime = format!("runtime.services.{name}");
        keys.push((format!("{runtime}.service_id"), Value::U16(number as u16)));
        // Extra information of the quorum device has a message of its own.
        let has_extra_info = name == "votequorum" && !compat.no_extra_info;
        for message in 0..messages + usize::from(has_extra_info) {
            // The simulation does not count messages.
            keys.push((format!("{runtime}.{message}.rx"), Value::U64(0)));
            keys.push((format!("{runtime}.{message}.tx"), Value::U64(0)));
        }
    }
    keys
}

/// Keys after a reload: those of corosync.conf and `runtime.config.totem.*`.
pub(crate) fn reloaded(keys: &Keys, config: &ClusterConfig) -> BTreeMap<String, Value> {
    let configured = keys.iter();
    let configured = configured.map(|(key, value)| (key.to_owned(), value.clone()));
    configured.chain(config.runtime_keys()).collect()
}

/// `nodelist.local_node_pos`.
pub(crate) fn local_node_pos(position: usize) -> Entry {
    let position = Value::U32(position as u32);
    ("nodelist.local_node_pos".to_owned(), position)
}

/// `runtime.members.N.*` of a node that joined, for the `times`th time.
pub(crate) fn joined(config: &ClusterConfig, node: NodeId, times: u32) -> Vec<Entry> {
    let links = config.node(node).into_iter().flat_map(NodeConfig::links);
    let address: String = links
        .map(|(link, address)| format!("r({link}) ip({address}) "))
        .collect();
    let key = |name: &str| format!("runtime.members.{node}.{name}");
    let mut entries = Vec::new();
    if times == 1 {
        entries.push((key("ip"), Value::Str(address)));
    }
    entries.push((key("join_count"), Value::U32(times)));
    entries.push((key("status"), Value::from("joined")));
    entries
}

/// The version of a member whose corosync.conf has no `totem.config_version`.
pub(crate) fn default_config_version(node: NodeId) -> Entry {
    let key = format!("runtime.members.{node}.config_version");
    (key, Value::U64(0))
}

/// The status of a node that left the ring.
pub(crate) fn left(node: NodeId) -> Entry {
    (
        format!("runtime.members.{node}.status"),
        Value::from("left"),
    )
}
