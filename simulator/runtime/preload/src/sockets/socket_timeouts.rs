//! Interposes the functions that send, receive and accept on sockets, so that `SO_RCVTIMEO` and
//! `SO_SNDTIMEO` run in virtual time.
//!
//! A call on a socket with such a timeout is replaced by non-blocking calls, with polls in virtual
//! time between them. To keep other programs fast, sockets are checked for a timeout only after the
//! program has set one. Other waits on such a socket, as through stdio, take real time, which the
//! simulator reports.
//!
//! With a seeded schedule, these functions also keep the calls without a timeout within their
//! thread's turn.
//!
//! The interposed functions mostly have the form `transfer(...).or_else(...)`. `transfer` handles a
//! socket with a timeout. For any other socket, `receive` or `send_by` handles the seeded schedule.

use std::sync::atomic::{AtomicBool, Ordering};

use libc::{
    c_int, c_uint, c_void, iovec, mmsghdr, msghdr, size_t, sockaddr, socklen_t, ssize_t, timespec,
};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::reports::Protocol;
use quorate_preload_protocol::waits::WaitKind;

use crate::descriptors::awaited;
use crate::files::read;
use crate::limits::addresses::has_used_own_network;
use crate::limits::network::refuse_or_report;
use crate::processes::environment::has_filter;
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, kernel_poll, poll_result};
use crate::sockets::inet::protocol_of;
use crate::sockets::own_network::{after_sending, after_setting, describe, explain, is_ignored};
use crate::sockets::packet_times::after_receiving;
use crate::sockets::receive_buffer;
use crate::support::errno::{errno, fail, keeping_errno, set_errno};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::time::clock::{Clock, nanoseconds_at, timespec_of, timeval_of};
use crate::waits::sleep::sleep_until;
use crate::waits::unannounced;

/// The virtual time to sleep before retrying a call that would block although `poll` has reported
/// the socket as ready.
const RETRY_NS: u64 = 1_000_000;

/// Whether this process has ever set `SO_RCVTIMEO` or `SO_SNDTIMEO` on a socket.
static HAS_TIMEOUTS: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Receive,
    Send,
}

use Direction::{Receive, Send};

/// Returns the socket option `name` at the level `SOL_SOCKET`, or `value` if the option cannot be
/// read. Leaves `errno` unchanged.
pub(crate) fn option<T>(fd: c_int, name: c_int, value: T) -> T {
    option_at(fd, libc::SOL_SOCKET, name, value)
}

pub(crate) fn option_at<T>(fd: c_int, level: c_int, name: c_int, mut value: T) -> T {
    let mut len = size_of::<T>() as socklen_t;
    let buffer = &raw mut value;
    // SAFETY: `buffer` points to `value`, which has `len` bytes. Callers use only types for which
    // any bytes are valid.
    keeping_errno(|| unsafe { direct!(SYS_getsockopt(fd, level, name, buffer, &raw mut len)) });
    value
}

/// A blocking call on a socket that has a timeout.
#[derive(Clone, Copy)]
struct TimedCall {
    clock: Clock,
    direction: Direction,
    deadline: u64,
    /// Whether the call has transferred a part of its data, whose size it must then return.
    has_begun: bool,
}

