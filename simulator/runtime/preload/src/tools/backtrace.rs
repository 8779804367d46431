//! Makes a crashing process write its backtrace, and then die as it would have died without this
//! library.
//!
//! The backtrace goes to the file that the variable [`BACKTRACE`] names, or else to the process's
//! [`BacktraceFile`]. The signal handler only stands in for the default action: a program that asks
//! sees `SIG_DFL`, and the program's own handlers replace this handler. Sanitizers and debuggers
//! make better backtraces, so crash signals get no handler under them.
//!
//! In a process that reports its own failures, the handler also stands in for the default action of
//! SIGPIPE. That death is no crash, and is reported like an exit with an error.

use std::cell::Cell;
use std::ffi::{CStr, c_int, c_void};
use std::io::Write as _;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use libc::{sighandler_t, siginfo_t};
use quorate_preload_protocol::programs::{BACKTRACE, BacktraceFile, DEBUG_SOCKET};

use crate::limits::crashes::{self, CRASH_SIGNALS};
use crate::limits::exits;
use crate::processes::environment::{any_run_dir, node, variable};
use crate::processes::signals::{kernel_action, sigaction};
use crate::scheduling::turns;
use crate::sockets::node_socket::open_in_cluster;
use crate::support::kernel::direct;
use crate::support::text::Text;
use crate::tools::sanitizers::find_death_callback_setter;

const MAX_FRAMES: usize = 48;

static IS_ENABLED: AtomicBool = AtomicBool::new(false);
static REPORTS_SIGPIPE: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// The signal for which this thread is writing a backtrace, or 0.
    static CRASH: Cell<c_int> = const { Cell::new(0) };
    /// Whether this thread has given a crash signal its default action again, as a program's
    /// handler does before it raises the signal once more. The backtrace then skips that handler's
    /// frames.
    static HAS_RESET: Cell<bool> = const { Cell::new(false) };
}

unsafe extern "C" {
    fn _Unwind_Backtrace(
        visit: extern "C" fn(*mut c_void, *mut c_void) -> c_int,
        argument: *mut c_void,
    ) -> c_int;
    fn _Unwind_GetIPInfo(context: *mut c_void, is_interrupted: *mut c_int) -> usize;
}

#[used]
#[unsafe(link_section = ".init_array")]
static START: extern "C" fn() = start;

/// Runs when the library is loaded, and installs the crash handler if backtraces are wanted.
extern "C" fn start() {
    let is_wanted = variable(BACKTRACE).is_some() || exits::is_unsupervised();
    if !is_wanted || variable(DEBUG_SOCKET).is_some() {
        return;
    }
    // ThreadSanitizer would keep the handler from restoring the default action.
    // SAFETY: the name is a NUL-terminated string.
    let has_tsan = !unsafe { libc::dlsym(libc::RTLD_DEFAULT, c"__tsan_init".as_ptr()) }.is_null();
    REPORTS_SIGPIPE.store(variable(BACKTRACE).is_none() && !has_tsan, Relaxed);
    after_reset(libc::SIGPIPE);
    if find_death_callback_setter().is_null() {
        IS_ENABLED.store(true, Relaxed);
        CRASH_SIGNALS.into_iter().for_each(watch);
    }
}

/// Returns the address of the crash handler. The interposed `sigaction` and `signal` recognize the
/// handler by it, and show `SIG_DFL` to the program instead.
pub(crate) fn handler() -> sighandler_t {
    on_crash as unsafe extern "C" fn(_, _, _) as sighandler_t
}

/// Installs the crash handler again after the program has given a signal its default action.
pub(crate) fn after_reset(number: c_int) {
    if CRASH_SIGNALS.contains(&number) && IS_ENABLED.load(Relaxed) {
        HAS_RESET.set(true);
        watch(number);
    } else if number == libc::SIGPIPE && REPORTS_SIGPIPE.load(Relaxed) {
        watch(number);
    }
}

