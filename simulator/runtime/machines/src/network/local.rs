//! Follows the timers of connections within one network namespace, whose frames nobody sees.
//!
//! Such a connection loses segments if the listener's backlog is full, or after a change of the node's
//! network. Only the kernel can repeat those, and does so by the wall clock. So virtual time stops at
//! each moment at which a repetition is due and can succeed, until the kernel has made one.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};
use procfs::net::TcpState;
use quorate_preload_protocol::tcp::{Connection, Occasion, Timeouts};
use quorate_scenario::NodeId;
use rustix::fs::{Mode, OFlags, open};

use super::settings::Settings;
use super::sockets::{Socket, Sockets};
use super::timers::{Backoff, FIRST_RETRY, FIRST_SYN_RETRY, user_timeout};

/// What a look at the kernel's sockets means for the event loop. The greatest of several counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    Nothing,
    /// Virtual time must stand still until the kernel has repeated a SYN.
    AwaitsKernel,
    /// A timer has been set, or a program may have been woken.
    Change,
}

#[derive(Clone, Copy, Debug)]
enum Wait {
    Nothing,
    Window {
        since: Duration,
        queued: u32,
    },
    Answer(Stage, Backoff),
    /// A repetition is due, and the kernel has made this many before.
    Kernel(Stage, Backoff, u8),
}

/// What a socket waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Syn,
    /// Data is lost. Or the listener has answered several SYNs at once, and has then had no room for
    /// this connection; it makes the socket when its answer or the client's data is repeated.
    Acknowledgement,
}

/// The kernel counts a repetition before it delivers that, which takes less than this real time.
const DELIVERY: Duration = Duration::from_millis(10);

/// A socket that first tried to reach another node keeps the long timer of the simulated routes, for
/// which virtual time does not stop.
pub(super) const LONGEST_REAL_WAIT: Duration = Duration::from_secs(30);

/// After this many repetitions, a listener has forgotten a handshake.
const LAST_ANSWER: u32 = 9;

#[derive(Debug)]
struct Watched {
    node: NodeId,
    connection: Connection,
    wait: Wait,
    /// Whether the node's network has changed while the socket was connected.
    is_exposed: bool,
    /// Since when the node has lacked the peer's address.
    stranded_since: Option<Duration>,
}

impl Watched {
    /// Returns whether the socket has keepalive, and a peer whose address can leave the node.
    fn may_probe(&self) -> bool {
        self.connection.timeouts.idle > 0 && !self.connection.peer.ip().is_loopback()
    }

    fn due(&self) -> Option<Duration> {
        let timeouts = self.connection.timeouts;
        match self.wait {
            Wait::Answer(Stage::Syn, backoff) => Some(backoff.due(FIRST_SYN_RETRY, timeouts)),
            Wait::Answer(_, backoff) => Some(backoff.due(FIRST_RETRY, Timeouts::DEFAULT)),
            Wait::Window { since, .. } => Some(since + FIRST_RETRY + user_timeout(timeouts)?),
            Wait::Nothing | Wait::Kernel(..) => None,
        }
    }

    fn socket(&self, sockets: &Sockets) -> Option<Socket> {
        let it = self.connection;
        sockets
            .find(it.own, it.peer)
            .filter(|socket| socket.inode == it.inode)
    }

    /// Returns what the socket waits for, and how often the kernel has repeated a segment for
    /// that. That number is missing if the kernel has nothing to repeat.
    fn pending(&self, sockets: &Sockets) -> Option<(Stage, Option<u8>)> {
        let own = self.socket(sockets)?;
        if own.is_connecting() {
            return Some((Stage::Syn, Some(own.repetitions)));
        }
        let other = sockets.receiver(own.peer, own.own)?;
        let repetitions = match other.state {
            TcpState::SynRecv => Some(own.repetitions.wrapping_add(other.repetitions)),
            // It has answered with a SYN cookie.
            TcpState::Listen => (own.queued > 0).then_some(own.repetitions),
            _ if own.has_lost_data(&other) => Some(own.repetitions),
            _ => return None,
        };
        Some((Stage::Acknowledgement, repetitions))
    }