impl TimedCall {
    /// Starts the timeout of a call on `fd`. Returns `None` in real time, if the call does not
    /// block or has no timeout, and for flags that non-blocking calls cannot imitate.
    fn new(direction: Direction, fd: c_int, flags: c_int) -> Option<Self> {
        let special = match direction {
            Receive if flags & libc::MSG_WAITALL != 0 => {
                libc::MSG_OOB | libc::MSG_ERRQUEUE | libc::MSG_PEEK
            }
            Receive => libc::MSG_OOB | libc::MSG_ERRQUEUE,
            Send => libc::MSG_FASTOPEN,
        };
        // In the kernel, a long transfer would go on while the network delivers, and so out of turn.
        let may_be_long = (direction == Send || flags & libc::MSG_WAITALL != 0)
            && has_used_own_network()
            && turns::are_enabled()
            && !has_filter()
            && protocol_of(fd) == Some(Protocol::Tcp);
        if !(may_be_long || HAS_TIMEOUTS.load(Ordering::Relaxed))
            || flags & (libc::MSG_DONTWAIT | special) != 0
        {
            return None;
        }
        let clock = Clock::regained()?;
        let name = match direction {
            Receive => libc::SO_RCVTIMEO,
            Send => libc::SO_SNDTIMEO,
        };
        let time = option(fd, name, timeval_of(timespec_of(0)));
        let timeout = (time.tv_sec as u64)
            .saturating_mul(1_000_000_000)
            .saturating_add(time.tv_usec as u64 * 1000);
        let timeout = if timeout == 0 && may_be_long {
            NEVER
        } else {
            timeout
        };
        // SAFETY: `F_GETFL` takes no pointers.
        let blocks =
            timeout > 0 && unsafe { libc::fcntl(fd, libc::F_GETFL) } & libc::O_NONBLOCK == 0;
        blocks.then(|| Self {
            clock,
            direction,
            deadline: clock.now().saturating_add(timeout),
            has_begun: false,
        })
    }

    /// Waits until the socket is ready, and returns true. After the timeout or a signal, sets
    /// `errno` and returns false.
    fn wait(self, fd: c_int) -> bool {
        let events = match self.direction {
            Receive => libc::POLLIN,
            Send => libc::POLLOUT,
        };
        let own = libc::pollfd {
            fd,
            events,
            revents: 0,
        };
        let call = "a call on a socket";
        let wait = Wait::new(self.clock, WaitKind::Polling, call, self.deadline);
        let wait = if self.has_begun {
            wait
        } else {
            wait.restarting()
        };
        let attempt = |fd| {
            let fds = &mut [libc::pollfd { fd, ..own }];
            Some(kernel_poll(fds, Some(timespec_of(0)), None)).filter(|ready| *ready != 0)
        };
        let ready = poll_result(wait.until_ready(own, attempt));
        if ready == 0 {
            set_errno(libc::EAGAIN);
        }
        ready > 0
    }

    /// Repeats the non-blocking call `attempt` until it has a result, the timeout passes, or a
    /// signal handler runs. `fd` returns the socket's current descriptor.
    fn repeat(self, fd: &dyn Fn() -> c_int, attempt: impl Fn(c_int) -> ssize_t) -> ssize_t {
        let reason = errno();
        let mut was_ready = false;
        loop {
            // An attempt would take the socket's error, which belongs to the program's next call.
            let own = &mut [libc::pollfd {
                fd: fd(),
                events: 0,
                revents: 0,
            }];
            if self.has_begun
                && kernel_poll(own, Some(timespec_of(0)), None) > 0
                && own[0].revents & libc::POLLERR != 0
            {
                return -1;
            }
            let result = attempt(fd());
            if result >= 0 {
                set_errno(reason);
            }
            if result >= 0 || errno() != libc::EAGAIN || self.clock.now() >= self.deadline {
                return result;
            }
            // If the socket polled as ready and the call would still block, polling again would
            // spin.
            let retry = self.deadline.min(self.clock.now() + RETRY_NS);
            if was_ready && sleep_until(self.clock, retry) != 0 {
                return fail(libc::EINTR) as ssize_t;
            }
            was_ready = self.wait(fd());
            if !was_ready {
                return -1;
            }
        }
    }
}

/// Returns a message that has these buffers, and no address or control data.
fn message_of(parts: *const iovec, count: usize) -> msghdr {
    // SAFETY: `msghdr` consists of integers and pointers, so all zeros is a valid value.
    let mut message: msghdr = unsafe { std::mem::zeroed() };
    (message.msg_iov, message.msg_iovlen) = (parts.cast_mut(), count);
    message
}

pub(crate) fn part_of(buffer: *const c_void, size: size_t) -> iovec {
    iovec {
        iov_base: buffer.cast_mut(),
        iov_len: size,
    }
}

