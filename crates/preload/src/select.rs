//! `select` and `pselect`.
//!
//! As for [`poll`](crate::poll), the thread waits on copies, whose size depends on the highest
//! descriptor and not on `FD_SETSIZE`.

use libc::{c_int, fd_set, sigset_t, timespec, timeval};
use quorate_clock::RequestKind;

use crate::clock::{Clock, timespec_of, timeval_of};
use crate::deadline::{Registration, register, whole_batch};
use crate::errno::fail;
use crate::original::interpose;
use crate::{busy_wait, scratch};

const BITS: usize = u64::BITS as usize;

/// The sets of a call: for reading, writing and exceptions. Each is null or has `words` words.
#[derive(Clone, Copy)]
struct Sets {
    sets: [*mut fd_set; 3],
    words: usize,
}

impl Sets {
    /// Copies the sets to `copy`, which has `words` words for each, and zeros.
    ///
    /// # Safety
    ///
    /// The sets are valid, and `words` is not smaller than their size.
    unsafe fn copy_to(self, copy: *mut u64, words: usize) -> [*mut fd_set; 3] {
        let mut copies = [std::ptr::null_mut(); 3];
        for (number, set) in self.sets.into_iter().enumerate() {
            // SAFETY: inside of the copy.
            let target = unsafe { copy.add(number * words) };
            for at in (0..self.words).filter(|_| !set.is_null()) {
                // SAFETY: inside of both.
                unsafe {
                    target
                        .add(at)
                        .write(set.cast::<u64>().add(at).read_unaligned())
                };
            }
            copies[number] = target.cast();
        }
        copies
    }

    /// Copies the results back.
    ///
    /// # Safety
    ///
    /// As for [`copy_to`](Self::copy_to), which returned `copies`.
    unsafe fn copy_from(self, copies: [*mut fd_set; 3]) {
        for (set, copy) in self.sets.into_iter().zip(copies) {
            for at in (0..self.words).filter(|_| !set.is_null()) {
                // SAFETY: inside of both.
                let word = unsafe { copy.cast::<u64>().add(at).read() };
                // SAFETY: as above.
                unsafe { set.cast::<u64>().add(at).write_unaligned(word) };
            }
        }
    }
}

/// The original `pselect`.
fn select_real(
    count: usize,
    [read, write, except]: [*mut fd_set; 3],
    timeout: Option<timespec>,
    mask: *const sigset_t,
) -> c_int {
    let Some(pselect) = pselect::original() else {
        return fail(libc::ENOSYS);
    };
    let timeout = timeout
        .as_ref()
        .map_or(std::ptr::null(), std::ptr::from_ref);
    // SAFETY: callers pass sets of this size.
    unsafe { pselect(count as c_int, read, write, except, timeout, mask) }
}

/// Waits for at most `timeout` nanoseconds.
///
/// # Safety
///
/// As for `pselect`.
unsafe fn select_for(
    clock: Clock,
    count: usize,
    sets: [*mut fd_set; 3],
    timeout: u64,
    mask: *const sigset_t,
) -> c_int {
    let sets = Sets {
        sets,
        words: count.div_ceil(BITS),
    };
    let deadline = clock.now().saturating_add(timeout);
    let look = scratch::with_words(3 * sets.words, |copy| {
        // SAFETY: the caller's own sets; the copy has this size.
        let copies = unsafe { sets.copy_to(copy, sets.words) };
        let ready = select_real(count, copies, Some(timespec_of(0)), mask);
        if ready > 0 || (ready == 0 && timeout == 0) {
            // SAFETY: as above.
            unsafe { sets.copy_from(copies) };
        }
        ready
    });
    match look {
        Some(0) if timeout > 0 => {}
        Some(ready) => {
            if ready == 0 {
                busy_wait::count(clock);
            }
            return ready;
        }
        None => return fail(libc::ENOMEM),
    }
    let wait = |registration: Registration| {
        let socket = registration.fd() as usize;
        let highest = count.max(socket + 1);
        let words = highest.div_ceil(BITS);
        scratch::with_words(3 * words, |copy| {
            // SAFETY: the socket's bit is inside of the copy.
            let (word, bit) = (unsafe { copy.add(socket / BITS) }, 1_u64 << (socket % BITS));
            let mut copies = [std::ptr::null_mut(); 3];
            let ready = whole_batch(clock, || {
                // SAFETY: as above.
                copies = unsafe { sets.copy_to(copy, words) };
                // SAFETY: as above.
                unsafe { *word |= bit };
                select_real(highest, copies, None, mask)
            });
            if ready < 0 {
                return Some(ready);
            }
            // SAFETY: as above.
            let over = unsafe { *word } & bit != 0;
            // SAFETY: as above.
            unsafe { *word &= !bit };
            let ready = ready - c_int::from(over);
            let over = over && registration.is_over(clock);
            if ready == 0 && over && clock.now() < deadline {
                return None;
            }
            // SAFETY: as above.
            unsafe { sets.copy_from(copies) };
            Some(ready)
        })
        .flatten()
    };
    let ready = register(clock, RequestKind::Wait, deadline, wait).flatten();
    ready.unwrap_or_else(|| select_real(count, sets.sets, Some(clock.until(deadline)), mask))
}

interpose! {
    missing fail(libc::ENOSYS);

    fn select(
        count: c_int, read: *mut fd_set, write: *mut fd_set, except: *mut fd_set, timeout: *mut timeval
    ) -> c_int {
        let (clock, sets) = (Clock::current()?, [read, write, except]);
        let count = usize::try_from(count).ok()?;
        // SAFETY: the caller's own argument.
        let Some(limit) = (unsafe { timeout.as_ref() }) else {
            // SAFETY: the caller's own arguments.
            return Some(unsafe { select_for(clock, count, sets, clock.forever()?, std::ptr::null()) });
        };
        // Linux accepts more than a second's microseconds.
        let seconds = u64::try_from(limit.tv_sec).ok()?.saturating_mul(1_000_000_000);
        let rest = u64::try_from(limit.tv_usec).ok()?.saturating_mul(1000);
        let limit = seconds.saturating_add(rest);
        let deadline = clock.now().saturating_add(limit);
        // SAFETY: the caller's own arguments.
        let ready = unsafe { select_for(clock, count, sets, limit, std::ptr::null()) };
        // SAFETY: as above.
        unsafe { timeout.write(timeval_of(clock.until(deadline))) };
        Some(ready)
    }

    fn pselect(
        count: c_int, read: *mut fd_set, write: *mut fd_set, except: *mut fd_set,
        timeout: *const timespec, mask: *const sigset_t
    ) -> c_int {
        let (clock, count) = (Clock::current()?, usize::try_from(count).ok()?);
        let sets = [read, write, except];
        // SAFETY: the caller's own arguments.
        Some(unsafe { select_for(clock, count, sets, clock.timeout_at(timeout)?, mask) })
    }
}
