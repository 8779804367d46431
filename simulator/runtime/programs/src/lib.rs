//! Starts, signals, examines and judges the programs in a test cluster.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! [`Setup::start`] creates the event loop and the [`Supervisor`] of the programs. With those two,
//! [`run()`] takes the programs through a scenario to a verdict, and [`serve()`] keeps them running
//! until the cluster is stopped. The executable has to pass the subcommands `launch` and `sweep` to
//! [`launch`] and [`sweep`].
//!
//! Each program runs under a *launcher*, a `quorate launch` process from which all processes of the
//! program descend.
//!
//! A scenario consists of *steps*, such as killing a node, and of properties, which must hold
//! always (`invariant`) or in the end (`progress` and `eventually`).
#![forbid(unsafe_code)]
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod debugger;
pub mod exec;
pub mod launch;
mod node_environments;
mod node_networks;
mod not_preloaded;
mod open_files;
mod output;
mod phase_files;
mod private_node;
pub mod real;
mod run;
mod serve;
mod setup;
mod shared_log;
pub mod signals;
mod stdout_relay;
mod supervisor;
pub mod sweep;
mod syslog;
mod tail;

pub use debugger::Debugging;
pub use node_environments::validate_keep;
pub use not_preloaded::NotPreloaded;
pub use output::{Console, MAX_SEARCH_OUTPUT, Mode as OutputMode, Stream};
pub use run::{RunOptions, run};
pub use serve::{ServeOptions, serve};
pub use setup::Setup;
pub use stdout_relay::Relay;
pub use supervisor::{Spec, Supervisor, specs};
pub use tail::Tail;
