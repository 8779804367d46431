//! The C ABI of libquorate: simulated clusters for tests written in C.
//!
//! The C ABI is stable. The Rust interface is internal to Quorate: any release may change it.
//!
//! A cluster is a separate process. Every call makes its own connection ([`quorate_control_protocol::Client`]), so
//! no locks are required, and forked children can use the clusters of their parent. Rust programs use
//! `quorate-control` or `quorate-sim` instead.
#![deny(missing_docs)]
#![allow(non_camel_case_types, reason = "the names are those of the C API")]

pub mod calls;
mod command;
mod error;
pub mod query;
mod redirect;
mod registry;
pub mod start;
pub mod types;
mod waiting;

/// The dynamic linker calls this function when it loads a shared library of this crate.
#[unsafe(no_mangle)]
extern "C" fn quorate_library_loaded() {
    quorate_ffi::silence_panics();
}
