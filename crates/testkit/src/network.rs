//! The network between the nodes of a cluster, which can be partitioned.

use std::fmt::Write as _;
use std::sync::Arc;

use crate::namespace::NodeSpace;

/// A namespace with one bridge per possible partition.
///
/// A partition moves node ports to other bridges. This needs no packet filter, and the nodes' interfaces
/// stay up, so that the daemons see silent peers as in a real partition.
#[derive(Debug)]
pub struct Switch {
    space: Arc<NodeSpace>,
    ports: usize,
}

/// Third byte of the addresses in corosync's network.
const MAIN: u8 = 0;
/// Third byte of the addresses in the network that partitions do not affect.
const SIDE: u8 = 1;
/// Last byte of the switch's address in that network.
const SIDE_HOST: usize = 254;

/// A node's address in corosync's network.
#[must_use]
pub fn main_address(node: usize) -> String {
    format!("10.77.{MAIN}.{node}")
}

/// A node's address in the network that partitions do not affect.
#[must_use]
pub fn side_address(node: usize) -> String {
    format!("10.77.{SIDE}.{node}")
}

/// Address of programs on the switch, reachable during partitions.
#[must_use]
pub fn side_host_address() -> String {
    format!("10.77.{SIDE}.{SIDE_HOST}")
}

impl Switch {
    pub(crate) fn new(nodes: &[Arc<NodeSpace>]) -> Result<Self, String> {
        let space = Arc::new(NodeSpace::new()?);
        let mut script = String::new();
        for part in 0..nodes.len() {
            let _ = writeln!(script, "link add name br{part} type bridge");
            let _ = writeln!(script, "link set br{part} up");
        }
        let _ = writeln!(script, "link add name side type bridge");
        let _ = writeln!(script, "address add {}/24 dev side", side_host_address());
        let _ = writeln!(script, "link set side up");
        for (index, node) in nodes.iter().enumerate() {
            let number = index + 1;
            for (port, peer, bridge) in [("main", "eth0", "br0"), ("side", "eth1", "side")] {
                let _ = writeln!(
                    script,
                    "link add name {port}{number} type veth peer name {peer} netns {pid}\n\
                     link set {port}{number} master {bridge} up",
                    pid = node.pid(),
                );
            }
        }
        ip(&space, &script);
        for (index, node) in nodes.iter().enumerate() {
            let number = index + 1;
            ip(
                node,
                &format!(
                    "address add {}/24 dev eth0\n\
                 address add {}/24 dev eth1\n\
                 link set eth0 up\nlink set eth1 up\n",
                    main_address(number),
                    side_address(number),
                ),
            );
        }
        Ok(Self {
            space,
            ports: nodes.len(),
        })
    }

    /// The namespaces of the switch, for programs that must be reachable during partitions.
    #[must_use]
    pub fn space(&self) -> &Arc<NodeSpace> {
        &self.space
    }

    /// Partitions the network into these groups. A node in no group is isolated.
    ///
    /// # Panics
    ///
    /// When a node is named twice or does not exist.
    pub fn partition(&self, groups: &[&[u32]]) {
        let mut part_of = vec![None; self.ports];
        for (part, group) in groups.iter().enumerate() {
            for &node in *group {
                let slot = &mut part_of[node as usize - 1];
                assert!(slot.replace(part).is_none(), "node {node} is in two groups");
            }
        }
        let mut alone = groups.len();
        let mut script = String::new();
        for (index, part) in part_of.into_iter().enumerate() {
            let part = part.unwrap_or_else(|| {
                alone += 1;
                alone - 1
            });
            let _ = writeln!(script, "link set main{} master br{part}", index + 1);
        }
        ip(&self.space, &script);
    }

    /// Cuts one of a node's two links, or restores it.
    ///
    /// # Panics
    ///
    /// If the node does not exist.
    pub fn set_link(&self, node: u32, link: usize, up: bool) {
        let (port, bridge) = [("main", "br0"), ("side", "side")][link];
        let master = match up {
            true => format!("master {bridge}"),
            false => "nomaster".to_owned(),
        };
        let script = format!("link set {port}{node} {master}\n");
        ip(&self.space, &script);
    }

    /// Heals all partitions.
    pub fn heal(&self) {
        let everyone: Vec<u32> = (1..).take(self.ports).collect();
        self.partition(&[&everyone]);
    }
}

/// Runs commands of ip(8), each on its line, in one process.
fn ip(space: &Arc<NodeSpace>, commands: &str) {
    space.configure_network(&format!("exec ip -batch - <<END\n{commands}END"));
}
