//! Maps the [ledger](quorate_preload_protocol::ledger), and translates the kernel's times with it.

use std::ffi::CStr;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicPtr};

use libc::timespec;
use quorate_preload_protocol::ledger::{LEDGER, Ledger};

use super::clock::{self, Clock, Epoch, kernel_now};
use crate::processes::environment;

pub(crate) const SECOND: i64 = 1_000_000_000;

/// What the start of a process adds to the clocks. The cluster's own time does not advance, so that
/// the start need not wait for a test that has stopped time.
const START_COST_NS: u64 = 1000;

static CURRENT: AtomicPtr<Ledger> = AtomicPtr::new(std::ptr::null_mut());
static IS_WRITABLE: AtomicBool = AtomicBool::new(false);
static HAS_PAID: AtomicBool = AtomicBool::new(false);

/// Maps the ledger, and only for reading if a sandbox permits no more.
pub(super) fn map(dir: &CStr) {
    let mut ledger = std::ptr::null_mut::<Ledger>();
    if !environment::has_filter() {
        ledger = clock::map(dir, LEDGER, libc::O_RDWR);
    }
    IS_WRITABLE.store(!ledger.is_null(), Relaxed);
    if ledger.is_null() {
        ledger = clock::map(dir, LEDGER, libc::O_RDONLY);
    }
    CURRENT.store(ledger, Release);
}

pub(crate) fn readable() -> Option<(Clock, &'static Ledger)> {
    // SAFETY: the pointer is null or that of a mapping that is never removed.
    Some((Clock::current()?, unsafe {
        CURRENT.load(Acquire).as_ref()
    }?))
}

/// Returns the ledger if this process may record changes. Under a seccomp filter it may not, because
/// the filter could kill it for the calls that identify a file.
pub(crate) fn writable() -> Option<(Clock, &'static Ledger)> {
    readable().filter(|_| IS_WRITABLE.load(Relaxed) && !environment::has_filter())
}

/// Returns the costs of all starts so far. A process pays when it first needs the time, because it
/// has its turn then.
pub(super) fn start_costs() -> u64 {
    if !HAS_PAID.load(Relaxed) {
        HAS_PAID.store(true, Relaxed);
        writable().map(|(_, ledger)| ledger.start_costs.fetch_add(START_COST_NS, Relaxed));
    }
    readable().map_or(0, |(_, ledger)| ledger.start_costs.load(Relaxed))
}

pub(crate) fn in_child() {
    HAS_PAID.store(false, Relaxed);
}

/// Estimates this node's date at the kernel's time `kernel`. Returns `None` for a time outside the
/// run, and for a whole second, which is no stamp of the kernel but a virtual date, as from pmxcfs.
pub(crate) fn estimate(kernel: i64) -> Option<i64> {
    let (clock, ledger) = readable()?;
    if kernel < ledger.began.load(Relaxed) || kernel > real_date() || kernel % SECOND == 0 {
        return None;
    }
    let age = ledger
        .estimate(kernel)
        .map_or(0, |at| clock.now() as i64 - at);
    Some((clock.read(Epoch::Unix) as i64).saturating_sub(age))
}

pub(crate) fn real_date() -> i64 {
    kernel_now(libc::CLOCK_REALTIME) as i64
}

/// Converts a date, which may be before 1970, to nanoseconds.
pub(crate) fn date_of(seconds: i64, nanoseconds: i64) -> i64 {
    seconds.saturating_mul(SECOND).saturating_add(nanoseconds)
}

pub(crate) fn timespec_at(date: i64) -> timespec {
    timespec {
        tv_sec: date.div_euclid(SECOND),
        tv_nsec: date.rem_euclid(SECOND),
    }
}
