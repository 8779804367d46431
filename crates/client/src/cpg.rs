//! Closed process groups: messages that all members of a group receive in the same order.

use crate::options::MAX_MSG_SIZE;
use crate::session::{
    Link, MAX_SKIPPED, Session, Taken, event_iterators, nodes, text, waiting_methods,
};
use crate::{Error, Options};
use quorate_ipc::client::{Connecting, RecvArray, RecvBuf};
use quorate_ipc::{Connection, Error as IpcError, Service};
use quorate_proto::cpg::{
    Address, Event as RawEvent, Finalize, GROUP_NAME_MAX, IterFinalize, IterInit, IterNext, Join,
    Leave, LocalGet, Mcast, Membership, MembershipReply, Message, NextReply, PartialMcast, RingId,
    fragment_kind, iter_kind, reply_id,
};
use quorate_proto::{CsError, HandleReply, NodeId, ReplyError, WordReply};
use std::cell::Cell;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use zerocopy::IntoBytes;

/// Requests the ring's membership when joining.
const INITIAL_TOTEM_CONFCHG: u32 = 1;

/// Bytes of the longest message that is sent whole; longer ones are sent in fragments of this size.
pub const CPG_ATOMIC_MAX: usize = MAX_MSG_SIZE - 1024;

/// The interval between attempts to send a fragment that the daemon does not accept.
const RETRY: Duration = Duration::from_millis(10);

/// The number of such attempts if no fragment of the message was sent yet.
const MAX_TRIES: u32 = 100;

/// Limit of a list of processes, so that a daemon whose list never ends cannot block the caller.
const MAX_PROCESSES: usize = 1 << 16;

/// The interval between attempts to leave a group while joining it, and to join one while leaving another.
const JOINING: Duration = Duration::from_millis(1);

/// `cpg_guarantee_t`: a delivery guarantee. Corosync gives the strongest one to every message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guarantee(pub u32);

impl Guarantee {
    /// None.
    pub const UNORDERED: Self = Self(0);
    /// The messages of a sender arrive in order.
    pub const FIFO: Self = Self(1);
    /// All members receive messages in the same order.
    pub const AGREED: Self = Self(2);
    /// Also, a message is delivered when all members have it.
    pub const SAFE: Self = Self(3);
}

/// A process in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// Its node.
    pub node: NodeId,
    /// Its process id.
    pub pid: u32,
}

impl From<&Address> for Member {
    fn from(address: &Address) -> Self {
        Self {
            node: address.nodeid.get().into(),
            pid: address.pid.get(),
        }
    }
}

/// `cpg_reason_t`: why a process has joined or left a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It has joined.
    Join,
    /// It has left.
    Leave,
    /// Its node has left the ring.
    NodeDown,
    /// Its node has joined the ring.
    NodeUp,
    /// It has ended, or closed its connection.
    ProcessDown,
    /// A number that this version does not know.
    Unknown(u32),
}

impl From<u32> for Reason {
    fn from(reason: u32) -> Self {
        match reason {
            1 => Self::Join,
            2 => Self::Leave,
            3 => Self::NodeDown,
            4 => Self::NodeUp,
            5 => Self::ProcessDown,
            other => Self::Unknown(other),
        }
    }
}

/// An event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A message to the group.
    Deliver {
        /// The group's name.
        group: String,
        /// The sender.
        from: Member,
        /// The message.
        data: Vec<u8>,
    },
    /// The group's members changed.
    Confchg {
        /// The group's name.
        group: String,
        /// The members after the change.
        members: Vec<Member>,
        /// Former members.
        left: Vec<(Member, Reason)>,
        /// New members.
        joined: Vec<(Member, Reason)>,
    },
    /// The ring changed.
    TotemConfchg {
        /// The ring.
        ring: quorate_proto::RingId,
        /// Its nodes.
        nodes: Vec<NodeId>,
    },
}

