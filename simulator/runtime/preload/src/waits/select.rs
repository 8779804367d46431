//! `select` and `pselect`.
//!
//! As for [`poll`](crate::waits::poll), the thread waits on copies, whose size depends on the highest
//! descriptor and not on `FD_SETSIZE`.

use libc::{c_int, c_short, fd_set, sigset_t, timespec, timeval};

use crate::descriptors::private::is_private;
use crate::scheduling::wait::{poll_result, pointer};
use crate::support::fd::close;
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::support::scratch;
use crate::support::kernel::direct;
use crate::time::clock::{Clock, timespec_of, timeval_of};
use crate::waits::poll::poll_wait;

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
                let word = unsafe { set.cast::<u64>().add(at).read_unaligned() };
                // SAFETY: inside of both.
                unsafe { target.add(at).write(word) };
            }
            copies[number] = target.cast();
        }
        copies
    }

    /// Lists the first `count` descriptors as [`Descriptors`](crate::scheduling::poller::Descriptors) does. `poll` reports the end of
    /// any connection, and `select` only of one that is read.
    ///
    /// # Safety
    ///
    /// The sets are valid.
    unsafe fn list(self, count: usize, each: &mut dyn FnMut(c_int, c_short)) -> bool {
        (0..count).all(|fd| {
            // SAFETY: inside of the set.
            let word =
                |set: *mut fd_set| unsafe { set.cast::<u64>().add(fd / BITS).read_unaligned() };
            let sets = self
                .sets
                .into_iter()
                .zip([libc::POLLIN, libc::POLLOUT, libc::POLLPRI]);
            let chosen =
                sets.filter(|(set, _)| !set.is_null() && word(*set) >> (fd % BITS) & 1 != 0);
            let events = chosen.fold(0, |events, (_, event)| events | event);
            if events != 0 {
                each(fd as c_int, events);
            }
            events == 0 || events & libc::POLLIN != 0
        })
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

fn is_open(fd: usize) -> bool {
    // SAFETY: no pointers.
    keeping_errno(|| unsafe { direct!(SYS_fcntl(fd, libc::F_GETFD)) } >= 0)
        && !is_private(fd as c_int)
}

/// The number of descriptors to examine. Linux stops at the end of the process's table, so `select(getdtablesize(), ...)` works
/// with an ordinary set. The private descriptors must not count for that.
fn descriptor_limit(count: c_int) -> Option<usize> {
    let count = usize::try_from(count).ok()?;
    if count <= libc::FD_SETSIZE || is_open(count - 1) {
        return Some(count);
    }
    let mut beyond_set = libc::FD_SETSIZE..count.min(keeping_errno(table_size).unwrap_or(count));
    let highest = beyond_set.rfind(|fd| is_open(*fd));
    Some(highest.map_or(libc::FD_SETSIZE, |fd| fd + 1))
}

fn table_size() -> Option<usize> {
    let path = c"/proc/self/status";
    let mut text = [0_u8; 512];
    // SAFETY: the path is terminated, and the buffer has this size.
    unsafe {
        let file = direct!(SYS_openat(libc::AT_FDCWD, path.as_ptr(), libc::O_CLOEXEC));
        direct!(SYS_read(file, text.as_mut_ptr(), text.len()));
        close(file);
    }
    let size = text
        .split(|byte| *byte == b'\n')
        .find_map(|line| line.strip_prefix(b"FDSize:\t"))?;
    std::str::from_utf8(size).ok()?.parse().ok()
}

/// Leaves only the closed descriptors in the sets, and returns their number. Linux reports one as ready that was closed during
/// the wait.
fn keep_closed(sets: &mut [u64], count: usize) -> c_int {
    let mut closed = 0;
    for set in sets.chunks_mut(count.div_ceil(BITS).max(1)) {
        for (at, word) in set.iter_mut().enumerate() {
            let bits = (0..BITS).filter(|bit| *word >> bit & 1 != 0 && at * BITS + bit < count);
            *word = bits
                .filter(|bit| !is_open(at * BITS + bit))
                .map(|bit| 1 << bit)
                .sum();
            closed += word.count_ones() as c_int;
        }
    }
    closed
}

/// The original `pselect`.
fn kernel_select(
    count: usize,
    [read, write, except]: [*mut fd_set; 3],
    timeout: Option<timespec>,
    mask: *const sigset_t,
) -> c_int {
    let Some(pselect) = pselect::original() else {
        return fail(libc::ENOSYS);
    };
    let timeout = pointer(timeout.as_ref());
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
    // SAFETY: by the contract.
    let wait = unsafe { poll_wait(clock, "select", timeout, mask) };
    let mut has_waited = false;
    let attempt = || {
        // SAFETY: the caller's own sets; the copy has this size.
        let ready = scratch::with_words(3 * sets.words, |copy| unsafe {
            let copies = sets.copy_to(copy, sets.words);
            let mut ready = kernel_select(count, copies, Some(timespec_of(0)), mask);
            if std::mem::replace(&mut has_waited, true) && ready < 0 && errno() == libc::EBADF {
                ready = keep_closed(std::slice::from_raw_parts_mut(copy, 3 * sets.words), count);
            }
            let is_over = ready > 0 || (ready == 0 && clock.now() >= wait.deadline);
            if is_over {
                sets.copy_from(copies);
            }
            (is_over || ready < 0).then_some(ready)
        });
        ready.unwrap_or_else(|| Some(fail(libc::ENOMEM)))
    };
    let block = |socket: c_int, timeout| {
        let (at, bit) = usize::try_from(socket).map_or((0, 0), |at| (at, 1_u64 << (at % BITS)));
        let highest = count.max(at + 1);
        let words = highest.div_ceil(BITS);
        // SAFETY: as above; the socket's bit is inside of the copy.
        let ready = scratch::with_words(3 * words, |copy| unsafe {
            let (copies, word) = (sets.copy_to(copy, words), copy.add(at / BITS));
            *word |= bit;
            match kernel_select(highest, copies, timeout, mask) {
                ready @ 1.. => ready - c_int::from(*word & bit != 0),
                other => other,
            }
        });
        ready.unwrap_or_else(|| fail(libc::ENOMEM))
    };
    // SAFETY: the caller's own sets.
    let list = |each: &mut dyn FnMut(c_int, c_short)| unsafe { sets.list(count, each) };
    poll_result(wait.watching(&list).until(attempt, block))
}

interpose! {
    missing fail(libc::ENOSYS);

    fn select(
        count: c_int, read: *mut fd_set, write: *mut fd_set, except: *mut fd_set, timeout: *mut timeval
    ) -> c_int {
        let (clock, sets) = (Clock::regained()?, [read, write, except]);
        let count = descriptor_limit(count)?;
        // SAFETY: the caller's own argument.
        let Some(limit) = (unsafe { timeout.as_ref() }) else {
            // SAFETY: the caller's own arguments.
            return Some(unsafe { pselect(count as c_int, read, write, except, std::ptr::null(), std::ptr::null()) });
        };
        // Linux accepts more than a second's microseconds.
        let seconds = u64::try_from(limit.tv_sec).ok()?.saturating_mul(1_000_000_000);
        let rest = u64::try_from(limit.tv_usec).ok()?.saturating_mul(1000);
        let limit = seconds.saturating_add(rest);
        let deadline = clock.after(limit);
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
        let clock = Clock::regained()?;
        let count = descriptor_limit(count)?;
        let sets = [read, write, except];
        // SAFETY: the caller's own arguments.
        Some(unsafe {
            match clock.timeout_at(timeout) {
                Some(timeout) => select_for(clock, count, sets, timeout, mask),
                None => pselect::original()?(count as c_int, read, write, except, timeout, mask),
            }
        })
    }
}