/// Implements `recvmsg` or `sendmsg` with the socket's timeout in virtual time. Returns `None` if
/// the call has no timeout.
///
/// # Safety
///
/// The arguments must be valid for `recvmsg` or `sendmsg`, depending on `direction`.
unsafe fn transfer(
    direction: Direction,
    fd: c_int,
    message: *mut msghdr,
    flags: c_int,
) -> Option<ssize_t> {
    let call = TimedCall::new(direction, fd, flags)?;
    if call.deadline == NEVER {
        turns::may_stall("a call on a socket");
    }
    // SAFETY: the caller passes a message that is valid for this direction.
    awaited::holding(fd, |fd| unsafe {
        transfer_in_time(call, fd, message, flags)
    })
}

/// Emulates a blocking `recvmsg` or `sendmsg` by non-blocking calls, until it is complete or the
/// socket's timeout passes in virtual time. `fd` returns the socket's current descriptor.
///
/// # Safety
///
/// `message` must be valid for `recvmsg` or `sendmsg`, depending on the direction of `call`.
unsafe fn transfer_in_time(
    call: TimedCall,
    fd: &dyn Fn() -> c_int,
    message: *mut msghdr,
    flags: c_int,
) -> Option<ssize_t> {
    let direction = call.direction;
    let (receive, send) = (recvmsg::original()?, sendmsg::original()?);
    let transfer = |call: TimedCall, message: *mut msghdr, flags: c_int| {
        // SAFETY: `message` is the caller's valid message, or a local message with a part of the
        // caller's buffers.
        call.repeat(fd, |fd| unsafe {
            match direction {
                Receive => receive(fd, message, flags | libc::MSG_DONTWAIT),
                Send => send(fd, message, flags | libc::MSG_DONTWAIT),
            }
        })
    };
    let first = transfer(call, message, flags);
    let is_whole = direction == Send || flags & libc::MSG_WAITALL != 0;
    if first <= 0 || !is_whole || option(fd(), libc::SO_TYPE, 0) != libc::SOCK_STREAM {
        return Some(first);
    }
    // A blocking call on a stream transfers all bytes, but the non-blocking call may have
    // transferred only the first bytes. Continue with the rest, buffer by buffer.
    let call = TimedCall {
        has_begun: true,
        ..call
    };
    let (mut done, mut start) = (first as usize, 0);
    // SAFETY: the kernel has just accepted the message, so it has `msg_iovlen` valid parts.
    for part in unsafe { std::slice::from_raw_parts((*message).msg_iov, (*message).msg_iovlen) } {
        while done < start + part.iov_len {
            let rest = part_of(
                part.iov_base.wrapping_byte_add(done - start),
                start + part.iov_len - done,
            );
            match transfer(call, &mut message_of(&rest, 1), flags | libc::MSG_NOSIGNAL) {
                more @ 1.. => done += more as usize,
                _ => return Some(done as ssize_t),
            }
        }
        start += part.iov_len;
    }
    Some(done as ssize_t)
}

/// Implements `readv` or `writev` on a socket with its timeout in virtual time. Returns `None` if
/// the call has no timeout.
///
/// # Safety
///
/// The arguments must be valid for `readv` or `writev`, depending on `direction`.
pub(crate) unsafe fn transfer_parts(
    direction: Direction,
    fd: c_int,
    parts: *const iovec,
    count: c_int,
) -> Option<ssize_t> {
    let count = usize::try_from(count)
        .ok()
        .filter(|count| (1..=libc::UIO_MAXIOV as usize).contains(count))?;
    // SAFETY: the caller passes `count` valid parts, and the message refers to nothing else.
    unsafe { transfer(direction, fd, &mut message_of(parts, count), 0) }
}

