//! Reads virtual time from the simulation's page.

use std::ffi::CStr;
use std::sync::atomic::{AtomicPtr, AtomicU64, Ordering};

use libc::{c_int, clockid_t, timespec, timeval};
use quorate_preload_protocol::{ClockPage, MachinePage, NEVER, PAGE};

use crate::processes::environment;
use crate::scheduling::turns;
use crate::sockets::node_socket;
use crate::support::fd::close;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::keeping_errno;
use crate::support::kernel::kernel;
use crate::time::clock_gettime::clock_gettime;

const SECOND: u64 = 1_000_000_000;

/// The simulation's page; null before the first call, [`NO_PAGE`] if there is none.
static CURRENT: AtomicPtr<ClockPage> = AtomicPtr::new(std::ptr::null_mut());

/// Stands for a missing page.
const NO_PAGE: *mut ClockPage = std::ptr::dangling_mut();

/// `CLOCK_MONOTONIC` of virtual time 0 after the simulation has ended; 0 before.
static ENDED: AtomicU64 = AtomicU64::new(0);

/// The epoch of a clock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Epoch {
    Boot,
    Unix,
}

impl Epoch {
    /// `None` for clocks of processor time and of devices, which have none.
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

/// The clock of the simulated cluster. Times are nanoseconds since its start.
#[derive(Clone, Copy)]
pub(crate) struct Clock(&'static ClockPage);

impl Clock {
    /// The simulation's clock; `None` if this process runs in real time.
    pub(crate) fn current() -> Option<Self> {
        let mut page = CURRENT.load(Ordering::Acquire).cast_const();
        if page.is_null() {
            // A sanitizer's runtime starts before the C library has its environment.
            if environment::current().is_null() {
                return None;
            }
            page = keeping_errno(|| turns::unscheduled(|| without_cancellation(look_up)));
        }
        // SAFETY: a mapping that is never removed.
        (page != NO_PAGE).then(|| Self(unsafe { &*page }))
    }

    /// As [`Self::current`], once it is the thread's turn.
    pub(crate) fn regained() -> Option<Self> {
        turns::regain().or_else(Self::current)
    }

    /// The deadline of a timeout.
    pub(crate) fn after(self, timeout: u64) -> u64 {
        self.now().saturating_add(timeout)
    }

    pub(crate) fn now(self) -> u64 {
        match ENDED.load(Ordering::Relaxed) {
            0 => self.0.time.load(Ordering::Acquire),
            start => kernel_now(libc::CLOCK_MONOTONIC).saturating_sub(start),
        }
    }

    /// The current time of a clock, in nanoseconds since its epoch.
    pub(crate) fn read(self, epoch: Epoch) -> u64 {
        saturated(self.start(epoch) + i128::from(self.now()))
    }

    /// Converts a time of a clock to virtual time.
    pub(crate) fn time_of(self, epoch: Epoch, shown: u64) -> u64 {
        saturated(i128::from(shown) - self.start(epoch))
    }

    /// Guesses the epoch of an absolute time, if only the C library or the kernel knows its clock: it is the one whose
    /// current time is nearer.
    pub(crate) fn epoch_of(self, shown: u64) -> Epoch {
        if shown.abs_diff(self.read(Epoch::Boot)) < shown.abs_diff(self.read(Epoch::Unix)) {
            Epoch::Boot
        } else {
            Epoch::Unix
        }
    }

    fn start(self, epoch: Epoch) -> i128 {
        match epoch {
            Epoch::Boot => self.0.monotonic.load(Ordering::Relaxed).into(),
            Epoch::Unix => {
                let skew = self
                    .machine()
                    .map_or(0, |own| own.skew.load(Ordering::Acquire));
                i128::from(self.0.realtime.load(Ordering::Relaxed)) + i128::from(skew)
            }
        }
    }

    /// What steps have done to this node's date and disk, if anything.
    pub(crate) fn machine(self) -> Option<&'static MachinePage> {
        if self.0.machines[0].node.load(Ordering::Acquire) == 0 {
            return None;
        }
        let node = environment::node();
        let own = self.0.machine(node)?;
        (own.node.load(Ordering::Acquire) == node).then_some(own)
    }

    /// See [`ClockPage::is_manual`].
    pub(crate) fn is_manual(self) -> bool {
        self.0.is_manual.load(Ordering::Acquire)
    }

    /// See [`ClockPage::sync_time`].
    pub(crate) fn sync_time(self) -> u64 {
        self.0.sync_time.load(Ordering::Acquire)
    }

    /// A program's timeout for descriptors in nanoseconds; `None` if the original has to handle it.
    pub(crate) fn timeout_ms(self, timeout: c_int) -> Option<u64> {
        milliseconds(timeout).or_else(forever)
    }

    /// As [`Self::timeout_ms`].
    ///
    /// # Safety
    ///
    /// `timeout` is null or valid.
    pub(crate) unsafe fn timeout_at(self, timeout: *const timespec) -> Option<u64> {
        // SAFETY: see above.
        unsafe { timeout.as_ref() }.map_or_else(forever, nanoseconds)
    }

    /// The time until a deadline, in whole microseconds.
    pub(crate) fn until(self, deadline: u64) -> timespec {
        let microseconds = deadline.saturating_sub(self.now()).div_ceil(1000);
        timespec_of(microseconds.saturating_mul(1000))
    }

    /// Continues in real time, because the simulation has ended.
    pub(crate) fn end_simulation(self) {
        let start = kernel_now(libc::CLOCK_MONOTONIC).saturating_sub(self.now());
        // If another thread was faster, its value is as good.
        let _ = ENDED.compare_exchange(0, start.max(1), Ordering::Relaxed, Ordering::Relaxed);
    }

    /// See [`ClockPage::turn`].
    pub(crate) fn turn(self) -> u64 {
        self.0.turn.load(Ordering::Acquire)
    }

    /// See [`ClockPage::load`].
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

/// The timeout of a wait that has none, if this library has to see it.
pub(crate) fn forever() -> Option<u64> {
    turns::are_enabled().then_some(NEVER)
}

/// Maps the page. Of several threads that do so at once, the first one's mapping remains.
fn look_up() -> *const ClockPage {
    let found = match environment::run_dir() {
        Some(dir) if !environment::is_only_connecting() => map(dir),
        _ => std::ptr::null_mut(),
    };
    let new = if found.is_null() { NO_PAGE } else { found };
    let first = std::ptr::null_mut();
    match CURRENT.compare_exchange(first, new, Ordering::AcqRel, Ordering::Acquire) {
        Ok(_) => new,
        Err(existing) => {
            if !found.is_null() {
                // SAFETY: it was mapped above, and nothing refers to it.
                unsafe { libc::munmap(found.cast(), size_of::<ClockPage>()) };
            }
            existing
        }
    }
}

/// Maps the page of the cluster to which a node's directory belongs; null if there is none.
fn map(dir: &CStr) -> *mut ClockPage {
    let file = node_socket::open_in_cluster(dir, PAGE, libc::O_RDONLY);
    if file < 0 {
        return std::ptr::null_mut();
    }
    // SAFETY: a new mapping. The file has the size of the page from the moment at which it has its name, and
    // only the simulation can change it.
    let page = unsafe {
        let (protection, flags) = (libc::PROT_READ as usize, libc::MAP_SHARED as usize);
        let size = size_of::<ClockPage>();
        let all = [0, size, protection, flags, file as usize, 0];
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

/// The real time of a clock, in nanoseconds since its epoch.
pub(crate) fn kernel_now(clock: clockid_t) -> u64 {
    let mut now = timespec_of(0);
    if let Some(clock_gettime) = clock_gettime::original() {
        // SAFETY: writes to a local variable.
        unsafe { clock_gettime(clock, &mut now) };
    }
    nanoseconds(&now).unwrap_or(0)
}

/// A time in nanoseconds, at most `u64::MAX`; `None` if the system calls would refuse it.
pub(crate) fn nanoseconds(time: &timespec) -> Option<u64> {
    let seconds = u64::try_from(time.tv_sec).ok()?;
    let rest = u64::try_from(time.tv_nsec).ok()?;
    (rest < SECOND).then(|| seconds.saturating_mul(SECOND).saturating_add(rest))
}

/// A program's argument in nanoseconds; `None` if it is null or invalid.
///
/// # Safety
///
/// `time` is null or valid.
pub(crate) unsafe fn nanoseconds_at(time: *const timespec) -> Option<u64> {
    // SAFETY: see above.
    nanoseconds(unsafe { time.as_ref() }?)
}

/// A program's timeout in nanoseconds; `None` if it is negative, which means no timeout.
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
