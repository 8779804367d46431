//! Runs a scenario on simulated or real nodes, for `quorate run`, `quorate serve` and
//! `TestCluster`.
//!
//! Internal to Quorate, except [`DriverError`]: any release may change the rest.
//!
//! A [`Testbed`] owns the nodes and the state of the scenario. The [`EventLoop`] asks the scheduler
//! what happens next, and applies that to the testbed. The loop's caller manages the processes
//! through the trait [`Programs`], and finally gets the verdict from the [`judge`].
//!
//! These terms recur in the crate, beside those of the glossary:
//!
//! * A *step* is one entry of the scenario, such as killing a node. The *player* runs the steps.
//! * A *pass* is one iteration of the event loop.
//! * The *control clients* of a served cluster are the tests and the `quorate ctl` commands that
//!   control it.
#![forbid(unsafe_code)]

mod advance;
mod attached;
mod backend;
mod connector;
mod control_server;
mod error;
mod event_loop;
pub mod evidence;
pub mod findings;
mod hang_detector;
mod hardware_faults;
pub mod judge;
mod limits;
mod lockstep;
mod log;
mod node_processes;
mod node_programs;
mod own_network;
mod program_state;
mod ring_files;
mod run_state;
mod settle;
mod test_process;
mod testbed;

pub use backend::{Backend, Real, Simulated};
pub use connector::start_connector;
pub use error::DriverError;
pub use event_loop::{EventLoop, Programs, Stop};
pub use hang_detector::HangDetector;
pub use log::LogSink;
pub use node_programs::NodeProgram;
pub use testbed::Testbed;
