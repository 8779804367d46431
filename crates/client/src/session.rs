//! Contains what the sessions of all five services share.
//!
//! The Rust API and the C libraries send the same requests, but they wait differently. A Rust
//! method simply blocks. A C function must return to its caller's frame before it waits, because
//! the program may cancel the thread or jump out of a signal handler. Each request is therefore
//! written once, for any [`Link`]: a [`Connection`] blocks, and a [`Resumable`] returns
//! [`IpcError::Pending`] and is called again.
//!
//! [`Session`] checks the replies, and the macros define the methods that all sessions have.

use crate::{Cmap, CsError, Error, Options};
use quorate_ipc::client::{Call, RecvArray, RecvBuf};
use quorate_ipc::header::ResponseHeader;
use quorate_ipc::{Connection, Error as IpcError, Service};
use quorate_proto::{ReplyError, check_reply};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

/// Defines the methods that wait for events, iterate over them and close the session. The session's
/// type needs a field `session` and a method `take_event`, and its module a type `Event`. The
/// literals are the names of the C functions that these methods replace.
macro_rules! event_methods {
    ($Session:ident, $dispatch:literal, $fd_get:literal, $finalize:literal) => {
        impl $Session {
            /// Waits for an event, at most for `limit`. Holds no lock meanwhile.
            ///
            /// # Errors
            ///
            /// [`Error::Ipc`](crate::Error::Ipc): the daemon has ended, the session was closed, or a system
            /// call failed.
            pub fn wait(
                &self,
                limit: Option<std::time::Duration>,
            ) -> Result<quorate_ipc::client::Wait, $crate::Error> {
                Ok(self.session.link.wait_event(limit)?)
            }

            /// Whether an event is known to be queued, without a system call.
            pub fn has_event(&self) -> bool {
                self.session.link.has_event()
            }

            /// The descriptors to poll together with others: see
            /// [`quorate_ipc::Connection::descriptors`].
            pub fn descriptors(&self) -> [std::os::fd::BorrowedFd<'_>; 2] {
                self.session.link.descriptors()
            }

            /// Checks that the daemon reads requests now. Otherwise a request waits until corosync's queue has room and its
            /// ring has synchronized.
            ///
            /// # Errors
            ///
            /// As [`quorate_ipc::Connection::check_flow_control`].
            pub fn check_flow_control(&self) -> Result<(), $crate::Error> {
                Ok(self.session.link.check_flow_control()?)
            }

            /// Iterates over events, and waits for each. Ends after an error, and when another thread calls
            /// [`Self::close`].
            #[doc(alias = $dispatch)]
            pub fn events(&self) -> impl Iterator<Item = Result<Event, $crate::Error>> {
                $crate::session::events(self.session.link.connection(), true, || self.take_event())
            }

            /// Iterates over the events that are queued now, and then yields an error if the daemon has ended. Never
            /// waits. Take all before waiting for the descriptor.
            #[doc(alias = $dispatch)]
            pub fn queued_events(&self) -> impl Iterator<Item = Result<Event, $crate::Error>> {
                $crate::session::events(self.session.link.connection(), false, || self.take_event())
            }

            /// The descriptor to poll for events. Do not read or close it.
            #[doc(alias = $fd_get)]
            pub fn fd(&self) -> std::os::fd::BorrowedFd<'_> {
                self.session.link.fd()
            }

            /// Closes the connection. Waits in other threads return at once. A [`Cpg`](crate::Cpg)
            /// then waits until corosync has read its messages.
            #[doc(alias = $finalize)]
            pub fn close(&self) {
                self.session.link.close();
            }
        }

        /// The descriptor is readable when events are queued or the daemon has ended. Do not read or close it.
        ///
        /// If corosync uses sockets instead of shared memory (`qb_ipc_type: socket`), only the second descriptor of
        /// [`descriptors`](Self::descriptors) reports the daemon's end.
        impl std::os::fd::AsFd for $Session {
            fn as_fd(&self) -> std::os::fd::BorrowedFd<'_> {
                self.session.link.fd()
            }
        }

        impl std::os::fd::AsRawFd for $Session {
            fn as_raw_fd(&self) -> std::os::fd::RawFd {
                std::os::fd::AsFd::as_fd(self).as_raw_fd()
            }
        }
    };
}
pub(crate) use event_methods;