    /// Follows the timer of a repetition. Returns false if the socket gives up.
    fn retry(&mut self, sockets: &Sockets, settings: &Settings, now: Duration) -> bool {
        let (Wait::Answer(before, mut backoff), Some((stage, repetitions))) =
            (self.wait, self.pending(sockets))
        else {
            self.wait = Wait::Nothing;
            return true;
        };
        if stage != before {
            backoff = Backoff::new(now);
        }
        if stage == Stage::Acknowledgement {
            backoff.retry(now);
        } else if !backoff.retry_syn(now, self.connection.timeouts, settings.linear_syn_retries()) {
            return false;
        }
        self.wait = match repetitions {
            _ if stage == Stage::Acknowledgement && backoff.expiries > LAST_ANSWER => Wait::Nothing,
            Some(count) => Wait::Kernel(stage, backoff, count),
            None => Wait::Answer(stage, backoff),
        };
        true
    }

    fn is_still_blocked(&self, socket: &Socket) -> bool {
        matches!(self.wait, Wait::Window { queued, .. } if socket.has_unsent && socket.queued >= queued)
    }
}

#[derive(Debug, Default)]
pub(super) struct LocalSockets {
    /// By their inodes.
    watched: BTreeMap<u32, Watched>,
}

impl LocalSockets {
    /// Watches a socket that a program has reported, if one of its timers runs or may do so.
    pub(super) fn note(
        &mut self,
        sockets: &Sockets,
        node: NodeId,
        connection: Connection,
        now: Duration,
    ) {
        let mut new = Watched {
            node,
            connection,
            wait: Wait::Nothing,
            is_exposed: false,
            stranded_since: None,
        };
        if let Some(known) = self.watched.get_mut(&connection.inode) {
            known.connection = connection;
            return;
        } else if let Some((stage, _)) = new.pending(sockets) {
            new.wait = Wait::Answer(stage, Backoff::new(now));
        } else if user_timeout(connection.timeouts).is_none() && !new.may_probe() {
            return;
        }
        self.watched.insert(connection.inode, new);
    }

    /// Watches a socket that may lose data from now on.
    pub(super) fn expose(&mut self, node: NodeId, socket: &Socket) {
        let connection = Connection {
            inode: socket.inode,
            own: socket.own,
            peer: socket.peer,
            timeouts: Timeouts::DEFAULT,
            has_own_buffer: false,
            occasion: Occasion::Options,
        };
        let new = Watched {
            node,
            connection,
            wait: Wait::Nothing,
            is_exposed: true,
            stranded_since: None,
        };
        self.watched.entry(socket.inode).or_insert(new).is_exposed = true;
    }

    /// Starts the timer of each exposed socket that has lost data, if the node has its address. Returns
    /// those sockets.
    pub(super) fn find_losses(
        &mut self,
        sockets: &Sockets,
        has: impl Fn(IpAddr) -> bool,
        now: Duration,
    ) -> Vec<Socket> {
        let mut losers = Vec::new();
        for it in self.watched.values_mut().filter(|it| it.is_exposed) {
            if matches!(it.wait, Wait::Nothing | Wait::Window { .. })
                && has(it.connection.own.ip())
                && let Some((stage, _)) = it.pending(sockets)
                && let Some(socket) = it.socket(sockets)
            {
                if socket.timer_left <= LONGEST_REAL_WAIT {
                    it.wait = Wait::Answer(stage, Backoff::new(now));
                } else {
                    it.is_exposed = false;
                }
                losers.push(socket);
            }
        }
        losers
    }

    /// Returns whether keepalive would probe a peer whose address has left the node, before `until`.
    pub(super) fn misses_probe(
        &mut self,
        has: impl Fn(IpAddr) -> bool,
        now: Duration,
        until: Duration,
    ) -> bool {
        let mut misses = false;
        for it in self.watched.values_mut().filter(|it| it.may_probe()) {
            let is_stranded = has(it.connection.own.ip()) && !has(it.connection.peer.ip());
            it.stranded_since = is_stranded.then(|| it.stranded_since.unwrap_or(now));
            let idle = Duration::from_secs(it.connection.timeouts.idle.into());
            misses |= it.stranded_since.is_some_and(|since| since + idle < until);
        }
        misses
    }

    /// Hands over the exposed sockets whose frames now leave the node, because their peer's address has.
    pub(super) fn release(&mut self, has_left: impl Fn(&Connection) -> bool) -> Vec<Connection> {
        let left = (self.watched).extract_if(.., |_, it| it.is_exposed && has_left(&it.connection));
        left.map(|(_, it)| it.connection).collect()
    }

    pub(super) fn next(&self) -> Option<Duration> {
        self.watched.values().filter_map(Watched::due).min()
    }

