//! The quorum service: whether the local node's partition is quorate, and its members.

use crate::session::{Link, Session, event_methods, linked_session, nodes};
use crate::{CsError, Error, Options, TrackFlags};
use quorate_ipc::{Connection, Service};
use quorate_proto::quorum::{
    Event as RawEvent, GetQuorate, GetType, ModelGetType, TrackStart, TrackStop, reply_id,
};
pub use quorate_proto::{NodeId, RingId};
use quorate_proto::{WordReply, votequorum::NODES_MAX};
use std::sync::atomic::Ordering;
use zerocopy::IntoBytes;

/// `QUORUM_MODEL_V0`: the original version of the events, which every daemon has.
const MODEL_V0: u32 = 0;

/// `QUORUM_MODEL_V1`, whose events contain the whole ring id, and list the nodes that have joined
/// and left.
const MODEL_V1: u32 = 1;

/// The size in bytes of the largest event, which lists the members, the nodes that have joined, and
/// those that have left.
const EVENT_LEN: usize = 64 + 3 * 4 * NODES_MAX;

/// An event of the quorum service, which a session receives after [`Quorum::track`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Quorum or the membership changed.
    Quorum {
        /// Whether the local node's partition is quorate.
        quorate: bool,
        /// The id of the current ring (membership). Before corosync 3.1.0, the id's node is 0.
        ring: RingId,
        /// The nodes that are currently members of the local node's partition.
        members: Vec<NodeId>,
    },
    /// The membership changed. Corosync 3.1.0 and later send this event before [`Self::Quorum`].
    NodeList {
        /// The id of the new ring (membership).
        ring: RingId,
        /// The nodes in the new ring.
        members: Vec<NodeId>,
        /// The nodes that were not in the previous ring.
        joined: Vec<NodeId>,
        /// The nodes of the previous ring that are gone.
        left: Vec<NodeId>,
    },
}

#[doc(hidden)]
impl From<RawEvent<'_>> for Event {
    fn from(event: RawEvent<'_>) -> Self {
        // The quorum events of both models become the same variant.
        match event {
            RawEvent::Quorum {
                quorate,
                ring,
                members,
            } => Self::Quorum {
                quorate,
                ring: ring.into(),
                members: nodes(members),
            },
            RawEvent::NodeList {
                ring,
                members,
                joined,
                left,
            } => Self::NodeList {
                ring: ring.into(),
                members: nodes(members),
                joined: nodes(joined),
                left: nodes(left),
            },
            // Model 0 does not name the ring's node.
            RawEvent::Notification {
                quorate,
                ring_seq: seq,
                members,
            } => Self::Quorum {
                quorate,
                ring: RingId {
                    seq,
                    ..RingId::default()
                },
                members: nodes(members),
            },
        }
    }
}

/// A session with corosync's quorum service, which reports whether the local node's partition is
/// quorate, and which nodes are members.
///
/// A session stores no context pointer: use your own variables in the loop over [`Self::events`].
///
/// ```no_run
/// use quorate_client::{Options, Quorum, TrackFlags, quorum::Event};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let quorum = Quorum::connect(&Options::from_environment()?)?;
/// quorum.track(TrackFlags::CHANGES)?;
/// for event in quorum.events() {
///     if let Event::Quorum { quorate, members, .. } = event? {
///         println!("quorate: {quorate}, {} members", members.len());
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[doc(alias = "quorum_context_get")]
#[doc(alias = "quorum_context_set")]
pub struct Quorum<L = Connection> {
    session: Session<L>,
}

impl Quorum {
    /// Connects to the quorum service of the daemon that the options select. With corosync 3.1.0 or
    /// later, the session uses `QUORUM_MODEL_V1`, which adds [`Event::NodeList`].
    ///
    /// # Errors
    ///
    /// [`Error::Ipc`] if corosync does not run, is still starting, or does not admit this user.
    #[doc(alias = "quorum_initialize")]
    #[doc(alias = "quorum_model_initialize")]
    pub fn connect(options: &Options) -> Result<Self, Error> {
        let session = Session::connect(Service::Quorum, options)?;
        let quorum = Self { session };
        match quorum.select_model(MODEL_V1) {
            Err(error) if error.code() == CsError::CS_ERR_NOT_SUPPORTED => {
                let lacks_node_lists = quorum.session.link.shared_word();
                lacks_node_lists.store(1, Ordering::Relaxed);
                quorum.select_model(MODEL_V0)?
            }
            selected => selected?,
        };
        Ok(quorum)
    }

    /// Returns whether the daemon is new enough to send [`Event::NodeList`].
    ///
    /// # Errors
    ///
    /// None: the session has found this out when it connected.
    pub fn has_node_lists(&self) -> Result<bool, Error> {
        Ok(self.session.link.shared_word().load(Ordering::Relaxed) == 0)
    }
}

event_methods!(
    Quorum,
    "quorum_dispatch",
    "quorum_fd_get",
    "quorum_finalize"
);
linked_session!(Quorum, RawEvent, QuorumBuffer[EVENT_LEN]);

impl<L: Link> Quorum<L> {
    /// Selects the model, which is the version of the events that the daemon sends: 0 or 1. This
    /// must be the first request after [`Self::start`]. Returns whether a quorum provider, such as
    /// votequorum, is configured; without one, every partition is quorate.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(hidden)]
    pub fn select_model(&self, model: u32) -> Result<bool, Error> {
        if model == MODEL_V0 {
            return self.flag(GetType::new().as_bytes(), reply_id::GET_TYPE);
        }
        let request = ModelGetType::new(model);
        let send = || self.flag(request.as_bytes(), reply_id::MODEL_GET_TYPE);
        self.session.if_supported(send)
    }

    /// Returns whether the local node's partition is quorate.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "quorum_getquorate")]
    pub fn quorate(&self) -> Result<bool, Error> {
        self.flag(GetQuorate::new().as_bytes(), reply_id::GET_QUORATE)
    }

    /// Requests an [`Event`] for the current state, for each change, or for both.
    ///
    /// # Errors
    ///
    /// `CS_ERR_EXIST`: events were already requested; otherwise as any request: see [`Error`].
    #[doc(alias = "quorum_trackstart")]
    pub fn track(&self, flags: TrackFlags) -> Result<(), Error> {
        let request = TrackStart::new(flags.0);
        self.session
            .status(request.as_bytes(), reply_id::TRACK_START)
    }

    /// Stops the events that [`Self::track`] has requested.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "quorum_trackstop")]
    pub fn track_stop(&self) -> Result<(), Error> {
        self.session
            .status(TrackStop::new().as_bytes(), reply_id::TRACK_STOP)
    }

    /// Sends a request, and returns the boolean in its reply, which must have this `id`.
    fn flag(&self, request: &[u8], id: i32) -> Result<bool, Error> {
        let reply: WordReply = self.session.call(request, id)?;
        Ok(reply.value.get() != 0)
    }
}
