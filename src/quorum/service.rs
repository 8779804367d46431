//! Decodes libquorum's events, and passes them to the program's callbacks.
//!
//! The shared loop in `dispatch.rs` does the work of `quorum_dispatch`, and calls this file's
//! `Service` for each event. `take_event` copies and decodes the event inside the guard, and
//! `call_back` then calls the program.
//!
//! `decode_ahead` takes the place of `take_event` for a backlog of events: see `batch.rs`.

use super::types::{
    quorum_notification_fn_t, quorum_ring_id, quorum_v1_nodelist_notification_fn_t,
    quorum_v1_quorum_notification_fn_t,
};
use crate::session::{self, Service, Sessions};
use quorate_client::raw::{
    Call, CallbackSet, DaemonService, Link, QuorumBuffer, QuorumEvent, Resumable, RingId, Taken,
};
use quorate_client::{Error, Quorum};

/// Stands for libquorum in the code that the libraries share.
pub(super) struct LibQuorum;

pub(super) type Session = session::Session<LibQuorum>;

/// The program's callbacks, for both versions (models) of the interface: `notification` for model
/// 0, and the other two for model 1. The daemon sends only the events of the model that the session
/// has selected.
#[derive(Clone, Copy, Default)]
pub(super) struct Callbacks {
    pub(super) notification: quorum_notification_fn_t,
    pub(super) quorum: quorum_v1_quorum_notification_fn_t,
    pub(super) nodelist: quorum_v1_nodelist_notification_fn_t,
}

impl Service for LibQuorum {
    type Client<L: Link> = Quorum<L>;
    type Callbacks = Callbacks;
    type Event<'a> = QuorumEvent<'a>;
    type Buffer = QuorumBuffer;
    type State = ();

    const SERVICE: DaemonService = DaemonService::Quorum;
    const HAS_BATCHES: bool = true;

    fn sessions() -> &'static Sessions<Self> {
        static SESSIONS: Sessions<LibQuorum> = Sessions::new();
        &SESSIONS
    }

    fn callback_set(callbacks: &Self::Callbacks) -> CallbackSet {
        CallbackSet::new(&[
            callbacks.notification.is_some() || callbacks.quorum.is_some(),
            callbacks.nodelist.is_some(),
        ])
    }

    fn take_event<'a>(
        _handle: u64,
        session: &Session,
        buffer: &'a mut QuorumBuffer,
    ) -> Result<Taken<QuorumEvent<'a>>, Error> {
        Quorum::from(Resumable::new(&session.connection, &Call::new())).try_next_event(buffer)
    }

    fn decode_ahead(bytes: &mut [u8]) -> Option<QuorumEvent<'_>> {
        QuorumBuffer::decode_ahead(bytes)
    }

    fn call_back(handle: u64, callbacks: &Callbacks, event: QuorumEvent<'_>) {
        match event {
            // The only event of model 0. The other two events belong to model 1.
            QuorumEvent::Notification {
                quorate,
                ring_seq,
                members,
            } => {
                if let Some(notify) = callbacks.notification {
                    let (len, members) = (members.len() as u32, members.as_mut_ptr());
                    // SAFETY: the program registered this function; the list is valid during the
                    // call.
                    unsafe { notify(handle, quorate.into(), ring_seq, len, members) };
                }
            }
            QuorumEvent::Quorum {
                quorate,
                ring,
                members,
            } => {
                if let Some(notify) = callbacks.quorum {
                    let (len, members) = list(members);
                    // SAFETY: as above.
                    unsafe { notify(handle, quorate.into(), ring.into(), len, members) };
                }
            }
            QuorumEvent::NodeList {
                ring,
                members,
                joined,
                left,
            } => {
                if let Some(notify) = callbacks.nodelist {
                    // Each list becomes a pair of its length (`.0`) and its pointer (`.1`).
                    let members = list(members);
                    let joined = list(joined);
                    let left = list(left);
                    // SAFETY: as above.
                    unsafe {
                        notify(
                            handle,
                            ring.into(),
                            members.0,
                            members.1,
                            joined.0,
                            joined.1,
                            left.0,
                            left.1,
                        )
                    };
                }
            }
        }
    }
}

/// Splits a list of node ids into the count and the pointer that a C callback takes.
fn list(nodes: &[u32]) -> (u32, *const u32) {
    (nodes.len() as u32, nodes.as_ptr())
}

impl From<RingId> for quorum_ring_id {
    fn from(ring: RingId) -> Self {
        let RingId { nodeid, seq } = ring;
        Self { nodeid, seq }
    }
}
