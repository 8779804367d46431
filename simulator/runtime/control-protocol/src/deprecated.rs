//! The deprecated methods of [`Client`] and [`ClusterName`].
//!
//! `quorate-control` exports both types, so their released methods must stay. The methods are here
//! because Rust allows inherent methods only in the crate that defines the type.

use std::path::Path;
use std::time::Duration;

use crate::cluster_name::PREFIX;
use crate::{Client, ClientError, ClusterName};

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
