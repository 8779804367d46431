//! Sessions of corosync's client libraries: what each library does with a handle, whatever the service.
//!
//! A library is a directory with its types, its functions and an implementation of [`Service`].

use crate::batch::Batch;
use crate::corotypes::CsError;
use crate::environment;
use crate::error::Failure;
use crate::guard::{guarded, status};
use crate::handles::{Handles, User, try_box};
use libc::{c_int, c_void};
use quorate_client::raw::{
    Call, CallbackSet, Connecting, Connection, DaemonService, EventWait, Link, PollResult,
    Resumable, Taken,
};
use quorate_client::{Error, process};
use quorate_ffi::{Kept, cancellation_point};
use std::os::fd::AsRawFd;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// What a client library adds to this layer.
pub(crate) trait Service: Sized + 'static {
    /// The service's requests, from `quorate-client`.
    type Client<L: Link>: From<L>;
    /// The program's callbacks.
    type Callbacks: Copy;
    /// An event for a callback.
    type Event<'a>;
    /// A buffer for one event. It stays in one place on the stack, and has no destructor.
    type Buffer: Default;
    /// What a session has besides its connection.
    type State: Default;

    /// The service of corosync that the library connects to.
    const SERVICE: DaemonService;

    /// Whether backlogs are delivered through the library's [`Batch`].
    const HAS_BATCHES: bool;

    /// The library's sessions.
    fn sessions() -> &'static Sessions<Self>;

    /// Which of the callbacks are not NULL.
    fn callback_set(callbacks: &Self::Callbacks) -> CallbackSet;

    /// The connection on which the session's events arrive. Only libcpg can have a second one.
    #[inline(always)]
    fn event_connection(session: &Session<Self>) -> &Connection {
        &session.connection
    }

    /// Copies the next queued event into `buffer` and decodes it, without blocking. Runs inside
    /// the guard. The buffer stays in its place until the event's [`Self::call_back`] has returned.
    fn take_event<'a>(
        handle: u64,
        session: &Session<Self>,
        buffer: &'a mut Self::Buffer,
    ) -> Result<Taken<Self::Event<'a>>, Error>;

    /// Decodes an event before its turn, for a [`Batch`]. Returns `None` for an event that must go
    /// through [`Self::take_event`], because it is unknown or malformed, or involves other state.
    fn decode_ahead(_bytes: &mut [u8]) -> Option<Self::Event<'_>> {
        None
    }

    /// Runs the program's callback for an event. Runs outside of the guard.
    fn call_back(handle: u64, callbacks: &Self::Callbacks, event: Self::Event<'_>);
}

/// An event in the [`Batch`], with all that is needed to deliver it without its session.
pub(crate) struct Batched<S: Service> {
    pub(crate) event: S::Event<'static>,
    pub(crate) callbacks: S::Callbacks,
    pub(crate) is_simulated: bool,
}

/// The sessions of one library, by handle.
pub(crate) struct Sessions<S: Service> {
    handles: Handles<Session<S>>,
    pub(crate) batch: Batch<Batched<S>>,
    /// Whether [`forget_users`] runs in forked children.
    handles_forks: AtomicBool,
}

impl<S: Service> Sessions<S> {
    pub(crate) const fn new() -> Self {
        Self {
            handles: Handles::new(),
            batch: Batch::new(),
            handles_forks: AtomicBool::new(false),
        }
    }
}

extern "C" fn forget_users<S: Service>() {
    S::sessions().handles.forget_users();
}

/// A session before it has a handle.
struct Opening {
    connecting: Connecting,
    /// Present while the first request is pending.
    connection: Option<Connection>,
    request: Call,
}

impl Opening {
    /// Connects and sends the first request. Returns its reply.
    fn advance<S: Service, T>(
        opening: &mut Kept<Self>,
        callbacks: &S::Callbacks,
        ask: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
    ) -> Result<(Connection, T), Failure> {
        if opening.get().is_none() {
            process::run_in_children(forget_users::<S>, &S::sessions().handles_forks);
            opening.insert(Self {
                connecting: environment::options()?
                    .start(S::SERVICE, S::callback_set(callbacks))?,
                connection: None,
                request: Call::new(),
            });
        }
        let opening = opening.get().ok_or(Failure::NoMemory)?;
        let connection = match opening.connection.take() {
            Some(connection) => connection,
            None => opening.connecting.advance()?,
        };
        match ask(Resumable::new(&connection, &opening.request).into()) {
            Ok(reply) => Ok((connection, reply)),
            Err(error) => {
                opening.connection = Some(connection);
                Err(error.into())
            }
        }
    }
}

/// A connection and the program's callbacks.
pub(crate) struct Session<S: Service> {
    pub(crate) connection: Connection,
    pub(crate) callbacks: S::Callbacks,
    pub(crate) state: S::State,
}

