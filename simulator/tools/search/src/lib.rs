//! Searches random histories of a cluster for one in which a program fails: the work of
//! `quorate search`.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! A history is the user's scenario with random *steps* added, such as node failures and their
//! repairs. A *run* executes one history, and yields a verdict. A failing history is *shrunk*, that
//! is, cut down to the steps that the failure needs, and is then printed or saved as a find. Later
//! searches run stored finds again, to see whether their bugs are fixed.
//!
//! [`Search::run`] is the place to start reading. This crate prints nothing: it tells an
//! [`Observer`] what happens.
//!
//! | module | job |
//! |---|---|
//! | [`base_scenario`], [`histories`] | generate and simplify histories, without running them |
//! | [`runner`] | runs one history, and returns its verdict |
//! | `failed_run` | pairs a history with a failed verdict |
//! | `explore` | runs many histories in parallel |
//! | `shrink_and_replay` | shrinks and replays a failure |
//! | `confirm` | tries a find on real daemons |
//! | `shortcuts` | makes the runs of shrinking cheaper |
//! | [`stored`] | decides what a stored find and the present command each contribute to a run |
//! | `retry` | runs a stored history with other seeds and timings |
//! | `time_limit` | divides `--duration` |
//! | `parallel` | runs the histories of `shrink_and_replay` and `retry` on all jobs |
//! | `identity`, `signature` | decide when two finds are the same |
//! | `campaign` | retries, adds and shrinks the finds of `--finds` |
//! | `find`, [`find_text`] | read and write the files of a find |
#![forbid(unsafe_code)]
#![deny(clippy::print_stdout, clippy::print_stderr)]

pub mod base_scenario;
mod campaign;
mod command;
mod confirm;
mod context;
mod error;
mod explore;
mod failed_run;
mod find;
pub mod find_text;
pub mod histories;
mod identity;
mod observer;
mod options;
mod parallel;
mod retry;
pub mod runner;
mod search;
mod shortcuts;
mod shrink_and_replay;
mod signature;
mod statistics;
pub mod stored;
mod time_limit;

pub use campaign::Campaign;
pub use confirm::Confirmation;
pub use error::SearchError;
pub use failed_run::{FailedRun, synopsis_of};
pub use find::description::Description;
pub use find::directory::READABLE_FILES;
pub use find::overview::write_overview;
pub use find::{Find, FindStatus, Passes};
pub use observer::{Activity, Event, Observer, Progress};
pub use options::{Options, Shard};
pub use retry::Passed;
pub use search::Search;
pub use statistics::{Explored, Replays};
pub use time_limit::TimeLimit;
