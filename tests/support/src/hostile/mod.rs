//! Clients that violate the protocol, and one that checks the daemon meanwhile.

pub mod attacks;
pub mod good_client;
pub mod raw_client;
