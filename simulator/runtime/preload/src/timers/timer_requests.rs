//! Sends [requests about timers](quorate_preload_protocol::timers) to the simulator, each on a
//! connection of its own, and converts the programs' timer settings for them.

use std::mem::MaybeUninit;

use libc::{c_int, itimerspec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::timers::{Expiry, TimerAction, TimerId, TimerReply, TimerRequest};

use crate::processes::environment;
use crate::scheduling::{connection, turns};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, set_errno};
use crate::support::fd::close;
use crate::time::clock::{Clock, Epoch, kernel_now, nanoseconds, timespec_of};

/// Calls `act` as if it were one system call: no signal handler runs, the thread cannot be
/// cancelled, and it does not wait for a turn. Leaves `errno` unchanged.
pub(crate) fn atomically<R>(act: impl FnOnce() -> R) -> R {
    let (mut all, mut before) = (MaybeUninit::uninit(), MaybeUninit::uninit());
    let reason = errno();
    // SAFETY: `sigfillset` initializes `all`, and `pthread_sigmask` initializes `before`.
    unsafe {
        libc::sigfillset(all.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_BLOCK, all.as_ptr(), before.as_mut_ptr());
    }
    let result = turns::unscheduled(|| without_cancellation(act));
    let (how, size) = (libc::SIG_SETMASK as usize, size_of::<u64>());
    // SAFETY: `before` was initialized above. This is a raw system call, because `pthread_sigmask`
    // would unblock the reserved signal that the thread in `timer_thread` waits for.
    unsafe {
        libc::syscall(
            libc::SYS_rt_sigprocmask,
            how,
            before.as_ptr(),
            0_usize,
            size,
        )
    };
    set_errno(reason);
    result
}

/// Sends a request on a new connection, and returns the open socket with the reply. `request`
/// builds the request, given the socket. Call this function inside [`atomically`].
pub(crate) fn open(
    clock: Clock,
    request: impl FnOnce(c_int) -> TimerRequest,
) -> Option<(c_int, TimerReply)> {
    let socket = connection::open(clock)?;
    let reply = exchange::<{ TimerReply::LEN }>(socket, &request(socket).to_bytes());
    if reply.is_none() {
        close(socket);
    }
    Some((socket, TimerReply::from_bytes(&reply?)?))
}

/// Sends a request on `socket`, and returns the reply if it has exactly `N` bytes. Call this
/// function inside [`atomically`].
pub(crate) fn exchange<const N: usize>(socket: c_int, request: &[u8]) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    let (start, size) = (request.as_ptr().cast(), request.len());
    // SAFETY: `start` and `size` describe `request`, and `bytes` has room for `N` bytes.
    unsafe {
        if libc::send(socket, start, size, libc::MSG_NOSIGNAL) < 0 {
            return None;
        }
        loop {
            match libc::recv(socket, bytes.as_mut_ptr().cast(), N, 0) {
                // The C library's own signals cannot be blocked.
                -1 if errno() == libc::EINTR => {}
                count => return (usize::try_from(count) == Ok(N)).then_some(bytes),
            }
        }
    }
}

/// Asks the simulator to act on a timer, and returns the reply. Returns `None` in real time, and if
/// the simulator does not know the timer.
pub(crate) fn request(timer: TimerId, action: TimerAction) -> Option<TimerReply> {
    let clock = Clock::regained()?;
    atomically(|| {
        let (socket, reply) = open(clock, |_| TimerRequest(timer, action))?;
        close(socket);
        Some(reply)
    })
}

/// The arguments with which a program sets a timer. Times are nanoseconds.
#[derive(Clone, Copy)]
pub(crate) struct Setting {
    /// The time of the first expiration, relative or absolute. The value 0 stops the timer.
    pub(crate) value: u64,
    pub(crate) interval: u64,
    pub(crate) is_absolute: bool,
    /// Whether a jump of the date cancels the timer (`TFD_TIMER_CANCEL_ON_SET`).
    pub(crate) cancels: bool,
}

impl Setting {
    /// Converts the `itimerspec` with which a program sets a timer to nanoseconds. Returns `None`
    /// if the pointer is null, or if the kernel would reject the value.
    ///
    /// # Safety
    ///
    /// `new` must be null or point to a valid `itimerspec`.
    pub(crate) unsafe fn at(new: *const itimerspec, is_absolute: bool) -> Option<Self> {
        // SAFETY: the caller passes null or a valid `itimerspec`.
        let new = unsafe { new.as_ref() }?;
        let (value, interval) = (nanoseconds(&new.it_value)?, nanoseconds(&new.it_interval)?);
        Some(Self {
            value,
            interval,
            is_absolute,
            cancels: false,
        })
    }

    /// Returns the virtual time of the first expiration, for a timer whose clock has this epoch.
    fn deadline(self, clock: Clock, epoch: Epoch) -> u64 {
        match self.value {
            0 => NEVER,
            value if self.is_absolute => clock.time_of(epoch, value),
            value => clock.now().saturating_add(value),
        }
    }

    /// Gives this setting to a timer, and returns the timer's previous state. Returns `None` if the
    /// simulator does not keep the timer.
    pub(crate) fn apply(self, timer: TimerId) -> Option<TimerReply> {
        let clock = Clock::current()?;
        let expiry = Expiry {
            deadline: self.deadline(clock, Epoch::Boot),
            date_deadline: self.deadline(clock, Epoch::Unix),
            interval: self.interval,
            node: if self.is_absolute {
                environment::node()
            } else {
                0
            },
            cancel_on_set: self.cancels.into(),
        };
        request(timer, TimerAction::Set(expiry))
    }

    /// Converts an absolute deadline from virtual to real time, for a timer that the kernel keeps.
    /// A deadline 5 s ahead in virtual time becomes one 5 s ahead in real time. Returns `None` if
    /// the deadline is relative, has passed or belongs to a CPU clock.
    pub(crate) fn in_real_time(self, clock: Clock) -> Option<itimerspec> {
        // An earlier time has already passed, or belongs to a CPU clock.
        (self.is_absolute && self.value > clock.read(Epoch::Boot)).then(|| {
            let epoch = clock.epoch_of(self.value);
            let rest = self.deadline(clock, epoch).saturating_sub(clock.now());
            itimerspec {
                it_value: timespec_of(kernel_now(epoch.kernel_clock()).saturating_add(rest)),
                it_interval: timespec_of(self.interval),
            }
        })
    }
}

/// Writes the timer's state from `reply` to the program's `setting`, unless that is null.
/// Returns 0.
///
/// # Safety
///
/// `setting` must be null or valid for writes.
pub(crate) unsafe fn write_setting(reply: TimerReply, setting: *mut itimerspec) -> c_int {
    if !setting.is_null() {
        let (it_value, it_interval) = (timespec_of(reply.remaining), timespec_of(reply.interval));
        // SAFETY: `setting` is not null, so the caller guarantees that it is writable.
        unsafe {
            setting.write(itimerspec {
                it_value,
                it_interval,
            })
        };
    }
    0
}