/// Installs the crash handler for a signal if the signal has its default action.
fn watch(number: c_int) {
    if kernel_action(number).sa_sigaction == libc::SIG_DFL {
        install(number, handler());
    }
}

/// Gives the kernel a handler for a signal. While the handler runs, all signals but SIGSEGV are
/// blocked.
fn install(number: c_int, handler: sighandler_t) {
    // SAFETY: all zeros is a valid `sigaction`, and the handler is `SIG_DFL` or has the three
    // parameters that `SA_SIGINFO` requires.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = handler;
        action.sa_flags = libc::SA_SIGINFO;
        libc::sigfillset(&mut action.sa_mask);
        libc::sigdelset(&mut action.sa_mask, libc::SIGSEGV);
        sigaction::original().map(|original| original(number, &action, null_mut()));
    }
}

/// The crash handler: reports the crash, writes the backtrace, and raises the signal again with its
/// default action.
unsafe extern "C" fn on_crash(number: c_int, info: *mut siginfo_t, context: *mut c_void) {
    let first = CRASH.replace(number);
    // SAFETY: the kernel passes a valid `info` and `context`, and the only other pointer is to the
    // local `only_first`.
    unsafe {
        if first != 0 {
            // The unwinder has faulted on a damaged stack. The first signal still decides the exit
            // status.
            install(first, libc::SIG_DFL);
            let only_first = 1_u64 << (first - 1);
            direct!(SYS_rt_sigprocmask(
                libc::SIG_UNBLOCK,
                &raw const only_first,
                0,
                size_of::<u64>()
            ));
            libc::raise(first);
        }
        // If the unwinder faults, this handler must run again, and not one of the program's.
        install(libc::SIGSEGV, handler());
        if number == libc::SIGPIPE {
            // A child of vfork(2) shares this variable with its parent.
            CRASH.set(0);
            exits::report_exit_status(128 + number);
        } else {
            crashes::report_own_crash(&*info);
            turns::unscheduled(|| write_from_caller(&*info, context));
        }
        // The signal arrives when this handler returns, so the core dump shows the instruction that
        // has crashed.
        install(number, libc::SIG_DFL);
        let process = libc::getpid();
        let thread = direct!(SYS_gettid(0));
        direct!(SYS_rt_tgsigqueueinfo(process, thread, number, info));
    }
}

/// Writes the backtrace of a crash. After a call through an invalid pointer the unwinder can only
/// begin at the caller, so the saved registers are changed for the duration of the walk.
///
/// # Safety
///
/// `context` must be the context that the kernel has passed to a signal handler.
#[cfg(target_arch = "x86_64")]
unsafe fn write_from_caller(info: &siginfo_t, context: *mut c_void) {
    const IP: usize = libc::REG_RIP as usize;
    const SP: usize = libc::REG_RSP as usize;
    // SAFETY: `context` is a valid `ucontext_t`. If the faulting address is the instruction
    // pointer, a call has just left its return address at the top of the stack.
    unsafe {
        let registers = &raw mut (*context.cast::<libc::ucontext_t>()).uc_mcontext.gregs;
        let saved = *registers;
        if info.si_signo == libc::SIGSEGV && info.si_addr() as i64 == saved[IP] {
            (*registers)[IP] = *(saved[SP] as *const i64) - 1;
            (*registers)[SP] += 8;
        }
        write();
        *registers = saved;
    }
}

#[cfg(not(target_arch = "x86_64"))]
unsafe fn write_from_caller(_: &siginfo_t, _: *mut c_void) {
    write();
}

/// The state of the walk over the stack frames of a crashed thread.
struct Walk {
    file: c_int,
    /// The number of frames that have been written.
    frames: usize,
    /// The code address of the current frame.
    address: u64,
}

/// Writes the calling thread's backtrace to the backtrace file.
fn write() {
    let Some(file) = open_file() else {
        return;
    };
    let mut walk = Walk {
        file,
        frames: 0,
        address: 0,
    };
    // SAFETY: `visit_frame` casts its argument back to a `Walk`, and `walk` outlives the call.
    unsafe { _Unwind_Backtrace(visit_frame, (&raw mut walk).cast()) };
}

