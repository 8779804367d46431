//! `timerfd_create`, `timerfd_settime` and `timerfd_gettime`.
//!
//! A timerfd is polled, read, duplicated, inherited and closed like any descriptor, and only the kernel can make it
//! readable. So the program gets a connection to the simulation as its timerfd, on which the first expiration arrives.
//! `read` adds those that followed it.

use libc::{c_int, c_void, clockid_t, itimerspec, socklen_t};
use quorate_preload_protocol::timers::{TimerAction, Notification, TimerRequest, TimerId};

use crate::support::fd::inode;
use crate::sockets::socket_timeouts::option;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch};
use crate::timers::timer_requests::{Setting, atomically, open, request, write_setting};

/// The value of `SO_RCVLOWAT` that marks a socket as a timerfd. The option has no effect on its type of socket.
const MARK: c_int = 0x5174_6664;

const MARK_LEN: socklen_t = size_of::<c_int>() as socklen_t;

fn id(socket: c_int) -> TimerId {
    TimerId::Descriptor(inode(socket))
}

/// The timer of the simulation that a descriptor is.
fn timer(fd: c_int) -> Option<TimerId> {
    Clock::current()?;
    (option(fd, libc::SO_RCVLOWAT, 0) == MARK).then(|| id(fd))
}

/// Completes a number that was read, if it came from a timerfd. Returns false if a step of the date has cancelled that.
///
/// # Safety
///
/// The buffer has 8 bytes.
pub(crate) unsafe fn after_read(fd: c_int, buffer: *mut c_void) -> bool {
    let Some(reply) = timer(fd).and_then(|timer| request(timer, TimerAction::Received)) else {
        return true;
    };
    let count = buffer.cast::<u64>();
    // SAFETY: by the contract.
    unsafe { count.write_unaligned(count.read_unaligned().saturating_add(reply.overrun)) };
    reply.cancelled == 0
}

interpose! {
    missing fail(libc::ENOSYS);

    fn timerfd_create(clock_id: clockid_t, flags: c_int) -> c_int {
        let is_known = flags & !(libc::TFD_CLOEXEC | libc::TFD_NONBLOCK) == 0;
        let (clock, epoch) = (Clock::current()?, Epoch::of(clock_id).filter(|_| is_known)?);
        let create = TimerAction::Create { is_date: epoch == Epoch::Unix, notification: Notification::default() };
        let (socket, _) = atomically(|| open(clock, |socket| TimerRequest(id(socket), create)))?;
        let mark = MARK;
        // SAFETY: a local variable of this size.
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
        // SAFETY: the caller's own argument.
        let setting = unsafe { Setting::at(new, flags & libc::TFD_TIMER_ABSTIME != 0) }.filter(|_| is_known)?;
        let setting = Setting { cancels: setting.is_absolute && flags & libc::TFD_TIMER_CANCEL_ON_SET != 0, ..setting };
        let Some(timer) = timer(fd) else {
            // SAFETY: the caller's own arguments, but for the time.
            return Some(unsafe { timerfd_settime::original()?(fd, flags, &setting.in_real_time(clock)?, old) });
        };
        let before = atomically(|| {
            let before = setting.apply(timer)?;
            if before.queued != 0 {
                // SAFETY: an empty buffer, for which the message is discarded.
                unsafe { libc::recv(fd, std::ptr::null_mut(), 0, libc::MSG_DONTWAIT) };
            }
            Some(before)
        });
        Some(match before {
            None => fail(libc::EIO),
            Some(before) if before.cancelled != 0 && setting.cancels && setting.value != 0 => fail(libc::ECANCELED),
            // SAFETY: the caller's own argument.
            Some(before) => unsafe { write_setting(before, old) },
        })
    }

    fn timerfd_gettime(fd: c_int, now: *mut itimerspec) -> c_int {
        let reply = request(timer(fd)?, TimerAction::Get);
        // SAFETY: the caller's own argument.
        Some(unsafe { write_setting(reply.unwrap_or_default(), now) })
    }
}
