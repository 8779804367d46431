//! How a thread blocks in virtual time and gets its turn. The interposed functions share this.

pub(crate) mod connection;
pub(crate) mod poller;
pub(crate) mod turns;
pub(crate) mod wait;
