//! The transport that passes requests, replies and events through three rings in shared memory.
//!
//! A ring cannot be polled. So for each request and each event, the sender also writes a
//! *notification byte* to the connection's stream socket. A message whose byte was sent is
//! *announced*. The hard part is to keep the bytes and the messages in step.
//!
//! # Events
//!
//! The daemon writes an event to its ring and then sends the byte on the socket that programs poll.
//! If the event were taken before its byte arrived, that byte would wake an event loop whose
//! blocking dispatch then finds nothing. So an event is taken only after its byte was seen. To save
//! system calls, bytes are peeked at in batches, and a batch is removed when its last event is
//! taken. The socket is thus readable exactly while an announced event is queued:
//!
//! ```text
//!                                           events   bytes   peeked_bytes   used_bytes
//! the daemon sends three events                3       3          0             0
//! take_event peeks, and takes the first        2       3          3             1
//! take_event takes the second                  1       3          3             2
//! take_event takes the third, and receives     0       0          0             0
//! ```
//!
//! A single byte is peeked at too: receiving it at once would leave stray bytes behind, or take the
//! bytes of later events.
//!
//! # Requests
//!
//! Corosync waits for the bytes of the requests that it has read, and serves nobody meanwhile. A
//! call can time out or be left by `longjmp` whenever it waits, so the call must wait for room in
//! the socket before it writes its request, never afterwards. The number of unread requests shows
//! without a system call that there is room: see [`MAX_BACKLOG`].

use super::check_size;
use super::connection_files::{self, Cleanup, Removal};
use super::relaxed::{add, get, set};
use super::shared_state::{RingOp, SharedState};
use super::transport::{FLOW_STOP, Transport};
use crate::claims::{self, OfferNumber};
use crate::endpoint::Daemon;
use crate::error::Error;
use crate::handshake::ConnectionResponse;
use crate::process::Forks;
use crate::ring::{self, Parts, SharedRing, parts_len};
use crate::sys::{self, Ready, RecvBuf, Transfer, Until};
use std::fs::File;
use std::os::fd::BorrowedFd;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A ring's reference count while both the daemon and the client use the ring.
const CONNECTED: u32 = 2;
/// The maximum number of notification bytes that one system call sends, peeks at or receives.
pub(super) const MAX_NOTIFY_BYTES: usize = 64;
/// The number of unread requests from which the client checks that the socket is writable before it
/// sends another. Below this number, the request's notification byte is expected to fit. A socket
/// of the default size holds 278 single bytes on x86-64, and corosync reads up to 50 requests
/// before it takes their bytes. [`send_notifications`] enlarges a smaller socket.
const MAX_BACKLOG: u32 = 224;

/// The client's end of a ring, which consists of a header file and a data file. The header contains
/// a semaphore that counts the unread chunks (messages).
pub(crate) trait Ring: SharedRing + Sized {
    /// Whether the ring is mapped, so that reading its indexes requires no system call.
    const IS_MAPPED: bool;

    /// Opens a ring, and increments its reference count.
    fn attach(header: File, data: File, max_msg_size: usize, daemon: Daemon)
    -> Result<Self, Error>;

    /// Decrements the ring's reference count. Dropping the value does not do so, because other
    /// processes may still use the ring.
    fn detach(&self);

    /// Reads from the ring's header whether the daemon can accept a request.
    fn status(&self) -> Result<RingStatus, Error>;

    /// Decrements the semaphore if it is positive, like `sem_trywait`, and returns whether it was.
    fn try_wait(&self) -> Result<bool, Error>;

    /// Returns the semaphore's value, which is the number of unread chunks.
    fn count(&self) -> Result<u32, Error>;

    #[inline(always)]
    fn has_chunk(&self) -> Result<bool, Error> {
        Ok(self.count()? > 0)
    }

    /// Registers as a waiter of the semaphore and returns what to wait for, or `None` if the
    /// semaphore is already positive.
    fn start_wait(&self) -> Result<Option<Until>, Error>;

    /// Unregisters the waiter that [`Self::start_wait`] has registered.
    fn end_wait(&self);

