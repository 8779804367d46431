//! The session with corosync's votequorum service, which counts the votes of nodes to decide
//! quorum.
//!
//! A session reads and changes votes, and receives events about them. It can also act as the local
//! node's *quorum device*: an arbiter that adds votes, as corosync-qdevice does. A device registers
//! under a name, and then polls regularly to cast or withhold its votes.

use crate::flags::flags;
use crate::session::{Link, Session, event_methods, linked_session, nodes, text};
use crate::{Error, Options, TrackFlags};
use quorate_ipc::client::RecvArray;
use quorate_ipc::{Connection, Service};
use quorate_proto::ReplyError;
use quorate_proto::votequorum::{
    EVENT_MAX, Event as RawEvent, ExtraInfoReply, GetExtraInfo, GetInfo, InfoReply, MasterWins,
    NAME_LEN, Node, Poll, Register, RingId as RawRingId, SetExpected, SetExtraInfo, SetVotes,
    TrackStart, TrackStop, Unregister, Update, VOTEQUORUM_INFO_ALLOW_DOWNSCALE,
    VOTEQUORUM_INFO_AUTO_TIE_BREAKER, VOTEQUORUM_INFO_LAST_MAN_STANDING,
    VOTEQUORUM_INFO_QDEVICE_ALIVE, VOTEQUORUM_INFO_QDEVICE_CAST_VOTE,
    VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO, VOTEQUORUM_INFO_QDEVICE_MASTER_WINS,
    VOTEQUORUM_INFO_QDEVICE_REGISTERED, VOTEQUORUM_INFO_QUORATE, VOTEQUORUM_INFO_TWONODE,
    VOTEQUORUM_INFO_WAIT_FOR_ALL, reply_id,
};
pub use quorate_proto::{NodeId, NodeState, RingId};
use zerocopy::{FromZeros, IntoBytes};

// Defines a wrapper of `u32` with one constant for each line: see `flags.rs`.
flags! {
    /// `VOTEQUORUM_INFO_*`: the flags of an [`Info`]. The flags `QDEVICE_*` describe the node that
    /// you have asked about. All others describe the local node.
    InfoFlags {
        /// The cluster runs with `two_node`: one of its two nodes suffices for quorum.
        TWO_NODE = VOTEQUORUM_INFO_TWONODE;
        /// The partition of the local node is quorate.
        QUORATE = VOTEQUORUM_INFO_QUORATE;
        /// The cluster runs with `wait_for_all`: it first becomes quorate when all nodes have been
        /// members at once.
        WAIT_FOR_ALL = VOTEQUORUM_INFO_WAIT_FOR_ALL;
        /// The cluster runs with `last_man_standing`: some time after nodes have failed, a quorate
        /// partition lowers the expected votes.
        LAST_MAN_STANDING = VOTEQUORUM_INFO_LAST_MAN_STANDING;
        /// The cluster runs with `auto_tie_breaker`: after an even split, the half with a chosen
        /// node stays quorate.
        AUTO_TIE_BREAKER = VOTEQUORUM_INFO_AUTO_TIE_BREAKER;
        /// The cluster runs with `allow_downscale`: a node that leaves cleanly lowers the expected
        /// votes.
        ALLOW_DOWNSCALE = VOTEQUORUM_INFO_ALLOW_DOWNSCALE;
        /// The node has a quorum device registered.
        QDEVICE_REGISTERED = VOTEQUORUM_INFO_QDEVICE_REGISTERED;
        /// The node's quorum device is alive: it has reported to corosync, by `qdevice_poll`,
        /// within its timeout.
        QDEVICE_ALIVE = VOTEQUORUM_INFO_QDEVICE_ALIVE;
        /// The node's quorum device casts its votes.
        QDEVICE_CAST_VOTE = VOTEQUORUM_INFO_QDEVICE_CAST_VOTE;
        /// The node's quorum device is in the mode `master_wins`: its vote makes a partition
        /// quorate that has too few votes otherwise.
        QDEVICE_MASTER_WINS = VOTEQUORUM_INFO_QDEVICE_MASTER_WINS;
        /// The node's quorum device has extra information attached.
        QDEVICE_HAS_EXTRA_INFO = VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO;
    }
}

