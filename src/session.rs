//! What corosync's five client libraries share: opening a handle, requests, and finalizing.
//!
//! A [`Session`] is the state behind a handle: the connection to the daemon and the program's
//! callbacks. Another thread or a callback can finalize the handle at any time. So a function keeps
//! only the handle's number, and looks the session up with [`Session::of`] in each step of the
//! [guard](crate::guard). The few values that are needed outside of the guard, such as the
//! descriptors to poll, are stored in the [table of handles](crate::handles), whose memory is never
//! freed.
//!
//! The guard blocks signals and thread cancellation, so nothing waits for long inside it. For
//! example, `Session::request` takes these steps for a slow reply:
//!
//! ```text
//! inside the guard    look up the session, send the request, find no reply: fail with `Pending`
//! outside             wait; the thread may handle a signal or be cancelled here
//! inside the guard    look up the session again, read the reply
//! ```
//!
//! A `Call` remembers between the steps that the request has been sent. A `Resumable` pairs it with
//! the connection, and makes the methods of `quorate-client` fail with `Pending` instead of
//! blocking.
//!
//! Each library is a directory with its C types, its C functions and an implementation of
//! [`Service`], through which [`dispatch`](crate::dispatch) decodes and delivers events.

use crate::batch::Batch;
use crate::corotypes::CsError;
use crate::environment;
use crate::error::Failure;
use crate::guard::{guarded, status};
use crate::handles::{HandleRef, Handles, try_box};
use libc::{c_int, c_void};
use quorate_client::raw::{
    Call, CallbackSet, Connecting, Connection, DaemonService, EventWait, Link, PollResult,
    Resumable, Taken,
};
use quorate_client::{Error, process};
use quorate_ffi::{CleanupBox, cancellation_point};
use std::os::fd::AsRawFd;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// Adapts the shared code for handles, requests and dispatching to one C library, such as libcpg.
pub(crate) trait Service: Sized + 'static {
    /// The type of `quorate-client` that sends this library's requests, such as `Cpg`. `L` is its
    /// link: the connection, and the way to wait on it.
    type Client<L: Link>: From<L>;
    /// The function pointers that the program has registered. A dispatch copies them, because the
    /// session may be freed while a callback runs.
    type Callbacks: Copy;
    /// A decoded event. It may borrow from a [`Self::Buffer`], or from the [`Batch`], the cache of
    /// events that were decoded in advance.
    type Event<'a>;
    /// Storage for one event, on the stack of the dispatch. The buffer never moves. It must have no
    /// destructor, because the thread may never return from the callback.
    type Buffer: Default;
    /// The data that the library keeps for each handle, besides the connection and the callbacks.
    /// Only libcpg needs any.
    type State: Default;

    const SERVICE: DaemonService;

    /// Whether a dispatch that finds several events queued decodes them in advance, into the
    /// [`Batch`]. That saves two system calls for each further event.
    const HAS_BATCHES: bool;

    /// Returns the library's table of open handles. Each library defines that static itself,
    /// because Rust has no generic statics.
    fn sessions() -> &'static Sessions<Self>;

    /// Lists which of the program's callbacks are not NULL, so that a simulated node can tell
    /// whether an event runs a callback or is discarded. The list has the order of the service's
    /// events in `quorate-scenario(5)`.
    fn callback_set(callbacks: &Self::Callbacks) -> CallbackSet;

    /// Returns the connection on which events arrive. Only libcpg can have a second connection.
    #[inline(always)]
    fn event_connection(session: &Session<Self>) -> &Connection {
        &session.connection
    }

    /// Copies the next queued event into `buffer` and decodes it, without blocking. Runs inside the
    /// guard. The buffer does not move until [`Self::call_back`] has returned for the event.
    fn take_event<'a>(
        handle: u64,
        session: &Session<Self>,
        buffer: &'a mut Self::Buffer,
    ) -> Result<Taken<Self::Event<'a>>, Error>;

    /// Decodes a copy of an event that is still queued, for the [`Batch`]. Returns `None` for an
    /// event that must go through [`Self::take_event`], because it is unknown or malformed, or
    /// needs the session's state. The batch then ends before that event.
    fn decode_ahead(_bytes: &mut [u8]) -> Option<Self::Event<'_>> {
        None
    }

    /// Runs the program's callback for an event. Runs outside of the guard, so the program's own
    /// signal mask and cancellation state apply.
    fn call_back(handle: u64, callbacks: &Self::Callbacks, event: Self::Event<'_>);
}