    /// Resets the semaphore's count of waiters, which includes threads that were cancelled or
    /// killed before they could call [`Self::end_wait`].
    fn forget_waiters(&self);

    /// Returns whether a process that was killed while it wrote a request had posted the semaphore,
    /// so that the daemon can see the request. `posts` is the number of earlier requests.
    fn is_posted(&self, posts: u32) -> Result<bool, Error>;

    /// Wakes all threads that wait for the ring's semaphore, without adding a chunk.
    fn interrupt(&self);
}

/// The words in the request ring's header that tell whether the daemon can accept a request.
pub(crate) struct RingStatus {
    /// The ring's reference count. Any value but `CONNECTED` means that the connection has ended.
    pub(super) references: u32,
    /// The daemon's level of flow control, or 0 if flow control is off.
    pub(super) flow_control: u32,
    /// The number of requests that the daemon has not read.
    pub(super) backlog: u32,
}

/// Checks that a ring has the size that the handshake implies. `words` is the size that the ring's
/// header states, in 32-bit words. `data_len` is the expected size in bytes.
pub(super) fn check_ring_size(words: u32, data_len: usize) -> Result<(), Error> {
    if words as usize == data_len / 4 {
        Ok(())
    } else {
        Err(Error::Protocol("the ring's size is not the one agreed"))
    }
}

/// The transport of a shared-memory connection: one ring each for requests, replies and events.
#[derive(Debug)]
pub(super) struct Rings<R> {
    request: R,
    pub(super) response: R,
    event: R,
    max_msg_size: usize,
    /// The fork counters when the rings were opened, which show whether other processes share them.
    forks: Forks,
    cleanup: Cleanup,
}

impl<R: Ring> Rings<R> {
    pub(super) fn attach(
        response: &ConnectionResponse,
        daemon: Daemon,
        removal: Removal,
    ) -> Result<Self, Error> {
        let max = response.max_msg_size as usize;
        let mut cleanup = Cleanup::new(removal);
        let mut attach = |field: &[u8]| -> Result<_, Error> {
            let (header, header_path) = connection_files::open(field, "-header", daemon)?;
            let (data, data_path) = connection_files::open(field, "-data", daemon)?;
            cleanup.add(&header, header_path)?;
            cleanup.add(&data, data_path)?;
            R::attach(header, data, max, daemon)
        };
        Ok(Self {
            request: attach(&response.request)?,
            response: attach(&response.response)?,
            event: attach(&response.event)?,
            max_msg_size: max,
            forks: Forks::now(),
            cleanup,
        })
    }

    /// Takes the next event, and returns its length. The caller must have checked that the ring
    /// contains an event.
    #[inline(always)]
    fn take(&self, state: &SharedState, event: &mut RecvBuf<'_>) -> Result<usize, Error> {
        let at = get(&state.event_index) as usize;
        let longest = event.longest();
        let chunk = self.event.read(at, self.max_msg_size, event)?;
        // Fail before the ring changes, so that an event that is too long stays queued.
        check_size(chunk.len, longest)?;
        state.begin(RingOp::Event, chunk.next);
        // Despite its name, this never waits: it decrements the count of unread events.
        self.event.try_wait()?;
        self.event.release(at, chunk.next)?;
        state.commit(RingOp::Event);
        add(&state.used_bytes, 1);
        Ok(chunk.len)
    }

    /// Copies announced events into `buf`, and offers them, so that threads can claim the copies
    /// without the lock: see [`super::Connection::offer_events`]. Returns `None` if no event was
    /// copied.
    pub(super) fn offer<'a>(
        &self,
        state: &SharedState,
        mut buf: &'a mut [u8],
        mut accept: impl FnMut(&'a mut [u8]) -> bool,
    ) -> Option<OfferNumber> {
        self.end_offer(state).ok()?;
        let announced = state.announced_events().min(self.event.count().ok()?);
        let mut at = get(&state.event_index) as usize;
        let mut count = 0;
        // The last announced event is not offered: taking it removes the bytes from the socket.
        while u32::from(count) + 1 < announced {
            let copy = &mut RecvBuf::from(&mut *buf).without_truncation();
            let Ok(chunk) = self.event.read(at, self.max_msg_size, copy) else {
                break;
            };
            // Leave a spare byte: programs read or write a NUL after a message, which is harmless
            // in the buffer of corosync's own library.
            let size = (chunk.len + 1).next_multiple_of(8);
            let Some((event, rest)) = buf.split_at_mut_checked(size) else {
                break;
            };
            event[chunk.len] = 0;
            if !accept(&mut event[..chunk.len]) {
                break;
            }
            buf = rest;
            at = chunk.next;
            count += 1;
        }
        if count == 0 {
            return None;
        }
        set(&state.removed_before_offer, get(&state.removed_events));
        Some(claims::offer(&state.claims, count))
    }

