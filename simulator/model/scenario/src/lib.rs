//! What can be said about a cluster: operations, scenarios, the event log and control messages. Nothing here runs one.
//!
//! Internal to Quorate, except [`Scenario::parse`], [`Scenario::load`] and the [messages](message): any release may change
//! the rest.
//!
//! Scenarios are written in TOML. quorate-scenario(5) describes all keys.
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
#![forbid(unsafe_code)]

pub mod api;
mod check;
pub mod client_event;
mod condition;
mod coverage;
mod repairs;
mod omit_defaults;
mod disk_and_date;
mod error;
mod event_expectation;
mod expectation;
mod failure;
pub mod fault;
pub mod find_files;
mod network_faults;
mod libraries;
pub mod log;
pub mod message;
mod node_names;
mod nodes;
mod observations;
mod operation;
mod program;
mod quorum_device;
mod toml_schema;
mod scenario;
pub mod search_path;
mod daemon_state;
mod time;
mod trigger;
mod validate;
mod toml_values;
mod verdict;

pub use check::{Check, Place};
pub use condition::{
    COMMAND_TIMEOUT, CheckCommand, CommandResult, Condition, ConditionKind, RETRY_INTERVAL,
    is_empty_command,
};
pub use coverage::{Counts, Coverage};
pub use repairs::Damage;
pub use disk_and_date::{ClockStep, DiskError, Errno, Losses, Offset};
pub use error::{ScenarioError, ScenarioErrorKind};
pub use event_expectation::{EventExpectation, EventKey, EventWindow, ExpectedEvent};
pub use expectation::{Expectation, text as expected_text};
pub use failure::{Failure, Misuse, ProgramEnd};
pub use network_faults::{Cut, Link, PacketLoss};
pub use quorum_device::{Device, DeviceAction, Heuristics};
pub use libraries::{Libraries, OriginalUses, Vendor};
pub use node_names::{NodeNameError, NodeNames};
pub use nodes::{KNET_BACKOFF, Nodes, SimulatedOnly};
pub use observations::{Behaviour, Observations, Point, PointKind};
pub use operation::*;
pub use program::*;
pub use quorate_engine::NodeId;
pub use toml_schema::STEP_KEYS;
pub use scenario::*;
pub use daemon_state::DaemonState;
pub use time::parse as parse_time;
pub use trigger::{ClusterEvent, EVENT_TIMEOUT, EventTrigger, Since, Trigger};
pub use validate::{Situation, add_compat};
pub use verdict::{FailedProgram, Timeliness, Verdict};
