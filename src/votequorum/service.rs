//! Decodes libvotequorum's events, and passes them to the program's callbacks.
//!
//! `votequorum_dispatch` runs the loop in [`dispatch`](crate::dispatch), which calls this file
//! twice for each event:
//!
//! * Inside the [guard](crate::guard), `take_event` copies the event from the connection to the
//!   stack and decodes it. For an event that goes into the [batch](crate::batch), `decode_ahead`
//!   decodes the batch's copy instead.
//! * Outside of the guard, `call_back` converts the event to C arguments and calls the program. The
//!   pointers refer to the copy, so they stay valid if the callback finalizes the handle. An event
//!   whose callback is NULL is discarded.
//!
//! The batch is a cache of events that were decoded in advance. An event's `context` is the number
//! that the program has passed to `votequorum_trackstart`.

use super::types::{
    VOTEQUORUM_MODEL_V1, votequorum_callbacks, votequorum_model_v1_data, votequorum_node,
    votequorum_ring_id,
};
use crate::session::{self, Service, Sessions};
use quorate_client::raw::{
    Call, CallbackSet, DaemonService, Event, EventBuffer, Link, Node, Resumable, Taken,
};
use quorate_client::{Error, VoteQuorum};

/// Stands for libvotequorum in the code that the libraries share.
pub(super) struct LibVoteQuorum;

pub(super) type Session = session::Session<LibVoteQuorum>;

impl Service for LibVoteQuorum {
    type Client<L: Link> = VoteQuorum<L>;
    type Callbacks = votequorum_model_v1_data;
    type Event<'a> = Event<'a>;
    type Buffer = EventBuffer;
    type State = ();

    const SERVICE: DaemonService = DaemonService::VoteQuorum;
    const HAS_BATCHES: bool = true;

    fn sessions() -> &'static Sessions<Self> {
        static SESSIONS: Sessions<LibVoteQuorum> = Sessions::new();
        &SESSIONS
    }

    fn callback_set(callbacks: &Self::Callbacks) -> CallbackSet {
        CallbackSet::new(&[
            callbacks.votequorum_quorum_notify_fn.is_some(),
            callbacks.votequorum_nodelist_notify_fn.is_some(),
            callbacks.votequorum_expectedvotes_notify_fn.is_some(),
            callbacks.votequorum_qdevice_extra_info_fn.is_some(),
        ])
    }

    fn take_event<'a>(
        _handle: u64,
        session: &Session,
        buffer: &'a mut EventBuffer,
    ) -> Result<Taken<Event<'a>>, Error> {
        VoteQuorum::from(Resumable::new(&session.connection, &Call::new())).try_next_event(buffer)
    }

    fn decode_ahead(bytes: &mut [u8]) -> Option<Event<'_>> {
        EventBuffer::decode_ahead(bytes)
    }

    fn call_back(handle: u64, callbacks: &votequorum_model_v1_data, event: Event<'_>) {
        match event {
            Event::Quorum {
                context,
                quorate,
                nodes,
            } => {
                if let Some(notify) = callbacks.votequorum_quorum_notify_fn {
                    // SAFETY: the program registered this function. The list is valid while the
                    // callback runs, and `Node` has the layout of `votequorum_node`.
                    unsafe {
                        notify(
                            handle,
                            context,
                            quorate,
                            nodes.len() as u32,
                            nodes.as_mut_ptr().cast(),
                        )
                    };
                }
            }
            Event::NodeList {
                context,
                ring,
                members,
            } => {
                if let Some(notify) = callbacks.votequorum_nodelist_notify_fn {
                    let ring = votequorum_ring_id {
                        nodeid: ring.nodeid,
                        seq: ring.seq,
                    };
                    // SAFETY: as above.
                    unsafe {
                        notify(
                            handle,
                            context,
                            ring,
                            members.len() as u32,
                            members.as_mut_ptr(),
                        )
                    };
                }
            }
            Event::ExpectedVotes {
                context,
                expected_votes,
            } => {
                if let Some(notify) = callbacks.votequorum_expectedvotes_notify_fn {
                    // SAFETY: as above.
                    unsafe { notify(handle, context, expected_votes) };
                }
            }
            Event::ExtraInfo {
                context,
                nodeid,
                info,
            } => {
                if let Some(notify) = callbacks.votequorum_qdevice_extra_info_fn {
                    let len = info.len() as u32;
                    // SAFETY: as above.
                    unsafe { notify(handle, context, nodeid, len, info.as_mut_ptr().cast()) };
                }
            }
        }
    }
}

/// The callbacks of a program that passes NULL when it initializes a handle.
pub(super) const NO_CALLBACKS: votequorum_model_v1_data = votequorum_model_v1_data {
    model: VOTEQUORUM_MODEL_V1,
    votequorum_quorum_notify_fn: None,
    votequorum_expectedvotes_notify_fn: None,
    votequorum_nodelist_notify_fn: None,
    votequorum_qdevice_extra_info_fn: None,
};

impl From<votequorum_callbacks> for votequorum_model_v1_data {
    fn from(callbacks: votequorum_callbacks) -> Self {
        Self {
            votequorum_quorum_notify_fn: callbacks.votequorum_quorum_notify_fn,
            votequorum_expectedvotes_notify_fn: callbacks.votequorum_expectedvotes_notify_fn,
            votequorum_nodelist_notify_fn: callbacks.votequorum_nodelist_notify_fn,
            ..NO_CALLBACKS
        }
    }
}

// `call_back` passes the decoded nodes to the program without converting them.
const _: () = assert!(size_of::<Node>() == size_of::<votequorum_node>());