impl Event {
    /// `None` for a fragment.
    fn new(event: CpgEvent<'_>) -> Option<Self> {
        let reason = |address: &Address| (address.into(), address.reason.get().into());
        Some(match event {
            CpgEvent::Deliver(message) => Self::Deliver {
                group: text(message.group),
                from: Member {
                    node: message.nodeid.into(),
                    pid: message.pid,
                },
                data: message.data.to_vec(),
            },
            CpgEvent::Confchg {
                group,
                members,
                left,
                joined,
            } => Self::Confchg {
                group: text(group),
                members: members.iter().map(Member::from).collect(),
                left: left.iter().map(reason).collect(),
                joined: joined.iter().map(reason).collect(),
            },
            CpgEvent::TotemConfchg { ring, nodes: ids } => Self::TotemConfchg {
                ring: ring.into(),
                nodes: nodes(ids),
            },
            CpgEvent::Fragment => return None,
        })
    }
}

/// An event that borrows the buffer.
#[derive(Debug, PartialEq, Eq)]
pub enum CpgEvent<'a> {
    /// A message to the group.
    Deliver(Message<'a>),
    /// The group's members changed.
    Confchg {
        /// The group's name.
        group: &'a [u8],
        /// The members after the change.
        members: &'a [Address],
        /// Former members, with the reason.
        left: &'a [Address],
        /// New members, with the reason.
        joined: &'a [Address],
    },
    /// The ring changed.
    TotemConfchg {
        /// The ring.
        ring: RingId,
        /// Its nodes.
        nodes: &'a [u32],
    },
    /// A fragment of a message that is not complete yet.
    Fragment,
}

type EventArray = RecvArray<MAX_MSG_SIZE>;

/// A buffer for one event of a [`Cpg`] session.
#[derive(Debug, Default)]
pub struct CpgBuffer {
    event: Option<Box<EventArray>>,
    /// A message that was received in fragments.
    message: Vec<u8>,
}

impl CpgBuffer {
    /// An empty buffer, which allocates its memory when it is used.
    pub const fn new() -> Self {
        Self {
            event: None,
            message: Vec::new(),
        }
    }

    /// Frees the last message that was received in fragments, which can have any size. 1 MiB remains at most.
    pub fn shrink(&mut self) {
        self.message = Vec::new();
    }
}

/// Bytes of a small event: a message of 8 KiB, or a change of a hundred members.
const SMALL: usize = 8 * 1024 + 256;

/// A buffer for a small event, without memory on the heap.
#[derive(Debug, Default)]
pub struct CpgSmallBuffer(RecvArray<SMALL>);

/// Messages of which fragments have been received.
#[derive(Debug, Default)]
pub struct CpgFragments(Vec<Unfinished>);

#[derive(Debug)]
struct Unfinished {
    nodeid: u32,
    pid: u32,
    total: usize,
    data: Vec<u8>,
}

impl CpgFragments {
    /// None.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a fragment. Returns the message if it is complete. Lengths come from other nodes: a message that does
    /// not have its announced length is dropped.
    fn add(
        &mut self,
        (nodeid, pid): (u32, u32),
        total: u32,
        kind: u32,
        fragment: &[u8],
    ) -> Result<Option<Vec<u8>>, Error> {
        let (is_first, total) = (kind == fragment_kind::FIRST, total as usize);
        let of_sender = |message: &Unfinished| (message.nodeid, message.pid) == (nodeid, pid);
        let mut message = match self.0.iter().position(of_sender) {
            Some(at) if !is_first => self.0.swap_remove(at),
            before => {
                // The sender has given up the earlier message.
                before.map(|at| self.0.swap_remove(at));
                let mut data = Vec::new();
                if !is_first {
                    return Ok(None);
                }
                if data.try_reserve_exact(total).is_err() || self.0.try_reserve(1).is_err() {
                    return Err(IpcError::NoMemory.into());
                }
                Unfinished {
                    nodeid,
                    pid,
                    total,
                    data,
                }
            }
        };
        if message.data.len() + fragment.len() > message.total {
            return Ok(None);
        }
        message.data.extend_from_slice(fragment);
        if kind == fragment_kind::LAST {
            let is_whole = message.data.len() == message.total;
            return Ok(is_whole.then_some(message.data));
        }
        self.0.push(message);
        Ok(None)
    }

    fn forget(&mut self, left: &[Address]) {
        let has_left = |message: &Unfinished| {
            let same = |a: &Address| (a.nodeid.get(), a.pid.get()) == (message.nodeid, message.pid);
            left.iter().any(same)
        };
        self.0.retain(|message| !has_left(message));
    }
}

