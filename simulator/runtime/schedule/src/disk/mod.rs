//! Simulates the disks of a test cluster's nodes: what a power cut leaves of their files, and which
//! calls fail while a disk is full or broken.
//!
//! To lose unsynced writes, the simulator must know what has reached the disk. It cannot see every
//! write, because programs also write by stdio, `mmap` and other ways that bypass the preload
//! library. A file system of our own would see all writes, but would need FUSE, and so privileges.
//!
//! Each node therefore has an ordinary directory, which plays the part of the page cache. What is
//! on the disk is kept in the simulator's memory. The simulator takes a *snapshot* of a file when a
//! program syncs the file, and of all files every few virtual seconds, like the kernel's periodic
//! writeback. Creations, renames and removals are kept in one *journal* for each node. A power cut
//! compares the snapshots and the journal with the directory, and rewrites the directory.
//!
//! ```text
//! the program     the directory    the disk     a power cut now leaves
//! writes "a"      a                             no file, an empty file, or "a"
//! syncs           a                a            "a"
//! appends "b"     ab               a            "a" or "ab"
//! ```
//!
//! So only the syncs have to be seen. Where the programs' reports leave open whether data was
//! synced, the data is kept.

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