/// An event in the [`Batch`], with a copy of the callbacks, so that it can be delivered without
/// access to its session.
pub(crate) struct Batched<S: Service> {
    pub(crate) event: S::Event<'static>,
    pub(crate) callbacks: S::Callbacks,
    /// Whether the event may come from a simulated node. Such a node counts callbacks by the events
    /// that have left the connection's queue, so the event must be removed from there at once.
    pub(crate) may_be_simulated: bool,
}

/// The global state of one C library: its table of open handles, and its batch.
pub(crate) struct Sessions<S: Service> {
    handles: Handles<Session<S>>,
    pub(crate) batch: Batch<Batched<S>>,
    /// Whether [`reset_ref_counts`] has been registered to run in forked children.
    has_fork_handler: AtomicBool,
}

impl<S: Service> Sessions<S> {
    pub(crate) const fn new() -> Self {
        Self {
            handles: Handles::new(),
            batch: Batch::new(),
            has_fork_handler: AtomicBool::new(false),
        }
    }
}

/// Runs in each forked child, and forgets the references to this library's sessions that the
/// parent's other threads held. Those threads do not exist in the child.
extern "C" fn reset_ref_counts<S: Service>() {
    S::sessions().handles.reset_ref_counts();
}

/// The progress of the handshake and of the first request, which [`Session::connect`] keeps between
/// its steps.
struct Opening {
    connecting: Connecting,
    /// The established connection, while the first request awaits its reply.
    connection: Option<Connection>,
    request: Call,
}

impl Opening {
    /// Continues the handshake and then the first request, as far as is possible without blocking.
    /// Returns the connection and the reply, or fails with `Pending` if the caller must wait and
    /// call again. `opening` is empty at the first call, and then keeps the progress.
    fn advance<S: Service, T>(
        opening: &mut CleanupBox<Self>,
        callbacks: &S::Callbacks,
        send_request: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
    ) -> Result<(Connection, T), Failure> {
        // The first step starts to connect.
        if opening.get().is_none() {
            process::run_in_children(reset_ref_counts::<S>, &S::sessions().has_fork_handler);
            opening.insert(Self {
                connecting: environment::options()?
                    .start(S::SERVICE, S::callback_set(callbacks))?,
                connection: None,
                request: Call::new(),
            });
        }
        // The box is still empty if `insert` could not allocate.
        let opening = opening.get().ok_or(Failure::NoMemory)?;
        // Continue the handshake, unless an earlier step has completed it.
        let connection = match opening.connection.take() {
            Some(connection) => connection,
            None => opening.connecting.advance()?,
        };
        match send_request(Resumable::new(&connection, &opening.request).into()) {
            Ok(reply) => Ok((connection, reply)),
            Err(error) => {
                // The error may be `Pending`, so keep the connection for the next attempt.
                opening.connection = Some(connection);
                Err(error.into())
            }
        }
    }
}

pub(crate) struct Session<S: Service> {
    pub(crate) connection: Connection,
    pub(crate) callbacks: S::Callbacks,
    pub(crate) state: S::State,
}

