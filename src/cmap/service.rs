//! Decodes libcmap's events, and passes each event to the callback of its tracker.
//!
//! The shared loop in `dispatch.rs` does the work of `cmap_dispatch`, and calls this file's
//! `Service` for each event. `take_event` copies and decodes the event inside the guard, and
//! `call_back` then calls the program.
//!
//! An event's *cookie* is its tracker's handle in `TRACKERS`: see `trackers.rs`.

use super::trackers::{Callback, TRACKERS};
use super::types::{CMAP_KEYNAME_MAXLEN, cmap_notify_value};
use crate::session::{self, Service, Sessions};
use quorate_client::raw::{
    Call, CallbackSet, CmapBuffer, CmapEvent, DaemonService, Link, Resumable, Taken,
};
use quorate_client::{Cmap, Error};

/// Stands for libcmap in the code that the libraries share.
pub(super) struct LibCmap;

pub(super) type Session = session::Session<LibCmap>;

impl Service for LibCmap {
    type Client<L: Link> = Cmap<L>;
    /// Empty, because libcmap has no callbacks per handle: the program passes one to each
    /// `cmap_track_add`.
    type Callbacks = ();
    /// A change of a key, and its tracker's callback. The callback is `None` if the program has
    /// deleted the tracker meanwhile.
    type Event<'a> = (CmapEvent<'a>, Option<Callback>);
    type Buffer = CmapBuffer;
    type State = ();

    const SERVICE: DaemonService = DaemonService::Cmap;
    /// libcmap decodes no batches of queued events in advance, because an earlier event's callback
    /// may delete the tracker that a later event belongs to.
    const HAS_BATCHES: bool = false;

    fn sessions() -> &'static Sessions<Self> {
        static SESSIONS: Sessions<LibCmap> = Sessions::new();
        &SESSIONS
    }

    fn callback_set((): &Self::Callbacks) -> CallbackSet {
        // cmap_track_add() refuses a callback that is NULL.
        CallbackSet::new(&[true])
    }

    fn take_event<'a>(
        _handle: u64,
        session: &Session,
        buffer: &'a mut CmapBuffer,
    ) -> Result<Taken<Self::Event<'a>>, Error> {
        let event =
            Cmap::from(Resumable::new(&session.connection, &Call::new())).try_next_event(buffer)?;
        Ok(event.map(|event| {
            let tracker = TRACKERS.get(event.cookie);
            (event, tracker.ok().map(|tracker| tracker.callback))
        }))
    }

    fn call_back(handle: u64, (): &(), (event, callback): Self::Event<'_>) {
        // Discard the event if its tracker has been deleted, or belongs to another connection.
        let Some(callback) = callback.filter(|callback| callback.session == handle) else {
            return;
        };
        // Copy the key's name, to terminate it with a NUL.
        let mut key = [0; CMAP_KEYNAME_MAXLEN + 1];
        key[..event.name.len()].copy_from_slice(event.name);
        let to_c = |value_type: u32, bytes: &[u8]| cmap_notify_value {
            r#type: value_type,
            len: bytes.len(),
            data: bytes.as_ptr().cast(),
        };
        let new = to_c(event.new.value_type.into(), event.new.bytes);
        let old = to_c(event.old.value_type.into(), event.old.bytes);
        // SAFETY: the program registered this function; key and values are valid during the call.
        unsafe {
            (callback.notify)(
                handle,
                event.cookie,
                event.change as i32,
                key.as_ptr().cast(),
                new,
                old,
                callback.user_data,
            )
        };
    }
}
