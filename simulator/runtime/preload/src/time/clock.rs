//! Reads virtual time from the page of memory that the simulator shares with all programs, and
//! converts between virtual time and the C library's types.
//!
//! Virtual time counts nanoseconds since the start of the cluster. A program's clock shows that
//! time plus a start value, which depends on the clock's [`Epoch`]. If the simulation ends, virtual
//! time continues at the speed of real time.

use std::ffi::CStr;
use std::sync::atomic::{AtomicPtr, AtomicU64, Ordering};

use libc::{c_int, clockid_t, timespec, timeval};
use quorate_preload_protocol::{ClockPage, NEVER, NodePage, PAGE};

use crate::processes::environment;
use crate::scheduling::turns;
use crate::sockets::node_socket;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::keeping_errno;
use crate::support::fd::close;
use crate::support::kernel::kernel;
use crate::time::clock_gettime::clock_gettime;
use crate::time::{boot, ledger};

const SECOND: u64 = 1_000_000_000;

/// The mapped clock page, in which the simulator publishes virtual time. The pointer is null before
/// the first lookup.
static CURRENT: AtomicPtr<ClockPage> = AtomicPtr::new(std::ptr::null_mut());

/// The value of [`CURRENT`] once the lookup has found that this process runs in real time.
const NO_PAGE: *mut ClockPage = std::ptr::dangling_mut();

/// Once the simulation has ended, the real `CLOCK_MONOTONIC` that corresponds to virtual time 0.
/// The value is 0 while the simulation runs.
static ENDED: AtomicU64 = AtomicU64::new(0);

/// The moment from which a clock counts: the boot for monotonic clocks, or 1970 for dates.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Epoch {
    Boot,
    Unix,
}

impl Epoch {
    /// Returns the epoch of a clock, or `None` for the clocks of CPU time and of devices.
    pub(crate) fn of(clock: clockid_t) -> Option<Self> {
        match clock {
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME
            | libc::CLOCK_BOOTTIME_ALARM => Some(Self::Boot),
            libc::CLOCK_REALTIME
            | libc::CLOCK_REALTIME_COARSE
            | libc::CLOCK_REALTIME_ALARM
            | libc::CLOCK_TAI => Some(Self::Unix),
            _ => None,
        }
    }

    pub(crate) fn kernel_clock(self) -> clockid_t {
        match self {
            Self::Boot => libc::CLOCK_MONOTONIC,
            Self::Unix => libc::CLOCK_REALTIME,
        }
    }
}