/// Iterates over the events that `take` returns, until the first error. When no event is queued,
/// the iterator waits if `waits` is set, and otherwise ends.
pub(crate) fn events<E>(
    connection: &Connection,
    waits: bool,
    take: impl Fn() -> Result<Option<E>, Error>,
) -> impl Iterator<Item = Result<E, Error>> {
    let mut is_over = false;
    std::iter::from_fn(move || {
        while !is_over {
            let taken = match take() {
                Ok(None) if waits => match connection.wait_event(None) {
                    Ok(_) => continue,
                    Err(error) => Err(error.into()),
                },
                taken => taken,
            };
            // Only an event keeps the iterator going. `close` ends it without an error.
            is_over = !matches!(taken, Ok(Some(_)));
            return match taken {
                Err(Error::Ipc(IpcError::Closed)) => None,
                taken => taken.transpose(),
            };
        }
        None
    })
}

/// Defines a session's buffer for one event, and its methods that decode events in that
/// buffer. The session's type must have a field `session`.
macro_rules! linked_session {
    ($Session:ident, $Event:ident, $Buffer:ident[$len:expr]) => {
        /// A buffer for one event.
        #[derive(Debug, Default)]
        #[doc(hidden)]
        pub struct $Buffer(quorate_ipc::client::RecvArray<{ $len }>);

        impl $Buffer {
            /// An empty buffer.
            pub const fn new() -> Self {
                Self(quorate_ipc::client::RecvArray::new())
            }

            /// Decodes a copy of an event that is still queued. Returns `None` if the event is
            /// malformed, too long or of an unknown type.
            pub fn decode_ahead(bytes: &mut [u8]) -> Option<$Event<'_>> {
                if bytes.len() > $len {
                    return None;
                }
                $Event::decode(bytes).ok()?
            }
        }

        #[doc(hidden)]
        impl<L: $crate::session::Link> From<L> for $Session<L> {
            fn from(link: L) -> Self {
                let session = $crate::session::Session::from(link);
                Self { session }
            }
        }

        impl $Session {
            /// Returns the next queued event; skips events of unknown types.
            ///
            /// # Errors
            ///
            /// As [`Self::wait`]; `IpcError::Protocol`: the event is malformed, and the session has
            /// ended. Events that came before the daemon's end are handed out first.
            #[doc(hidden)]
            pub fn next_event<'a>(
                &self,
                buffer: &'a mut $Buffer,
            ) -> Result<Option<$Event<'a>>, $crate::Error> {
                let taken = self.next(buffer, |event| self.session.link.take_event(event))?;
                Ok(taken.into_event())
            }

            fn take_event(&self) -> Result<Option<Event>, $crate::Error> {
                Ok(self.next_event(&mut $Buffer::new())?.map(Event::from))
            }
        }

        impl<L: $crate::session::Link> $Session<L> {
            /// Returns the next queued event like [`Self::next_event`], but never blocks.
            ///
            /// # Errors
            ///
            /// [`IpcError::Pending`](quorate_ipc::Error::Pending): call again after the wait; otherwise as
            /// [`Self::next_event`].
            #[doc(hidden)]
            pub fn try_next_event<'a>(
                &self,
                buffer: &'a mut $Buffer,
            ) -> Result<$crate::raw::Taken<$Event<'a>>, $crate::Error> {
                let connection = self.session.link.connection();
                self.next(buffer, |event| connection.try_take_event(&mut event.into()))
            }

            fn next<'a>(
                &self,
                buffer: &'a mut $Buffer,
                take: impl Fn(
                    &mut quorate_ipc::client::RecvArray<{ $len }>,
                ) -> Result<Option<usize>, quorate_ipc::Error>,
            ) -> Result<$crate::raw::Taken<$Event<'a>>, $crate::Error> {
                let is_known = |event: &mut [u8]| Ok($Event::decode(event)?.is_some());
                let filled = quorate_ipc::client::RecvArray::filled;
                let taken = self
                    .session
                    .take_known(&mut buffer.0, take, filled, is_known)?;
                taken.decode(|| Ok($Event::decode(buffer.0.filled())?))
            }
        }
    };
}
pub(crate) use linked_session;

/// Converts the plain numbers in a message of the daemon to node ids.
pub(crate) fn nodes(ids: &[u32]) -> Vec<quorate_proto::NodeId> {
    ids.iter().copied().map(Into::into).collect()
}

