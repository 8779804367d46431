//! libquorate, the C library with which tests start and control simulated clusters.
//!
//! The C ABI is stable. The Rust interface is internal to Quorate: any release may change it. Rust
//! programs use `quorate-test` or `quorate-control` instead.
//!
//! Each cluster runs in a separate process, `quorate serve`. Every call makes its own connection to
//! that process (a [`quorate_control_protocol::Client`]). The library therefore needs no locks, and
//! a forked child can use the clusters of its parent.
//!
//! The public modules contain the exported items. Their doc comments become the header `quorate.h`.
//!
//! `start` starts and stops clusters, `calls` changes them, `query` reads their state, and `types`
//! declares the C types. Behind them, `command` spawns the server, `registry` maps pointers to
//! clusters, and `redirect` leads corosync's own libraries to a node. `resumable` and `waiting` let
//! a function wait safely, and `error` keeps the error messages.
#![deny(missing_docs)]
#![allow(non_camel_case_types, reason = "the names are those of the C API")]

pub mod calls;
mod command;
mod error;
pub mod query;
mod redirect;
mod registry;
mod resumable;
pub mod start;
pub mod types;
mod waiting;

/// Suppresses Rust's panic messages, which must not be written to a C program's descriptors. The
/// dynamic linker calls this function when it loads the shared library.
#[unsafe(no_mangle)]
extern "C" fn quorate_library_loaded() {
    quorate_ffi::silence_panics();
}
