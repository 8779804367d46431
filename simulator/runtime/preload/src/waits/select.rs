//! Interposes `select` and `pselect`, so that their timeouts run in virtual time.
//!
//! As in [`poll`](crate::waits::poll), the thread waits on copies of the program's sets, to which
//! it adds the simulator's socket. The size of a copy depends on the highest descriptor, and not on
//! `FD_SETSIZE`.

use libc::{c_int, c_short, fd_set, sigset_t, timespec, timeval};

use crate::descriptors::private::is_private;
use crate::scheduling::wait::{pointer, poll_result};
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::fd::close;
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::support::scratch;
use crate::time::clock::{Clock, timespec_of, timeval_of};
use crate::waits::poll::poll_wait;

/// The number of descriptors that one word of a set covers.
const BITS: usize = u64::BITS as usize;

/// The `poll` event that corresponds to each of the three sets of `select`.
const POLL_EVENTS: [c_short; 3] = [libc::POLLIN, libc::POLLOUT, libc::POLLPRI];

/// The program's sets for reading, writing and exceptions. Each set is null or has `words` 64-bit
/// words.
#[derive(Clone, Copy)]
struct Sets {
    sets: [*mut fd_set; 3],
    words: usize,
}

impl Sets {
    /// Copies the three sets into the zeroed buffer `copy`, `words` words apart, and returns
    /// pointers to the copies.
    ///
    /// # Safety
    ///
    /// The sets must be valid, `words` must be at least `self.words`, and `copy` must have
    /// `3 * words` words.
    unsafe fn copy_to(self, copy: *mut u64, words: usize) -> [*mut fd_set; 3] {
        let mut copies = [std::ptr::null_mut(); 3];
        for (number, set) in self.sets.into_iter().enumerate() {
            // SAFETY: `number` is less than 3, and `copy` has `3 * words` words.
            let target = unsafe { copy.add(number * words) };
            for at in (0..self.words).filter(|_| !set.is_null()) {
                // SAFETY: the set is not null, so it has `self.words` words.
                let word = unsafe { set.cast::<u64>().add(at).read_unaligned() };
                // SAFETY: `at` is less than `self.words`, and each copy has at least that many
                // words.
                unsafe { target.add(at).write(word) };
            }
            copies[number] = target.cast();
        }
        copies
    }

    /// Calls `each` for every descriptor below `count` that is in a set, with the equivalent `poll`
    /// events.
    ///
    /// Returns false, and stops, at a descriptor that is not in the set for reading. `poll` cannot
    /// stand in for `select` there: `poll` reports the end of any connection, but `select` only of
    /// a connection that is being read.
    ///
    /// # Safety
    ///
    /// Each set must be null or have at least `count` bits.
    unsafe fn list(self, count: usize, each: &mut dyn FnMut(c_int, c_short)) -> bool {
        (0..count).all(|fd| {
            let is_in = |set: *mut fd_set| {
                // SAFETY: the closure is called only for sets that are not null, and `fd` is less
                // than `count`.
                let word = unsafe { set.cast::<u64>().add(fd / BITS).read_unaligned() };
                word & (1 << (fd % BITS)) != 0
            };
            let mut events: c_short = 0;
            for (set, event) in self.sets.into_iter().zip(POLL_EVENTS) {
                if !set.is_null() && is_in(set) {
                    events |= event;
                }
            }
            if events != 0 {
                each(fd as c_int, events);
            }
            events == 0 || events & libc::POLLIN != 0
        })
    }

    /// Copies the results of `select` back into the program's sets.
    ///
    /// # Safety
    ///
    /// The sets must be valid, and `copies` must be the result of [`copy_to`](Self::copy_to).
    unsafe fn copy_from(self, copies: [*mut fd_set; 3]) {
        for (set, copy) in self.sets.into_iter().zip(copies) {
            for at in (0..self.words).filter(|_| !set.is_null()) {
                // SAFETY: each copy has at least `self.words` words.
                let word = unsafe { copy.cast::<u64>().add(at).read() };
                // SAFETY: the set is not null, so it has `self.words` words.
                unsafe { set.cast::<u64>().add(at).write_unaligned(word) };
            }
        }
    }
}

/// Returns whether `fd` is open from the program's point of view, which excludes the library's
/// private descriptors.
fn is_open(fd: usize) -> bool {
    // SAFETY: `F_GETFD` takes no pointers.
    keeping_errno(|| unsafe { direct!(SYS_fcntl(fd, libc::F_GETFD)) } >= 0)
        && !is_private(fd as c_int)
}

/// Limits `count`, the `nfds` argument of `select`, to the number of bits that can safely be read
/// from the program's `fd_set`s. Returns `None` if `count` is negative.
///
/// Linux stops at the end of the process's descriptor table, so `select(getdtablesize(), ...)`
/// works with an ordinary set. The descriptors that this library hides from the program may have
/// enlarged that table, and must not count.
fn descriptor_limit(count: c_int) -> Option<usize> {
    let count = usize::try_from(count).ok()?;
    if count <= libc::FD_SETSIZE || is_open(count - 1) {
        return Some(count);
    }
    let mut beyond_set = libc::FD_SETSIZE..count.min(keeping_errno(table_size).unwrap_or(count));
    let highest = beyond_set.rfind(|fd| is_open(*fd));
    Some(highest.map_or(libc::FD_SETSIZE, |fd| fd + 1))
}

