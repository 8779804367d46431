//! Maps the [ledger](quorate_preload_protocol::ledger), and translates the kernel's times with it.

use std::ffi::CStr;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicPtr};

use libc::timespec;
use quorate_preload_protocol::disks::FileId;
use quorate_preload_protocol::ledger::{LEDGER, Ledger, OVERFLOW, Overflow, Slot};

use super::clock::{self, Clock, Epoch, kernel_now};
use crate::processes::environment;
use crate::sockets::node_socket::open_in_cluster;
use crate::support::errno::keeping_errno;
use crate::support::fd::close;
use crate::support::kernel::direct;

pub(crate) const SECOND: i64 = 1_000_000_000;

/// The nanoseconds that keep two readings of a clock apart, even as floating-point seconds. The
/// cluster's own time does not advance by them, so that nothing waits for a test that has stopped it.
pub(crate) const TICK: i64 = 1000;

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

pub(crate) fn slot(ledger: &'static Ledger, file: FileId) -> Slot<'static> {
    static MAPPED: AtomicPtr<Overflow> = AtomicPtr::new(std::ptr::null_mut());
    ledger.slot(file, || {
        if MAPPED.load(Acquire).is_null() {
            MAPPED.store(keeping_errno(map_overflow)?, Release);
        }
        // SAFETY: the pointer is null or that of a mapping that is never removed.
        unsafe { MAPPED.load(Acquire).as_ref() }
    })
}

/// Allocates the overflow, because on a full file system a store to a hole would raise SIGBUS.
fn map_overflow() -> Option<*mut Overflow> {
    let (dir, size) = (
        writable().and(environment::run_dir())?,
        size_of::<Overflow>(),
    );
    let (file, mut limit) = (open_in_cluster(dir, OVERFLOW, libc::O_RDWR), [0_usize; 2]);
    // SAFETY: the only pointer is to `limit`, which has the size of an `rlimit`. A file beyond that
    // limit would raise SIGXFSZ.
    let is_allocated = unsafe {
        direct!(SYS_prlimit64(0, libc::RLIMIT_FSIZE, 0, &raw mut limit));
        limit[0] >= size && direct!(SYS_fallocate(file, 0, 0, size)) == 0
    };
    close(file);
    is_allocated.then(|| clock::map(dir, OVERFLOW, libc::O_RDWR))
}

pub(crate) fn tick() {
    writable().map(|(_, ledger)| ledger.costs.fetch_add(TICK, Relaxed));
}

/// Pays the tick that the start of a process costs, if that is still due. A call that may need the
/// time must pay in any case, or the clocks would depend on the machine's files.
pub(crate) fn pay_for_start() {
    if !HAS_PAID.load(Relaxed) && Clock::current().is_some() {
        HAS_PAID.store(true, Relaxed);
        tick();
    }
}

/// Returns the sum of all ticks.
pub(super) fn costs() -> i64 {
    pay_for_start();
    readable().map_or(0, |(_, ledger)| ledger.costs.load(Relaxed))
}

/// Returns the virtual time with the costs.
pub(crate) fn now(clock: Clock) -> i64 {
    clock.now() as i64 + costs()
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
    let age = ledger.estimate(kernel).map_or(0, |at| now(clock) - at);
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