/// Converts a text from the daemon. Bytes that are not UTF-8, which corosync.conf may contain, are
/// replaced.
pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The most events of unknown types that one call skips. Without a limit, a daemon that sends only
/// such events would block the caller.
pub(crate) const MAX_SKIPPED: usize = 1 << 10;

/// The result of a non-blocking attempt to take the next event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken<E> {
    /// The next event of a known type.
    Event(E),
    /// Only events of unknown types were taken, and they were discarded. Such events also make the
    /// descriptor readable.
    Skipped,
    /// No event is queued.
    Nothing,
}

impl<E> Taken<E> {
    /// Applies `convert` to the event, if one was taken.
    pub fn map<T>(self, convert: impl FnOnce(E) -> T) -> Taken<T> {
        match self {
            Self::Event(event) => Taken::Event(convert(event)),
            Self::Skipped => Taken::Skipped,
            Self::Nothing => Taken::Nothing,
        }
    }

    /// Returns the event, if one was taken.
    pub fn into_event(self) -> Option<E> {
        match self {
            Self::Event(event) => Some(event),
            Self::Skipped | Self::Nothing => None,
        }
    }
}

impl Taken<()> {
    /// Turns a result of [`Session::take_known`], which says only whether an event was received,
    /// into a result that contains the event. If `decode` returns `None`, the event counts as
    /// skipped.
    pub(crate) fn decode<E>(
        self,
        decode: impl FnOnce() -> Result<Option<E>, Error>,
    ) -> Result<Taken<E>, Error> {
        Ok(match self {
            Self::Event(()) => decode()?.map_or(Taken::Skipped, Taken::Event),
            Self::Skipped => Taken::Skipped,
            Self::Nothing => Taken::Nothing,
        })
    }
}

