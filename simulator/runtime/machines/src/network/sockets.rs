//! Asks the kernel about the TCP sockets of one network namespace; see sock_diag(7).
//!
//! A question about one socket takes microseconds. A list takes far longer, because the kernel walks
//! the table of the whole machine.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::time::Duration;

use nix::errno::Errno;
use procfs::net::TcpState;

use super::{bytes_at, netlink, octets};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;
/// The attribute with `struct tcp_info`, and the offsets of some of its fields.
const INET_DIAG_INFO: u16 = 2;
const SEGMENTS_IN: usize = 140;
const NOT_SENT_BYTES: usize = 144;
const DATA_SEGMENTS_IN: usize = 152;
const DATA_SEGMENTS_OUT: usize = 156;
/// The attribute with the socket's memory, and the offset of the size of its receive buffer.
const INET_DIAG_SKMEMINFO: u16 = 7;
const RECEIVE_BUFFER: usize = 4;
/// The size of `struct inet_diag_msg`.
const ANSWER: usize = 72;
/// Two values of `idiag_timer`.
const KEEPALIVE_TIMER: u8 = 2;
const TIME_WAIT_TIMER: u8 = 3;

#[derive(Clone, Debug)]
pub(super) struct Socket {
    pub(super) own: SocketAddr,
    pub(super) peer: SocketAddr,
    pub(super) state: TcpState,
    timer: u8,
    /// The real time that is left of the timer.
    pub(super) timer_left: Duration,
    /// How often the kernel has repeated the first segment that is not acknowledged.
    pub(super) repetitions: u8,
    /// The bytes that the program has not read. For a listener, the connections not yet accepted.
    pub(super) unread: u32,
    /// The bytes that the peer has not acknowledged, whether sent or not. For a listener, the backlog.
    pub(super) queued: u32,
    /// 0 if no program has the socket, because it is closed or not yet accepted.
    pub(super) inode: u32,
    pub(super) received_segments: Option<u32>,
    pub(super) has_unsent: bool,
    /// The segments with data that the socket has received, and that it has tried to send.
    data_segments: Option<(u32, u32)>,
    pub(super) receive_buffer: Option<u32>,
}

impl Socket {
    fn parse(answer: &[u8]) -> Option<Self> {
        let [family, state, timer, repetitions] = bytes_at(answer, 0)?;
        let number = |offset| bytes_at(answer, offset).map(u32::from_ne_bytes);
        let end = |port, address| {
            let address = match family.into() {
                libc::AF_INET => IpAddr::from(bytes_at::<4>(answer, address)?),
                _ => IpAddr::from(bytes_at::<16>(answer, address)?).to_canonical(),
            };
            Some((address, u16::from_be_bytes(bytes_at(answer, port)?)).into())
        };
        let info = netlink::find_attribute(answer.get(ANSWER..)?, INET_DIAG_INFO);
        let memory = netlink::find_attribute(answer.get(ANSWER..)?, INET_DIAG_SKMEMINFO);
        let detail = |offset| bytes_at(info?, offset).map(u32::from_ne_bytes);
        Some(Self {
            own: end(4, 8)?,
            peer: end(6, 24)?,
            state: TcpState::from_u8(state)?,
            timer,
            timer_left: Duration::from_millis(number(52)?.into()),
            repetitions,
            unread: number(56)?,
            queued: number(60)?,
            inode: number(68)?,
            data_segments: detail(DATA_SEGMENTS_IN).zip(detail(DATA_SEGMENTS_OUT)),
            receive_buffer: memory
                .and_then(|it| bytes_at(it, RECEIVE_BUFFER))
                .map(u32::from_ne_bytes),
            received_segments: detail(SEGMENTS_IN),
            has_unsent: detail(NOT_SENT_BYTES).is_some_and(|it| it > 0),
        })
    }

    pub(super) fn is_connecting(&self) -> bool {
        self.state == TcpState::SynSent
    }

    /// Returns whether the socket waits until its peer has its FIN.
    pub(super) fn is_closing(&self) -> bool {
        [TcpState::FinWait1, TcpState::Closing, TcpState::LastAck].contains(&self.state)
    }

    /// Returns whether only the record of a closed connection is left, which keeps its port.
    pub(super) fn is_remnant(&self) -> bool {
        self.timer == TIME_WAIT_TIMER
    }

