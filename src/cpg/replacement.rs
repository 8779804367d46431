//! Gives a handle a second connection when the first connection can no longer join a group.
//!
//! That happens when a forked child has joined a group through the inherited connection and then
//! finalized its handle. The connection is then [retired](Cpg::is_retired):
//!
//! ```text
//! parent   cpg_initialize, fork     both processes share the connection
//! child    cpg_join, cpg_finalize   the connection stays open in the parent, but is retired
//! parent   cpg_join                 opens the second connection, the replacement, and joins by it
//! ```
//!
//! The replacement is used for joining, leaving, messages and events. Queries and iterations stay
//! on the first connection, which remains open, so that other threads can complete their calls.
//!
//! A handle gets no replacement once the program knows its descriptor. The program would go on
//! polling the first connection, and never learn of an event.

use super::service::Session;
use crate::corotypes::CsError;
use crate::guard::guarded;
use crate::handles::try_box;
use quorate_client::Cpg;
use quorate_client::raw::{Call, Connection, Resumable};
use std::cell::OnceCell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Default)]
pub(super) struct Replacement {
    connection: OnceLock<Box<Connection>>,
    /// Whether the handle's connection can no longer be replaced. Only the thread that sets this
    /// flag may set `connection`, so no thread or forked child ever blocks on the `OnceLock`.
    is_final: AtomicBool,
}

impl Replacement {
    /// Returns the second connection, or `None` if the handle has only its first.
    #[inline(always)]
    pub(super) fn get(&self) -> Option<&Connection> {
        self.connection.get().map(Box::as_ref)
    }

    /// Prevents a replacement from now on, because the program is about to learn the descriptor.
    pub(super) fn forbid(&self) {
        self.is_final.store(true, Ordering::Relaxed);
    }
}

/// Gives the handle a replacement if its connection is retired. Does nothing if the handle already
/// has a replacement, or if that has been forbidden.
#[inline(always)]
pub(super) fn replace_if_retired(handle: u64) -> Result<(), CsError> {
    let is_needed = guarded(|| {
        let session = Session::of(handle)?;
        let is_final = session.state.replacement.is_final.load(Ordering::Relaxed);
        let call = Call::new();
        Ok(!is_final && Cpg::from(Resumable::new(&session.connection, &call)).is_retired())
    })?;
    if !is_needed {
        return Ok(());
    }
    let callbacks = guarded(|| Ok(Session::of(handle)?.callbacks))?;
    // Connect without a first request. The last closure installs the new connection unless another
    // thread has set `is_final` meanwhile. A dispatch must then poll the new descriptors, and
    // deliver no more of the events that were copied in advance from the first connection:
    // `withdraw_offer` invalidates that batch.
    Session::connect(
        &callbacks,
        |_| Ok(()),
        |connection| {
            let session = Session::of(handle)?;
            let connection = try_box(connection)?;
            let replacement = &session.state.replacement;
            let was_final = replacement.is_final.swap(true, Ordering::Relaxed);
            if !was_final {
                let connection = replacement.connection.get_or_init(|| connection);
                session.set_event_fds(connection.event_pause().to_bits());
                session.connection.withdraw_offer();
            }
            Ok(())
        },
    )
}

/// The progress of a request that joins, leaves or sends to a group. All steps of the request use
/// the same connection, even if another thread installs a replacement meanwhile. The type has no
/// destructor, so a thread that holds it may be cancelled.
#[derive(Default)]
pub(super) struct GroupCall {
    call: Call,
    /// Whether the request goes over the replacement. The request's first step decides.
    uses_replacement: OnceCell<bool>,
}

impl GroupCall {
    /// Returns the non-blocking connection for the request's next step: the replacement if that
    /// existed at the first step, and otherwise the first connection.
    #[inline(always)]
    pub(super) fn link<'a>(&'a self, session: &'a Session) -> Resumable<'a> {
        let replacement = session.state.replacement.get();
        let uses_replacement = *self.uses_replacement.get_or_init(|| replacement.is_some());
        match replacement {
            Some(connection) if uses_replacement => Resumable::new(connection, &self.call),
            _ => Resumable::new(&session.connection, &self.call),
        }
    }
}
