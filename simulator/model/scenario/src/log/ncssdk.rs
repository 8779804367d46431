//! Defines how the event log describes the calls and the callback of Novell's SDK (libncssdk).

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Spaced;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NcsCall {
    /// The name of the called function, such as `NCS_Lock`.
    pub function: String,
    /// The key of the lock that the call concerns, with escapes for bytes that are not printable
    /// ASCII. It is empty if the call concerns no lock.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub key: String,
}

/// The arguments of libncssdk's epoch callback, which reports a new membership. The nodes are given
/// by their ids, whereas the C callback receives bit masks.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Epoch {
    /// The number of the membership (`GroupEpoch`), which rises by one for each node that joins or
    /// leaves.
    pub epoch: u32,
    /// The nodes in the cluster (`Members`). The list is empty if the program's node has left the
    /// cluster.
    pub members: Vec<u32>,
    /// The nodes that have failed since the previous epoch (`FailedMask`).
    pub failed: Vec<u32>,
    /// The cluster's master node (`MasterMask`), or 0 if there is no master.
    pub master: u32,
}

/// Formats a call like `NCS_Lock "job"`.
impl fmt::Display for NcsCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.key.as_str() {
            "" => f.write_str(&self.function),
            key => write!(f, "{} \"{key}\"", self.function),
        }
    }
}

/// Formats an epoch like `epoch 145 (members 1 2, failed 3, master 2)`.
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
