//! Nodes with `private` paths, whose programs and checks run in namespaces of the node.

mod layout;
mod syslog;

pub(crate) use layout::machine;
pub(crate) use syslog::Syslog;

/// The file beside a private node's sockets that has the address of its namespaces. It is empty while there are none.
pub(crate) const ADDRESS: &str = "namespaces";
