//! Reads from `/proc` what the frames of a node do not show.

use std::collections::BTreeMap;
use std::net::IpAddr;

use procfs::net::{TcpNetEntry, TcpState};
use procfs::process::Process;

/// The kernel's tables for the network namespace of the process with this id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tables(pub(super) u32);

impl Tables {
    pub(super) fn has_address(self, address: IpAddr) -> bool {
        let table = |name| std::fs::read_to_string(format!("/proc/{}/net/{name}", self.0));
        match address {
            IpAddr::V4(address) => table("fib_trie").is_ok_and(|text| {
                let entry = format!("{address}\n");
                let mut leaves = text.split("-- ");
                leaves.any(|leaf| leaf.starts_with(&entry) && leaf.contains("/32 host LOCAL"))
            }),
            IpAddr::V6(address) => table("if_inet6")
                .is_ok_and(|text| text.contains(&format!("{:032x}", address.to_bits()))),
        }
    }

    /// Returns whether the TCP socket with these ports waits until its peer has its FIN.
    pub(super) fn is_closing(self, port: u16, peer_port: u16) -> bool {
        let states = [TcpState::FinWait1, TcpState::Closing, TcpState::LastAck];
        self.sockets()
            .get(&(port, peer_port))
            .is_some_and(|socket| states.contains(&socket.state))
    }

    /// Returns the TCP sockets, by their port and their peer's.
    pub(super) fn sockets(self) -> BTreeMap<(u16, u16), TcpNetEntry> {
        let process = Process::new(self.0 as i32);
        let tables = process.iter().flat_map(|it| [it.tcp(), it.tcp6()]);
        let ports = |it: &TcpNetEntry| (it.local_address.port(), it.remote_address.port());
        tables
            .flatten()
            .flatten()
            .map(|it| (ports(&it), it))
            .collect()
    }
}
