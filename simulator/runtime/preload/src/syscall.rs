//! Interposes `syscall`, through which programs make system calls by number.
//!
//! Such calls would bypass the other interposed functions. So `syscall` routes each number that
//! matters to this library's function for it, and passes all other numbers to the kernel.
//!
//! Each helper handles one group of system calls, and returns `None` for a call that it leaves to
//! the next helper, and finally to the kernel. An arm such as `broker::prepare()?` only takes note
//! of the call: the function always returns `None`. The letters `a` to `f` are the call's six
//! arguments, and a parameter `kernel` makes the real system call with given arguments.

use libc::{c_int, c_long, timer_t};

use crate::descriptors::close;
use crate::files::disk::{Disk, StoredFile};
use crate::files::{open, stat, syncs, truncate, writes};
use crate::limits::{cluster_file, host_guard};
use crate::locking::{futex, locks};
use crate::processes::exec::with_child_env;
use crate::processes::not_preloaded::check_program;
use crate::processes::{broker, exec, hostname, signals, threads};
use crate::randomness::random;
use crate::support::errno::{fail, result_of};
use crate::support::kernel::kernel;
use crate::time::clock::Clock;
use crate::time::{clock_gettime, cpu_time};
use crate::timers::{alarm, posix_timers, timerfd};
use crate::waits::{epoll, poll, rare_waits, select, sigtimedwait, sleep};

/// Calls an interposed function with the raw arguments of a system call, and casts its result to
/// the `c_long` that `syscall` returns.
macro_rules! call {
    ($module:ident::$function:ident($($argument:expr),*)) => {
        $module::$function($($argument as _),*) as c_long
    };
}

/// Replaces the C library's variadic `syscall`.
///
/// The declaration has all six arguments that a system call can have. Callers may pass fewer,
/// because the ABI puts the first seven integers in the same places whatever their number is.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C-unwind" fn syscall(
    number: c_long,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> c_long {
    // SAFETY: the closure gets the program's arguments for this system call, in which a helper may
    // have replaced a value by another valid value.
    let kernel = |arguments| unsafe { kernel(number, arguments) };
    let arguments = [a, b, c, d, e, f];
    // SAFETY: the program's arguments are valid for the system call `number`, as each helper
    // requires.
    let result = unsafe {
        futex::call(number, arguments)
            .or_else(|| host_guard::refuse_system_call(number, arguments).map(c_long::from))
            .or_else(|| process_call(number, arguments, kernel))
            .or_else(|| posix_timer_call(number, arguments, kernel))
            .or_else(|| time_call(number, arguments))
            .or_else(|| descriptor_call(number, arguments, kernel))
            .or_else(|| stat_call(number, arguments, kernel))
            .or_else(|| disk_call(number, arguments))
    };
    result.unwrap_or_else(|| kernel(arguments))
}

/// Handles the system calls that start, change, signal or describe a process.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
unsafe fn process_call(
    number: c_long,
    arguments: [usize; 6],
    kernel: impl Fn([usize; 6]) -> c_long,
) -> Option<c_long> {
    let [a, b, c, d, e, f] = arguments;
    // SAFETY: in each arm, `number` fixes the types of the arguments, which the caller guarantees
    // to be valid for that system call.
    Some(unsafe {
        match number {
            libc::SYS_execve => call!(exec::execve(a, b, c)),
            libc::SYS_execveat => {
                check_program(a as c_int, b as *const _);
                let start =
                    |envp| posix_timers::during_exec(|| kernel([a, b, c, envp as usize, e, f]));
                with_child_env(d as *const _, start).unwrap_or_else(|| fail(libc::ENOMEM).into())
            }
            // This is a fork. Which of the two arguments has the flags depends on the CPU, and the
            // other is a null stack.
            libc::SYS_clone if (a | b) & libc::CLONE_VM as usize == 0 => {
                threads::fork_with(|| kernel(arguments))
            }
            libc::SYS_kill
            | libc::SYS_tkill
            | libc::SYS_tgkill
            | libc::SYS_rt_sigqueueinfo
            | libc::SYS_rt_tgsigqueueinfo
            | libc::SYS_pidfd_send_signal => signals::announce(true)?,
            libc::SYS_signalfd4 => crate::scheduling::poller::expect_signalfd()?,
            libc::SYS_sched_yield => call!(locks::sched_yield()),
            libc::SYS_getrusage => call!(cpu_time::getrusage(a, b)),
            libc::SYS_chroot
            | libc::SYS_pivot_root
            | libc::SYS_setns
            | libc::SYS_setuid
            | libc::SYS_setreuid
            | libc::SYS_setresuid
            | libc::SYS_setfsuid => broker::prepare()?.into(),
            libc::SYS_seccomp => cluster_file::before_filter()?.into(),
            libc::SYS_prctl if a as c_int == libc::PR_SET_SECCOMP => {
                cluster_file::before_filter()?.into()
            }
            libc::SYS_uname => call!(hostname::uname(a)),
            libc::SYS_getrandom => call!(random::after_getrandom(a, kernel(arguments))),
            _ => return None,
        }
    })
}