/// The votes of one node and of its partition, as [`VoteQuorum::info`] returns them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Info {
    /// The node that you have asked about.
    pub node: NodeId,
    /// Whether the node is a member, is leaving, or is dead.
    pub state: NodeState,
    /// The node's own votes.
    pub votes: u32,
    /// The number of votes that the node expects the whole cluster to have.
    pub expected_votes: u32,
    /// The highest number of expected votes among the members.
    pub highest_expected: u32,
    /// Votes of the members, and of the quorum device if the node's device casts its vote.
    pub total_votes: u32,
    /// The number of votes that a partition needs to be quorate.
    pub quorum: u32,
    /// Whether the partition is quorate, votequorum's options, and the state of the quorum device.
    pub flags: InfoFlags,
    /// Votes of the quorum device.
    pub qdevice_votes: u32,
    /// Name of the quorum device; empty if none was registered.
    pub qdevice_name: String,
}

#[doc(hidden)]
impl From<&InfoReply> for Info {
    fn from(reply: &InfoReply) -> Self {
        // The name ends at its first NUL.
        let name = reply.qdevice_name.split(|byte| *byte == 0).next();
        Self {
            node: reply.nodeid.into(),
            state: reply.state.into(),
            votes: reply.votes,
            expected_votes: reply.expected_votes,
            highest_expected: reply.highest_expected,
            total_votes: reply.total_votes,
            quorum: reply.quorum,
            flags: InfoFlags(reply.flags),
            qdevice_votes: reply.qdevice_votes,
            qdevice_name: text(name.unwrap_or_default()),
        }
    }
}

/// An event of the votequorum service, which a session receives after [`VoteQuorum::track`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The membership has changed, so the nodes have formed a new ring.
    NodeList {
        /// The id of the new ring.
        ring: RingId,
        /// The nodes in the new ring.
        members: Vec<NodeId>,
    },
    /// Quorum changed, or was confirmed after a membership change.
    Quorum {
        /// Whether the local node's partition is quorate.
        quorate: bool,
        /// All known nodes, dead ones included, and the local quorum device as node 0.
        nodes: Vec<(NodeId, NodeState)>,
    },
    /// The expected votes changed to this number.
    ExpectedVotes(u32),
    /// A node's quorum device has set or cleared its extra information: opaque bytes that programs
    /// on all nodes can read.
    ExtraInfo {
        /// The node whose quorum device has changed its extra information.
        node: NodeId,
        /// The quorum device's new extra information, as opaque bytes. It is empty if the device
        /// has cleared it.
        info: Vec<u8>,
    },
}

#[doc(hidden)]
impl From<RawEvent<'_>> for Event {
    fn from(event: RawEvent<'_>) -> Self {
        match event {
            RawEvent::NodeList { ring, members, .. } => Self::NodeList {
                ring: ring.into(),
                members: nodes(members),
            },
            RawEvent::Quorum { quorate, nodes, .. } => {
                let node = |node: &Node| (node.nodeid.into(), node.state.into());
                Self::Quorum {
                    quorate: quorate != 0,
                    nodes: nodes.iter().map(node).collect(),
                }
            }
            RawEvent::ExpectedVotes { expected_votes, .. } => Self::ExpectedVotes(expected_votes),
            RawEvent::ExtraInfo { nodeid, info, .. } => Self::ExtraInfo {
                node: nodeid.into(),
                info: info.to_vec(),
            },
        }
    }
}

