//! The steps and expectations of scenarios, with programs that go through them.

mod checks;
mod daemons;
mod expectations;
mod faults;
mod large_group;
mod private;
mod process;
mod programs;
mod properties;
mod property_nodes;
mod qdevice;
mod received;
mod service;
mod totem;
