//! The arguments of the operations `qdevice` and `heuristics`, which control a quorum device.

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::error::ScenarioErrorKind;
use crate::toml_values::node;

/// The argument of `qdevice`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "DeviceTable", into = "DeviceTable")]
pub struct Device {
    pub node: NodeId,
    pub action: DeviceAction,
}

/// What a step does to a node's simulated quorum device. Like `corosync-qdevice`, the device
/// registers with votequorum, polls at half of its timeout, and polls at once after a membership
/// change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeviceAction {
    /// Starts and registers the device. If the device already runs, only its vote is changed.
    Start { vote: bool },
    /// Changes the vote of a running device.
    Vote(bool),
    /// Calls `votequorum_qdevice_master_wins`. With that mode on, a partition is quorate if the
    /// device votes for one of its nodes.
    MasterWins(bool),
    /// With `true`, freezes the device as SIGSTOP would, so that it stops polling. With `false`,
    /// lets the device continue.
    Hang(bool),
    /// Kills the device as if it had crashed. It stays registered with votequorum.
    Stop,
    /// Unregisters the device and stops it.
    Unregister,
    /// Enables and starts the service `corosync-qdevice` if true. Disables the service and stops it
    /// cleanly if false.
    Enabled(bool),
}

impl DeviceAction {
    /// Returns whether this action controls a device's vote or registration directly. Normally the
    /// simulated `corosync-qnetd` decides how the devices vote. A scenario with any such action
    /// takes over that job, for all devices.
    #[must_use]
    pub fn replaces_qnetd(self) -> bool {
        !matches!(self, Self::Hang(_) | Self::Stop | Self::Enabled(_))
    }
}

/// A [`Device`] as a scenario writes it: a table with the node and exactly one of the other keys.
#[derive(Default, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, vote = true }"
)]
struct DeviceTable {
    #[serde(with = "node")]
    node: NodeId,
    vote: Option<bool>,
    master_wins: Option<bool>,
    hang: Option<bool>,
    stop: Option<bool>,
    unregister: Option<bool>,
    enabled: Option<bool>,
}

impl TryFrom<DeviceTable> for Device {
    type Error = ScenarioErrorKind;

    fn try_from(table: DeviceTable) -> Result<Self, Self::Error> {
        let given = [
            table.vote.map(|vote| DeviceAction::Start { vote }),
            table.master_wins.map(DeviceAction::MasterWins),
            table.hang.map(DeviceAction::Hang),
            table.stop.and(Some(DeviceAction::Stop)),
            table.unregister.and(Some(DeviceAction::Unregister)),
            table.enabled.map(DeviceAction::Enabled),
        ];
        // The keys `stop` and `unregister` have no opposite, so they accept only `true`.
        let has_false_flag = table.stop == Some(false) || table.unregister == Some(false);
        let reason =
            "requires exactly one of vote, master_wins, hang, stop, unregister and enabled";
        let node = table.node;
        match Vec::from_iter(given.into_iter().flatten())[..] {
            [action] if !has_false_flag => Ok(Self { node, action }),
            _ => Err(reason.into()),
        }
    }
}

impl From<Device> for DeviceTable {
    fn from(Device { node, action }: Device) -> Self {
        let mut table = Self {
            node,
            ..Self::default()
        };
        match action {
            DeviceAction::Start { vote } | DeviceAction::Vote(vote) => table.vote = Some(vote),
            DeviceAction::MasterWins(allow) => table.master_wins = Some(allow),
            DeviceAction::Hang(hangs) => table.hang = Some(hangs),
            DeviceAction::Stop => table.stop = Some(true),
            DeviceAction::Unregister => table.unregister = Some(true),
            DeviceAction::Enabled(on) => table.enabled = Some(on),
        }
        table
    }
}

/// The argument of `heuristics`, which sets the result of the health checks (heuristics) that a
/// node's quorum device runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, pass = false }"
)]
pub struct Heuristics {
    #[serde(with = "node")]
    pub node: NodeId,
    pub pass: bool,
}
