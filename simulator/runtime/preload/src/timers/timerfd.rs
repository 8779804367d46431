//! Interposes `timerfd_create`, `timerfd_settime` and `timerfd_gettime`.
//!
//! A program polls, reads, duplicates, inherits and closes a timerfd like any descriptor, and only
//! the kernel can make a real timerfd readable. So the program gets a connection to the simulator
//! in place of its timerfd. The simulator sends the first expiration on that connection, and the
//! interposed `read` adds the expirations that have followed.

use libc::{c_int, c_void, clockid_t, itimerspec, socklen_t};
use quorate_preload_protocol::timers::{Notification, TimerAction, TimerId, TimerRequest};

use crate::sockets::socket_timeouts::option;
use crate::support::errno::fail;
use crate::support::fd::inode;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch};
use crate::timers::timer_requests::{Setting, atomically, open, request, write_setting};

/// The value of `SO_RCVLOWAT` that marks a socket as a simulated timerfd. The option has no effect
/// on this type of socket.
const MARK: c_int = 0x5174_6664;

const MARK_LEN: socklen_t = size_of::<c_int>() as socklen_t;

fn id(socket: c_int) -> TimerId {
    TimerId::Descriptor(inode(socket))
}

/// Returns the simulator's id for the timer behind `fd`, or `None` if `fd` is no simulated timerfd.
fn timer(fd: c_int) -> Option<TimerId> {
    Clock::current()?;
    (option(fd, libc::SO_RCVLOWAT, 0) == MARK).then(|| id(fd))
}

/// Asks the simulator for the expirations after the first, and adds them to the count that a
/// program has read into `buffer`. Does nothing unless `fd` is a simulated timerfd.
///
/// Returns false if a change of the node's clock has cancelled the timer
/// (`TFD_TIMER_CANCEL_ON_SET`).
///
/// # Safety
///
/// `buffer` must be valid for reading and writing 8 bytes.
pub(crate) unsafe fn after_read(fd: c_int, buffer: *mut c_void) -> bool {
    let Some(reply) = timer(fd).and_then(|timer| request(timer, TimerAction::Received)) else {
        return true;
    };
    let count = buffer.cast::<u64>();
    // SAFETY: the caller passes a buffer of 8 bytes, and the accesses need no alignment.
    unsafe { count.write_unaligned(count.read_unaligned().saturating_add(reply.overrun)) };
    reply.cancelled == 0
}

interpose! {
    missing fail(libc::ENOSYS);

    fn timerfd_create(clock_id: clockid_t, flags: c_int) -> c_int {
        // Unknown flags are left to the original, which rejects them.
        let is_known = flags & !(libc::TFD_CLOEXEC | libc::TFD_NONBLOCK) == 0;
        let (clock, epoch) = (Clock::current()?, Epoch::of(clock_id).filter(|_| is_known)?);
        let create = TimerAction::Create { is_date: epoch == Epoch::Unix, notification: Notification::default() };
        // The connection that creates the timer stays open, and becomes the program's descriptor.
        let (socket, _) = atomically(|| open(clock, |socket| TimerRequest(id(socket), create)))?;
        // Mark the socket as a timerfd, and give it the flags that the program has asked for.
        let mark = MARK;
        // SAFETY: the only pointer is to `mark`, which has `MARK_LEN` bytes.
        unsafe {
            libc::setsockopt(socket, libc::SOL_SOCKET, libc::SO_RCVLOWAT, (&raw const mark).cast(), MARK_LEN);
            libc::fcntl(socket, libc::F_SETFL, flags & libc::TFD_NONBLOCK);
            libc::fcntl(socket, libc::F_SETFD, c_int::from(flags & libc::TFD_CLOEXEC != 0));
        }
        Some(socket)
    }

    fn timerfd_settime(fd: c_int, flags: c_int, new: *const itimerspec, old: *mut itimerspec) -> c_int {
        let clock = Clock::current()?;
        let is_known = flags & !(libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET) == 0;
        // SAFETY: the program passes null or a valid `itimerspec` as `new`.
        let setting = unsafe { Setting::at(new, flags & libc::TFD_TIMER_ABSTIME != 0) }.filter(|_| is_known)?;
        let setting = Setting { cancels: setting.is_absolute && flags & libc::TFD_TIMER_CANCEL_ON_SET != 0, ..setting };
        // A timerfd of the kernel needs an absolute deadline converted to real time.
        let Some(timer) = timer(fd) else {
            // SAFETY: the program's arguments are valid for `timerfd_settime`, and only the timeout
            // is replaced, by a local value.
            return Some(unsafe { timerfd_settime::original()?(fd, flags, &setting.in_real_time(clock)?, old) });
        };
        let before = atomically(|| {
            let before = setting.apply(timer)?;
            // Setting a timerfd discards an expiration that has not been read.
            if before.queued != 0 {
                // SAFETY: the length is 0, so the kernel writes nothing, and discards the message.
                unsafe { libc::recv(fd, std::ptr::null_mut(), 0, libc::MSG_DONTWAIT) };
            }
            Some(before)
        });
        Some(match before {
            None => fail(libc::EIO),
            // As in Linux, the new setting applies, but the call reports an unread cancellation.
            Some(before) if before.cancelled != 0 && setting.cancels && setting.value != 0 => fail(libc::ECANCELED),
            // SAFETY: the program passes null or a writable `itimerspec`.
            Some(before) => unsafe { write_setting(before, old) },
        })
    }

    fn timerfd_gettime(fd: c_int, now: *mut itimerspec) -> c_int {
        let reply = request(timer(fd)?, TimerAction::Get);
        // SAFETY: the program passes null or a writable `itimerspec`.
        Some(unsafe { write_setting(reply.unwrap_or_default(), now) })
    }
}
