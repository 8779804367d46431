//! What the preload library and the simulated network tell each other about a program's TCP
//! connections, whose timers run in virtual time.

use core::fmt;
use core::net::SocketAddr;

/// The file in the cluster's directory that lists the sockets which the network has reset in place
/// of a timeout. A line has a socket's inode.
pub const TIMEOUTS: &str = "timeouts";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    pub inode: u32,
    /// The socket's own port.
    pub port: u16,
    pub peer: SocketAddr,
    pub timeouts: Timeouts,
    /// The seconds of `SO_LINGER` if the socket is being closed, and otherwise 0.
    pub linger: u32,
}

/// The options that decide when a socket gives up; see tcp(7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// The seconds until the first probe, or 0 without keepalive.
    pub idle: u32,
    /// The seconds between two probes.
    pub interval: u32,
    pub probes: u32,
    /// `TCP_USER_TIMEOUT` in milliseconds, or 0.
    pub user_timeout: u32,
    pub syn_retries: u32,
}

impl Timeouts {
    pub const DEFAULT: Self = Self {
        idle: 0,
        interval: 75,
        probes: 9,
        user_timeout: 0,
        syn_retries: 6,
    };
}

impl Connection {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        let peer = words.next()?.parse().ok()?;
        let mut number = || words.next()?.parse::<u32>().ok();
        Some(Self {
            peer,
            inode: number()?,
            port: number()?.try_into().ok()?,
            timeouts: Timeouts {
                idle: number()?,
                interval: number()?,
                probes: number()?,
                user_timeout: number()?,
                syn_retries: number()?,
            },
            linger: number()?,
        })
    }
}

impl fmt::Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let it = self.timeouts;
        write!(f, "{} {} {} ", self.peer, self.inode, self.port)?;
        write!(f, "{} {} {} ", it.idle, it.interval, it.probes)?;
        write!(f, "{} {} {}", it.user_timeout, it.syn_retries, self.linger)
    }
}