/// Handles the system calls for POSIX timers, which take the kernel's timer id and not the C
/// library's `timer_t`.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
unsafe fn posix_timer_call(
    number: c_long,
    arguments: [usize; 6],
    kernel: impl Fn([usize; 6]) -> c_long,
) -> Option<c_long> {
    let [a, b, c, d, e, f] = arguments;
    let id = |id: u32| id as usize as timer_t;
    // SAFETY: in each arm, `number` fixes the types of the arguments, which the caller guarantees
    // to be valid for that system call.
    unsafe {
        match number {
            libc::SYS_timer_create => {
                let result = kernel(arguments);
                if result == 0 {
                    posix_timers::created(a as _, b as _, id(*(c as *const u32)));
                }
                Some(result)
            }
            libc::SYS_timer_settime => {
                let set = |moved: &_| {
                    kernel([a, b, std::ptr::from_ref(moved) as usize, d, e, f]) as c_int
                };
                posix_timers::set(id(a as u32), b as _, c as _, d as _, set).map(c_long::from)
            }
            libc::SYS_timer_gettime => posix_timers::get(id(a as u32), b as _).map(c_long::from),
            libc::SYS_timer_getoverrun => posix_timers::overrun(id(a as u32)).map(c_long::from),
            libc::SYS_timer_delete => {
                posix_timers::delete(id(a as u32));
                None
            }
            _ => None,
        }
    }
}

/// Handles the system calls that read a file's times.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
unsafe fn stat_call(
    number: c_long,
    arguments @ [_, b, c, _, e, _]: [usize; 6],
    kernel: impl Fn([usize; 6]) -> c_long,
) -> Option<c_long> {
    // SAFETY: in each arm, `number` fixes the argument to which the kernel writes on success.
    Some(unsafe {
        match number {
            libc::SYS_fstat => call!(stat::after_stat(kernel(arguments), b)),
            libc::SYS_newfstatat => call!(stat::after_stat(kernel(arguments), c)),
            libc::SYS_statx => call!(stat::after_statx(kernel(arguments), e)),
            _ => return None,
        }
    })
}

/// Handles the system calls that close or replace descriptors.
fn descriptor_call(
    number: c_long,
    [a, b, c, ..]: [usize; 6],
    kernel: impl Fn([usize; 6]) -> c_long,
) -> Option<c_long> {
    let result = match number {
        libc::SYS_close => close::closing(a as _),
        libc::SYS_close_range => close::closing_range(a as _, b as _, c as _, |rest| {
            kernel([rest as usize, b, c, 0, 0, 0]) as c_int
        }),
        libc::SYS_dup3 => close::replacing(a as _, b as _),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_dup2 => close::replacing(a as _, b as _),
        _ => None,
    };
    result.map(c_long::from)
}

/// Handles the system calls that write or sync files, while the simulator tracks the node's disk.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
unsafe fn disk_call(number: c_long, arguments: [usize; 6]) -> Option<c_long> {
    let [a, b, c, d, _, f] = arguments;
    let may_write = |flags: usize| {
        flags as c_int & libc::O_ACCMODE != libc::O_RDONLY && Disk::current().is_some()
    };
    let is_stored = || StoredFile::of(a as c_int).is_some();
    // SAFETY: in each arm, `number` fixes the types of the arguments, which the caller guarantees
    // to be valid for that system call.
    Some(unsafe {
        match number {
            libc::SYS_write if is_stored() => call!(writes::write(a, b, c)),
            libc::SYS_pwrite64 if is_stored() => call!(writes::pwrite(a, b, c, d)),
            libc::SYS_writev if is_stored() => call!(writes::writev(a, b, c)),
            libc::SYS_pwritev if is_stored() => call!(writes::pwritev(a, b, c, d)),
            libc::SYS_pwritev2 if is_stored() => call!(writes::pwritev2(a, b, c, d, f)),
            libc::SYS_ftruncate if is_stored() => call!(truncate::ftruncate(a, b)),
            libc::SYS_fallocate if is_stored() => call!(truncate::fallocate(a, b, c, d)),
            libc::SYS_truncate if Disk::current().is_some() => call!(truncate::truncate(a, b)),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_open if may_write(b) => call!(open::open(a, b, c)),
            libc::SYS_openat if may_write(c) => call!(open::openat(a, b, c, d)),
            libc::SYS_openat2 if Disk::current().is_some() => {
                let flags = *(c as *const u64).as_ref()? as c_int;
                open::before_opening(a as _, b as _, flags);
                open::after_opening(kernel(number, arguments) as c_int, flags).into()
            }
            libc::SYS_io_submit if Disk::current().is_some() => {
                let taken = kernel(number, arguments);
                syncs::after_submitting(c as _, taken.max(0) as usize);
                taken
            }
            libc::SYS_fsync if is_stored() => call!(syncs::fsync(a)),
            libc::SYS_fdatasync if is_stored() => call!(syncs::fdatasync(a)),
            libc::SYS_syncfs if is_stored() => call!(syncs::syncfs(a)),
            libc::SYS_msync if Disk::current().is_some() => call!(syncs::msync(a, b, c)),
            libc::SYS_sync if Disk::current().is_some() => {
                syncs::sync();
                0
            }
            // The library cannot see syncs through io_uring, and programs are prepared for a kernel
            // without io_uring.
            libc::SYS_io_uring_setup if Disk::current()?.loses_writes() => {
                fail(libc::ENOSYS).into()
            }
            _ => return None,
        }
    })
}