/// Implements `recvmmsg` or `sendmmsg` by calling `transfer` with each message and its index.
/// `transfer` returns the result for that message, and whether to continue with the next.
///
/// # Safety
///
/// `messages` must point to `count` valid entries.
unsafe fn transfer_many(
    messages: *mut mmsghdr,
    count: c_uint,
    transfer: impl Fn(*mut msghdr, usize) -> (ssize_t, bool),
) -> c_int {
    let count = count.min(libc::UIO_MAXIOV as c_uint) as usize;
    for index in 0..count {
        // SAFETY: `index` is less than `count`, and the caller passes that many entries.
        let message = unsafe { &mut *messages.add(index) };
        let (size, continues) = transfer(&mut message.msg_hdr, index);
        if size < 0 {
            return if index == 0 { -1 } else { index as c_int };
        }
        message.msg_len = size as c_uint;
        if !continues {
            return index as c_int + 1;
        }
    }
    count as c_int
}

/// Waits until a socket that connects has its result, and returns true. After the timeout or a signal,
/// sets `errno` and returns false. Returns `None` if the kernel can do the waiting.
pub(super) fn await_handshake(fd: c_int) -> Option<bool> {
    Some(TimedCall::new(Send, fd, 0)?.wait(fd))
}

/// Waits until a listening socket has a connection, and then accepts it by calling `original`.
/// Returns `None` if the original can do the waiting.
fn await_connection(fd: c_int, original: impl Fn(c_int) -> c_int) -> Option<c_int> {
    let timed = TimedCall::new(Receive, fd, 0);
    if !(timed.is_some() || turns::are_enabled()) || option(fd, libc::SO_ACCEPTCONN, 0) == 0 {
        return None;
    }
    Some(match timed {
        Some(call) => awaited::holding(fd, |fd| if call.wait(fd()) { original(fd()) } else { -1 }),
        None => read::await_input("accept", fd, || None, |fd| original(fd) as ssize_t)? as c_int,
    })
}

/// Implements a call such as `recv` with a seeded schedule: waits for data, so that the thread
/// takes it only in its turn, and calls `original` with a descriptor and flags. Returns `None`
/// without such a schedule, or if the flags rule out blocking.
fn receive(
    call: &'static str,
    fd: c_int,
    flags: c_int,
    original: impl Fn(c_int, c_int) -> ssize_t,
) -> Option<ssize_t> {
    turns::may_stall(call)?;
    if flags & (libc::MSG_DONTWAIT | libc::MSG_OOB | libc::MSG_ERRQUEUE) != 0 {
        return None;
    }
    let attempt = || {
        Some(original(fd, flags | libc::MSG_DONTWAIT))
            .filter(|size| *size >= 0 || errno() != libc::EAGAIN)
    };
    read::await_input(call, fd, attempt, |fd| original(fd, flags))
        .or_else(|| Some(unannounced::call(|| original(fd, flags))))
}

/// Checks the destination of a message with [`refuse_or_report`], which keeps programs from live
/// nodes. Returns -1 with `errno` if the message must not be sent.
///
/// # Safety
///
/// `message` must be null or valid for `sendmsg`.
unsafe fn refuse_message(fd: c_int, message: *const msghdr) -> Option<c_int> {
    // SAFETY: the caller passes null or a valid message, whose `msg_name` is null or has
    // `msg_namelen` bytes.
    unsafe {
        let message = message.as_ref()?;
        refuse_or_report(fd, message.msg_name.cast(), message.msg_namelen)
    }
}

/// Sends by calling `original` in the thread's turn. Returns `None` without a seeded schedule.
fn send_by(call: &'static str, original: impl FnOnce() -> ssize_t) -> Option<ssize_t> {
    turns::may_stall(call)?;
    Some(unannounced::call(original))
}