/// A message that is sent in fragments.
#[derive(Debug, Default)]
pub struct CpgOutgoing {
    /// The current fragment's request.
    request: Vec<u8>,
    /// Bytes of the message that the daemon has accepted.
    sent: usize,
    tries: u32,
}

/// The progress of a join between its steps. It has no destructor.
#[derive(Debug, Default)]
pub struct CpgJoining(Cell<JoinStep>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum JoinStep {
    #[default]
    Join,
    /// The daemon is busy with the earlier group. The next two steps find out whether it still has the member.
    LocalNode,
    Members(NodeId),
    /// It has not.
    LastJoin,
}

/// A session with the cpg service. It is in one group at a time. Corosync 3.0.3 and later have a defect that keeps a
/// connection from joining any group after it has left one.
///
/// ```no_run
/// use quorate_client::{Cpg, Options, cpg::Event};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let cpg = Cpg::connect(&Options::from_environment()?)?;
/// cpg.join("my.group")?;
/// cpg.multicast(b"hello")?;
/// for event in cpg.events() {
///     if let Event::Deliver { from, data, .. } = event? {
///         println!("{} bytes from node {}", data.len(), from.node);
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Cpg<L = Connection> {
    session: Session<L>,
    /// Instead of the process id.
    pid: Option<u32>,
    /// The group that was left last.
    left: Mutex<Vec<u8>>,
    fragments: Mutex<CpgFragments>,
    /// Held while fragments are sent, because receivers can't tell those of two messages apart.
    sending: Mutex<()>,
}

impl<L: Link> From<L> for Cpg<L> {
    fn from(link: L) -> Self {
        Self::new(link.into())
    }
}

impl<L> Cpg<L> {
    fn new(session: Session<L>) -> Self {
        Self {
            session,
            pid: None,
            left: Mutex::new(Vec::new()),
            fragments: Mutex::new(CpgFragments::new()),
            sending: Mutex::new(()),
        }
    }
}

impl Cpg {
    /// Connects.
    ///
    /// # Errors
    ///
    /// Those of [`quorate_ipc::Connection::connect`].
    pub fn connect(options: &Options) -> Result<Self, Error> {
        Session::connect(Service::Cpg, options).map(Self::new)
    }

    /// [`Self::connect`] without blocking.
    ///
    /// # Errors
    ///
    /// As [`Self::connect`].
    pub fn start(options: &Options) -> Result<Connecting, Error> {
        Session::start(Service::Cpg, options)
    }

    /// Sets the number that identifies this process in the group, instead of its process id, which is
    /// ambiguous if programs run in several containers on one node. Must be called before joining.
    pub fn rename(&mut self, pid: u32) {
        self.pid = Some(pid);
    }

    /// Whether [`Self::multicast`] would send a small message without waiting. A stopped daemon's socket fills up.
    ///
    /// # Errors
    ///
    /// [`Error::Ipc`]: a system call failed.
    pub fn has_room(&self) -> Result<bool, Error> {
        Ok(self.session.link.has_room()?)
    }

    /// Sends a message to all members of the group, including this one.
    ///
    /// # Errors
    ///
    /// [`quorate_ipc::Error::FlowControl`]: nothing was sent, try again. For messages of more than
    /// [`CPG_ATOMIC_MAX`] bytes as [`Self::multicast_fragments`].
    #[doc(alias = "cpg_mcast_joined")]
    pub fn multicast(&self, message: &[u8]) -> Result<(), Error> {
        let parts = std::iter::once(message);
        if message.len() <= CPG_ATOMIC_MAX {
            return self.multicast_parts(Guarantee::AGREED, parts);
        }
        let _sending = self.sending.lock().unwrap_or_else(PoisonError::into_inner);
        self.multicast_fragments(&mut CpgOutgoing::default(), Guarantee::AGREED, parts)
    }

    /// Returns the next queued event; skips events of unknown types.
    ///
    /// # Errors
    ///
    /// As [`Self::wait`]; [`Error::Reply`]: the event is malformed, and the session has ended.
    pub fn next_event<'a>(&self, buffer: &'a mut CpgBuffer) -> Result<Option<CpgEvent<'a>>, Error> {
        let mut fragments = self
            .fragments
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let taken = self.next(buffer, &mut fragments, |link, event| link.take_event(event))?;
        Ok(taken.into_event())
    }

    fn take_event(&self) -> Result<Option<Event>, Error> {
        let mut buffer = CpgBuffer::new();
        for _ in 0..MAX_SKIPPED {
            match self.next_event(&mut buffer)?.map(Event::new) {
                Some(None) => {}
                event => return Ok(event.flatten()),
            }
        }
        Ok(None)
    }

    waiting_methods!();
}

