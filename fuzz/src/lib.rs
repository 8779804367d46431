//! The fuzz targets as functions of bytes. None may panic.

mod cluster;
#[path = "../../crates/proto/tests/decoders/mod.rs"]
mod decoders;
mod group;
mod input;
#[path = "../../tests/support/src/hostile/raw_client.rs"]
#[expect(dead_code, reason = "the tests use more of it")]
mod raw;
mod reassembly;
mod text;
mod wire;

pub use cluster::engine;
pub use group::ncs;
pub use reassembly::fragments;
pub use text::{configuration, scenario};
pub use wire::{messages, ring, session};
