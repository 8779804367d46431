//! A malicious daemon: with systematic and random protocol violations, the client's functions return
//! errors in time and leak nothing.
//!
//! The tests call every function of the sessions with votequorum, quorum, cmap and cpg, over mapped
//! rings, rings reached by system calls, and sockets. Each call must return a documented error, or
//! succeed where the fault has no effect. Descriptors, mappings, threads and memory are counted
//! before and after.
//!
//! The daemon counts the violations, so that no test passes without them.

mod floods;
mod handshake;
mod leak_check;
mod messages;
mod rewritten;
mod sessions;
mod truncated;

use quorate_testkit::Suite;
use std::process::ExitCode;

fn main() -> ExitCode {
    Suite::with_processes().run()
}