impl<S: Service> Session<S> {
    /// Does the work of a `*_initialize` function: connects, sends a first request by
    /// `send_request`, and stores the new session's handle in `*handle`. Returns the reply. A
    /// library that needs no first request passes `|_| Ok(())`. `context` is the pointer that
    /// `*_context_get` will return.
    ///
    /// # Safety
    ///
    /// `handle` must be NULL or valid for a write.
    #[inline(always)]
    pub(crate) unsafe fn open<T>(
        handle: *mut u64,
        callbacks: S::Callbacks,
        context: *mut c_void,
        send_request: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
    ) -> Result<T, CsError> {
        if handle.is_null() {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        Self::connect(&callbacks, send_request, |connection| {
            let session = try_box(Self {
                connection,
                callbacks,
                state: S::State::default(),
            })?;
            let new = S::sessions().handles.insert(session)?;
            let session = Self::of(new)?;
            session.set_context(context);
            // Copy the descriptors into the table, where a dispatch reads them outside of the
            // guard.
            session.set_event_fds(session.connection.event_pause().to_bits());
            // The handle is written inside the guard, because the thread may exit right afterwards.
            // SAFETY: `handle` is not NULL, and otherwise valid by this function's contract.
            unsafe { handle.write(new) };
            Ok(())
        })
    }

    /// Connects to the daemon, and returns the reply to the first request. The connection is passed
    /// to `store`, inside the guard. It cannot be returned instead, because outside of the guard
    /// the thread may be ended without running destructors.
    #[inline(always)]
    pub(crate) fn connect<T>(
        callbacks: &S::Callbacks,
        send_request: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
        store: impl Fn(Connection) -> Result<(), Failure>,
    ) -> Result<T, CsError> {
        cancellation_point();
        // The box frees the progress if the thread is cancelled between two steps.
        let mut opening = CleanupBox::none();
        guarded(|| {
            let opened = Opening::advance::<S, T>(&mut opening, callbacks, &send_request);
            // After success or a real failure, no further step needs the progress.
            if !matches!(&opened, Err(failure) if failure.is_pending()) {
                opening.clear();
            }
            let (connection, reply) = opened?;
            store(connection)?;
            Ok(reply)
        })
    }

    /// Does the work of a `*_finalize` function: invalidates the handle and closes its connections,
    /// which makes other threads' calls on the handle return. The session is freed when its last
    /// [`HandleRef`] is dropped.
    #[inline(always)]
    pub(crate) fn finalize(handle: u64) -> CsError {
        status(|| {
            let session = S::sessions().handles.remove(handle)?;
            session.connection.close_at_once();
            // This is the same connection again, unless libcpg has opened a second one.
            S::event_connection(&session).close_at_once();
            S::sessions().batch.clear();
            Ok(())
        })
    }

    /// Returns the open handles with their sessions, from the place of `first` in the table on. Needs
    /// the guard.
    pub(crate) fn all_from(first: u64) -> impl Iterator<Item = (u64, HandleRef<Self>)> {
        let all = S::sessions().handles.open();
        all.skip_while(move |(handle, _)| (*handle as u32) < first as u32)
    }

    /// Returns whether the handle is open. Needs no guard.
    pub(crate) fn exists(handle: u64) -> bool {
        S::sessions().handles.contains(handle)
    }

    /// Returns whether the handle's last attempt to take an event found the queue empty. Needs no
    /// guard.
    pub(crate) fn is_idle(handle: u64) -> bool {
        S::sessions().handles.is_idle(handle)
    }

    /// Polls the handle's sockets until an event arrives or the daemon ends, and returns what
    /// `poll` has reported. Returns `None` after the timeout or a signal, and for a finalized
    /// handle. Needs no guard, and is a cancellation point.
    pub(crate) fn poll(handle: u64, timeout: Duration) -> Option<PollResult> {
        let fds = S::sessions().handles.event_fds(handle)?;
        let polled = EventWait::from_bits(fds)?.wait(timeout);
        (!polled.is_nothing()).then_some(polled)
    }

    /// Returns a counted reference to the session of a handle. Needs the guard. Drop the reference
    /// before the step ends.
    #[inline(always)]
    pub(crate) fn of(handle: u64) -> Result<HandleRef<Self>, Failure> {
        S::sessions().handles.get(handle)
    }

    /// Sends a request and waits for the reply. `send_request` must not block, and runs again after
    /// each wait, but the [`Call`] ensures that the request is sent only once.
    #[inline(always)]
    pub(crate) fn request<T>(
        handle: u64,
        send_request: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
    ) -> Result<T, CsError> {
        cancellation_point();
        let call = Call::new();
        guarded(|| {
            let session = Self::of(handle)?;
            let client = Resumable::new(&session.connection, &call).into();
            Ok(send_request(client)?)
        })
    }

    /// [`Self::request`] for functions that return nothing but their error code.
    #[inline(always)]
    pub(crate) fn status(
        handle: u64,
        send_request: impl Fn(S::Client<Resumable<'_>>) -> Result<(), Error>,
    ) -> CsError {
        match Self::request(handle, send_request) {
            Ok(()) => CsError::CS_OK,
            Err(error) => error,
        }
    }

    /// Returns the descriptor that the program polls, as from `cpg_fd_get`. It is readable when an
    /// event is queued for the handle.
    #[inline(always)]
    pub(crate) fn fd(handle: u64) -> Result<c_int, CsError> {
        guarded(|| Ok(S::event_connection(&*Self::of(handle)?).fd().as_raw_fd()))
    }

    /// Returns the pointer that the program has attached to the handle, as by `cpg_context_set`, or
    /// NULL if there is none.
    #[inline(always)]
    pub(crate) fn context(handle: u64) -> Result<*mut c_void, CsError> {
        let context = S::sessions().handles.context(handle);
        context.ok_or(CsError::CS_ERR_BAD_HANDLE)
    }

    /// Does the work of functions such as `cpg_context_set`.
    #[inline(always)]
    pub(crate) fn set_context(handle: u64, context: *mut c_void) -> CsError {
        status(|| {
            Self::of(handle)?.set_context(context);
            Ok(())
        })
    }
}