/// Handles the system calls that read a clock, wait, or use an alarm or a timerfd.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
unsafe fn time_call(number: c_long, [a, b, c, d, e, f]: [usize; 6]) -> Option<c_long> {
    // In real time the kernel gets the call, because the C library may be too old to have the
    // function.
    macro_rules! virtual_call {
        ($($call:tt)*) => {{
            Clock::current()?;
            call!($($call)*)
        }};
    }
    // SAFETY: in each arm, `number` fixes the types of the arguments, which the caller guarantees
    // to be valid for that system call.
    Some(unsafe {
        match number {
            libc::SYS_clock_gettime => virtual_call!(clock_gettime::clock_gettime(a, b)),
            libc::SYS_gettimeofday => virtual_call!(clock_gettime::gettimeofday(a, b)),
            libc::SYS_times => virtual_call!(clock_gettime::times(a)),
            libc::SYS_sysinfo => virtual_call!(clock_gettime::sysinfo(a)),
            libc::SYS_adjtimex => virtual_call!(clock_gettime::adjtimex(a)),
            libc::SYS_clock_adjtime => virtual_call!(clock_gettime::clock_adjtime(a, b)),
            libc::SYS_nanosleep => virtual_call!(sleep::nanosleep(a, b)),
            libc::SYS_clock_nanosleep => {
                result_of(virtual_call!(sleep::clock_nanosleep(a, b, c, d)) as c_int).into()
            }
            libc::SYS_ppoll => virtual_call!(poll::ppoll(a, b, c, d)),
            libc::SYS_pselect6 => {
                // The last argument points to a pair: the address of the mask, and its size.
                let mask = (f as *const usize).as_ref().map_or(0, |mask| *mask);
                virtual_call!(select::pselect(a, b, c, d, e, mask))
            }
            libc::SYS_epoll_pwait => virtual_call!(epoll::epoll_pwait(a, b, c, d, e)),
            libc::SYS_epoll_pwait2 if d != 0 => virtual_call!(epoll::epoll_pwait2(a, b, c, d, e)),
            libc::SYS_rt_sigtimedwait if c != 0 => {
                virtual_call!(sigtimedwait::sigtimedwait(a, b, c))
            }
            libc::SYS_mq_timedreceive => virtual_call!(rare_waits::mq_timedreceive(a, b, c, d, e)),
            libc::SYS_mq_timedsend => virtual_call!(rare_waits::mq_timedsend(a, b, c, d, e)),
            #[cfg(not(any(target_arch = "powerpc64", target_arch = "s390x")))]
            libc::SYS_semtimedop => virtual_call!(rare_waits::semtimedop(a, b, c, d)),
            libc::SYS_setitimer => virtual_call!(alarm::setitimer(a, b, c)),
            libc::SYS_getitimer => virtual_call!(alarm::getitimer(a, b)),
            libc::SYS_timerfd_create => virtual_call!(timerfd::timerfd_create(a, b)),
            libc::SYS_timerfd_settime => virtual_call!(timerfd::timerfd_settime(a, b, c, d)),
            libc::SYS_timerfd_gettime => virtual_call!(timerfd::timerfd_gettime(a, b)),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_time => virtual_call!(clock_gettime::time(a)),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_alarm => virtual_call!(alarm::alarm(a)),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_poll => virtual_call!(poll::poll(a, b, c)),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_select => virtual_call!(select::select(a, b, c, d, e)),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_epoll_wait => virtual_call!(epoll::epoll_wait(a, b, c, d)),
            _ => return None,
        }
    })
}
