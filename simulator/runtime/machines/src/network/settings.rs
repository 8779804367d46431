//! Reads the settings below `/proc/sys/net` of one network namespace.
//!
//! The kernel announces no change of them, so each is read when it matters.

use std::io::Read as _;
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::time::Duration;

use rustix::fs::{Mode, OFlags, openat};

pub(super) const TRACKING_TIME: &str = "nf_conntrack_tcp_timeout_established";
const USUAL_TRACKING_TIME: Duration = Duration::from_hours(5 * 24);

/// The directories `ipv4`, `ipv6` and `netfilter`. They stay those of the namespace in which they
/// were opened.
#[derive(Debug)]
pub(super) struct Settings(pub(super) [OwnedFd; 3]);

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

    /// Returns the mean time between two errors that are reported to a peer by ICMP.
    pub(super) fn icmp_interval(&self, peer: IpAddr) -> Duration {
        let milliseconds = match peer {
            IpAddr::V4(_) if read(&self.0[0], "icmp_ratemask", 0) == Some(2) => {
                read(&self.0[0], "icmp_ratelimit", 0)
            }
            IpAddr::V6(_) if read(&self.0[1], "icmp/ratemask", 0) == Some(0) => {
                read(&self.0[1], "icmp/ratelimit", 0)
            }
            // A program has replaced the simulated node's mask, so the kernel applies the limit.
            _ => None,
        };
        Duration::from_millis(milliseconds.unwrap_or(0).into())
    }

    /// Returns for how long the firewall remembers an idle connection, if a program has shortened that.
    pub(super) fn tracking_time(&self) -> Option<Duration> {
        let seconds = read(&self.0[2], TRACKING_TIME, 0)?;
        Some(Duration::from_secs(seconds.into())).filter(|it| *it < USUAL_TRACKING_TIME)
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