/// Opens the file for this process's backtrace. Returns `None` if nobody would read the backtrace.
fn open_file() -> Option<c_int> {
    let flags = libc::O_WRONLY | libc::O_CREAT | libc::O_APPEND | libc::O_CLOEXEC;
    if let Some(path) = variable(BACKTRACE) {
        // SAFETY: `path` is a NUL-terminated string.
        return Some(unsafe { direct!(SYS_openat(libc::AT_FDCWD, path.as_ptr(), flags, 0o600)) });
    }
    if !exits::are_reported() {
        return None;
    }
    let file = BacktraceFile {
        node: node(),
        process: std::process::id(),
    };
    let name = Text::new(format_args!("{file}"));
    Some(open_in_cluster(any_run_dir()?, name.as_str(), flags))
}

/// Writes one frame of the backtrace, as a callback of the unwinder. Skips the frames of the crash
/// handler itself.
extern "C" fn visit_frame(context: *mut c_void, walk: *mut c_void) -> c_int {
    const CONTINUE: c_int = 0;
    const STOP: c_int = 4;
    let mut is_interrupted = 0;
    // SAFETY: the unwinder passes a valid context, and the pointer to the `Walk` in `write`.
    unsafe {
        let walk = &mut *walk.cast::<Walk>();
        let address = _Unwind_GetIPInfo(context, &mut is_interrupted) as u64;
        if is_interrupted != 0 && (walk.frames == 0 || HAS_RESET.get()) {
            // If the program's own handler has raised the signal again, the crash is in the frame
            // that this handler interrupted. So begin the file anew.
            direct!(SYS_ftruncate(walk.file, 0));
        } else if walk.frames == 0 {
            // This frame belongs to the crash handler.
            return CONTINUE;
        }
        // A return address is one instruction past the call.
        walk.address = address.wrapping_sub((is_interrupted == 0).into());
        walk.frames += 1;
        libc::dl_iterate_phdr(Some(write_if_inside), (&raw mut *walk).cast());
        if walk.frames < MAX_FRAMES {
            CONTINUE
        } else {
            STOP
        }
    }
}

/// Writes the current frame of the `Walk` at `walk`, as an address within `object` and the path of
/// `object`, if that program or library contains the frame's code. Returns 1 then, which stops
/// `dl_iterate_phdr`.
unsafe extern "C" fn write_if_inside(
    object: *mut libc::dl_phdr_info,
    _: usize,
    walk: *mut c_void,
) -> c_int {
    let mut number = [0; 17];
    let mut program = [0_u8; 1024];
    // SAFETY: the dynamic linker passes a valid description of a loaded object, and the pointer to
    // the `Walk` in `write`. The other buffers are local.
    unsafe {
        let object = &*object;
        let walk = &*walk.cast::<Walk>();
        let address = walk.address.wrapping_sub(object.dlpi_addr);
        let segments = std::slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into());
        let mut loaded = segments.iter().filter(|it| it.p_type == libc::PT_LOAD);
        if !loaded.any(|segment| address.wrapping_sub(segment.p_vaddr) < segment.p_memsz) {
            return 0;
        }
        let mut path = CStr::from_ptr(object.dlpi_name).to_bytes();
        // The dynamic linker has no name for the program itself.
        if path.is_empty() {
            let length = libc::readlink(
                c"/proc/self/exe".as_ptr(),
                program.as_mut_ptr().cast(),
                program.len(),
            );
            path = program.get(..length as usize).unwrap_or_default();
        }
        // The text has exactly the size of the buffer.
        let _ = write!(&mut number[..], "{address:016x} ");
        for part in [&number[..], path, b"\n"] {
            direct!(SYS_write(walk.file, part.as_ptr(), part.len()));
        }
    }
    1
}
