//! Keeps the names of earlier releases working.

use crate::ClusterName;

/// The old name of [`TestCluster`](crate::TestCluster).
#[deprecated(note = "use `TestCluster`")]
pub type Served = crate::TestCluster;

/// The old name of [`DriverError`](crate::DriverError).
#[deprecated(note = "use `DriverError`")]
pub type LiveError = crate::DriverError;

/// The old name of [`ClusterName`].
#[deprecated(note = "use `ClusterName`")]
pub type Name = ClusterName;

/// The old name of [`Connection`](crate::Connection).
#[deprecated(note = "use `Connection`")]
pub type Connected = crate::Connection;

// `NameError` is a re-export, because a type alias of a unit struct cannot be used as a value.
#[doc(hidden)]
pub use crate::ClusterNameError as NameError;

/// The old name of [`ClusterName::all`].
#[deprecated(note = "use `ClusterName::all`")]
#[must_use]
pub fn served() -> Vec<ClusterName> {
    ClusterName::all()
}
