//! The calls and the callback of Novell's SDK, as the log has them.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Spaced;

/// A call of libncssdk.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NcsCall {
    /// As in `NCS_Lock`.
    pub function: String,
    /// The key of the lock, with escapes for bytes that are not printable ASCII.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub key: String,
}

/// The arguments of an epoch callback, with node ids in place of masks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Epoch {
    /// `GroupEpoch`.
    pub epoch: u32,
    /// `Members`. The list is empty if the program's node has left the cluster.
    pub members: Vec<u32>,
    /// `FailedMask`.
    pub failed: Vec<u32>,
    /// `MasterMask`, or 0 if there is no master.
    pub master: u32,
}

/// `NCS_Lock "job"`
impl fmt::Display for NcsCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.key.as_str() {
            "" => f.write_str(&self.function),
            key => write!(f, "{} \"{key}\"", self.function),
        }
    }
}

/// `epoch 145 (members 1 2, failed 3, master 2)`
impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.members.is_empty() {
            return write!(f, "epoch {} (Members == 0: all locks are lost)", self.epoch);
        }
        write!(f, "epoch {} (members {}", self.epoch, Spaced(&self.members))?;
        if !self.failed.is_empty() {
            write!(f, ", failed {}", Spaced(&self.failed))?;
        }
        write!(f, ", master {})", self.master)
    }
}
