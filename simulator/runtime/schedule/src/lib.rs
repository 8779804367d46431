//! Decides which program of a test cluster continues, and when virtual time advances. This crate
//! does not depend on the model of corosync. It knows only that each node has a date, a disk and a
//! delay for its events.
//!
//! The crate is internal to Quorate: any release may change everything except [`Pace`].
//!
//! [`Scheduler`] makes the decisions. It sees the programs through [`Threads`]: the clock that they
//! read, their waits and timers, and whether they are blocked. `simulator/runtime/README.md`
//! explains how that works.
//!
//! The modules have these jobs:
//!
//! ```text
//! scheduler, agenda      decide what happens next, from what the event loop says is due
//! outputs                orders and delays the daemons' replies and events by the seed
//! threads                is the scheduler's view of programs, which linux_threads implements
//! block_detector         finds out from /proc whether all threads are blocked
//! virtual_clock, page    take the preload library's messages, and publish the time
//! waits, turns           queue the waiting threads, and draw the delay of each from the seed
//! timers, kernel_timers  run timers in virtual time, and find those that the kernel runs
//! disk, node_hardware    simulate power cuts, disk errors and jumps of a node's date
//! findings, notices      tell the user what programs do, and why they take real time
//! ```
#![deny(unsafe_code)]

mod agenda;
mod block_detector;
mod broker;
mod chosen_threads;
mod descriptors;
mod dirty_set;
pub mod disk;
mod file_times;
mod findings;
mod ids;
mod kernel_timers;
mod linux_threads;
mod lone_check;
mod node_hardware;
mod notices;
mod outputs;
mod page;
pub mod process;
mod scheduler;
mod sys;
mod thread_state;
mod threads;
mod timed_calls;
mod timers;
mod turns;
mod virtual_clock;
mod waits;

pub use agenda::{Agenda, Next, Pace, StepDue, TimeRequest};
pub use chosen_threads::{ChosenThreads, goes_on_by_itself, read_of_threads};
pub use findings::{Activity, ActivityKind, Findings};
pub use linux_threads::LinuxThreads;
pub use node_hardware::NodeHardware;
pub use notices::{Notices, WallClockNotice};
pub use outputs::{Output, Release};
pub use page::start_date;
pub use scheduler::{FIRST_POLL, POLL, ProgramsState, Scheduler};
pub use sys::tcp_packets;
pub use threads::{Deadlines, Examined, Influence, Processes, Threads, WallClockProgram};
pub use turns::{Origin, Seeded};