impl<S: Service> Session<S> {
    /// Connects, sends the library's first request and writes the new handle. Returns the reply.
    ///
    /// # Safety
    ///
    /// `handle` must be NULL or valid for a write.
    #[inline(always)]
    pub(crate) unsafe fn open<T>(
        handle: *mut u64,
        callbacks: S::Callbacks,
        context: *mut c_void,
        ask: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
    ) -> Result<T, CsError> {
        if handle.is_null() {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        Self::connect(&callbacks, ask, |connection| {
            let session = try_box(Self {
                connection,
                callbacks,
                state: S::State::default(),
            })?;
            let new = S::sessions().handles.insert(session)?;
            let session = Self::of(new)?;
            session.set_context(context);
            session.set_event_fds(session.connection.event_pause().to_bits());
            // SAFETY: not NULL, and otherwise valid by this function's contract. Written here, because
            // the thread may exit right after the step.
            unsafe { handle.write(new) };
            Ok(())
        })
    }

    /// Connects, sends a first request and passes the connection to `keep`. Returns the reply.
    #[inline(always)]
    pub(crate) fn connect<T>(
        callbacks: &S::Callbacks,
        ask: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
        keep: impl Fn(Connection) -> Result<(), Failure>,
    ) -> Result<T, CsError> {
        cancellation_point();
        let mut opening = Kept::none();
        guarded(|| {
            let opened = Opening::advance::<S, T>(&mut opening, callbacks, &ask);
            if !matches!(&opened, Err(failure) if failure.is_pending()) {
                opening.clear();
            }
            let (connection, reply) = opened?;
            keep(connection)?;
            Ok(reply)
        })
    }

    /// Invalidates the handle and closes its connection. Other threads in a call return; the last one frees
    /// the session.
    #[inline(always)]
    pub(crate) fn finalize(handle: u64) -> CsError {
        status(|| {
            let session = S::sessions().handles.remove(handle)?;
            session.connection.close();
            S::event_connection(&session).close();
            S::sessions().batch.clear();
            Ok(())
        })
    }

    /// Whether the handle is open. Needs no guard.
    pub(crate) fn exists(handle: u64) -> bool {
        S::sessions().handles.contains(handle)
    }

    /// Whether the last attempt to take an event has found none. Needs no guard.
    pub(crate) fn is_idle(handle: u64) -> bool {
        S::sessions().handles.is_idle(handle)
    }

    /// Waits until the daemon announces an event or ends. Returns `None` after the timeout or a
    /// signal, and for a finalized handle. Needs no guard, and is a cancellation point.
    pub(crate) fn poll(handle: u64, timeout: Duration) -> Option<PollResult> {
        let fds = S::sessions().handles.event_fds(handle)?;
        let polled = EventWait::from_bits(fds)?.wait(timeout);
        (!polled.is_nothing()).then_some(polled)
    }

    /// The session of a handle, for one step of a function.
    #[inline(always)]
    pub(crate) fn of(handle: u64) -> Result<User<Self>, Failure> {
        S::sessions().handles.get(handle)
    }

    /// Sends a request and returns its reply.
    #[inline(always)]
    pub(crate) fn request<T>(
        handle: u64,
        ask: impl Fn(S::Client<Resumable<'_>>) -> Result<T, Error>,
    ) -> Result<T, CsError> {
        cancellation_point();
        let call = Call::new();
        guarded(|| {
            let session = Self::of(handle)?;
            Ok(ask(Resumable::new(&session.connection, &call).into())?)
        })
    }

    /// [`Self::request`] without a result.
    #[inline(always)]
    pub(crate) fn status(
        handle: u64,
        ask: impl Fn(S::Client<Resumable<'_>>) -> Result<(), Error>,
    ) -> CsError {
        match Self::request(handle, ask) {
            Ok(()) => CsError::CS_OK,
            Err(error) => error,
        }
    }

    /// The descriptor that is readable when an event is queued.
    #[inline(always)]
    pub(crate) fn fd(handle: u64) -> Result<c_int, CsError> {
        guarded(|| Ok(S::event_connection(&*Self::of(handle)?).fd().as_raw_fd()))
    }

    /// The program's private pointer, or NULL.
    #[inline(always)]
    pub(crate) fn context(handle: u64) -> Result<*mut c_void, CsError> {
        let context = S::sessions().handles.context(handle);
        context.ok_or(CsError::CS_ERR_BAD_HANDLE)
    }

    /// Replaces the program's private pointer.
    #[inline(always)]
    pub(crate) fn set_context(handle: u64, context: *mut c_void) -> CsError {
        status(|| {
            Self::of(handle)?.set_context(context);
            Ok(())
        })
    }
}
