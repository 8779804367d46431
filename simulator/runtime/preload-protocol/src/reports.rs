//! The reports in which the preload library tells the cluster about events that the daemons cannot
//! see, such as a program's own sockets, refused calls and crashes.
//!
//! The library appends each [`Report`] to a file as one line of text. Unlike a connection to the
//! simulator, a file also works in real time, on real nodes, and in a process that is crashing.
//!
//! A line has the node, the kind of event, and its details:
//!
//! ```text
//! 3 listens tcp 10.0.0.1:80 9           protocol, address, inode
//! 3 no-daemon cpg                       service
//! 3 crash 40 11 worker 39               process, signal, name, parent
//! 3 ends 40 39 40 First true a exit 1   the fields of an Ending, in their order
//! ```

use core::fmt;
use core::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::tcp::Connection;

/// The file in the cluster's directory to which the preload library appends each [`Report`]. It
/// begins with the cluster's [stamp](crate::version).
pub const REPORTS: &str = "reports";

/// The file in the cluster's directory that says which addresses programs must not reach. Both the
/// cluster and the preload library append to the file. There are four kinds of lines:
///
/// | line | meaning |
/// |---|---|
/// | `host ADDRESS` or `host NAME` | corosync.conf names this machine |
/// | `node ID ADDRESS NAME` | a [`NodeName`] |
/// | `machine NAMESPACE` | the cluster runs in this PID namespace |
/// | `network NAMESPACE` | this network namespace is a node's own, and reaches no other machine |
pub const ADDRESSES: &str = "addresses";

/// A name of a simulated node, and the address to which it resolves. The first is the host name.
#[derive(Clone, Copy, Debug)]
pub struct NodeName<'a> {
    pub node: u32,
    pub address: IpAddr,
    pub name: &'a str,
}

impl<'a> NodeName<'a> {
    /// The first two bytes of the loopback addresses of the nodes that share the machine's network.
    pub const SHARED: [u8; 2] = [127, 1];
    /// The address of a node whose network has no other, or is out of the process's reach.
    pub const PRIVATE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 1, 1));

    #[must_use]
    pub fn is_shared(address: IpAddr) -> bool {
        matches!(address, IpAddr::V4(it) if it.octets().starts_with(&Self::SHARED))
    }

    /// Parses a line of [`ADDRESSES`].
    #[must_use]
    pub fn parse(line: &'a str) -> Option<Self> {
        let mut words = line.strip_prefix("node ")?.splitn(3, ' ');
        Some(Self {
            node: words.next()?.parse().ok()?,
            address: words.next()?.parse().ok()?,
            name: words.next()?,
        })
    }
}

/// The file in the cluster's directory that lists the ports at which the cluster's programs listen.
/// Other programs may reach these ports even at an address that [`ADDRESSES`] forbids. A line is
/// `NAMESPACE PROTOCOL ADDRESS:PORT`, with the listener's network namespace.
pub const PORTS: &str = "ports";

/// Returns whether a datagram to this address may reach several hosts: it is a multicast address,
/// or ends in 255 like an IPv4 broadcast address.
#[must_use]
pub fn is_group(host: IpAddr) -> bool {
    host.is_multicast() || matches!(host, IpAddr::V4(host) if host.octets()[3] == u8::MAX)
}

/// An event that a process reports, as one line of the file [`REPORTS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Report<'a> {
    /// The node of the reporting process.
    pub node: u32,
    pub fact: Fact<'a>,
}