    /// Runs the timers that are due. Returns the sockets that must give up.
    pub(super) fn expire(
        &mut self,
        sockets: &Sockets,
        settings: &Settings,
        now: Duration,
    ) -> Vec<(NodeId, Socket)> {
        let mut expired = Vec::new();
        self.watched.retain(|_, it| {
            if it.due().is_none_or(|at| at > now) {
                return true;
            }
            let Some(socket) = it.socket(sockets) else {
                return false;
            };
            let goes_on = !it.is_still_blocked(&socket) && it.retry(sockets, settings, now);
            expired.extend((!goes_on).then_some((it.node, socket)));
            goes_on
        });
        expired
    }

    /// Looks whether the kernel still owes a repetition. Call this before virtual time advances.
    pub(super) fn await_kernel(&mut self, sockets: &Sockets, now: Duration) -> Finding {
        let mut has_paused = false;
        let findings = self.watched.values_mut().filter_map(|it| {
            let Wait::Kernel(stage, backoff, before) = it.wait else {
                return None;
            };
            if !has_paused && it.pending(sockets) != Some((stage, Some(before))) {
                std::thread::sleep(DELIVERY);
                has_paused = true;
            }
            let listener = sockets.receiver(it.connection.peer, it.connection.own);
            let is_full = listener.is_some_and(|it| it.is_full_listener());
            it.wait = match it.pending(sockets) {
                None => Wait::Nothing,
                Some((new, _)) if new != stage => Wait::Answer(new, Backoff::new(now)),
                Some((_, count)) if is_full || count != Some(before) => {
                    Wait::Answer(stage, backoff)
                }
                Some(_) => return Some(Finding::AwaitsKernel),
            };
            Some(Finding::Change)
        });
        findings.max().unwrap_or(Finding::Nothing)
    }

    /// Looks for the sockets that have begun to wait for a window, and forgets the closed ones.
    pub(super) fn look(&mut self, sockets: &Sockets, now: Duration) -> Finding {
        let mut finding = Finding::Nothing;
        self.watched.retain(|_, it| {
            if matches!(it.wait, Wait::Answer(..) | Wait::Kernel(..)) {
                return true;
            }
            let is_limited = user_timeout(it.connection.timeouts).is_some();
            if !is_limited && !it.is_exposed && !it.may_probe() {
                return false;
            }
            let Some(socket) = it.socket(sockets) else {
                return false;
            };
            if !socket.has_unsent || !is_limited {
                it.wait = Wait::Nothing;
            } else if !it.is_still_blocked(&socket) {
                let (since, queued) = (now, socket.queued);
                (it.wait, finding) = (Wait::Window { since, queued }, Finding::Change);
            }
            true
        });
        finding
    }
}

/// The machine's own network, as far as it has lost a SYN between two programs of the nodes.
#[derive(Debug)]
pub struct SharedNetwork {
    sockets: Sockets,
    settings: Settings,
    local: LocalSockets,
}

impl SharedNetwork {
    /// # Errors
    ///
    /// If the kernel cannot be asked about its sockets.
    pub fn new() -> io::Result<Self> {
        let (kind, protocol) = (SockType::Raw, SockProtocol::NetlinkSockDiag);
        let netlink = socket(
            AddressFamily::Netlink,
            kind,
            SockFlag::SOCK_CLOEXEC,
            protocol,
        )?;
        let tcp = open(
            "/proc/sys/net/ipv4",
            OFlags::PATH | OFlags::CLOEXEC,
            Mode::empty(),
        )?;
        Ok(Self {
            sockets: Sockets::new(netlink, 0)?,
            settings: Settings([tcp.try_clone()?, tcp.try_clone()?, tcp]),
            local: LocalSockets::default(),
        })
    }

    pub fn note(&mut self, node: NodeId, connection: Connection, now: Duration) {
        self.local.note(&self.sockets, node, connection, now);
    }

    #[must_use]
    pub fn next(&self) -> Option<Duration> {
        self.local.next()
    }

    /// Runs the timers that are due. Returns a node whose `connect` should have failed by now, which
    /// nothing can cause on this network.
    pub fn advance(&mut self, now: Duration) -> Option<NodeId> {
        let expired = self.local.expire(&self.sockets, &self.settings, now);
        self.local
            .watched
            .retain(|_, it| !matches!(it.wait, Wait::Nothing));
        expired.first().map(|(node, _)| *node)
    }

    /// Call this before virtual time advances.
    pub fn inspect(&mut self, now: Duration) -> Finding {
        self.local.await_kernel(&self.sockets, now)
    }
}