/// Returns the size of the process's descriptor table, from `/proc`.
fn table_size() -> Option<usize> {
    let path = c"/proc/self/status";
    let mut text = [0_u8; 512];
    // SAFETY: the path is a NUL-terminated string, and the read is limited to the length of `text`.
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

/// Builds the result of a `select` during which descriptors were closed, which Linux reports as
/// ready. Removes all open descriptors from the sets, and returns how many closed ones remain.
/// `sets` has the three sets one after the other, each with `count` bits in whole words.
fn keep_closed(sets: &mut [u64], count: usize) -> c_int {
    let mut closed = 0;
    for set in sets.chunks_mut(count.div_ceil(BITS).max(1)) {
        for (at, word) in set.iter_mut().enumerate() {
            for bit in 0..BITS {
                let fd = at * BITS + bit;
                if *word & (1 << bit) != 0 && (fd >= count || is_open(fd)) {
                    *word &= !(1 << bit);
                }
            }
            closed += word.count_ones() as c_int;
        }
    }
    closed
}

/// Calls the original `pselect`, whose timeout is in real time.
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
    // SAFETY: the callers in this file pass sets with `count` bits, and null or a valid mask.
    unsafe { pselect(count as c_int, read, write, except, timeout, mask) }
}

/// Implements `pselect` with a timeout in virtual nanoseconds.
///
/// # Safety
///
/// The arguments must be valid for `pselect`.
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
    // SAFETY: the caller passes null or a valid signal mask.
    let wait = unsafe { poll_wait(clock, "select", timeout, mask) };
    let mut has_waited = false;
    // The wait alternates between `attempt`, which selects without blocking, and `block`. The
    // program's sets change only when the call is over, because later attempts need them.
    let attempt = || {
        // SAFETY: the caller passes valid sets, and `copy` has `sets.words` words for each of them.
        let ready = scratch::with_words(3 * sets.words, |copy| unsafe {
            let copies = sets.copy_to(copy, sets.words);
            let mut ready = kernel_select(count, copies, Some(timespec_of(0)), mask);
            // `EBADF` on a later attempt means that a descriptor was closed during the wait.
            if has_waited && ready < 0 && errno() == libc::EBADF {
                ready = keep_closed(std::slice::from_raw_parts_mut(copy, 3 * sets.words), count);
            }
            has_waited = true;
            let is_over = ready > 0 || (ready == 0 && clock.now() >= wait.deadline);
            if is_over {
                sets.copy_from(copies);
            }
            (is_over || ready < 0).then_some(ready)
        });
        ready.unwrap_or_else(|| Some(fail(libc::ENOMEM)))
    };
    let block = |socket: c_int, timeout| {
        // Add the simulator's socket, if there is one, to the copy of the set for reading.
        // Without a socket, which is then -1, the bit is 0 and changes nothing.
        let (at, bit) = usize::try_from(socket).map_or((0, 0), |at| (at, 1_u64 << (at % BITS)));
        let highest = count.max(at + 1);
        let words = highest.div_ceil(BITS);
        // SAFETY: the caller passes valid sets. Each copy has `words` words, which cover both the
        // sets and the socket's bit.
        let ready = scratch::with_words(3 * words, |copy| unsafe {
            let (copies, word) = (sets.copy_to(copy, words), copy.add(at / BITS));
            *word |= bit;
            // The socket does not count as one of the program's ready descriptors.
            match kernel_select(highest, copies, timeout, mask) {
                ready @ 1.. => ready - c_int::from(*word & bit != 0),
                other => other,
            }
        });
        ready.unwrap_or_else(|| fail(libc::ENOMEM))
    };
    // SAFETY: the caller passes sets with `count` bits.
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
        // SAFETY: the program passes null or a valid `timeval`.
        let Some(limit) = (unsafe { timeout.as_ref() }) else {
            // SAFETY: the program's sets are valid for `select`, and the timeout and the mask may
            // be null.
            return Some(unsafe { pselect(count as c_int, read, write, except, std::ptr::null(), std::ptr::null()) });
        };
        // Linux accepts more than a second's microseconds.
        let seconds = u64::try_from(limit.tv_sec).ok()?.saturating_mul(1_000_000_000);
        let rest = u64::try_from(limit.tv_usec).ok()?.saturating_mul(1000);
        let limit = seconds.saturating_add(rest);
        let deadline = clock.after(limit);
        // SAFETY: the program passes sets with `count` bits, as select(2) requires.
        let ready = unsafe { select_for(clock, count, sets, limit, std::ptr::null()) };
        // SAFETY: `timeout` is not null, and Linux's `select` also writes the remaining time there.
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
        // SAFETY: the program's arguments are valid for `pselect`, and `count` has not grown.
        Some(unsafe {
            match clock.timeout_at(timeout) {
                Some(timeout) => select_for(clock, count, sets, timeout, mask),
                None => pselect::original()?(count as c_int, read, write, except, timeout, mask),
            }
        })
    }
}
