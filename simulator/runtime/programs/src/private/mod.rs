//! Sets up nodes with `private` paths, whose programs and checks run in the node's own namespaces.

mod layout;

pub(crate) use layout::machine;
pub(crate) use quorate_preload_protocol::programs::NAMESPACES as ADDRESS;

/// The name of the socket in a private node's directory that is mounted as the node's `/dev/log`.
pub(crate) const SYSLOG: &str = "syslog";
