//! The keys that corosync itself sets in cmap, beside those of corosync.conf, as observed on
//! corosync 3.1.7.

use std::collections::BTreeMap;

use quorate_conf::{ClusterConfig, Keys, NodeConfig, Value};
use quorate_engine::{Compat, NodeId};
use quorate_ipc::Service;
use quorate_proto::cmap::value_type;

type KeyValue = (String, Value);

/// Corosync's services, indexed by their id. Each has its name, and the number of message types
/// that it sends between nodes.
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

/// Returns the keys that the corosync of node `local` sets in cmap when it starts.
pub(crate) fn at_start(config: &ClusterConfig, compat: Compat, local: NodeId) -> Vec<KeyValue> {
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

/// Returns the keys `resources.*` of corosync's monitoring and watchdog services (mon and wd),
/// which watch nothing unless they are configured.
fn resources() -> Vec<KeyValue> {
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

/// Returns the number by which corosync's keys name a service.
pub(crate) fn service_id(service: Service) -> usize {
    let mut names = SERVICES.iter().map(|(name, _)| *name);
    names.position(|name| name == service.name()).unwrap_or(0)
}

/// Returns the keys that list corosync's loaded services, and the counters of each service's
/// messages.
fn services(has_votequorum: bool, compat: Compat) -> Vec<KeyValue> {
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
        // The quorum device's extra information has a message type of its own.
        let has_extra_info = name == "votequorum" && compat.has_extra_info;
        for message in 0..messages + usize::from(has_extra_info) {
            // The simulation does not count messages.
            keys.push((format!("{runtime}.{message}.rx"), Value::U64(0)));
            keys.push((format!("{runtime}.{message}.tx"), Value::U64(0)));
        }
    }
    keys
}

/// Returns the keys that a reload sets: the `keys` of corosync.conf, and `runtime.config.totem.*`.
pub(crate) fn reloaded(keys: &Keys, config: &ClusterConfig) -> BTreeMap<String, Value> {
    let configured = keys.iter();
    let configured = configured.map(|(key, value)| (key.to_owned(), value.clone()));
    configured.chain(config.runtime_keys()).collect()
}

/// Returns the key `nodelist.local_node_pos`, which holds the index of the local node in the
/// nodelist.
pub(crate) fn local_node_pos(position: usize) -> KeyValue {
    let position = Value::U32(position as u32);
    ("nodelist.local_node_pos".to_owned(), position)
}

/// Returns the keys `runtime.members.N.*` for a node that has joined the ring for the `times`th
/// time. The address is set only at the first join.
pub(crate) fn joined(config: &ClusterConfig, node: NodeId, times: u32) -> Vec<KeyValue> {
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

/// Returns the key `runtime.members.N.config_version` for a member whose corosync.conf has no
/// `totem.config_version`.
pub(crate) fn default_config_version(node: NodeId) -> KeyValue {
    let key = format!("runtime.members.{node}.config_version");
    (key, Value::U64(0))
}

/// Returns the key `runtime.members.N.status` for a node that has left the ring.
pub(crate) fn left(node: NodeId) -> KeyValue {
    (
        format!("runtime.members.{node}.status"),
        Value::from("left"),
    )
}
