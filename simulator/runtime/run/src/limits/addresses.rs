//! Lists the machines of corosync.conf for the preload library, which keeps programs from them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use quorate_clock::reports::ADDRESSES;
use quorate_conf::ClusterConfig;

use super::report_file::create_shared;

/// The file [`ADDRESSES`].
#[derive(Debug)]
pub(super) struct Addresses {
    file: File,
    hosts: BTreeSet<String>,
    /// Lines that could not be written yet.
    unwritten: String,
}

impl Addresses {
    pub(super) fn create(cluster: &Path, config: &ClusterConfig) -> io::Result<Self> {
        let namespace = fs::metadata("/proc/self/ns/pid").map_or(0, |it| it.ino());
        let mut addresses = Self {
            file: create_shared(&cluster.join(ADDRESSES))?,
            hosts: BTreeSet::new(),
            unwritten: format!("machine {namespace}\n"),
        };
        addresses.add(config);
        addresses.flush()?;
        Ok(addresses)
    }

    /// Adds the nodes of a configuration and its corosync-qnetd, by name and by address.
    pub(super) fn add(&mut self, config: &ClusterConfig) {
        let keys = config.keys();
        let mut hosts = Vec::from_iter(keys.str("quorum.device.net.host").map(str::to_owned));
        for node in config.nodes() {
            hosts.push(node.name.clone());
            for (link, address) in node.links() {
                let key = format!("nodelist.node.{}.ring{link}_addr", node.position);
                hosts.extend(keys.str(&key).map(str::to_owned));
                hosts.push(address.to_string());
            }
        }
        for host in hosts {
            // The library compares texts, so an address must have its shortest spelling.
            let host = host
                .parse()
                .map_or(host, |it: IpAddr| it.to_canonical().to_string());
            if self.hosts.insert(host.clone()) {
                self.unwritten += &format!("host {host}\n");
            }
        }
        // The next `flush` returns the error, which ends the run.
        let _ = self.flush();
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.file.write_all(self.unwritten.as_bytes())?;
        self.unwritten.clear();
        Ok(())
    }
}
