//! libcpg; the source of `corosync/cpg.h`.

mod calls;
mod iterations;
mod loans;
mod multicast;
mod replacement;
mod service;
mod types;

pub use calls::*;
pub use iterations::*;
pub use multicast::*;
pub use types::*;
