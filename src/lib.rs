//! The C ABI of corosync's client libraries and libncssdk.
//!
//! The C ABI is stable. The Rust interface is internal to Quorate: any release may change it.
//!
//! This crate contains the exported functions, the C types and the table of handles. In the layers
//! below, only `quorate-ffi` (the panic and cancellation guard) and the system calls of
//! `quorate-ipc` use unsafe code. Rust programs use `quorate-client` and `quorate-ncs` instead.
//!
//! `cfg`, `cmap`, `cpg`, `quorum`, `votequorum` and `ncssdk` are one C library each. The other
//! modules are what these libraries share:
//!
//! * `corotypes` and `arguments` define the common C types, and `error` converts failures to C
//!   codes.
//! * `handles` maps the numbers by which a program names its connections to sessions. `session`
//!   defines a session: a connection to the daemon, with the program's callbacks.
//! * `guard` blocks signals and thread cancellation while a call works, and catches panics.
//! * `dispatch` delivers the daemon's events to callbacks, and `batch` speeds that up for a
//!   backlog.
//! * `environment` reads the `QUORATE_*` variables, `per_process` gives a forked child its own
//!   static variables, and `sync` lets a model checker replace the atomics.
#![deny(missing_docs)]
#![allow(
    non_camel_case_types,
    non_snake_case,
    reason = "the names are those of the C API"
)]

pub mod arguments;
mod batch;
pub mod cfg;
pub mod cmap;
pub mod corotypes;
pub mod cpg;
mod dispatch;
mod environment;
mod error;
mod guard;
mod handles;
pub mod ncssdk;
mod per_process;
pub mod quorum;
mod session;
mod sync;
pub mod votequorum;

/// Keeps panics from printing to the program's standard error. The dynamic linker calls this
/// function when it loads a library of the group `guarded` in `abi/libraries.txt`.
#[unsafe(no_mangle)]
extern "C" fn quorate_library_loaded() {
    quorate_ffi::silence_panics();
}

/// Runs `watch_forks`, which registers the handlers by which the library notices a `fork`. This
/// happens at load time, which also works in the static libraries. The program's first call would
/// be too late: a fork that another thread has already begun would skip handlers that are
/// registered during the call.
#[used]
#[unsafe(link_section = ".init_array")]
static WATCH_FORKS: extern "C" fn() = watch_forks;

extern "C" fn watch_forks() {
    quorate_client::process::watch_forks();
}
