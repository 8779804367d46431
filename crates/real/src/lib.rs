//! Linux namespaces for the nodes of test clusters.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! [`Namespaces`] are one boot of a node: they need no privileges, and end with their owner, also if that is killed.
//! A [`Disk`] holds the node's private paths from one boot to the next.
#![deny(unsafe_code)]

mod accounts;
mod child;
mod disk;
mod entrance;
mod error;
mod mounts;
mod namespaces;
#[allow(unsafe_code)]
mod sys;

pub use child::Child;
pub use disk::{Disk, remove_tree};
pub use entrance::{Entrance, Kind};
pub use error::Error;
pub use mounts::Mount;
pub use namespaces::{Namespaces, Setup};
