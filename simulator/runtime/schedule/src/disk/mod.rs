//! The disks of a test cluster's nodes: what a power cut leaves of their files, and which calls fail.
//!
//! **Context.** Programs write by stdio, `mmap` and other ways that the preload library does not see, and a file system of our
//! own would need FUSE, and so privileges.
//!
//! **Decision.** A node's directory is an ordinary one, and stands for the page cache. What is on the disk is kept in this
//! process: a snapshot of a file is taken when a program syncs it, and of all files every few virtual seconds. Changes of names
//! are kept in one journal. A power cut compares these with the directory, and rewrites it.
//!
//! **Consequence.** Only the syncs have to be seen. Where the reports of programs leave open whether something was synced, it
//! is kept.

mod directory_entries;
mod disks;
mod extents;
mod failing_disk;
mod file_history;
mod inode;
mod loss;
mod node_disk;
mod restore;
mod snapshot;
mod tree;
mod watcher;

pub use disks::{Disks, Event};
pub use loss::Loss;
