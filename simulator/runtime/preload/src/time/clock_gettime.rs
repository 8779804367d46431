//! Interposes `clock_gettime`, `time` and the other functions that read a clock, so that they
//! return virtual time.

use libc::{c_int, c_void, clock_t, clockid_t, time_t, timespec, timeval, timex, tms};

use crate::limits::host_guard::refuse_adjustment;
use crate::scheduling::turns;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::{Clock, Epoch, timespec_of, timeval_of};
use crate::time::cpu_time::Owner;

/// The clock tick in which `times` counts, in nanoseconds. It is a constant of Linux.
const TICK: u64 = 10_000_000;

/// The value of `base` for which `timespec_get` reads `CLOCK_REALTIME`.
const TIME_UTC: c_int = 1;

/// Returns the simulated date or monotonic time, or `None` if the process runs in real time. May
/// yield or sleep first if the program reads the clock in a tight loop, because virtual time would
/// otherwise stand still.
pub(crate) fn read(epoch: Epoch) -> Option<timespec> {
    let clock = Clock::regained()?;
    busy_wait::count(clock);
    Some(timespec_of(clock.read(epoch)))
}

/// The C library's `struct timeb`, in which `ftime` returns the date.
#[repr(C)]
struct Timeb {
    seconds: time_t,
    milliseconds: u16,
    zone: [i16; 2],
}

/// Replaces the time that `adjtimex` has written to `state` by the virtual date. Returns `result`,
/// the result of `adjtimex`.
///
/// # Safety
///
/// `state` must point to a valid `timex` if `result` is not negative.
unsafe fn after_adjtimex(result: c_int, state: *mut timex) -> c_int {
    if let Some(time) = read(Epoch::Unix).filter(|_| result >= 0) {
        // SAFETY: `result` is not negative, so the caller guarantees that `state` is valid.
        let state = unsafe { &mut *state };
        state.time = timeval_of(time);
        if state.status & libc::STA_NANO != 0 {
            state.time.tv_usec = time.tv_nsec;
        }
    }
    result
}

/// Replaces the time at the start of an `ntptimeval` by the virtual date, in the unit that
/// `adjtimex` uses. Returns `result`, the result of `ntp_gettime`.
///
/// # Safety
///
/// `now` must be valid for writes.
unsafe fn after_ntp_gettime(result: c_int, now: *mut timeval) -> c_int {
    // SAFETY: an all-zero `timex` is valid, and makes `adjtimex` change nothing. The caller passes
    // a writable `now`.
    unsafe {
        let mut state: timex = std::mem::zeroed();
        if result >= 0 && adjtimex(&mut state) >= 0 {
            now.write(state.time);
        }
    }
    result
}

interpose! {
    missing fail(libc::ENOSYS);

    fn adjtimex(state: *mut timex) -> c_int {
        // SAFETY: the program passes a valid `timex`, as adjtimex(2) requires.
        unsafe { refuse_adjustment(state).or_else(|| Some(after_adjtimex(adjtimex::original()?(state), state))) }
    }

    fn ntp_adjtime(state: *mut timex) -> c_int {
        // SAFETY: the program passes a valid `timex`, as adjtimex(2) requires.
        Some(unsafe { adjtimex(state) })
    }

    fn clock_adjtime(clock: clockid_t, state: *mut timex) -> c_int {
        // SAFETY: the program passes a valid `timex`, as adjtimex(2) requires.
        (clock == libc::CLOCK_REALTIME).then(|| unsafe { adjtimex(state) })
    }

    fn ntp_gettime(now: *mut timeval) -> c_int {
        // SAFETY: the program passes a writable `ntptimeval`, which begins with a `timeval`.
        Some(unsafe { after_ntp_gettime(ntp_gettime::original()?(now), now) })
    }

    fn ntp_gettimex(now: *mut timeval) -> c_int {
        // SAFETY: the program passes a writable `ntptimeval`, which begins with a `timeval`.
        Some(unsafe { after_ntp_gettime(ntp_gettimex::original()?(now), now) })
    }

    fn ftime(now: *mut c_void) -> c_int {
        let time = read(Epoch::Unix)?;
        let milliseconds = (time.tv_nsec / 1_000_000) as u16;
        // SAFETY: the program passes a writable `struct timeb`, as ftime(3) requires.
        unsafe { now.cast::<Timeb>().write(Timeb { seconds: time.tv_sec, milliseconds, zone: [0; 2] }) };
        Some(0)
    }

    fn sysinfo(info: *mut libc::sysinfo) -> c_int {
        let time = read(Epoch::Boot)?;
        // SAFETY: the program passes a writable `struct sysinfo`, and the kernel has accepted the
        // pointer before this code writes through it.
        unsafe {
            let result = sysinfo::original()?(info);
            if result == 0 {
                // Rounded up, as Linux does.
                (*info).uptime = time.tv_sec + time_t::from(time.tv_nsec > 0);
                if let Some(clock) = turns::clock() {
                    (*info).loads = [(clock.load() << libc::SI_LOAD_SHIFT) / 100; 3];
                }
            }
            Some(result)
        }
    }

    fn clock_gettime(clock: clockid_t, now: *mut timespec) -> c_int {
        let time = match Owner::of(clock) {
            Some(owner) => timespec_of(owner.read()?),
            None => read(Epoch::of(clock)?)?,
        };
        // SAFETY: the program passes a writable `timespec`, as the original requires.
        unsafe { now.write(time) };
        Some(0)
    }

    fn gettimeofday(now: *mut timeval, zone: *mut c_void) -> c_int {
        let time = timeval_of(read(Epoch::Unix)?);
        if !now.is_null() {
            // SAFETY: `now` is not null, so the program must have passed a writable value.
            unsafe { now.write(time) };
        }
        if zone.is_null() {
            return Some(0);
        }
        let original = gettimeofday::original()?;
        // SAFETY: the time may be null, and `zone` is the program's argument for `gettimeofday`.
        Some(unsafe { original(std::ptr::null_mut(), zone) })
    }

    fn time(now: *mut time_t) -> time_t {
        let time = read(Epoch::Unix)?.tv_sec;
        if !now.is_null() {
            // SAFETY: `now` is not null, so the program must have passed a writable value.
            unsafe { now.write(time) };
        }
        Some(time)
    }

    fn times(used: *mut tms) -> clock_t {
        let (clock, original) = (Clock::regained()?, times::original()?);
        let ticks = |owner: Owner| Some((owner.read()? / TICK) as clock_t);
        match (ticks(Owner::Process), ticks(Owner::Children)) {
            // SAFETY: `used` is not null, so the program must have passed a writable `struct tms`.
            (Some(tms_utime), Some(tms_cutime)) if !used.is_null() => unsafe {
                used.write(tms { tms_utime, tms_stime: 0, tms_cutime, tms_cstime: 0 });
            },
            // SAFETY: the program's arguments are valid for `times`, and are passed on unchanged.
            _ => _ = unsafe { original(used) },
        }
        busy_wait::count(clock);
        Some((clock.read(Epoch::Boot) / TICK) as clock_t)
    }
}

interpose! {
    missing 0;

    fn timespec_get(now: *mut timespec, base: c_int) -> c_int {
        let time = if base == TIME_UTC { read(Epoch::Unix)? } else { return None };
        // SAFETY: the program passes a writable `timespec`, as the original requires.
        unsafe { now.write(time) };
        Some(base)
    }
}
