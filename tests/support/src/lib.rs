//! Private corosync clusters in network namespaces, for tests.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! A [`Cluster`] runs the distribution's corosync. Each node has its own network, mount, pid, IPC and UTS
//! namespace, so that tests neither affect the host nor each other. A node's processes end with the test
//! process, because the first process of their pid namespace does.
//!
//! Namespaces and network are those of `quorate run --real`, from `quorate_machines`. The daemons are not under its
//! `RealCluster`, which replaces corosync.conf, connects an agent to each daemon and gives no program root's privileges:
//! tests write their own files, count connections and change users.
//!
//! Functions panic instead of returning errors, because their callers are tests.

mod config;

pub mod any_cluster;
pub mod bench;
pub mod check_files;
pub mod cluster;
pub mod command;
pub mod compare;
pub mod compile;
pub mod conf_files;
pub mod daemon;
pub mod engines;
pub mod host_program;
pub mod host_test;
pub mod hostile;
pub mod library;
pub mod namespace;
pub mod node;
pub mod probe;
pub mod process;
pub mod random;
pub mod requirements;
pub mod scratch;
pub mod setting;
mod shell;
pub mod suite;
pub mod vqsim;
pub mod wait;
pub mod watcher;

pub use cluster::{Builder, Cluster, SharedClusters, Transport};
pub use compile::CProgram;
pub use host_program::{Ended, ProgramOutcome};
pub use host_test::HostTest;
pub use library::{Library, Load};
pub use namespace::{NodeCommand, NodeSpace};
pub use nix::sys::signal::Signal;
pub use node::Node;
pub use probe::State;
pub use process::Process;
pub use quorate_testkit_macros::{test, test_table};
pub use random::Random;
pub use requirements::Requirements;
pub use scratch::Scratch;
pub use shell::Shell;
pub use suite::{Outcome, Suite};
pub use wait::{eventually, monotonic_nanoseconds, wait_until};
pub use watcher::Watcher;

/// Root of the source tree.
#[must_use]
pub fn source_root() -> std::path::PathBuf {
    let here = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors()
        .nth(2)
        .expect("the testkit lives in tests/support")
        .to_path_buf()
}
