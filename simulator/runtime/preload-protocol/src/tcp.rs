//! What the preload library and the simulated network tell each other about a program's TCP
//! connections, whose timers run in virtual time.

use core::fmt;
use core::net::SocketAddr;

/// The file in the cluster's directory that lists the sockets which the network has ended in place
/// of a timeout. Each line is a [`Timeout`].
pub const TIMEOUTS: &str = "timeouts";

/// The receive buffer that the kernel gives each socket on a node's own network.
pub const RECEIVE_BUFFER: u32 = 3 << 20;

#[derive(Clone, Copy, Debug)]
pub struct Timeout {
    pub inode: u32,
    /// Whether the socket has found no route, which Linux reports in place of the timeout.
    pub is_unroutable: bool,
}

impl fmt::Display for Timeout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.inode, self.is_unroutable)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    pub inode: u32,
    pub own: SocketAddr,
    pub peer: SocketAddr,
    pub timeouts: Timeouts,
    /// Whether the kernel's receive buffer has the size that the program needs or has chosen.
    pub has_own_buffer: bool,
    pub occasion: Occasion,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// The socket has been accepted, or has new options.
    Options,
    /// The socket has sent its SYN, or has tried to.
    Connecting,
    /// The socket cannot connect, because an earlier connection has its port and peer.
    PortTaken,
    /// The program has asked for a smaller receive buffer of this size, which the kernel has not got.
    Resized(u32),
    /// The socket is being closed, which may take these seconds of `SO_LINGER`.
    Lingering(u32),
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
        let (own, peer) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        let occasion = match words.next()? {
            "options" => Occasion::Options,
            "connecting" => Occasion::Connecting,
            "port-taken" => Occasion::PortTaken,
            "resized" => Occasion::Resized(words.next()?.parse().ok()?),
            "lingering" => Occasion::Lingering(words.next()?.parse().ok()?),
            _ => return None,
        };
        let mut number = || words.next()?.parse::<u32>().ok();
        Some(Self {
            own,
            peer,
            occasion,
            inode: number()?,
            timeouts: Timeouts {
                idle: number()?,
                interval: number()?,
                probes: number()?,
                user_timeout: number()?,
                syn_retries: number()?,
            },
            has_own_buffer: number()? != 0,
        })
    }
}

impl fmt::Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ", self.own, self.peer)?;
        match self.occasion {
            Occasion::Options => write!(f, "options"),
            Occasion::Connecting => write!(f, "connecting"),
            Occasion::PortTaken => write!(f, "port-taken"),
            Occasion::Resized(size) => write!(f, "resized {size}"),
            Occasion::Lingering(seconds) => write!(f, "lingering {seconds}"),
        }?;
        let (it, buffer) = (self.timeouts, u8::from(self.has_own_buffer));
        write!(
            f,
            " {} {} {} {}",
            self.inode, it.idle, it.interval, it.probes
        )?;
        write!(f, " {} {} {buffer}", it.user_timeout, it.syn_retries)
    }
}
