//! `libquorate_preload.so`: connects programs to the simulated node of `QUORATE_RUN_DIR`, and makes them run
//! in the cluster's virtual time.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! * `connect` interposes `connect`, so that corosync's own C libraries find the simulated daemons.
//! * `exec` interposes the functions that start a program, so that it stays in the cluster.
//! * `clock_gettime` interposes the functions that read a clock.
//! * `poll`, `select`, `sleep`, `locks`, `futex` and others interpose the functions that wait; `wait` does that for all.
//! * `turns` lets one thread run at a time, with `threads` for new ones and `handlers` for signals.
//! * `cpu_time` interposes the CPU time and the load average.
//! * `alarm`, `timers` and `timerfd` interpose timers, which the simulation keeps.
//! * `syncs` and `writes` interpose the functions that change files, for the node's `disk`.
//! * `broker` interposes the functions after which a program cannot reach the cluster's directory.
//! * `hostname` and `random` interpose the host name and random numbers, if their variables are set.
//! * `tcp` interposes `socket`, so that no message is on its way while all programs are blocked.
//! * `rings` interposes `posix_fallocate`; `sanitizers` and `debugger` serve those tools.
//!
//! All functions are the C library's without the variable and in set-user-ID programs. Those for time also are if
//! the cluster runs in real time.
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

mod alarm;
mod argument_list;
mod broker;
mod busy_wait;
mod cleanup;
mod clock;
mod clock_gettime;
mod condvar;
mod connect;
mod connection;
mod cpu_time;
mod debugger;
mod descriptors;
mod disk;
mod environment;
mod epoll;
mod errno;
mod exec;
mod futex;
mod handlers;
mod hostname;
mod libqb;
mod locks;
mod node_socket;
mod not_preloaded;
mod objects;
mod open;
mod original;
mod overruns;
mod parking;
mod poll;
mod random;
mod random_stream;
mod rare_waits;
mod read;
mod rings;
mod sanitizers;
mod scratch;
mod select;
mod semaphores;
mod sigtimedwait;
mod sleep;
mod socket_timeouts;
mod static_tsan;
mod stdout;
mod syncs;
mod syscall;
mod tcp;
mod threads;
mod timer_requests;
mod timer_thread;
mod timerfd;
mod timers;
mod turns;
mod unannounced;
mod wait;
mod writes;
