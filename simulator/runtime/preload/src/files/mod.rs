//! The functions that open, read, write and sync files. Most of them report to the simulator, which
//! decides what a power cut loses and which calls a failing disk refuses.
//!
//! * `disk` exchanges these messages with the simulator.
//! * `open`, `writes`, `truncate` and `syncs` interpose the calls that the messages are about.
//! * `times` records when a program changes a file, and `stat` shows these times.
//! * `read` makes a read wait for its thread's turn, and adjusts what special files return.
//! * `stdout` makes standard output line-buffered, so that each line gets the right virtual time.

pub(crate) mod disk;
pub(crate) mod open;
pub(crate) mod read;
pub(crate) mod stat;
mod stdout;
pub(crate) mod syncs;
pub(crate) mod times;
pub(crate) mod truncate;
pub(crate) mod writes;
