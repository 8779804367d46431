//! Reads the settings below `/proc/sys/net` of one network namespace.
//!
//! The kernel announces no change of them, so each is read when it matters.

use std::io::Read as _;
use std::net::IpAddr;
use std::os::fd::OwnedFd;

use rustix::fs::{Mode, OFlags, openat};

/// The directories `ipv4` and `ipv6`. They stay those of the namespace in which they were opened.
#[derive(Debug)]
pub(super) struct Settings(pub(super) [OwnedFd; 2]);

impl Settings {
    /// Returns `None` if this kernel lacks the setting.
    pub(super) fn tcp(&self, name: &str) -> Option<u32> {
        read(&self.0[0], name, 0)
    }

    /// Returns the number of SYNs that are repeated after one second each. Linux 6.5 has added that.
    pub(super) fn linear_syn_retries(&self) -> u32 {
        match self.tcp("tcp_syn_linear_timeouts") {
            // A simulated node's kernel repeats a SYN every second, in case it is awaited.
            Some(127) => 4,
            retries => retries.unwrap_or(0),
        }
    }

    pub(super) fn syn_ack_retries(&self) -> u32 {
        match self.tcp("tcp_synack_retries") {
            // A simulated node's kernel must not give up by the wall clock.
            Some(100) | None => 5,
            Some(retries) => retries,
        }
    }

    /// Returns the second number of `tcp_rmem`.
    pub(super) fn first_receive_buffer(&self) -> Option<u32> {
        read(&self.0[0], "tcp_rmem", 1)
    }

    /// Returns a setting for the neighbours of `eth0` that have addresses of the same family.
    pub(super) fn neighbours(&self, address: IpAddr, name: &str) -> Option<u32> {
        let directory = &self.0[usize::from(address.is_ipv6())];
        read(directory, &format!("neigh/eth0/{name}"), 0)
    }
}

fn read(directory: &OwnedFd, name: &str, place: usize) -> Option<u32> {
    let file = openat(directory, name, OFlags::CLOEXEC, Mode::empty()).ok()?;
    let mut text = [0; 64];
    let length = std::fs::File::from(file).read(&mut text).ok()?;
    str::from_utf8(&text[..length])
        .ok()?
        .split_whitespace()
        .nth(place)?
        .parse()
        .ok()
}
