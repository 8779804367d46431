//! Decodes libcfg's only event, the shutdown request, and passes it to the program's callback.
//!
//! The shared loop in `dispatch.rs` does the work of `corosync_cfg_dispatch`, and calls this file's
//! `Service` for each event. `take_event` copies and decodes the event inside the guard, and
//! `call_back` then calls the program.

use super::types::corosync_cfg_shutdown_callback_t;
use crate::session::{self, Service, Sessions};
use quorate_client::raw::{
    Call, CallbackSet, CfgBuffer, CfgEvent, DaemonService, Link, Resumable, Taken,
};
use quorate_client::{Cfg, Error};

/// Stands for libcfg in the code that the libraries share.
pub(super) struct LibCfg;

pub(super) type Session = session::Session<LibCfg>;

impl Service for LibCfg {
    type Client<L: Link> = Cfg<L>;
    type Callbacks = corosync_cfg_shutdown_callback_t;
    type Event<'a> = CfgEvent;
    type Buffer = CfgBuffer;
    type State = ();

    const SERVICE: DaemonService = DaemonService::Cfg;
    /// libcfg decodes no batches of queued events in advance. They would gain nothing, because
    /// corosync sends one event at a time.
    const HAS_BATCHES: bool = false;

    fn sessions() -> &'static Sessions<Self> {
        static SESSIONS: Sessions<LibCfg> = Sessions::new();
        &SESSIONS
    }

    fn callback_set(callback: &Self::Callbacks) -> CallbackSet {
        CallbackSet::new(&[callback.is_some()])
    }

    fn take_event(
        _handle: u64,
        session: &Session,
        buffer: &mut CfgBuffer,
    ) -> Result<Taken<CfgEvent>, Error> {
        Cfg::from(Resumable::new(&session.connection, &Call::new())).try_next_event(buffer)
    }

    fn call_back(handle: u64, callback: &Self::Callbacks, event: CfgEvent) {
        if let Some(notify) = callback {
            // SAFETY: the program registered this function.
            unsafe { notify(handle, event.flags) };
        }
    }
}