/// An event that the preload library has seen in a process, such as a crash or a refused
/// connection. Its strings must not contain spaces, which separate the fields of a report, except
/// for a sanitizer's line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact<'a> {
    /// The process listens for TCP connections or UDP datagrams at this local address.
    Listens(Socket),
    /// The process has connected or sent to this address.
    Sends(Socket),
    /// The process could not bind to or listen at the socket's address, because the port was in
    /// use.
    PortInUse(Socket),
    /// The library has refused the process access to this address from corosync.conf, or the
    /// process could not resolve this host name from corosync.conf.
    Unreachable(&'a str),
    /// The process could not bind a socket to this address from corosync.conf.
    NoAddress(&'a str),
    /// The library has refused this function or file, with which the process would have reset the
    /// machine or set its clock.
    Forbidden(&'a str),
    /// The process has found no corosync listening at the socket of this service.
    NoDaemon(&'a str),
    /// The client library of the process has refused a multicast with `CS_ERR_TRY_AGAIN`.
    MulticastRefused,
    /// The process or its child is dying of a signal that indicates a crash, such as SIGSEGV.
    Crash {
        process: i32,
        signal: i32,
        /// The name of the dying process; empty if its parent makes the report.
        name: &'a str,
        /// The id of the dying process's parent; 0 if the parent makes the report.
        parent: u32,
    },
    /// The process `parent` has waited for its child, which has exited with an error.
    ChildFailed {
        parent: u32,
        child: u32,
        status: i32,
    },
    /// The process connects its stream socket with this inode to a server.
    Calls {
        process: u32,
        inode: u32,
        server: Server,
    },
    /// On a node's own network, the process makes or accepts this connection, or changes its options.
    Connection(Connection),
    /// On the machine's network, the SYN of this local connection is lost.
    LostSyn(Connection),
    /// On a node's own network, the process has set this option of a timer that is not simulated.
    TimerOption(&'a str),
    /// On a node's own network, the process has replaced a table of iptables-legacy.
    Firewall,
    /// One process has sent another a signal such as SIGSEGV, so the receiver's death is no crash.
    Sent {
        /// The id of the process that receives the signal, or 0 for a group of processes.
        process: i32,
        signal: i32,
    },
    /// The process exits with an error, crashes, or has a sanitizer's report. Only processes that
    /// `quorate run` has not started send this, because Quorate does not get their exit statuses.
    Ends(Ending<'a>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Server {
    Tcp(SocketAddr),
    /// The listener of a Unix socket, or 0 if it is outside the caller's PID namespace.
    Process(u32),
}

/// Describes the failure of a process that a test or a shell has started on a node. The process ids
/// are valid in the node's PID namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ending<'a> {
    pub process: u32,
    /// The id of the parent at the time of the failure.
    pub parent: u32,
    /// The [process id](crate::programs::program_id) under which the cluster knows the started
    /// program that the failing process is, or descends from. It is 0 if that is unknown.
    pub program: u32,
    pub kinship: ProcessRole,
    /// Whether the process was linked with a client library of corosync, which tells a program
    /// under test from a helper such as `grep`.
    pub is_linked: bool,
    /// The name by which the process was started.
    pub name: &'a str,
    pub cause: Cause<'a>,
}

/// How a process is related to the program that Quorate has started. The variants' names appear in
/// the lines of [`REPORTS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessRole {
    /// Quorate has started this process directly.
    First,
    /// The process was forked and has left its session, as a daemon does.
    Detached,
    /// Any other descendant, such as an ordinary child.
    Child,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause<'a> {
    /// The process exits with this status, which is not 0.
    Exit(i32),
    /// The process dies of this signal.
    Crash(i32),
    /// A sanitizer has found an error, and this is a line of its report. The process may continue
    /// afterwards.
    Sanitizer(&'a str),
}

impl<'a> Ending<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut words = text.splitn(8, ' ');
        let [
            process,
            parent,
            program,
            kinship,
            is_linked,
            name,
            kind,
            detail,
        ] = core::array::from_fn(|_| words.next().unwrap_or(""));
        Some(Self {
            process: process.parse().ok()?,
            parent: parent.parse().ok()?,
            program: program.parse().ok()?,
            kinship: match kinship {
                "First" => ProcessRole::First,
                "Detached" => ProcessRole::Detached,
                _ => ProcessRole::Child,
            },
            is_linked: is_linked.parse().ok()?,
            name,
            cause: match kind {
                "exit" => Cause::Exit(detail.parse().ok()?),
                "crash" => Cause::Crash(detail.parse().ok()?),
                _ => Cause::Sanitizer(detail),
            },
        })
    }
}

impl fmt::Display for Ending<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} ", self.process, self.parent, self.program)?;
        write!(f, "{:?} {} {} ", self.kinship, self.is_linked, self.name)?;
        match self.cause {
            Cause::Exit(status) => write!(f, "exit {status}"),
            Cause::Crash(signal) => write!(f, "crash {signal}"),
            Cause::Sanitizer(line) => write!(f, "sanitizer {line}"),
        }
    }
}

