//! The data types that all parts of the simulator share: operations on a cluster, scenarios, the
//! verdict of a run, the event log and the messages on the control socket. This crate parses and
//! validates them, but runs no cluster.
//!
//! Internal to Quorate, except [`Scenario::parse`], [`Scenario::load`] and the [messages](message):
//! any release may change the rest.
//!
//! A scenario is a TOML file that describes a cluster, what happens to it, and the expected
//! results. quorate-scenario(5) describes all keys.
//!
//! ```toml
//! [cluster]
//! nodes = 3
//!
//! [[step]]
//! pace = "idle"
//! partition = [[1], [2, 3]]
//!
//! [[step]]
//! pace = "idle"
//! expect = [
//!     { node = 1, quorate = false, members = [1] },
//!     { node = [2, 3], quorate = true, votes = 2 },
//! ]
//! ```
//!
//! `toml_schema.rs` deserializes such a file, and the module `validate` turns the result into a
//! [`Scenario`]. Each [`Step`] of a scenario can have an [`Operation`], which is applied to a
//! cluster through the trait [`Nodes`]. The result of a run is a [`Verdict`].
//!
//! A *run* is one execution of a scenario, and a *step* is one of its tables `[[step]]`. A
//! *program* is a client of corosync that is being tested.
#![forbid(unsafe_code)]

pub mod api;
mod check;
pub mod client_event;
mod condition;
mod coverage;
mod daemon_state;
mod disk_and_date;
mod error;
mod event_expectation;
mod expectation;
mod failure;
pub mod fault;
pub mod find_files;
mod libraries;
pub mod log;
pub mod message;
mod network_faults;
mod node_names;
mod nodes;
mod observations;
mod omit_defaults;
mod operation;
mod own_network;
mod program;
mod quorum_device;
mod repairs;
mod scenario;
mod time;
mod toml_schema;
mod toml_values;
mod trigger;
mod validate;
mod verdict;

pub use check::{Check, Place, Voids};
pub use condition::{
    COMMAND_TIMEOUT, CheckCommand, CommandResult, Condition, ConditionKind, RETRY_INTERVAL,
    is_empty_command,
};
pub use coverage::{Counts, Coverage};
pub use daemon_state::DaemonState;
pub use disk_and_date::{ClockStep, DiskError, Errno, Losses, Offset};
pub use error::{ScenarioError, ScenarioErrorKind};
pub use event_expectation::{EventExpectation, EventKey, EventWindow, ExpectedEvent};
pub use expectation::{Expectation, text as expected_text};
pub use failure::{Failure, Misuse, ProgramEnd};
pub use libraries::{CorosyncLibraryUsers, Libraries, Vendor};
pub use network_faults::{Cut, Link, PacketLoss};
pub use node_names::{NodeNameError, NodeNames};
pub use nodes::{KNET_BACKOFF, Nodes, NotApplied, SimulatedOnly};
pub use observations::{Behaviour, Observations, Point, PointKind, QuietTime};
pub use operation::*;
pub use own_network::OwnNetworkError;
pub use program::*;
pub use quorate_engine::NodeId;
pub use quorum_device::{Device, DeviceAction, Heuristics};
pub use repairs::OutstandingFaults;
pub use scenario::*;
pub use time::parse as parse_time;
pub use toml_schema::STEP_KEYS;
pub use trigger::{ClusterEvent, EVENT_TIMEOUT, EventTrigger, Since, Trigger};
pub use validate::{Situation, add_compat};
pub use verdict::{FailedProgram, Timeliness, Verdict};