/// Carries a session's requests to the daemon, and decides how they wait.
pub trait Link {
    /// Sends a request from up to [`quorate_ipc::client::MAX_PARTS`] slices, and receives the reply;
    /// returns the reply's length.
    ///
    /// # Errors
    ///
    /// As [`Connection::call`].
    fn call_parts(&self, request: &[&[u8]], reply: &mut RecvBuf<'_>) -> Result<usize, IpcError>;

    /// Like [`Self::call_parts`], for a request in one piece.
    ///
    /// # Errors
    ///
    /// As [`Connection::call`].
    #[inline(always)]
    fn call(&self, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, IpcError> {
        self.call_parts(&[request], reply)
    }

    /// Like [`Self::call`], but waits beyond the timeout. This is for a request that corosync must
    /// answer before the client disconnects.
    ///
    /// # Errors
    ///
    /// As [`Connection::call_patiently`].
    fn call_patiently(&self, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, IpcError>;

    /// Sends a request that has no reply, from up to [`quorate_ipc::client::MAX_PARTS`] slices.
    ///
    /// # Errors
    ///
    /// As [`Connection::send_only`].
    fn send(&self, request: &[&[u8]]) -> Result<(), IpcError>;

    /// Prepares for the next request of an operation that sends several, such as a join that is
    /// repeated, and lets `delay` pass first. A blocking link sleeps. A non-blocking link fails
    /// with `IpcError::Pending` unless `delay` is zero.
    ///
    /// # Errors
    ///
    /// As [`Call::restart`].
    fn restart(&self, delay: Duration) -> Result<(), IpcError>;

    /// Returns the connection that carries the requests.
    fn connection(&self) -> &Connection;
}

impl Link for Connection {
    fn call_parts(&self, request: &[&[u8]], reply: &mut RecvBuf<'_>) -> Result<usize, IpcError> {
        self.call_into(request, reply)
    }

    fn call_patiently(&self, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, IpcError> {
        // This calls the connection's inherent method of the same name.
        Connection::call_patiently(self, request, reply)
    }

    fn send(&self, request: &[&[u8]]) -> Result<(), IpcError> {
        self.send_only(request)
    }

    fn restart(&self, delay: Duration) -> Result<(), IpcError> {
        std::thread::sleep(delay);
        Ok(())
    }

    fn connection(&self) -> &Connection {
        self
    }
}

/// A link that never blocks. When a session's method would have to wait, it fails with
/// [`IpcError::Pending`]. The caller waits, and calls the method again with the same arguments. The
/// caller also waits for events itself, and learns from [`Connection::examine`] that the daemon has
/// ended.
#[derive(Clone, Copy, Debug)]
pub struct Resumable<'a> {
    connection: &'a Connection,
    call: &'a Call,
}

impl<'a> Resumable<'a> {
    /// Creates the link for one attempt at a request. `call` stores the request's progress, and
    /// must be the same for all attempts.
    #[inline(always)]
    pub fn new(connection: &'a Connection, call: &'a Call) -> Self {
        Self { connection, call }
    }
}

impl Link for Resumable<'_> {
    #[inline(always)]
    fn call_parts(&self, request: &[&[u8]], reply: &mut RecvBuf<'_>) -> Result<usize, IpcError> {
        self.connection.advance(self.call, request, reply)
    }

    fn call_patiently(&self, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, IpcError> {
        self.connection.advance_patiently(self.call, request, reply)
    }

    fn send(&self, request: &[&[u8]]) -> Result<(), IpcError> {
        self.connection.advance_send(self.call, request)
    }

    fn restart(&self, delay: Duration) -> Result<(), IpcError> {
        self.call.restart(delay)
    }

    fn connection(&self) -> &Connection {
        self.connection
    }
}

/// Sends requests over a `Link`, and validates the replies and events.
#[derive(Debug)]
pub(crate) struct Session<L = Connection> {
    pub(crate) link: L,
    /// The options with which the session has connected. They are `None` if it wraps an existing
    /// connection. Such a session sends every request unchecked, as corosync's C libraries do.
    options: Option<Box<Options>>,
    /// Whether the daemon is known to be corosync 3.0.0 or later.
    is_corosync_3: AtomicBool,
}

impl<L> From<L> for Session<L> {
    #[inline(always)]
    fn from(link: L) -> Self {
        Self {
            link,
            options: None,
            is_corosync_3: false.into(),
        }
    }
}

impl Session {
    pub(crate) fn connect(service: Service, options: &Options) -> Result<Self, Error> {
        let limits = options.for_connection(service);
        let mut session = Self::from(Connection::connect(service, &options.endpoint, limits)?);
        session.options = Some(Box::new(options.clone()));
        Ok(session)
    }
}

impl<L: Link> Session<L> {
    /// Runs `send` for a request that corosync has only since some release of version 3. Fails with
    /// `CS_ERR_NOT_SUPPORTED` if the daemon is older.
    ///
    /// Corosync 3 answers an unknown request with `CS_ERR_INVALID_PARAM`, but corosync 2 crashes.
    /// Neither reports its version, so the session first looks for a cmap key that came with 3.0.0.
    pub(crate) fn if_supported<T>(
        &self,
        send: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        let Some(options) = &self.options else {
            return send();
        };
        let unsupported_if = |code, error: Error| match error {
            Error::Reply(ReplyError::Rejected(found)) if found == code => {
                ReplyError::Rejected(CsError::CS_ERR_NOT_SUPPORTED).into()
            }
            other => other,
        };
        if !self.is_corosync_3.load(Ordering::Relaxed) {
            let probe = |cmap: Cmap| cmap.with_value("runtime.force_gather", 0, |_| ());
            match Cmap::connect(options).and_then(probe) {
                Ok(()) => self.is_corosync_3.store(true, Ordering::Relaxed),
                // The daemon has ended, which the request will report.
                Err(Error::Ipc(error)) if error.is_unreachable() => {}
                Err(error) => return Err(unsupported_if(CsError::CS_ERR_NOT_EXIST, error)),
            }
        }
        send().map_err(|error| unsupported_if(CsError::CS_ERR_INVALID_PARAM, error))
    }

    /// Receives the next event of a known type into `buffer`. Discards the events of unknown types
    /// before it, which a newer daemon may send. A malformed event ends the connection.
    ///
    /// `take` writes the next event into the buffer, and returns its full length. `filled` returns
    /// the written bytes, and `is_known` checks their type.
    pub(crate) fn take_known<B>(
        &self,
        buffer: &mut B,
        take: impl Fn(&mut B) -> Result<Option<usize>, IpcError>,
        filled: impl Fn(&mut B) -> &mut [u8],
        is_known: impl Fn(&mut [u8]) -> Result<bool, ReplyError>,
    ) -> Result<Taken<()>, Error> {
        for skipped in 0..MAX_SKIPPED {
            let len = match take(buffer)? {
                Some(len) => len,
                // The queue is empty, either from the start or after the unknown events.
                None if skipped == 0 => return Ok(Taken::Nothing),
                None => break,
            };
            let event = filled(buffer);
            let malformed = match is_known(event) {
                Ok(false) => continue,
                // The lengths differ if the event was cut off to fit into the buffer.
                Ok(true) if len == event.len() => return Ok(Taken::Event(())),
                Ok(true) => ReplyError::Malformed("an event is longer than documented"),
                Err(error) => error,
            };
            return Err(self.refused_or_malformed(malformed));
        }
        Ok(Taken::Skipped)
    }

    /// Sends a request, and returns its reply as an `R`, a struct of a fixed size that starts with
    /// the header. Fails unless the reply reports success and has this `id`.
    pub(crate) fn call<R: FromZeros + FromBytes + IntoBytes + Immutable>(
        &self,
        request: &[u8],
        id: i32,
    ) -> Result<R, Error> {
        let mut reply = R::new_zeroed();
        self.call_at_least(request, id, &mut reply, size_of::<R>())?;
        Ok(reply)
    }

    /// Sends a request like [`Self::call`], but receives the reply into `room`, so that a large
    /// reply is not cleared and copied.
    pub(crate) fn call_in<'a, R: FromBytes + KnownLayout + Immutable, const N: usize>(
        &self,
        request: &[u8],
        id: i32,
        room: &'a mut RecvArray<N>,
    ) -> Result<&'a R, Error> {
        let len = self.link.call(request, &mut RecvBuf::from(&mut *room))?;
        let reply = room.filled();
        self.check(reply, len, id, size_of::<R>())?;
        match R::ref_from_prefix(reply) {
            Ok((reply, _)) => Ok(reply),
            Err(_) => {
                Err(self.refused_or_malformed(ReplyError::Malformed("a reply has no fields")))
            }
        }
    }

    /// Sends a request whose reply has a variable length, receives the reply into `reply`, and
    /// returns its length. Fails unless the reply reports success, and has this `id` and at least
    /// `least` bytes.
    pub(crate) fn call_at_least<R: FromBytes + IntoBytes + Immutable>(
        &self,
        request: &[u8],
        id: i32,
        reply: &mut R,
        least: usize,
    ) -> Result<usize, Error> {
        let len = self
            .link
            .call(request, &mut RecvBuf::from(reply.as_mut_bytes()))?;
        self.check(reply.as_bytes(), len, id, least)?;
        Ok(len)
    }

    /// Checks that a reply of `len` bytes reports success, and has this id and at least `least`
    /// bytes.
    #[inline(always)]
    pub(crate) fn check(
        &self,
        reply: &[u8],
        len: usize,
        id: i32,
        least: usize,
    ) -> Result<(), Error> {
        let checked = match ResponseHeader::read_from_prefix(reply) {
            Ok((header, _)) => check_reply(&header, len, id, least),
            Err(_) => Err(ReplyError::Malformed("a reply has no header")),
        };
        checked.map_err(|error| self.refused_or_malformed(error))
    }

    /// Sends a request whose reply is only a header with this id. The header reports success or an
    /// error.
    pub(crate) fn status(&self, request: &[u8], id: i32) -> Result<(), Error> {
        self.status_of_parts(&[request], id)
    }

    /// Sends a request like [`Self::status`], from several slices.
    pub(crate) fn status_of_parts(&self, request: &[&[u8]], id: i32) -> Result<(), Error> {
        let mut reply = [0; size_of::<ResponseHeader>()];
        let len = self
            .link
            .call_parts(request, &mut RecvBuf::from(&mut reply))?;
        self.check(&reply, len, id, reply.len())
    }

    /// Sends a request like [`Self::status`], but waits beyond the timeout: see
    /// [`Link::call_patiently`].
    pub(crate) fn status_patiently(&self, request: &[u8], id: i32) -> Result<(), Error> {
        let mut reply = [0; size_of::<ResponseHeader>()];
        let room = &mut RecvBuf::from(&mut reply[..]);
        let len = self.link.call_patiently(request, room)?;
        self.check(&reply, len, id, reply.len())
    }

    /// Converts the daemon's rejection of a request, or the defect of its message, to the session's
    /// error. A malformed message also ends the connection, because nothing that the daemon sends
    /// afterwards can be trusted.
    pub(crate) fn refused_or_malformed(&self, error: ReplyError) -> Error {
        match error {
            ReplyError::Rejected(_) => error.into(),
            ReplyError::Malformed(why) => self.link.connection().distrust(why).into(),
        }
    }
}
