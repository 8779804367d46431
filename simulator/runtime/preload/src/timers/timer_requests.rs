//! Sends [requests about timers](quorate_preload_protocol::timers) to the simulation.

use std::mem::MaybeUninit;

use libc::{c_int, itimerspec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::timers::{Expiry, TimerAction, LEN, TimerReply, TimerRequest, TimerId};

use crate::processes::environment;
use crate::scheduling::{connection, turns};
use crate::support::fd::close;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, set_errno};
use crate::time::clock::{Clock, Epoch, kernel_now, nanoseconds, timespec_of};

/// Calls `act` as if it were one system call: without signal handlers and cancellation. Keeps `errno`.
pub(crate) fn atomically<R>(act: impl FnOnce() -> R) -> R {
    let (mut all, mut before) = (MaybeUninit::uninit(), MaybeUninit::uninit());
    let reason = errno();
    // SAFETY: each set is initialized by the first function that gets it.
    unsafe {
        libc::sigfillset(all.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_BLOCK, all.as_ptr(), before.as_mut_ptr());
    }
    let result = turns::unscheduled(|| without_cancellation(act));
    let (how, size) = (libc::SIG_SETMASK as usize, size_of::<u64>());
    // SAFETY: as above. `pthread_sigmask` would unblock the signal of the thread in `timer_thread`.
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

/// Sends the request for a new connection, and returns that with the reply. Call it [`atomically`].
pub(crate) fn open(clock: Clock, request: impl FnOnce(c_int) -> TimerRequest) -> Option<(c_int, TimerReply)> {
    let socket = connection::open(clock)?;
    let reply = exchange::<LEN>(socket, &request(socket).to_bytes());
    if reply.is_none() {
        close(socket);
    }
    Some((socket, TimerReply::from_bytes(&reply?)?))
}

/// Sends a request, and returns the reply if that has the expected size. Call it [`atomically`].
pub(crate) fn exchange<const N: usize>(socket: c_int, request: &[u8]) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    let (start, size) = (request.as_ptr().cast(), request.len());
    // SAFETY: the buffers have these sizes.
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

/// The reply to a request; `None` in real time, and if the timer is the kernel's.
pub(crate) fn request(timer: TimerId, action: TimerAction) -> Option<TimerReply> {
    let clock = Clock::regained()?;
    atomically(|| {
        let (socket, reply) = open(clock, |_| TimerRequest(timer, action))?;
        close(socket);
        Some(reply)
    })
}

/// The arguments of a function that sets a timer, in nanoseconds.
#[derive(Clone, Copy)]
pub(crate) struct Setting {
    /// 0 stops the timer.
    pub(crate) value: u64,
    pub(crate) interval: u64,
    pub(crate) is_absolute: bool,
    /// `TFD_TIMER_CANCEL_ON_SET`
    pub(crate) cancels: bool,
}

impl Setting {
    /// `None` if the kernel would refuse it.
    ///
    /// # Safety
    ///
    /// `new` is null or valid.
    pub(crate) unsafe fn at(new: *const itimerspec, is_absolute: bool) -> Option<Self> {
        // SAFETY: by the contract.
        let new = unsafe { new.as_ref() }?;
        let (value, interval) = (nanoseconds(&new.it_value)?, nanoseconds(&new.it_interval)?);
        Some(Self {
            value,
            interval,
            is_absolute,
            cancels: false,
        })
    }

    fn deadline(self, clock: Clock, epoch: Epoch) -> u64 {
        match self.value {
            0 => NEVER,
            value if self.is_absolute => clock.time_of(epoch, value),
            value => clock.now().saturating_add(value),
        }
    }

    /// Sets a timer of the simulation, and returns its previous state.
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

    /// For a timer of the kernel, the absolute setting that is as far away as this one is in virtual time. `None` if it
    /// needs no change.
    pub(crate) fn in_real_time(self, clock: Clock) -> Option<itimerspec> {
        // An earlier time has passed, or is one of CPU time.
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

/// Writes the setting of a timer, and returns 0.
///
/// # Safety
///
/// `setting` is null or valid.
pub(crate) unsafe fn write_setting(reply: TimerReply, setting: *mut itimerspec) -> c_int {
    if !setting.is_null() {
        let (it_value, it_interval) = (timespec_of(reply.remaining), timespec_of(reply.interval));
        // SAFETY: by the contract.
        unsafe {
            setting.write(itimerspec {
                it_value,
                it_interval,
            })
        };
    }
    0
}
