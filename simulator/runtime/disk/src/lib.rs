//! The disks of a test cluster's nodes: what a power cut leaves of their files, and which calls fail.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! **Context.** Programs write by stdio, `mmap` and other ways that the preload library does not see, and a file system of our
//! own would need FUSE, and so privileges.
//!
//! **Decision.** A node's directory is an ordinary one, and stands for the page cache. What is on the disk is a copy in this
//! process: a file is copied when a program syncs it, and all files every few virtual seconds. A power cut compares the two,
//! and rewrites the directory.
//!
//! **Consequence.** Only the syncs have to be seen. A write that is missed can still be lost, but not be torn at its end.
//! Each sync costs a copy of its file, and a walk through the directory.
#![forbid(unsafe_code)]

mod disk;
mod disks;
mod loss;
mod names;
mod restore;
mod tree;

pub use disks::{Disks, Event};
pub use loss::Loss;