event_iterators!(Cpg, Event);

impl<L: Link> Cpg<L> {
    /// [`Cpg::next_event`] without blocking, with the unfinished messages of the connection.
    ///
    /// # Errors
    ///
    /// [`IpcError::Pending`]: call again after the wait; otherwise as [`Cpg::next_event`].
    pub fn try_next_event<'a>(
        &self,
        buffer: &'a mut CpgBuffer,
        fragments: &mut CpgFragments,
    ) -> Result<Taken<CpgEvent<'a>>, Error> {
        self.next(buffer, fragments, |_, event| {
            self.session.link.try_take_event(&mut event.into())
        })
    }

    fn next<'a>(
        &self,
        buffer: &'a mut CpgBuffer,
        fragments: &mut CpgFragments,
        take: impl Fn(&Connection, &mut EventArray) -> Result<Option<usize>, IpcError>,
    ) -> Result<Taken<CpgEvent<'a>>, Error> {
        let CpgBuffer { event, message } = buffer;
        if event.is_none() {
            *event = EventArray::boxed();
        }
        let event = event.as_mut().ok_or(IpcError::NoMemory)?;
        let taken = self.session.take_known(event, take, is_known)?;
        taken.decode(|| {
            decode(event.filled(), fragments, |whole| {
                *message = whole;
                Some(message)
            })
        })
    }

    /// [`Self::try_next_event`] for small events, which are most of them. `large` returns the buffer for others, or
    /// `None` if memory is out.
    ///
    /// # Errors
    ///
    /// As [`Self::try_next_event`].
    pub fn try_next_small_event<'a>(
        &self,
        buffer: &'a mut CpgSmallBuffer,
        large: impl FnOnce() -> Option<&'a mut CpgBuffer>,
        fragments: &mut CpgFragments,
    ) -> Result<Taken<CpgEvent<'a>>, Error> {
        let event = &mut buffer.0;
        let taken = self.session.take_known(
            event,
            |_, event| {
                let event = &mut RecvBuf::from(event).without_truncation();
                self.session.link.try_take_event(event)
            },
            is_known,
        );
        match taken {
            Ok(taken) => taken.decode(|| {
                decode(event.filled(), fragments, |whole| {
                    let buffer = large()?;
                    buffer.message = whole;
                    Some(&mut buffer.message)
                })
            }),
            Err(Error::Ipc(IpcError::TooBig { .. })) => {
                let buffer = large().ok_or(IpcError::NoMemory)?;
                self.try_next_event(buffer, fragments)
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the local node's id.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "cpg_local_get")]
    pub fn local_nodeid(&self) -> Result<NodeId, Error> {
        let request = LocalGet::new();
        let reply: WordReply = self.session.call(request.as_bytes(), reply_id::LOCAL_GET)?;
        Ok(reply.value.get().into())
    }

    /// Requests to join a group, and events with the ring's members. The process has joined when a
    /// membership event contains it.
    ///
    /// # Errors
    ///
    /// `CS_ERR_TRY_AGAIN`: try again; `CS_ERR_EXIST`: the session is in a group, or has left one and the daemon
    /// allows no other.
    #[doc(alias = "cpg_join")]
    pub fn join(&self, group: impl AsRef<[u8]>) -> Result<(), Error> {
        self.join_with(group.as_ref(), INITIAL_TOTEM_CONFCHG)
    }

    /// [`Self::join`] with flags: 1 requests an event with the ring's present members.
    ///
    /// # Errors
    ///
    /// As [`Self::join`].
    pub fn join_with(&self, group: &[u8], flags: u32) -> Result<(), Error> {
        let left = self.left.lock().unwrap_or_else(PoisonError::into_inner);
        self.try_join(&CpgJoining::default(), group, flags, &left)
    }

    /// [`Self::join_with`] in steps. `left` is the group that the connection has left last, or empty.
    ///
    /// # Errors
    ///
    /// As [`Self::join`].
    pub fn try_join(
        &self,
        progress: &CpgJoining,
        group: &[u8],
        flags: u32,
        left: &[u8],
    ) -> Result<(), Error> {
        // The daemon would keep the member after the connection has ended.
        if group.is_empty() {
            return Err(Error::Argument("the group's name is empty"));
        }
        let request = Join::new(checked(group)?, self.pid(), flags);
        loop {
            let (next, delay) = match progress.0.get() {
                step @ (JoinStep::Join | JoinStep::LastJoin) => {
                    match self.session.status(request.as_bytes(), reply_id::JOIN) {
                        Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_BUSY))) => {}
                        done => return done,
                    }
                    // A daemon with the defect stays busy for ever.
                    if step == JoinStep::LastJoin || left.is_empty() {
                        return Err(rejected(CsError::CS_ERR_EXIST));
                    }
                    (JoinStep::LocalNode, Duration::ZERO)
                }
                JoinStep::LocalNode => (JoinStep::Members(self.local_nodeid()?), Duration::ZERO),
                JoinStep::Members(node) => {
                    let pid = self.pid();
                    let is_own = |address: &Address| Member::from(address) == Member { node, pid };
                    match self.with_members(left, |members| members.iter().any(is_own))? {
                        true => (JoinStep::Join, JOINING),
                        false => (JoinStep::LastJoin, Duration::ZERO),
                    }
                }
            };
            progress.0.set(next);
            self.session.link.restart(delay)?;
        }
    }

    /// Requests to leave the group, which must be the one that was joined: otherwise the daemon keeps the member
    /// after the connection has ended.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NAME_TOO_LONG`: the name has more than 128 bytes. `CS_ERR_TRY_AGAIN`: try again;
    /// `CS_ERR_NOT_EXIST`: not joined; otherwise as any request: see [`Error`].
    #[doc(alias = "cpg_leave")]
    pub fn leave(&self, group: impl AsRef<[u8]>) -> Result<(), Error> {
        self.try_leave(group.as_ref())?;
        *self.left.lock().unwrap_or_else(PoisonError::into_inner) = group.as_ref().to_vec();
        Ok(())
    }

    /// [`Self::leave`] for a caller that passes the name to [`Self::try_join`] itself.
    ///
    /// # Errors
    ///
    /// As [`Self::leave`].
    pub fn try_leave(&self, group: &[u8]) -> Result<(), Error> {
        let request = Leave::new(checked(group)?, self.pid());
        loop {
            match self.session.status(request.as_bytes(), reply_id::LEAVE) {
                Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_BUSY))) => {
                    self.session.link.restart(JOINING)?;
                }
                done => return done,
            }
        }
    }

    /// Tells the daemon that the connection is about to end. When this returns, the process has left its group.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    pub fn finalize(&self) -> Result<(), Error> {
        let request = Finalize::new();
        self.session.status(request.as_bytes(), reply_id::FINALIZE)
    }

    /// Returns the members of any group; none if it does not exist.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NAME_TOO_LONG`; otherwise as any request: see [`Error`].
    #[doc(alias = "cpg_membership_get")]
    pub fn members(&self, group: impl AsRef<[u8]>) -> Result<Vec<Member>, Error> {
        self.with_members(group.as_ref(), |members| {
            members.iter().map(Member::from).collect()
        })
    }

    /// Returns the members of all groups, with the groups' names.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "cpg_iteration_initialize")]
    pub fn groups(&self) -> Result<Vec<(String, Member)>, Error> {
        let iteration = self.iteration_start(iter_kind::ALL, b"")?;
        let mut found = Vec::new();
        let ended = loop {
            match self.iteration_next(iteration) {
                Ok(entry) if found.len() < MAX_PROCESSES => {
                    let member = Member {
                        node: entry.nodeid.into(),
                        pid: entry.pid,
                    };
                    found.push((text(entry.group.get().unwrap_or_default()), member));
                }
                Ok(_) => {
                    let endless = ReplyError::Malformed("a list of groups has no end");
                    return Err(self.session.refused_or_malformed(endless));
                }
                Err(error) if error.code() == CsError::CS_ERR_NO_SECTIONS => break Ok(found),
                Err(error) => break Err(error),
            }
        };
        self.iteration_end(iteration)?;
        ended
    }

    /// [`Self::members`] that passes the reply to `read`.
    ///
    /// # Errors
    ///
    /// As [`Self::members`].
    pub fn with_members<T>(
        &self,
        group: &[u8],
        read: impl FnOnce(&[Address]) -> T,
    ) -> Result<T, Error> {
        let mut reply = RecvArray::<{ MembershipReply::LEN }>::new();
        let request = Membership::new(checked(group)?);
        self.session
            .link
            .call(request.as_bytes(), &mut (&mut reply).into())?;
        match MembershipReply::decode(reply.filled()) {
            Ok(members) => Ok(read(members)),
            Err(error) => Err(self.session.refused_or_malformed(error)),
        }
    }

    /// Starts an iteration over groups or members, which are those of this moment. `kind` is one of
    /// [`quorate_proto::cpg::iter_kind`]; only for one group `group` is not empty. Returns the iteration's number.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    pub fn iteration_start(&self, kind: u32, group: &[u8]) -> Result<u64, Error> {
        let request = IterInit::new(checked(group)?, kind);
        let reply: HandleReply = self.session.call(request.as_bytes(), reply_id::ITER_INIT)?;
        Ok(reply.handle)
    }

    /// Returns the next entry of an iteration. After the last one it starts again.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NO_SECTIONS`: there are no more; otherwise as any request: see [`Error`].
    pub fn iteration_next(&self, iteration: u64) -> Result<NextReply, Error> {
        let request = IterNext::new(iteration);
        self.session.call(request.as_bytes(), reply_id::ITER_NEXT)
    }

    /// Ends an iteration.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    pub fn iteration_end(&self, iteration: u64) -> Result<(), Error> {
        let request = IterFinalize::new(iteration);
        self.session
            .status(request.as_bytes(), reply_id::ITER_FINALIZE)
    }

    /// Sends parts as one message of at most [`CPG_ATOMIC_MAX`] bytes. The daemon ignores the guarantee.
    ///
    /// # Errors
    ///
    /// [`quorate_ipc::Error::FlowControl`]: nothing was sent, try again.
    pub fn multicast_parts<'p>(
        &self,
        guarantee: Guarantee,
        mut parts: impl Iterator<Item = &'p [u8]> + Clone,
    ) -> Result<(), Error> {
        let mut gathered = Vec::new();
        let all = parts.clone();
        let data = match [parts.next(), parts.next()] {
            [first, None] => first.unwrap_or_default(),
            _ => {
                gather(&mut gathered, 0, all, 0, CPG_ATOMIC_MAX)?;
                &gathered
            }
        };
        let header = Mcast::header(guarantee.0, data);
        Ok(self.session.link.send([&header, data])?)
    }

    /// Sends parts as one message of more than [`CPG_ATOMIC_MAX`] bytes. The caller must not send two such messages
    /// at once.
    ///
    /// # Errors
    ///
    /// `CS_ERR_TRY_AGAIN`, [`quorate_ipc::Error::FlowControl`]: nothing was sent, try again; `CS_ERR_INTERRUPT`: the
    /// group's members changed, and none receives the message; `CS_ERR_NOT_EXIST`: not joined; `CS_ERR_TOO_BIG`: it
    /// has more than 4 GiB; otherwise as any request: see [`Error`].
    pub fn multicast_fragments<'p>(
        &self,
        message: &mut CpgOutgoing,
        guarantee: Guarantee,
        parts: impl Iterator<Item = &'p [u8]> + Clone,
    ) -> Result<(), Error> {
        let total: usize = parts.clone().map(<[u8]>::len).sum();
        let Ok(total_word) = u32::try_from(total) else {
            return Err(rejected(CsError::CS_ERR_TOO_BIG));
        };
        loop {
            let len = (total - message.sent).min(CPG_ATOMIC_MAX);
            if message.request.is_empty() {
                let kind = match message.sent {
                    0 => fragment_kind::FIRST,
                    sent if sent + len == total => fragment_kind::LAST,
                    _ => fragment_kind::CONTINUED,
                };
                let fixed = PartialMcast::FIXED_LEN;
                let request = &mut message.request;
                gather(request, fixed, parts.clone(), message.sent, len)?;
                PartialMcast::complete(request, guarantee.0, total_word, kind);
            }
            let reply = self
                .session
                .status(&message.request, reply_id::PARTIAL_MCAST);
            let is_begun = message.sent > 0;
            match reply {
                Ok(()) => {
                    message.sent += len;
                    message.request.clear();
                    if message.sent == total {
                        return Ok(());
                    }
                    self.session.link.restart(Duration::ZERO)?;
                }
                Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_TRY_AGAIN))) if is_begun => {
                    self.session.link.restart(RETRY)?;
                }
                Err(Error::Ipc(IpcError::FlowControl)) if is_begun || message.tries < MAX_TRIES => {
                    message.tries += 1;
                    self.session.link.restart(RETRY)?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    fn pid(&self) -> u32 {
        self.pid.unwrap_or_else(std::process::id)
    }
}

