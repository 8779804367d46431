//! What a program needs to run on a node of a test cluster: variables, the preload library, and confinement.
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
