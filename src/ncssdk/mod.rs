//! libncssdk, the C ABI of Novell's cluster SDK; the source of `ncssdk.h`.
//!
//! Every declaration is marked \[DOC\] if it follows Novell's guide, \[OURS\] if the guide leaves
//! it open.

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
