//! The loop that runs a scenario on simulated or real nodes, under `quorate run`, `search`, `serve` and `TestCluster`.
//!
//! Internal to Quorate, except [`DriverError`]: any release may change the rest.
//!
//! [`EventLoop`] has the loop. It asks the scheduler of `quorate-schedule` what happens next, and has the [`Driver`] do that
//! to the nodes of a [`Backend`]. Its caller brings the [`Programs`].
#![forbid(unsafe_code)]

mod attached;
mod backend;
mod connector;
mod control_server;
mod driver;
mod error;
mod event_loop;
mod hardware_faults;
mod limits;
mod log;
mod node_programs;
mod run_state;
mod settle;
mod standstill;
mod test_process;

pub use backend::{Backend, Real, Simulated};
pub use connector::start_connector;
pub use driver::Driver;
pub use error::DriverError;
pub use event_loop::{EventLoop, Programs, Stop};
pub use log::EventLog;
pub use node_programs::NodeProgram;
pub use standstill::Standstill;
