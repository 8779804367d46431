//! The core that all blocking functions share: how a thread waits in virtual time, and how it gets
//! its turn to run with a seeded schedule.

pub(crate) mod connection;
pub(crate) mod poller;
pub(crate) mod turns;
pub(crate) mod wait;