    pub(super) fn has_keepalive(&self) -> bool {
        self.timer == KEEPALIVE_TIMER
    }

    /// Returns whether the socket has data that its `peer` in the same network lacks and could take.
    pub(super) fn has_lost_data(&self, peer: &Self) -> bool {
        let counts = self.data_segments.zip(peer.data_segments);
        self.queued > 0
            && peer.unread == 0
            && counts.is_some_and(|((_, sent), (received, _))| sent != received)
    }

    pub(super) fn is_full_listener(&self) -> bool {
        self.state == TcpState::Listen && self.unread > self.queued
    }
}

#[derive(Debug)]
pub(super) struct Sockets {
    /// A socket of the protocol `NETLINK_SOCK_DIAG`.
    netlink: OwnedFd,
    /// The index of the interface to which a socket may be bound, or 0.
    interface: u32,
}

impl Sockets {
    pub(super) fn new(netlink: OwnedFd, interface: u32) -> io::Result<Self> {
        let sockets = Self { netlink, interface };
        // A question about one socket has the same answer if that is missing, and if the module is.
        let any = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        match sockets.ask(SOCK_DIAG_BY_FAMILY, libc::NLM_F_DUMP, 0, any, any) {
            Ok(_) => Ok(sockets),
            Err(errno) => Err(io::Error::other(format!(
                "sock_diag: {errno}; the timers of TCP require the kernel's module tcp_diag"
            ))),
        }
    }

    pub(super) fn find(&self, own: SocketAddr, peer: SocketAddr) -> Option<Socket> {
        self.receiver(own, peer)
            .filter(|it| it.state != TcpState::Listen)
    }

    /// Returns the socket that would get a segment from `peer` to `own`, which may be a listener.
    pub(super) fn receiver(&self, own: SocketAddr, peer: SocketAddr) -> Option<Socket> {
        self.ask(SOCK_DIAG_BY_FAMILY, 0, !0, own, peer).ok()?.pop()
    }

    /// Lists the sockets that have a peer, except for remnants.
    pub(super) fn connections(&self) -> Vec<Socket> {
        let others = [TcpState::Listen, TcpState::TimeWait, TcpState::Close];
        let states = (others.iter()).fold(0xfff, |states, it| states & !(1 << it.to_u8()));
        let families = [IpAddr::from([0; 4]), IpAddr::from([0_u8; 16])];
        let lists = families.into_iter().flat_map(|any| {
            let any = SocketAddr::new(any, 0);
            self.ask(SOCK_DIAG_BY_FAMILY, libc::NLM_F_DUMP, states, any, any)
        });
        lists.flatten().filter(|it| !it.is_remnant()).collect()
    }

    /// Ends a connection with `ECONNABORTED` and a reset to the peer. Returns whether the kernel can.
    pub(super) fn destroy(&self, socket: &Socket) -> bool {
        self.ask(SOCK_DESTROY, libc::NLM_F_ACK, !0, socket.own, socket.peer)
            .is_ok()
    }

    fn ask(
        &self,
        kind: u16,
        flags: i32,
        states: u32,
        own: SocketAddr,
        peer: SocketAddr,
    ) -> Result<Vec<Socket>, Errno> {
        let family = if own.is_ipv4() {
            libc::AF_INET
        } else {
            libc::AF_INET6
        };
        // This is `struct inet_diag_req_v2`.
        let wanted = 1 << (INET_DIAG_INFO - 1) | 1 << (INET_DIAG_SKMEMINFO - 1);
        let mut request = vec![family as u8, libc::IPPROTO_TCP as u8, wanted, 0];
        request.extend(states.to_ne_bytes());
        request.extend([own, peer].map(|end| end.port().to_be_bytes()).concat());
        for end in [own, peer] {
            let mut address = octets(end.ip());
            address.resize(16, 0);
            request.extend(address);
        }
        request.extend(self.interface.to_ne_bytes());
        request.extend([u8::MAX; 8]);
        netlink::send(&self.netlink, kind, flags, &request)?;

        let (mut sockets, mut ending) = (Vec::new(), None);
        while ending.is_none() && (flags != 0 || sockets.is_empty()) {
            netlink::receive(&self.netlink, |message| match message.ending() {
                None => sockets.extend(Socket::parse(message.body)),
                result => ending = result,
            })?;
        }
        ending.transpose().map(|_| sockets)
    }
}