interpose! {
    missing fail(libc::ENOSYS);

    fn setsockopt(fd: c_int, level: c_int, name: c_int, value: *const c_void, size: socklen_t) -> c_int {
        if level == libc::SOL_SOCKET && [libc::SO_RCVTIMEO, libc::SO_SNDTIMEO].contains(&name) {
            HAS_TIMEOUTS.store(true, Ordering::Relaxed);
        }
        // SAFETY: the program passes a value of `size` bytes, as setsockopt(2) requires.
        is_ignored(fd, level, name).then_some(0).or_else(|| unsafe { receive_buffer::shrink(fd, level, name, value, size) })
    } => |result| after_setting(fd, level, name, result);

    fn accept(fd: c_int, address: *mut sockaddr, len: *mut socklen_t) -> c_int {
        let original = accept::original()?;
        // SAFETY: the program's arguments are valid for `accept`, and are passed on unchanged.
        await_connection(fd, |fd| unsafe { original(fd, address, len) })
    } => describe;

    fn accept4(fd: c_int, address: *mut sockaddr, len: *mut socklen_t, flags: c_int) -> c_int {
        let original = accept4::original()?;
        // SAFETY: the program's arguments are valid for `accept4`, and are passed on unchanged.
        await_connection(fd, |fd| unsafe { original(fd, address, len, flags) })
    } => describe;

    fn recv(fd: c_int, buffer: *mut c_void, size: size_t, flags: c_int) -> ssize_t {
        let original = recv::original()?;
        // SAFETY: the program passes a writable buffer of `size` bytes, as recv(2) requires.
        unsafe {
            transfer(Receive, fd, &mut message_of(&part_of(buffer, size), 1), flags)
                .or_else(|| receive("recv", fd, flags, |fd, flags| original(fd, buffer, size, flags)))
        }
    } => |result| explain(fd, result);

    fn recvfrom(fd: c_int, buffer: *mut c_void, size: size_t, flags: c_int, address: *mut sockaddr, len: *mut socklen_t) -> ssize_t {
        if TimedCall::new(Receive, fd, flags).is_none() {
            let original = recvfrom::original()?;
            // SAFETY: the program's arguments are valid for `recvfrom`, and are passed on
            // unchanged.
            return receive("recvfrom", fd, flags, |fd, flags| unsafe { original(fd, buffer, size, flags, address, len) });
        }
        let part = part_of(buffer, size);
        let mut message = message_of(&part, 1);
        // SAFETY: the program's pointers are valid for `recvfrom`, and `len` is written only after
        // it was found not to be null.
        unsafe {
            if !address.is_null() {
                (message.msg_name, message.msg_namelen) = (address.cast(), *len.as_ref()?);
            }
            let result = transfer(Receive, fd, &mut message, flags)?;
            if result >= 0 && !address.is_null() {
                len.write(message.msg_namelen);
            }
            Some(result)
        }
    } => |result| explain(fd, result);

    /// Replaces `recv` in programs that are compiled with `_FORTIFY_SOURCE`.
    ///
    fn __recv_chk(fd: c_int, buffer: *mut c_void, size: size_t, capacity: size_t, flags: c_int) -> ssize_t {
        // SAFETY: the program's arguments are valid for `recv`, and are passed on unchanged.
        (size <= capacity).then(|| unsafe { recv(fd, buffer, size, flags) })
    }

    /// Replaces `recvfrom` in programs that are compiled with `_FORTIFY_SOURCE`.
    ///
    fn __recvfrom_chk(
        fd: c_int, buffer: *mut c_void, size: size_t, capacity: size_t, flags: c_int, address: *mut sockaddr, len: *mut socklen_t
    ) -> ssize_t {
        // SAFETY: the program's arguments are valid for `recvfrom`, and are passed on unchanged.
        (size <= capacity).then(|| unsafe { recvfrom(fd, buffer, size, flags, address, len) })
    }

    fn recvmsg(fd: c_int, message: *mut msghdr, flags: c_int) -> ssize_t {
        let original = recvmsg::original()?;
        // SAFETY: the program's arguments are valid for `recvmsg`, and are passed on unchanged.
        unsafe {
            let result = transfer(Receive, fd, message, flags).or_else(|| receive("recvmsg", fd, flags, |fd, flags| original(fd, message, flags)));
            Some(after_receiving(result.unwrap_or_else(|| original(fd, message, flags)), message))
        }
    } => |result| explain(fd, result);

    fn recvmmsg(fd: c_int, messages: *mut mmsghdr, count: c_uint, flags: c_int, timeout: *mut timespec) -> c_int {
        let clock = Clock::current()?;
        // Linux compares this timeout with the clock after each message, and not while it waits for
        // a message.
        let deadline = if timeout.is_null() {
            TimedCall::new(Receive, fd, flags)?;
            None
        } else {
            // SAFETY: `timeout` is not null, so the program must have passed a valid `timespec`.
            Some(clock.now().saturating_add(unsafe { nanoseconds_at(timeout) }?))
        };
        let receive = |message, index| {
            // With `MSG_WAITFORONE`, only the first message is waited for.
            let later = if index > 0 && flags & libc::MSG_WAITFORONE != 0 { libc::MSG_DONTWAIT } else { 0 };
            // SAFETY: `message` is one of the program's valid messages.
            let size = unsafe { recvmsg(fd, message, flags & !libc::MSG_WAITFORONE | later) };
            if let Some(deadline) = deadline.filter(|_| size >= 0) {
                // SAFETY: there is a deadline, so `timeout` is not null, and `recvmmsg` may write
                // to it.
                unsafe { timeout.write(clock.until(deadline)) };
            }
            (size, deadline.is_none_or(|deadline| clock.now() < deadline))
        };
        // SAFETY: the program passes `count` valid messages.
        Some(unsafe { transfer_many(messages, count, receive) })
    }

    fn send(fd: c_int, buffer: *const c_void, size: size_t, flags: c_int) -> ssize_t {
        let original = send::original()?;
        // SAFETY: the program passes a readable buffer of `size` bytes, as send(2) requires.
        unsafe {
            transfer(Send, fd, &mut message_of(&part_of(buffer, size), 1), flags)
                .or_else(|| send_by("send", || original(fd, buffer, size, flags)))
        }
    } => |result| after_sending(fd, flags, result);

    fn sendto(fd: c_int, buffer: *const c_void, size: size_t, flags: c_int, address: *const sockaddr, len: socklen_t) -> ssize_t {
        // SAFETY: the program passes null or an address of `len` bytes, as sendto(2) requires.
        if let Some(refused) = unsafe { refuse_or_report(fd, address, len) } {
            return Some(refused as ssize_t);
        }
        let part = part_of(buffer, size);
        let mut message = message_of(&part, 1);
        (message.msg_name, message.msg_namelen) = (address.cast_mut().cast(), len);
        let original = sendto::original()?;
        // SAFETY: the program's arguments are valid for `sendto`, and `message` refers only to
        // them.
        unsafe { transfer(Send, fd, &mut message, flags).or_else(|| send_by("sendto", || original(fd, buffer, size, flags, address, len))) }
    } => |result| after_sending(fd, flags, result);

    fn sendmsg(fd: c_int, message: *const msghdr, flags: c_int) -> ssize_t {
        // SAFETY: the program passes a valid message, as sendmsg(2) requires.
        if let Some(refused) = unsafe { refuse_message(fd, message) } {
            return Some(refused as ssize_t);
        }
        let original = sendmsg::original()?;
        // SAFETY: the program passes a valid message, and sending never writes through the mutable
        // pointer.
        unsafe { transfer(Send, fd, message.cast_mut(), flags).or_else(|| send_by("sendmsg", || original(fd, message, flags))) }
    } => |result| after_sending(fd, flags, result);

    fn sendmmsg(fd: c_int, messages: *mut mmsghdr, count: c_uint, flags: c_int) -> c_int {
        let mut all = 0..count.min(libc::UIO_MAXIOV as c_uint) as usize;
        std::ptr::NonNull::new(messages)?;
        // SAFETY: `messages` is not null, and `at` is less than the program's `count`.
        if let Some(refused) = all.find_map(|at| unsafe { refuse_message(fd, &(*messages.add(at)).msg_hdr) }) {
            return Some(refused);
        }
        // Leave streams to the original, because a stream may accept only a part of a message.
        TimedCall::new(Send, fd, flags).filter(|_| option(fd, libc::SO_TYPE, 0) != libc::SOCK_STREAM)?;
        // SAFETY: the program passes `count` valid messages.
        Some(unsafe { transfer_many(messages, count, |message, _| (sendmsg(fd, message, flags), true)) })
    }
}
