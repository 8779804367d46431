//! Names of earlier releases.

use std::path::Path;
use std::time::Duration;

use crate::cluster_name::PREFIX;
use crate::{Client, ClientError, ClusterName};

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

// A type alias of a unit struct cannot be used as a value.
#[doc(hidden)]
pub use crate::ClusterNameError as NameError;

/// The old name of [`ClusterName::all`].
#[deprecated(note = "use `ClusterName::all`")]
#[must_use]
pub fn served() -> Vec<ClusterName> {
    ClusterName::all()
}

#[doc(hidden)]
impl ClusterName {
    #[deprecated(note = "use `directory`")]
    #[must_use]
    pub fn in_directory(&self) -> String {
        let directory = self.directory();
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        name.trim_start_matches(PREFIX).to_owned()
    }
}

#[doc(hidden)]
impl Client {
    #[deprecated(note = "use `connect`")]
    pub fn connect_within(
        directory: &Path,
        timeout: Option<Duration>,
    ) -> Result<Self, ClientError> {
        Self::connect(directory, timeout)
    }

    #[deprecated(note = "use `connect` with the parent directory")]
    pub fn of_node(run_dir: &Path) -> Result<Self, ClientError> {
        Self::connect(run_dir.parent().unwrap_or(Path::new("/")), None)
    }

    #[deprecated(note = "use `ClusterName::directory`")]
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }
}
