//! Starts and identifies threads through pthreads, for a library that runs inside a C program.

use crate::error::Error;
use quorate_ffi::signal_mask;
use std::ffi::{CStr, c_void};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{FromRawFd, OwnedFd};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::ptr;
use std::time::{Duration, SystemTime};

/// Signals 32 and 33, with which glibc cancels a thread and changes the user id of all threads.
const GLIBC_SIGNALS: signal_mask::Mask = 0b11 << 31;

/// A thread's start routine, which `pthread_exit` or a cancellation may unwind.
type Main = extern "C-unwind" fn(*mut c_void) -> *mut c_void;

// Declared here because the libc crate's declaration takes no function that may unwind.
unsafe extern "C" {
    fn pthread_create(
        thread: *mut libc::pthread_t,
        attributes: *const libc::pthread_attr_t,
        main: Main,
        argument: *mut c_void,
    ) -> libc::c_int;
}

/// Creates a non-blocking close-on-exec eventfd with the value 0.
pub(crate) fn event_fd() -> Result<OwnedFd, Error> {
    // SAFETY: eventfd takes no pointers.
    let fd = unsafe { libc::eventfd(0, libc::EFD_CLOEXEC | libc::EFD_NONBLOCK) };
    if fd < 0 {
        return Err(Error::last_os("eventfd"));
    }
    // SAFETY: the descriptor is open and has no other owner.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}

/// Returns the calling thread's `pthread_self` as a number. No other running thread of the process
/// has the same number.
pub(crate) fn this_thread() -> usize {
    // SAFETY: pthread_self takes nothing and cannot fail.
    (unsafe { libc::pthread_self() }) as usize
}

/// Returns the kernel's id of the calling thread, as `gettid` would, but without a system call.
/// Returns 0 if the id is unknown.
pub(crate) fn kernel_id() -> u32 {
    // Linux numbers a thread's CPU clock with the inverted id of the thread, above three flags.
    const FLAG_BITS: u32 = 3;
    // If the call fails, this value stays and gives the id 0.
    let mut clock = !0;
    // SAFETY: the thread exists, and `clock` is writable.
    unsafe { libc::pthread_getcpuclockid(libc::pthread_self(), &mut clock) };
    !(clock >> FLAG_BITS) as u32
}

/// The signal mask of a new thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signals {
    /// The new thread inherits the calling thread's mask. This suits threads that run the program's
    /// code, which may start other programs.
    Inherited,
    /// The new thread blocks all signals, so that the kernel delivers them to the program's own
    /// threads.
    Blocked,
}

/// The name and the closure that [`Thread::start`] passes to a new thread.
struct Start {
    name: &'static CStr,
    code: Box<dyn FnOnce() + Send>,
}

/// A thread, which is detached when this value is dropped. Internal to Quorate.
///
/// `std::thread` is not used, because its threads register a destructor, and glibc aborts if it has
/// no memory for that.
#[derive(Debug)]
pub struct Thread(libc::pthread_t);

impl Thread {
    /// Starts a thread with `stack` bytes of stack.
    pub fn start(
        name: &'static CStr,
        stack: usize,
        signals: Signals,
        code: impl FnOnce() + Send + 'static,
    ) -> io::Result<Self> {
        let code = Box::new(code);
        let start = Box::into_raw(Box::new(Start { name, code }));
        // SAFETY: `run` takes over the box.
        let thread = unsafe { Self::start_raw(stack, signals, run, start.cast()) };
        if thread.is_err() {
            // SAFETY: no thread was started that could own the box.
            drop(unsafe { Box::from_raw(start) });
        }
        thread
    }

    /// Starts a thread directly in the function `main`, with `stack` bytes of stack. No Rust frame
    /// lies below `main`, so the program's code may end the thread by `pthread_exit` or
    /// cancellation.
    ///
    /// # Safety
    ///
    /// `argument` must be what `main` expects.
    pub unsafe fn start_raw(
        stack: usize,
        signals: Signals,
        main: Main,
        argument: *mut c_void,
    ) -> io::Result<Self> {
        // A new thread inherits the mask of its creator.
        let own_mask = match signals {
            Signals::Blocked => signal_mask::block(!GLIBC_SIGNALS),
            Signals::Inherited => None,
        };
        let mut attributes = MaybeUninit::uninit();
        let mut thread = 0;
        // SAFETY: the attributes are initialized before they are used, and destroyed.
        let error = unsafe {
            let attributes = attributes.as_mut_ptr();
            match libc::pthread_attr_init(attributes) {
                0 => {
                    libc::pthread_attr_setstacksize(attributes, stack);
                    let error = pthread_create(&mut thread, attributes, main, argument);
                    libc::pthread_attr_destroy(attributes);
                    error
                }
                error => error,
            }
        };
        if let Some(own_mask) = own_mask {
            signal_mask::replace(own_mask);
        }
        match error {
            0 => Ok(Self(thread)),
            error => Err(io::Error::from_raw_os_error(error)),
        }
    }

    /// Returns whether this is the calling thread.
    pub fn is_current(&self) -> bool {
        self.0 as usize == this_thread()
    }

    /// Waits until the thread has ended, and detaches it if that takes longer than `limit`.
    pub fn join(self, limit: Duration) {
        // `pthread_timedjoin_np` takes an absolute time of the wall clock.
        let end = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default() + limit;
        let end = libc::timespec {
            tv_sec: end.as_secs() as libc::time_t,
            tv_nsec: end.subsec_nanos().into(),
        };
        // SAFETY: the thread has been neither joined nor detached.
        if unsafe { libc::pthread_timedjoin_np(self.0, ptr::null_mut(), &end) } == 0 {
            // A thread that was joined must not be detached by `drop`.
            std::mem::forget(self);
        }
    }
}

impl Drop for Thread {
    fn drop(&mut self) {
        // SAFETY: the thread has been neither joined nor detached.
        unsafe { libc::pthread_detach(self.0) };
    }
}

/// Names a new thread and runs its closure. `start` is the boxed [`Start`].
extern "C-unwind" fn run(start: *mut c_void) -> *mut c_void {
    // SAFETY: `Thread::start` has passed the box to this thread.
    let Start { name, code } = *unsafe { Box::from_raw(start.cast::<Start>()) };
    // SAFETY: the name is NUL-terminated. On failure, the thread keeps its creator's name.
    unsafe { libc::prctl(libc::PR_SET_NAME, name.as_ptr()) };
    // A panic is not reported: the thread's function must handle it.
    let _ = catch_unwind(AssertUnwindSafe(code));
    ptr::null_mut()
}
