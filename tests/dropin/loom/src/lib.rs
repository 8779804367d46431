//! Concurrency models, checked by loom. loom runs each model in every order that the memory model permits
//! and finds data races, lost wake-ups and deadlocks.
//!
//! The models include the source files of the libraries; loom replaces their atomics and threads, and
//! `futex.rs` the kernel's futex. Build with `--cfg loom`.

#![cfg(loom)]
#![allow(dead_code, reason = "the models use part of what is read")]

#[path = "../../../../crates/ipc/src/atomic.rs"]
mod atomic;
#[path = "../../../../src/batch.rs"]
mod batch;
#[path = "../../../../crates/ipc/src/claims.rs"]
mod claims;
#[path = "../../../../crates/ipc/src/sys/copy.rs"]
mod copy;
mod futex;
#[path = "../../../../src/handles.rs"]
mod handles;
#[path = "../../../../crates/ipc/src/memory.rs"]
mod memory;
#[path = "../../../../src/per_process.rs"]
mod per_process;
mod raw;
#[path = "../../../../crates/ipc/src/sys/recv_buf.rs"]
mod recv_buf;
#[path = "../../../../crates/ipc/src/ring.rs"]
mod ring;
#[path = "../../../../crates/ipc/src/semaphore.rs"]
mod semaphore;
mod stubs;
#[path = "../../../../src/sync.rs"]
mod sync;

use stubs::{error, sys};
extern crate self as quorate_client;
pub use stubs::process;

#[cfg(test)]
mod batches;
#[cfg(test)]
mod library;
#[cfg(test)]
mod transport;
