//! The quorum service: whether the local node's partition is quorate, and its members.

use crate::session::{Link, Session, event_iterators, linked_session, nodes};
use crate::{Error, Options, TrackFlags};
use quorate_ipc::{Connection, Service};
use quorate_proto::quorum::{
    Event as RawEvent, GetQuorate, ModelGetType, TrackStart, TrackStop, reply_id,
};
pub use quorate_proto::{NodeId, RingId};
use quorate_proto::{WordReply, votequorum::NODES_MAX};
use zerocopy::IntoBytes;

/// `QUORUM_MODEL_V1`, whose notifications contain the ring id.
const MODEL_V1: u32 = 1;

/// Bytes of the largest event: lists of members, joined and left nodes.
const EVENT_LEN: usize = 64 + 3 * 4 * NODES_MAX;

/// The size requested for each ring: three pages, less the 13 bytes that libqb adds. The largest event needs
/// two.
const MAX_MSG_SIZE: u32 = 3 * 4096 - 13;

/// An event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Quorum or the membership changed.
    Quorum {
        /// Whether the partition is quorate.
        quorate: bool,
        /// The ring.
        ring: RingId,
        /// Its members.
        members: Vec<NodeId>,
    },
    /// The membership changed. Comes before [`Self::Quorum`].
    NodeList {
        /// The new ring.
        ring: RingId,
        /// Its members.
        members: Vec<NodeId>,
        /// Members that joined.
        joined: Vec<NodeId>,
        /// Nodes that left.
        left: Vec<NodeId>,
    },
}

impl From<RawEvent<'_>> for Event {
    fn from(event: RawEvent<'_>) -> Self {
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

/// A session with the quorum service.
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
pub struct Quorum<L = Connection> {
    session: Session<L>,
}

impl Quorum {
    /// Connects, and selects model 1.
    ///
    /// # Errors
    ///
    /// Those of [`quorate_ipc::Connection::connect`]; the daemon does not support model 1.
    pub fn connect(options: &Options) -> Result<Self, Error> {
        let session = Session::connect(Service::Quorum, options, MAX_MSG_SIZE)?;
        let quorum = Self { session };
        quorum.select_model(MODEL_V1)?;
        Ok(quorum)
    }

    fn take_event(&self) -> Result<Option<Event>, Error> {
        let mut buffer = QuorumBuffer::new();
        Ok(self.next_event(&mut buffer)?.map(Event::from))
    }
}

event_iterators!(Quorum, Event);

linked_session!(
    Quorum,
    Service::Quorum,
    MAX_MSG_SIZE,
    RawEvent,
    QuorumBuffer[EVENT_LEN]
);

impl<L: Link> Quorum<L> {
    /// Selects the events of model 0 or 1, which must be the first request after [`Self::start`]. Returns
    /// whether a quorum provider is configured; without one, every partition is quorate.
    ///
    /// # Errors
    ///
    /// `CS_ERR_INVALID_PARAM`: the daemon does not support the model; otherwise as any request: see [`Error`].
    pub fn select_model(&self, model: u32) -> Result<bool, Error> {
        let request = ModelGetType::new(model);
        self.flag(request.as_bytes(), reply_id::MODEL_GET_TYPE)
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

    /// Requests events.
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

    /// Ends the events.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "quorum_trackstop")]
    pub fn track_stop(&self) -> Result<(), Error> {
        self.session
            .status(TrackStop::new().as_bytes(), reply_id::TRACK_STOP)
    }

    fn flag(&self, request: &[u8], id: i32) -> Result<bool, Error> {
        let reply: WordReply = self.session.call(request, id)?;
        Ok(reply.value.get() != 0)
    }
}
