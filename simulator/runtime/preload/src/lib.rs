//! `libquorate_preload.so`: connects programs to the simulated node of `QUORATE_RUN_DIR`, and makes them run
//! in the cluster's virtual time.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! The directories group the functions by what they intercept, and `syscall` leads calls by number to them. Only `scheduling`
//! and `support` serve all groups.
//!
//! All functions are the C library's without the variable and in set-user-ID programs. Those for time also are if
//! the cluster runs in real time. With `QUORATE_SCENARIO` in place of that variable, the library starts a
//! cluster: see `processes::own_cluster`.
//!
//! # Rules
//!
//! **Nothing allocates, locks or panics.** Signal handlers and forked children call these functions.
//!
//! **No destructors.** `pthread_cancel`, `longjmp` and exceptions may leave a wait, which Rust permits only for frames
//! without destructors. `cleanup` has handlers in their place.
//!
//! **The library's own descriptors go to the kernel directly.** ThreadSanitizer intercepts the C library's functions. It
//! would report races between threads that only the turns order, and allocate while its allocator reads the clock.
//!
//! **Wrappers behave as the originals**: they are cancellation points if those are, and keep `errno`
//! on success.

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
