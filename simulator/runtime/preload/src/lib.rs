//! `libquorate_preload.so`: connects programs to the simulated node of `QUORATE_RUN_DIR`, and makes
//! them run in the cluster's virtual time.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! The programs under test are unmodified. So this library is loaded by `LD_PRELOAD`, and
//! *interposes* functions of the C library: it defines functions of the same names, which handle a
//! call themselves or pass it on to the *original*. The directories group these functions by topic,
//! and `syscall` routes the calls that programs make by number to them. `scheduling` and `support`
//! serve all groups.
//!
//! Outside a cluster, and in set-user-ID programs, every call goes to the original. If the cluster
//! runs in real time, so do the calls that concern time. On a real node `QUORATE_RUN_DIR` is empty,
//! so no connection is redirected, but the library still reports failures, and may replace the host
//! name and random numbers. With `QUORATE_SCENARIO` in place of `QUORATE_RUN_DIR`, the library
//! starts a cluster: see `processes::own_cluster`.
//!
//! # Terms
//!
//! With a *seeded schedule*, only one thread of all programs runs at a time: see
//! `scheduling::turns`. A thread *announces* a wait by sending its deadline to the simulator before
//! it blocks: see `scheduling::wait`. An interposed function whose body returns `None` leaves the
//! call to the original: see `support::interpose`.
//!
//! # Rules
//!
//! **Nothing allocates, locks or panics**, because signal handlers and forked children call these
//! functions. The few exceptions say so.
//!
//! **No frame has a destructor.** `pthread_cancel`, `longjmp` and exceptions may leave a wait,
//! which Rust permits only for frames without destructors. `support::cleanup` has handlers in their
//! place.
//!
//! **Clocks, waits and turns use the library's own descriptors by direct system calls.**
//! ThreadSanitizer intercepts the C library's functions. It would report races between threads that
//! only the turns order, and allocate while its allocator reads the clock.
//!
//! **An interposed function behaves like its original**: it is a cancellation point if the original
//! is, and leaves `errno` unchanged on success.

mod descriptors;
mod files;
mod limits;
mod locking;
mod processes;
mod randomness;
mod scheduling;
mod sockets;
mod support;
mod syscall;
mod time;
mod timers;
mod tools;
mod waits;