/// A session with corosync's votequorum service, which reports and changes the votes of nodes, and
/// lets a program act as a quorum device.
///
/// A session stores no context pointer: use your own variables in the loop over [`Self::events`].
///
/// ```no_run
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use quorate_client::{Options, VoteQuorum};
///
/// let votequorum = VoteQuorum::connect(&Options::from_environment()?)?;
/// let info = votequorum.info(0)?;
/// println!("{} of {} votes, {:?}", info.total_votes, info.highest_expected, info.flags);
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[doc(alias = "votequorum_context_get")]
#[doc(alias = "votequorum_context_set")]
pub struct VoteQuorum<L = Connection> {
    session: Session<L>,
}

impl VoteQuorum {
    /// Connects to the votequorum service of the daemon that the options select.
    ///
    /// # Errors
    ///
    /// [`Error::Ipc`] if corosync does not run, is still starting, or does not admit this user.
    #[doc(alias = "votequorum_initialize")]
    #[doc(alias = "votequorum_model_initialize")]
    pub fn connect(options: &Options) -> Result<Self, Error> {
        let session = Session::connect(Service::VoteQuorum, options)?;
        Ok(Self { session })
    }
}

event_methods!(
    VoteQuorum,
    "votequorum_dispatch",
    "votequorum_fd_get",
    "votequorum_finalize"
);
linked_session!(VoteQuorum, RawEvent, EventBuffer[EVENT_MAX]);

impl<L: Link> VoteQuorum<L> {
    /// Returns the votes of a node and of its partition. Node 0 means the local node.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NOT_EXIST`: the node is unknown; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_getinfo")]
    pub fn info(&self, node: impl Into<NodeId>) -> Result<Info, Error> {
        self.with_info(node.into().0, |reply| reply.into())
    }

    /// Asks for a node's votes like [`Self::info`], but lends the reply to `look` instead of
    /// copying it.
    #[doc(hidden)]
    pub fn with_info<T>(
        &self,
        nodeid: u32,
        look: impl FnOnce(&InfoReply) -> T,
    ) -> Result<T, Error> {
        let mut room = RecvArray::<{ size_of::<InfoReply>() }>::new();
        let request = GetInfo::new(nodeid);
        let info = self
            .session
            .call_in(request.as_bytes(), reply_id::GET_INFO, &mut room)?;
        Ok(look(info))
    }

    /// Changes the cluster's expected votes, from which the votes required for quorum are
    /// calculated.
    ///
    /// # Errors
    ///
    /// `CS_ERR_INVALID_PARAM`: less than the votes present, or they would not be enough for quorum;
    /// `CS_ERR_NO_RESOURCES`: no room for the message to the other nodes; otherwise as any request: see
    /// [`Error`].
    #[doc(alias = "votequorum_setexpected")]
    pub fn set_expected_votes(&self, votes: u32) -> Result<(), Error> {
        self.status(SetExpected::new(votes).as_bytes())
    }

    /// Changes the votes of a node; 0 is the quorum device.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NAME_NOT_FOUND`: no such node; `CS_ERR_INVALID_PARAM`: the votes present would not be
    /// enough for quorum, even if they are not enough now; `CS_ERR_NO_RESOURCES`: no room for the message
    /// to the other nodes; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_setvotes")]
    pub fn set_votes(&self, node: impl Into<NodeId>, votes: u32) -> Result<(), Error> {
        self.status(SetVotes::new(votes, node.into().0).as_bytes())
    }

    /// Requests an [`Event`] for the current state, for each change, or for both.
    ///
    /// # Errors
    ///
    /// `CS_ERR_EXIST`: events were already requested, and those of the current state are sent again; otherwise as any
    /// request: see [`Error`].
    #[doc(alias = "votequorum_trackstart")]
    pub fn track(&self, flags: TrackFlags) -> Result<(), Error> {
        self.track_start(0, flags.0)
    }

