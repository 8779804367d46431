//! Nodes with `private` paths, whose programs and checks run in namespaces of the node.

mod layout;

pub(crate) use layout::machine;
pub(crate) use quorate_clock::programs::NAMESPACES as ADDRESS;

/// The socket among those of a private node that is mounted as its `/dev/log`.
pub(crate) const SYSLOG: &str = "syslog";