fn is_known(event: &mut [u8]) -> Result<bool, ReplyError> {
    Ok(RawEvent::decode(event)?.is_some())
}

/// Decodes an event of a known type. `keep` stores a message that is complete with this fragment.
fn decode<'a>(
    event: &'a mut [u8],
    fragments: &mut CpgFragments,
    keep: impl FnOnce(Vec<u8>) -> Option<&'a mut Vec<u8>>,
) -> Result<Option<CpgEvent<'a>>, Error> {
    if let Some(RawEvent::Deliver { .. }) = RawEvent::decode(event)? {
        return Ok(Some(CpgEvent::Deliver(Message::decode(event)?)));
    }
    Ok(match RawEvent::decode(event)? {
        Some(RawEvent::Confchg {
            group,
            members,
            left,
            joined,
        }) => {
            fragments.forget(left);
            Some(CpgEvent::Confchg {
                group,
                members,
                left,
                joined,
            })
        }
        Some(RawEvent::PartialDeliver {
            group,
            total,
            nodeid,
            pid,
            kind,
            data,
        }) => match fragments.add((nodeid, pid), total, kind, data)? {
            Some(whole) => Some(CpgEvent::Deliver(Message {
                group,
                nodeid,
                pid,
                data: keep(whole).ok_or(IpcError::NoMemory)?,
            })),
            None => Some(CpgEvent::Fragment),
        },
        Some(RawEvent::TotemConfchg { ring, nodes }) => {
            Some(CpgEvent::TotemConfchg { ring, nodes })
        }
        Some(RawEvent::Deliver { .. }) | None => None,
    })
}

/// Writes `len` bytes of the parts to a request, behind its fixed part. `skip` is their offset.
fn gather<'p>(
    request: &mut Vec<u8>,
    fixed: usize,
    parts: impl Iterator<Item = &'p [u8]>,
    mut skip: usize,
    mut len: usize,
) -> Result<(), Error> {
    request.try_reserve(fixed).map_err(|_| IpcError::NoMemory)?;
    request.resize(fixed, 0);
    for part in parts {
        let skipped = skip.min(part.len());
        let part = &part[skipped..];
        let part = &part[..part.len().min(len)];
        if request.try_reserve(part.len()).is_err() {
            request.clear();
            return Err(IpcError::NoMemory.into());
        }
        request.extend_from_slice(part);
        (skip, len) = (skip - skipped, len - part.len());
        if len == 0 {
            break;
        }
    }
    Ok(())
}

fn checked(group: &[u8]) -> Result<&[u8], Error> {
    if group.len() > GROUP_NAME_MAX {
        return Err(rejected(CsError::CS_ERR_NAME_TOO_LONG));
    }
    Ok(group)
}

fn rejected(error: CsError) -> Error {
    ReplyError::Rejected(error).into()
}
