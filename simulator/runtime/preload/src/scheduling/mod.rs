//! The core that all blocking functions share: how a thread waits in virtual time, and how it gets
//! its turn with a seeded schedule.
//!
//! * `wait` blocks a thread until a virtual deadline, or until its call can succeed.
//! * `turns` holds a thread back until its turn.
//! * `connection` has each thread's socket to the simulator, which both of them use.
//! * `poller` lets the simulator see when the descriptors of a waiting thread become ready.

pub(crate) mod connection;
pub(crate) mod poller;
pub(crate) mod turns;
pub(crate) mod wait;
