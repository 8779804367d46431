//! Writes the hosts of corosync.conf to a file, so that the preload library can refuse connections
//! to them. The configuration may be that of a live cluster, which a test must not reach. The file
//! also has the nodes' host names, and the local addresses that programs get for them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use quorate_conf::{ClusterConfig, NodeConfig, literal_address};
use quorate_preload_protocol::reports::{ADDRESSES, NodeName};
use quorate_scenario::{NodeId, Private, Scenario};

use super::report_file::create_shared;

#[derive(Debug)]
pub(super) struct Addresses {
    file: File,
    lines: BTreeSet<String>,
    named: BTreeSet<NodeId>,
    private: Vec<NodeId>,
    has_own_network: bool,
    /// The lines, such as `host 10.0.0.1`, that are still to be appended to `file`.
    unwritten: String,
}

impl Addresses {
    pub(super) fn create(cluster: &Path, scenario: &Scenario) -> io::Result<Self> {
        let namespace = fs::metadata("/proc/self/ns/pid").map_or(0, |it| it.ino());
        let is_private = |node: &NodeId| Private::of_node(&scenario.programs, *node).is_some();
        let mut addresses = Self {
            file: create_shared(&cluster.join(ADDRESSES))?,
            lines: BTreeSet::new(),
            named: BTreeSet::new(),
            private: Vec::from_iter(scenario.nodes().into_iter().filter(is_private)),
            has_own_network: scenario.own_network.is_some(),
            unwritten: format!("machine {namespace}\n"),
        };
        addresses.add(&scenario.config);
        addresses.flush()?;
        Ok(addresses)
    }

    /// Adds the names and addresses of a corosync.conf's nodes and of its corosync-qnetd to the
    /// file.
    pub(super) fn add(&mut self, config: &ClusterConfig) {
        let keys = config.keys();
        let mut hosts = Vec::from_iter(keys.str("quorum.device.net.host").map(str::to_owned));
        for node in config.nodes() {
            let has_network = self.has_own_network || self.private.contains(&node.id);
            if self.named.insert(node.id) {
                let address = self.local_address(node, has_network);
                self.add_line(format!("node {} {address} {}", node.id, node.host_name()));
            }
            hosts.push(node.name.clone());
            for (link, address) in node.links() {
                let key = format!("nodelist.node.{}.ring{link}_addr", node.position);
                if has_network && !address.is_loopback() {
                    let name = keys.str(&key).filter(|it| literal_address(it).is_none());
                    let name = name.map_or_else(|| node.host_name(), str::to_owned);
                    self.add_line(format!(
                        "node {} {} {name}",
                        node.id,
                        address.to_canonical()
                    ));
                }
                hosts.extend(keys.str(&key).map(str::to_owned));
                hosts.push(address.to_string());
            }
        }
        for host in hosts {
            // The preload library compares hosts as text, so an address must have its canonical
            // spelling.
            let host = host
                .parse()
                .map_or(host, |it: IpAddr| it.to_canonical().to_string());
            self.add_line(format!("host {host}"));
        }
        // An error can be ignored here, because the next `flush` returns it and ends the run.
        let _ = self.flush();
    }

    /// Adds the network namespace at the end of `address` to those in which no live node can be.
    pub(super) fn add_network(&mut self, address: &str) -> io::Result<()> {
        let (_, namespace) = address.split_once(' ').unwrap_or_default();
        self.add_line(format!("network {namespace}"));
        self.flush()
    }

    fn add_line(&mut self, line: String) {
        if !self.lines.contains(&line) {
            self.unwritten.extend([&line, "\n"]);
            self.lines.insert(line);
        }
    }

    /// Chooses the address of a node that has just been named. Nodes on one network get different
    /// addresses, so that all can listen at one port.
    fn local_address(&self, node: &NodeConfig, has_network: bool) -> IpAddr {
        let ([a, b], index) = (NodeName::SHARED, self.named.len() - 1);
        match node.links().find(|(_, it)| !it.is_loopback()) {
            Some((_, address)) if has_network => address.to_canonical(),
            _ if has_network => NodeName::PRIVATE,
            _ => IpAddr::from([a, b, (index / 250) as u8, (index % 250) as u8 + 1]),
        }
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.file.write_all(self.unwritten.as_bytes())?;
        self.unwritten.clear();
        Ok(())
    }
}