    /// Withdraws the offer and removes its claimed events, so that the ring starts with the first
    /// event that no thread has taken.
    #[inline(always)]
    fn end_offer(&self, state: &SharedState) -> Result<(), Error> {
        if !claims::is_settled(&state.claims) {
            claims::withdraw(&state.claims);
            self.remove_claimed(state)?;
            claims::settle(&state.claims);
        }
        Ok(())
    }

    /// Removes the events that were claimed from the last [offer](Self::offer). If the process is
    /// killed meanwhile, the next call of this function continues the work.
    #[inline(always)]
    pub(super) fn remove_claimed(&self, state: &SharedState) -> Result<(), Error> {
        // This many of the offer's events have left the ring already.
        let removed = get(&state.removed_events).wrapping_sub(get(&state.removed_before_offer));
        for _ in removed..claims::claimed(&state.claims) {
            self.take(state, &mut RecvBuf::none())?;
        }
        Ok(())
    }

    /// Returns whether a killed process had decremented the semaphore for the message that it was
    /// taking from index `at`. Recovery must not decrement it twice. After a decrement, the
    /// semaphore is lower than the number of messages in the ring, or the ring is empty.
    fn was_decremented(&self, ring: &R, at: usize) -> Result<bool, Error> {
        // Retry after a mismatch, because the daemon posts just after it has written a chunk.
        for _ in 0..10 {
            // Read the semaphore first. Otherwise the post for a chunk that is added meanwhile
            // would hide the decrement.
            let count = ring.count()?;
            // Count the committed chunks from `at` on. The bound guards against a damaged ring.
            let (mut at, mut chunks) = (at, 0);
            while let Ok(chunk) = ring.read(at, self.max_msg_size, &mut RecvBuf::none()) {
                (at, chunks) = (chunk.next, chunks + 1);
                if chunks as usize > ring.size() {
                    break;
                }
            }
            if count == chunks {
                // The semaphore still counts the message, unless it has left the ring already.
                return Ok(chunks == 0);
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        // The mismatch has lasted, so it comes from the killed process's decrement.
        Ok(true)
    }
}

/// Returns whether the notification byte of an untaken event has arrived, or `None` if the daemon
/// has closed the socket.
fn peek_notifications(state: &SharedState, socket: BorrowedFd<'_>) -> Result<Option<bool>, Error> {
    if state.announced_events() > 0 {
        return Ok(Some(true));
    }
    // Used bytes are still in the socket only if a process was killed before it removed them.
    remove_notifications(state, socket)?;
    match sys::peek(socket, &mut [0; MAX_NOTIFY_BYTES]) {
        Ok(Transfer::Done(0)) | Err(Error::Disconnected) => Ok(None),
        Ok(Transfer::Done(count)) => {
            set(&state.peeked_bytes, count as u32);
            Ok(Some(true))
        }
        Ok(Transfer::WouldBlock) => Ok(Some(false)),
        Err(error) => Err(error),
    }
}

/// Discards the bytes that [`peek_notifications`] has seen, so that they no longer keep the socket
/// readable.
fn remove_notifications(state: &SharedState, socket: BorrowedFd<'_>) -> Result<(), Error> {
    let count = (get(&state.peeked_bytes) as usize).min(MAX_NOTIFY_BYTES);
    // Clear the counters first, because the process may be killed: an extra byte in the socket is
    // detected later, but a missing byte is not.
    set(&state.peeked_bytes, 0);
    set(&state.used_bytes, 0);
    if count == 0 {
        return Ok(());
    }
    match sys::recv(socket, &mut [0; MAX_NOTIFY_BYTES][..count]) {
        // The next wait reports the end of the stream.
        Ok(_) | Err(Error::Disconnected) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Wakes the daemon by `count` notification bytes, one for each new request in the ring. If the
/// socket is full, enlarges its buffer and tries once more.
#[inline(always)]
fn send_notifications(socket: BorrowedFd<'_>, count: usize) -> Result<Transfer, Error> {
    let bytes = &[0; MAX_NOTIFY_BYTES][..count];
    if let done @ Transfer::Done(_) = sys::send(socket, bytes)? {
        return Ok(done);
    }
    // The kernel grants twice `net.core.wmem_max`. A sandbox may refuse the call.
    let _ = sys::set_option(socket, libc::SO_SNDBUF, i32::MAX);
    sys::send(socket, bytes)
}

impl<R: Ring> Transport for Rings<R> {
    const HAS_RINGS: bool = true;

    fn event_fd<'a>(&'a self, setup: BorrowedFd<'a>) -> BorrowedFd<'a> {
        setup
    }

    fn send_fd<'a>(&'a self, setup: BorrowedFd<'a>) -> BorrowedFd<'a> {
        setup
    }

    fn flow_control(&self) -> Result<u32, Error> {
        Ok(self.request.status()?.flow_control)
    }

    #[inline(always)]
    fn send(
        &self,
        state: &SharedState,
        socket: BorrowedFd<'_>,
        request: Parts<'_>,
        has_reply: bool,
    ) -> Result<bool, Error> {
        let status = self.request.status()?;
        if status.references != CONNECTED {
            return Err(Error::Disconnected);
        }
        if status.flow_control == FLOW_STOP {
            return Err(Error::FlowControl);
        }
        let at = get(&state.write_index) as usize;
        let len = parts_len(request);
        if !self.request.has_room(at, len)? {
            return Err(Error::FlowControl);
        }
        if status.backlog >= MAX_BACKLOG && !sys::is_writable(socket)? {
            return Ok(false);
        }
        // Threads that were cancelled or killed in an earlier wait are still counted as waiters.
        // While a request without a reply is sent, however, another thread may really be waiting.
        if has_reply {
            self.response.forget_waiters();
        }
        let next = ring::next(at, len, self.request.size());
        let operation = if has_reply {
            RingOp::Call
        } else {
            RingOp::Send
        };
        state.begin(operation, next);
        self.request.append(at, request, next)?;
        state.commit(operation);
        Ok(true)
    }

    #[inline(always)]
    fn notify(&self, state: &SharedState, socket: BorrowedFd<'_>) -> Result<bool, Error> {
        // An extra byte is harmless, but a missing byte blocks the daemon. In a single process, a
        // thread counts the bytes as sent before it sends them, so that other threads need not
        // wait. After a fork, the thread counts them afterwards, because its process could be
        // killed in between.
        let counts_first = self.forks.is_unforked();
        // Repeat as long as at least one request lacks its byte.
        while let (announced, due @ 1..) = state.unannounced() {
            let due = due.min(MAX_NOTIFY_BYTES as u32);
            // `announce` reserves the bytes for this thread, and fails if another was faster.
            if counts_first && !state.announce(announced, due) {
                continue;
            }
            let result = send_notifications(socket, due as usize);
            let sent = match result {
                Ok(Transfer::Done(n)) => n as u32,
                _ => 0,
            };
            if counts_first {
                // The bytes that the socket has refused are due again.
                state.announced.fetch_sub(due - sent, Ordering::AcqRel);
            } else {
                state.announce(announced, sent);
            }
            if let Transfer::WouldBlock = result? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn can_block_daemon(&self, state: &SharedState) -> bool {
        // If the ring contains exactly the unannounced requests, no byte wakes the daemon to read
        // them, so the daemon cannot block.
        let (_, owed) = state.unannounced();
        owed > 0 && self.request.count().is_ok_and(|unread| unread != owed)
    }

    fn unread_requests(&self) -> Result<u32, Error> {
        self.request.count()
    }

    fn has_reply(&self) -> Result<bool, Error> {
        self.response.has_chunk()
    }

    fn peek(&self, state: &SharedState, reply: &mut [u8]) -> Result<Option<usize>, Error> {
        if !self.response.has_chunk()? {
            return Ok(None);
        }
        let at = get(&state.reply_index) as usize;
        let buf = &mut reply.into();
        Ok(Some(self.response.read(at, self.max_msg_size, buf)?.len))
    }

    #[inline(always)]
    fn receive(&self, state: &SharedState, buf: &mut RecvBuf<'_>) -> Result<Option<usize>, Error> {
        if !self.response.has_chunk()? {
            return Ok(None);
        }
        let at = get(&state.reply_index) as usize;
        let chunk = self.response.read(at, self.max_msg_size, buf)?;
        state.begin(RingOp::Reply, chunk.next);
        self.response.try_wait()?;
        self.response.release(at, chunk.next)?;
        state.commit(RingOp::Reply);
        Ok(Some(chunk.len))
    }

    fn start_wait(&self) -> Result<Option<Until>, Error> {
        self.response.start_wait()
    }

    fn end_wait(&self) {
        self.response.end_wait();
    }

    fn take_event(
        &self,
        state: &SharedState,
        socket: BorrowedFd<'_>,
        event: &mut RecvBuf<'_>,
    ) -> Result<Option<usize>, Error> {
        self.end_offer(state)?;
        // A daemon that has ended sends no more bytes, so its remaining events need no byte.
        if !self.event.has_chunk()? || peek_notifications(state, socket)? == Some(false) {
            return Ok(None);
        }
        let len = self.take(state, event)?;
        // After the last announced event, remove the bytes, which keep the socket readable.
        if state.announced_events() == 0 || !self.event.has_chunk()? {
            remove_notifications(state, socket)?;
        }
        Ok(Some(len))
    }

    fn has_event(&self) -> bool {
        // Looking into a ring that is not mapped would take a system call.
        R::IS_MAPPED && self.event.has_chunk().unwrap_or(true)
    }

    /// Returns whether an event can be taken. Also removes notification bytes that have no event,
    /// which would keep the socket readable forever.
    fn find_event(
        &self,
        state: &SharedState,
        socket: BorrowedFd<'_>,
        ready: Ready,
    ) -> Result<bool, Error> {
        if !ready.readable && !ready.hung_up {
            return Ok(false);
        }
        // Peek before checking the ring, because the daemon writes an event before its byte.
        let announced = peek_notifications(state, socket)?;
        if self.event.has_chunk()? {
            // The event can be taken if its byte has arrived, or if the daemon has ended (`None`).
            return Ok(announced != Some(false));
        }
        remove_notifications(state, socket)?;
        // No event is queued, which is an error if the daemon has closed the socket.
        announced.map(|_| false).ok_or(Error::Disconnected)
    }

    fn recover(&self, state: &SharedState) -> Result<(), Error> {
        let (operation, next) = state.interrupted();
        match operation {
            RingOp::None => {}
            RingOp::Send | RingOp::Call => {
                // The daemon can see a request only after the semaphore was posted.
                if self.request.is_posted(state.posts_before())? {
                    state.commit(operation);
                } else {
                    state.undo();
                }
            }
            RingOp::Reply | RingOp::Event => {
                // Taking a message is always finished, never undone.
                let (ring, at) = match operation {
                    RingOp::Reply => (&self.response, get(&state.reply_index) as usize),
                    _ => (&self.event, get(&state.event_index) as usize),
                };
                // If the index has advanced, the ring is up to date and only `commit` was
                // interrupted.
                if at != next {
                    if !self.was_decremented(ring, at)? {
                        ring.try_wait()?;
                    }
                    ring.release(at, next)?;
                }
                state.commit(operation);
            }
        }
        Ok(())
    }

    fn close(&self) {
        self.response.interrupt();
        for ring in [&self.request, &self.response, &self.event] {
            ring.detach();
        }
    }

    fn clean_up(&self) {
        self.cleanup.remove_rings();
    }
}