/// The virtual clock of the simulated cluster.
#[derive(Clone, Copy)]
pub(crate) struct Clock(&'static ClockPage);

impl Clock {
    /// Returns the virtual clock, and maps it on first use. Returns `None` if this process runs in
    /// real time.
    pub(crate) fn current() -> Option<Self> {
        let mut page = CURRENT.load(Ordering::Acquire).cast_const();
        if page.is_null() {
            // A sanitizer's runtime starts before the C library has its environment. Try again
            // later.
            if environment::current().is_null() {
                return None;
            }
            page = keeping_errno(|| turns::unscheduled(|| without_cancellation(look_up)));
        }
        // SAFETY: any value other than `NO_PAGE` points to a mapping that is never removed.
        (page != NO_PAGE).then(|| Self(unsafe { &*page }))
    }

    /// Returns the same as `current`, but with a seeded schedule first waits until this thread has
    /// a turn.
    pub(crate) fn regained() -> Option<Self> {
        turns::regain().or_else(Self::current)
    }

    /// Returns the virtual time that is `timeout` nanoseconds from now.
    pub(crate) fn after(self, timeout: u64) -> u64 {
        self.now().saturating_add(timeout)
    }

    pub(crate) fn now(self) -> u64 {
        match ENDED.load(Ordering::Relaxed) {
            0 => self.0.time.load(Ordering::Acquire),
            start => kernel_now(libc::CLOCK_MONOTONIC).saturating_sub(start),
        }
    }

    /// Returns the nanoseconds that the program's clocks of this epoch show now.
    pub(crate) fn read(self, epoch: Epoch) -> u64 {
        saturated(self.start(epoch) + i128::from(self.now()))
    }

    /// Converts `shown`, the nanoseconds on the program's clock of this epoch, to virtual time.
    pub(crate) fn time_of(self, epoch: Epoch, shown: u64) -> u64 {
        saturated(i128::from(shown) - self.start(epoch))
    }

    /// Guesses whether the absolute time `shown` is a value of `CLOCK_MONOTONIC` or of
    /// `CLOCK_REALTIME`, by which clock is currently nearer to it. This is for deadlines whose
    /// clock only the C library or the kernel knows, as with a condition variable.
    pub(crate) fn epoch_of(self, shown: u64) -> Epoch {
        if shown.abs_diff(self.read(Epoch::Boot)) < shown.abs_diff(self.read(Epoch::Unix)) {
            Epoch::Boot
        } else {
            Epoch::Unix
        }
    }

    /// Returns the nanoseconds that the program's clocks of this epoch show at virtual time 0. The
    /// date includes the node's clock skew.
    fn start(self, epoch: Epoch) -> i128 {
        let start = match epoch {
            Epoch::Boot => boot::origin().into(),
            Epoch::Unix => {
                i128::from(self.0.realtime.load(Ordering::Relaxed)) + i128::from(self.skew())
            }
        };
        start + i128::from(ledger::costs())
    }

    /// Returns the sum of the jumps of this node's date.
    pub(crate) fn skew(self) -> i64 {
        self.machine()
            .map_or(0, |own| own.skew.load(Ordering::Acquire))
    }

    /// Returns the clocks and the disk error of this process's node, or `None` if the scenario has
    /// changed none of them.
    pub(crate) fn machine(self) -> Option<&'static NodePage> {
        // Entries are used from the start, so an unused first entry means that there are none.
        if self.0.machines[0].node.load(Ordering::Acquire) == 0 {
            return None;
        }
        let node = environment::node();
        let own = self.0.machine(node)?;
        (own.node.load(Ordering::Acquire) == node).then_some(own)
    }

    /// Returns whether virtual time has the manual pace.
    pub(crate) fn is_manual(self) -> bool {
        self.0.is_manual.load(Ordering::Acquire)
    }

    /// Returns the virtual nanoseconds that a call such as `fsync` takes, or 0 unless the scenario
    /// lets power cuts lose unsynced writes.
    pub(crate) fn sync_time(self) -> u64 {
        self.0.sync_time.load(Ordering::Acquire)
    }

    /// Converts a timeout of `poll` or `epoll_wait` from milliseconds to nanoseconds. A negative
    /// timeout gives `NEVER` with a seeded schedule, and otherwise `None`, which leaves the call to
    /// the C library.
    pub(crate) fn timeout_ms(self, timeout: c_int) -> Option<u64> {
        milliseconds(timeout).or_else(forever)
    }

    /// Converts a timeout of a function like `ppoll` to nanoseconds. A null timeout gives `NEVER`
    /// with a seeded schedule. Otherwise it gives `None`, as an invalid timeout does, which leaves
    /// the call to the C library.
    ///
    /// # Safety
    ///
    /// `timeout` must be null or point to a valid `timespec`.
    pub(crate) unsafe fn timeout_at(self, timeout: *const timespec) -> Option<u64> {
        // SAFETY: the caller passes null or a valid `timespec`.
        unsafe { timeout.as_ref() }.map_or_else(forever, nanoseconds)
    }

    /// Returns the time that remains until a virtual deadline, rounded up to whole microseconds.
    pub(crate) fn until(self, deadline: u64) -> timespec {
        let microseconds = deadline.saturating_sub(self.now()).div_ceil(1000);
        timespec_of(microseconds.saturating_mul(1000))
    }

    /// Records that the simulation has ended, so that the clock continues at the speed of real
    /// time.
    pub(crate) fn end_simulation(self) {
        let start = kernel_now(libc::CLOCK_MONOTONIC).saturating_sub(self.now());
        // If another thread was faster, that thread's value is just as good.
        let _ = ENDED.compare_exchange(0, start.max(1), Ordering::Relaxed, Ordering::Relaxed);
    }

    /// Returns the number of the current turn. See [`ClockPage::turn`].
    pub(crate) fn turn(self) -> u64 {
        self.0.turn.load(Ordering::Acquire)
    }

    /// Returns the simulated load average in hundredths.
    pub(crate) fn load(self) -> u64 {
        self.0.load.load(Ordering::Relaxed)
    }

    pub(crate) fn has_ended(self) -> bool {
        ENDED.load(Ordering::Relaxed) != 0
    }
}

fn saturated(time: i128) -> u64 {
    time.clamp(0, u64::MAX.into()) as u64
}

/// Returns the timeout for a blocking call that has none: `NEVER` with a seeded schedule, and
/// otherwise `None`, which leaves the call to the C library.
pub(crate) fn forever() -> Option<u64> {
    turns::are_enabled().then_some(NEVER)
}

