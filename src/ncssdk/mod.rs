//! libncssdk, the C ABI of Novell's cluster SDK; the source of `ncssdk.h`.
//!
//! Every declaration is marked \[DOC\] if it follows Novell's guide, and \[OURS\] if the guide
//! leaves it open.
//!
//! The SDK gives a program cluster-wide locks, and a callback for each *epoch*, a numbered
//! membership of the cluster. `quorate-ncs` implements both on corosync, and these modules wrap it:
//!
//! * `calls` has the C functions that register and lock, and `dispatch` those that run callbacks in
//!   the program's own event loop.
//! * `types`, `scalars` and `codes` have the C structures, typedefs and return codes.
//! * `session` holds the process's SDK state, and runs each call inside the guard.
//! * `callback_thread` is the library's thread that runs the callbacks by default.
//! * `program_threads` notices when the program's own threads have ended, by means of
//!   `thread_mark`, which runs a function at a thread's end.

#![allow(
    rustdoc::broken_intra_doc_links,
    reason = "[DOC] and [OURS] are words of the header, which shows no backslashes"
)]

mod callback_thread;
mod calls;
mod codes;
mod dispatch;
mod program_threads;
mod scalars;
mod session;
mod thread_mark;
mod types;

pub use calls::*;
pub use codes::*;
pub use dispatch::*;
pub use scalars::*;
pub use types::*;
