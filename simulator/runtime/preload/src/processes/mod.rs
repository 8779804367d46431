//! The functions that start programs and threads, install signal handlers, send signals, change the
//! user, and return the host name.

pub(crate) mod broker;
pub(crate) mod environment;
pub(crate) mod exec;
pub(crate) mod first_process;
pub(crate) mod hostname;
pub(crate) mod linkage;
pub(crate) mod not_preloaded;
pub(crate) mod own_cluster;
pub(crate) mod signals;
pub(crate) mod threads;
pub(crate) mod varargs;
