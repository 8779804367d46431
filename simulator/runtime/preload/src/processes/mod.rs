//! New programs and threads, signal handlers, changes of the user, and the host name.

pub(crate) mod varargs;
pub(crate) mod broker;
pub(crate) mod environment;
pub(crate) mod exec;
pub(crate) mod first_process;
pub(crate) mod signals;
pub(crate) mod hostname;
pub(crate) mod linkage;
pub(crate) mod not_preloaded;
pub(crate) mod own_cluster;
pub(crate) mod threads;