/// Maps the clock page, and caches the result in [`CURRENT`]. Returns `NO_PAGE` if this process
/// runs in real time. If several threads call this at once, all use the mapping of the first
/// thread.
fn look_up() -> *const ClockPage {
    let mut found = std::ptr::null_mut::<ClockPage>();
    if let Some(dir) = environment::run_dir().filter(|_| !environment::is_only_connecting()) {
        found = map(dir, PAGE, libc::O_RDONLY);
        // SAFETY: the pointer is null or that of the new mapping.
        if let Some(page) = unsafe { found.as_ref() } {
            boot::adopt(page);
            ledger::map(dir);
        }
    }
    let new = if found.is_null() { NO_PAGE } else { found };
    let first = std::ptr::null_mut();
    match CURRENT.compare_exchange(first, new, Ordering::AcqRel, Ordering::Acquire) {
        Ok(_) => new,
        Err(existing) => {
            if !found.is_null() {
                // SAFETY: this call has just mapped `found`, and has not published it.
                unsafe { libc::munmap(found.cast(), size_of::<ClockPage>()) };
            }
            existing
        }
    }
}

/// Maps the cluster's file `name`, with `O_RDONLY` or `O_RDWR` as `access`. `dir` is the directory
/// of one of the cluster's nodes. Returns null if the file cannot be opened or mapped.
pub(super) fn map<T>(dir: &CStr, name: &str, access: c_int) -> *mut T {
    let file = node_socket::open_in_cluster(dir, name, access);
    if file < 0 {
        return std::ptr::null_mut();
    }
    // SAFETY: a new mapping affects no existing memory. The file has its full size before it gets
    // its name.
    let page = unsafe {
        let writing = if access == libc::O_RDWR {
            libc::PROT_WRITE
        } else {
            0
        };
        let (protection, flags) = (
            (libc::PROT_READ | writing) as usize,
            libc::MAP_SHARED as usize,
        );
        let all = [0, size_of::<T>(), protection, flags, file as usize, 0];
        // s390x takes the arguments in memory.
        let indirect = [(&raw const all).expose_provenance(); 6];
        let is_indirect = cfg!(target_arch = "s390x");
        kernel(libc::SYS_mmap, if is_indirect { indirect } else { all }) as *mut libc::c_void
    };
    close(file);
    if page == libc::MAP_FAILED {
        return std::ptr::null_mut();
    }
    page.cast()
}

/// Returns the real time of one of the kernel's clocks, in nanoseconds.
pub(crate) fn kernel_now(clock: clockid_t) -> u64 {
    let mut now = timespec_of(0);
    if let Some(clock_gettime) = clock_gettime::original() {
        // SAFETY: the only pointer is to the local variable `now`.
        unsafe { clock_gettime(clock, &mut now) };
    }
    nanoseconds(&now).unwrap_or(0)
}

/// Converts a `timespec` to nanoseconds, at most `u64::MAX`. Returns `None` for a value that system
/// calls reject.
pub(crate) fn nanoseconds(time: &timespec) -> Option<u64> {
    let seconds = u64::try_from(time.tv_sec).ok()?;
    let rest = u64::try_from(time.tv_nsec).ok()?;
    (rest < SECOND).then(|| seconds.saturating_mul(SECOND).saturating_add(rest))
}

/// Reads a program's `timespec` as nanoseconds. Returns `None` if the pointer is null or the value
/// is invalid.
///
/// # Safety
///
/// `time` must be null or point to a valid `timespec`.
pub(crate) unsafe fn nanoseconds_at(time: *const timespec) -> Option<u64> {
    // SAFETY: the caller passes null or a valid `timespec`.
    nanoseconds(unsafe { time.as_ref() }?)
}

/// Converts a timeout from milliseconds to nanoseconds. Returns `None` for a negative value, which
/// means no timeout.
pub(crate) fn milliseconds(timeout: c_int) -> Option<u64> {
    Some(u64::try_from(timeout).ok()? * 1_000_000)
}

pub(crate) fn timespec_of(nanoseconds: u64) -> timespec {
    timespec {
        tv_sec: (nanoseconds / SECOND) as libc::time_t,
        tv_nsec: (nanoseconds % SECOND) as libc::c_long,
    }
}

pub(crate) fn timeval_of(time: timespec) -> timeval {
    timeval {
        tv_sec: time.tv_sec,
        tv_usec: time.tv_nsec / 1000,
    }
}