    /// Subscribes to events like [`Self::track`]. The daemon also includes `context`, a number of
    /// the caller's choice, in every [`RawEvent`].
    ///
    /// # Errors
    ///
    /// As [`Self::track`]. After `CS_ERR_EXIST`, later changes have the context of the first call.
    #[doc(hidden)]
    pub fn track_start(&self, context: u64, flags: u32) -> Result<(), Error> {
        self.status(TrackStart::new(context, flags).as_bytes())
    }

    /// Stops the events that [`Self::track`] has requested.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NOT_EXIST`: changes were not requested; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_trackstop")]
    pub fn track_stop(&self) -> Result<(), Error> {
        self.status(TrackStop::new().as_bytes())
    }

    /// Registers a quorum device with this name on the local node. A quorum device is an arbiter
    /// that adds votes, which it casts by `qdevice_poll`.
    ///
    /// Once a real corosync has accepted the request, this function waits for the reply even beyond
    /// the timeout, because corosync writes to freed memory if the client disconnects earlier.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the name is empty or longer than 254 bytes. `CS_ERR_EXIST`: another name is
    /// registered; `CS_ERR_ACCESS`: the configuration, read again, does not allow one;
    /// `CS_ERR_TRY_AGAIN`: a registration is in progress; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_qdevice_register")]
    pub fn qdevice_register(&self, name: impl AsRef<[u8]>) -> Result<(), Error> {
        let request = Register::new(validate_name(name.as_ref())?);
        self.session
            .status_patiently(request.as_bytes(), reply_id::STATUS)
    }

    /// Unregisters the local node's quorum device, which must have this name.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the name is empty or longer than 254 bytes. `CS_ERR_NOT_EXIST`: none is
    /// registered; `CS_ERR_INVALID_PARAM`: not by this name; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_qdevice_unregister")]
    pub fn qdevice_unregister(&self, name: impl AsRef<[u8]>) -> Result<(), Error> {
        self.status(Unregister::new(validate_name(name.as_ref())?).as_bytes())
    }

    /// Renames the quorum device.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: a name is empty or longer than 254 bytes. `CS_ERR_NOT_EXIST`: none is
    /// registered; `CS_ERR_INVALID_PARAM`: not by the old name; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_qdevice_update")]
    pub fn qdevice_update(
        &self,
        old_name: impl AsRef<[u8]>,
        new_name: impl AsRef<[u8]>,
    ) -> Result<(), Error> {
        let (old, new) = (
            validate_name(old_name.as_ref())?,
            validate_name(new_name.as_ref())?,
        );
        self.status(Update::new(old, new).as_bytes())
    }

    /// Reports that the local quorum device `name` is alive, and whether it casts its votes for the
    /// local node. `ring` is the id of the membership for which the device has decided, which must
    /// be the current one.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the name is empty or longer than 254 bytes. `CS_ERR_MESSAGE_ERROR`: not the
    /// current ring; `CS_ERR_NOT_EXIST`: none is registered; `CS_ERR_ACCESS`: the configuration does not
    /// allow a device; `CS_ERR_INVALID_PARAM`: not registered by this name; otherwise as any request: see
    /// [`Error`].
    #[doc(alias = "votequorum_qdevice_poll")]
    pub fn qdevice_poll(
        &self,
        name: impl AsRef<[u8]>,
        cast_vote: bool,
        ring: RingId,
    ) -> Result<(), Error> {
        self.try_qdevice_poll(name.as_ref(), cast_vote.into(), ring)
    }

    /// Reports the quorum device's vote like [`Self::qdevice_poll`], but sends a C program's
    /// integer `cast_vote` unchanged.
    #[doc(hidden)]
    pub fn try_qdevice_poll(&self, name: &[u8], cast_vote: u32, ring: RingId) -> Result<(), Error> {
        let ring = RawRingId {
            nodeid: ring.node.0,
            seq: ring.seq,
        };
        self.status(Poll::new(validate_name(name)?, cast_vote, ring).as_bytes())
    }

