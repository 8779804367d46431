//! Prepares a program to run on a node of a test cluster.
//!
//! The program needs [variables](environment) that lead it to its node, the [preload
//! library](preload), and [client libraries](libraries) that it can load. The libraries are
//! [compiled in](embedded), and are [written to files](cache) on demand. [`confinement`] and
//! [`privileges`] keep the program from harming the real machine.
//!
//! Internal to Quorate: any release may change its interface.

#![forbid(unsafe_code)]

pub mod cache;
pub mod confinement;
mod dynamic_section;
pub mod embedded;
pub mod environment;
pub mod error;
mod installed;
pub mod libraries;
pub mod preload;
pub mod privileges;
