//! Nodes with `private` paths, whose programs and checks run in namespaces of the node.

mod layout;

pub(crate) use layout::machine;

/// The socket among those of a private node that is mounted as its `/dev/log`.
pub(crate) const SYSLOG: &str = "syslog";

/// The file beside a private node's sockets that has the address of its namespaces. It is empty while there are none.
pub(crate) const ADDRESS: &str = "namespaces";