    /// Sets whether the vote of the local quorum device `name` makes a partition quorate that has
    /// too few votes otherwise.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the name is empty or longer than 254 bytes. `CS_ERR_NOT_EXIST`: none is
    /// registered; `CS_ERR_ACCESS`: the configuration does not allow a device; `CS_ERR_INVALID_PARAM`:
    /// not registered by this name; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_qdevice_master_wins")]
    pub fn qdevice_master_wins(&self, name: impl AsRef<[u8]>, allow: bool) -> Result<(), Error> {
        self.try_qdevice_master_wins(name.as_ref(), allow.into())
    }

    /// Sets `master_wins` like [`Self::qdevice_master_wins`], but sends a C program's integer
    /// `allow` unchanged.
    #[doc(hidden)]
    pub fn try_qdevice_master_wins(&self, name: &[u8], allow: u32) -> Result<(), Error> {
        self.status(MasterWins::new(validate_name(name)?, allow).as_bytes())
    }

    /// Attaches opaque bytes to the local quorum device, which programs on all nodes can read by
    /// `qdevice_extra_info`. An empty slice clears them.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: more than 4,096 bytes. `CS_ERR_NOT_EXIST`: no device is registered here;
    /// `CS_ERR_ACCESS`: as by [`Self::qdevice_register`]; `CS_ERR_NOT_SUPPORTED`: the daemon is too old;
    /// otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_set_qdevice_extra_info")]
    pub fn set_qdevice_extra_info(&self, info: &[u8]) -> Result<(), Error> {
        let mut buffer = [0; SetExtraInfo::MAX_LEN];
        let message = SetExtraInfo::encode(info, &mut buffer).ok_or(Error::Argument(
            "extra information has more than 4096 bytes",
        ))?;
        self.session.if_supported(|| self.status(message))
    }

    /// Returns the bytes, at most 4,096, that are attached to a node's quorum device. Here node 0 is
    /// not the local node but the quorum device's own entry, which has no bytes.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NOT_EXIST`: no such node; `CS_ERR_ACCESS`: as by [`Self::qdevice_register`];
    /// `CS_ERR_NOT_SUPPORTED`: the daemon is too old; otherwise as any request: see [`Error`].
    #[doc(alias = "votequorum_get_qdevice_extra_info")]
    pub fn qdevice_extra_info(&self, node: impl Into<NodeId>) -> Result<Vec<u8>, Error> {
        self.with_qdevice_extra_info(node.into().0, <[u8]>::to_vec)
    }

    /// Asks for a quorum device's extra information like [`Self::qdevice_extra_info`], but lends
    /// the bytes to `read` instead of copying them.
    #[doc(hidden)]
    pub fn with_qdevice_extra_info<T>(
        &self,
        nodeid: u32,
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<T, Error> {
        let mut reply = ExtraInfoReply::new_zeroed();
        let (request, id) = (GetExtraInfo::new(nodeid), reply_id::GET_EXTRA_INFO);
        let least = ExtraInfoReply::EMPTY_LEN;
        let session = &self.session;
        let send = || session.call_at_least(request.as_bytes(), id, &mut reply, least);
        let len = session.if_supported(send)?;
        match reply.info(len) {
            Some(info) => Ok(read(info)),
            None => {
                let short = ReplyError::Malformed("extra information is shorter than it claims");
                Err(self.session.refused_or_malformed(short))
            }
        }
    }

    fn status(&self, request: &[u8]) -> Result<(), Error> {
        self.session.status(request, reply_id::STATUS)
    }
}

fn validate_name(name: &[u8]) -> Result<&[u8], Error> {
    match name {
        // Corosync reads the name as a C string.
        [] | [0, ..] => Err(Error::Argument("the quorum device's name is empty")),
        _ if name.len() >= NAME_LEN => Err(Error::Argument(
            "the quorum device's name has more than 254 bytes",
        )),
        _ => Ok(name),
    }
}