/// A program's TCP or UDP socket, as described to the cluster when the program listens, connects,
/// sends, or fails to bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Socket {
    pub protocol: Protocol,
    /// The local or remote address, depending on the report. An IPv4 address is never in its
    /// IPv6-mapped form.
    pub address: SocketAddr,
    /// The socket's inode number, which identifies the socket in `/proc/net`.
    pub inode: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    Tcp,
    Udp,
}

impl Protocol {
    pub const ALL: [Self; 2] = [Self::Tcp, Self::Udp];

    /// Returns `tcp` or `udp`, which is also the name of the protocol's table in `/proc/net`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

impl<'a> Report<'a> {
    /// Parses a line of [`REPORTS`] without its newline.
    #[must_use]
    pub fn parse(line: &'a str) -> Option<Self> {
        // Split off the node, the kind of event and up to four details. Missing words are empty.
        let mut words = line.split(' ');
        let [node, kind, first, second, third, fourth] =
            core::array::from_fn(|_| words.next().unwrap_or(""));
        // The details of an event about a socket are `PROTOCOL ADDRESS:PORT INODE`.
        let socket = || {
            Some(Socket {
                protocol: Protocol::ALL.into_iter().find(|it| it.name() == first)?,
                address: second.parse().ok()?,
                inode: third.parse().ok()?,
            })
        };
        // A crash without a valid parent id gets 0.
        let fact = match kind {
            "listens" => Fact::Listens(socket()?),
            "port-in-use" => Fact::PortInUse(socket()?),
            "sends" => Fact::Sends(socket()?),
            "unreachable" => Fact::Unreachable(first),
            "no-address" => Fact::NoAddress(first),
            "forbidden" => Fact::Forbidden(first),
            "no-daemon" => Fact::NoDaemon(first),
            "multicast-refused" => Fact::MulticastRefused,
            "timer-option" => Fact::TimerOption(first),
            "firewall" => Fact::Firewall,
            "crash" => Fact::Crash {
                process: first.parse().ok()?,
                signal: second.parse().ok()?,
                name: third,
                parent: fourth.parse().unwrap_or(0),
            },
            "child-failed" => Fact::ChildFailed {
                parent: first.parse().ok()?,
                child: second.parse().ok()?,
                status: third.parse().ok()?,
            },
            "calls" => Fact::Calls {
                process: first.parse().ok()?,
                inode: second.parse().ok()?,
                server: third
                    .parse()
                    .map(Server::Process)
                    .or(third.parse().map(Server::Tcp))
                    .ok()?,
            },
            "sent" => Fact::Sent {
                process: first.parse().ok()?,
                signal: second.parse().ok()?,
            },
            // These events have more details, so they get the rest of the line.
            "connection" => Fact::Connection(Connection::parse(line.splitn(3, ' ').nth(2)?)?),
            "lost-syn" => Fact::LostSyn(Connection::parse(line.splitn(3, ' ').nth(2)?)?),
            "ends" => Fact::Ends(Ending::parse(line.splitn(3, ' ').nth(2)?)?),
            _ => return None,
        };
        Some(Self {
            node: node.parse().ok()?,
            fact,
        })
    }
}

impl fmt::Display for Report<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.node)?;
        match self.fact {
            Fact::Listens(socket) => write!(f, "listens {socket}"),
            Fact::PortInUse(socket) => write!(f, "port-in-use {socket}"),
            Fact::Sends(socket) => write!(f, "sends {socket}"),
            Fact::Unreachable(host) => write!(f, "unreachable {host}"),
            Fact::NoAddress(host) => write!(f, "no-address {host}"),
            Fact::Forbidden(what) => write!(f, "forbidden {what}"),
            Fact::NoDaemon(service) => write!(f, "no-daemon {service}"),
            Fact::MulticastRefused => write!(f, "multicast-refused"),
            Fact::Crash {
                process,
                signal,
                name,
                parent,
            } => write!(f, "crash {process} {signal} {name} {parent}"),
            Fact::ChildFailed {
                parent,
                child,
                status,
            } => write!(f, "child-failed {parent} {child} {status}"),
            Fact::Calls {
                process,
                inode,
                server,
            } => match server {
                Server::Tcp(address) => write!(f, "calls {process} {inode} {address}"),
                Server::Process(id) => write!(f, "calls {process} {inode} {id}"),
            },
            Fact::Sent { process, signal } => write!(f, "sent {process} {signal}"),
            Fact::Connection(connection) => write!(f, "connection {connection}"),
            Fact::LostSyn(connection) => write!(f, "lost-syn {connection}"),
            Fact::TimerOption(name) => write!(f, "timer-option {name}"),
            Fact::Firewall => write!(f, "firewall"),
            Fact::Ends(ending) => write!(f, "ends {ending}"),
        }
    }
}

impl fmt::Display for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let protocol = self.protocol.name();
        write!(f, "{} {} {}", protocol, self.address, self.inode)
    }
}

#[cfg(test)]
mod tests {
    extern crate std;
    use super::*;
    use crate::tcp::{Occasion, Timeouts};
    use std::string::ToString as _;

    #[test]
    fn each_report_is_parsed_unchanged() {
        let socket = |protocol| Socket {
            protocol,
            address: ([10, 0, 0, 1], 80).into(),
            inode: 9,
        };
        let connection = |occasion, has_own_buffer| Connection {
            inode: 9,
            own: ([10, 0, 0, 2], 40000).into(),
            peer: socket(Protocol::Tcp).address,
            timeouts: Timeouts::DEFAULT,
            has_own_buffer,
            occasion,
        };
        let ends = |kinship, cause| {
            Fact::Ends(Ending {
                process: 4,
                parent: 5,
                program: 6,
                kinship,
                is_linked: true,
                name: "a",
                cause,
            })
        };
        for fact in [
            Fact::Listens(socket(Protocol::Tcp)),
            Fact::Sends(socket(Protocol::Udp)),
            Fact::PortInUse(socket(Protocol::Tcp)),
            Fact::Unreachable("alice"),
            Fact::NoAddress("10.0.0.1"),
            Fact::Forbidden("reboot"),
            Fact::NoDaemon("cpg"),
            Fact::Connection(connection(Occasion::Lingering(5), true)),
            Fact::Connection(connection(Occasion::Resized(4096), false)),
            Fact::Connection(connection(Occasion::Options, false)),
            Fact::Connection(connection(Occasion::PortTaken, false)),
            Fact::LostSyn(connection(Occasion::Connecting, false)),
            Fact::TimerOption("TCP_RTO_MAX_MS"),
            Fact::Firewall,
            Fact::Calls {
                process: 6,
                inode: 9,
                server: Server::Process(7),
            },
            Fact::Calls {
                process: 6,
                inode: 9,
                server: Server::Tcp(socket(Protocol::Tcp).address),
            },
            Fact::ChildFailed {
                parent: 6,
                child: 7,
                status: 1,
            },
            Fact::MulticastRefused,
            Fact::Crash {
                process: 4,
                signal: 11,
                name: "a",
                parent: 5,
            },
            Fact::Sent {
                process: 4,
                signal: 6,
            },
            ends(ProcessRole::First, Cause::Exit(1)),
            ends(ProcessRole::Detached, Cause::Crash(11)),
            ends(ProcessRole::Child, Cause::Sanitizer("b c")),
        ] {
            let report = Report { node: 3, fact };
            assert_eq!(Report::parse(&report.to_string()), Some(report));
        }
    }
}
