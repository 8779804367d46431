//! The arguments of the operations `qdevice` and `heuristics`, which control a quorum device.

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::error::ScenarioErrorKind;
use crate::toml_values::node;

/// An action of a node's quorum device.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "DeviceTable", into = "DeviceTable")]
pub struct Device {
    /// The node.
    pub node: NodeId,
    /// The action.
    pub action: DeviceAction,
}

/// An operation on a node's simulated quorum device. Like `corosync-qdevice`, it registers, polls
/// at half of its timeout, and polls at once after a membership change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeviceAction {
    /// Starts and registers the device.
    Start {
        /// Whether it votes for its node.
        vote: bool,
    },
    /// Changes the device's vote.
    Vote(bool),
    /// Sets `votequorum_qdevice_master_wins`.
    MasterWins(bool),
    /// Freezes the device (SIGSTOP), or lets it continue.
    Hang(bool),
    /// Kills the device; it stays registered.
    Stop,
    /// Unregisters and stops the device.
    Unregister,
    /// Enables and starts the service `corosync-qdevice`, or disables it and stops it cleanly.
    Enabled(bool),
}

impl DeviceAction {
    /// Whether it requires devices that the scenario controls, in place of `corosync-qdevice`.
    #[must_use]
    pub fn replaces_qnetd(self) -> bool {
        !matches!(self, Self::Hang(_) | Self::Stop | Self::Enabled(_))
    }
}

/// A [`Device`] in a scenario, with one of the optional keys.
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
        let flag = |key: Option<bool>, action| key.map(|is_set| is_set.then_some(action));
        let given = [
            table.vote.map(|vote| Some(DeviceAction::Start { vote })),
            table
                .master_wins
                .map(|on| Some(DeviceAction::MasterWins(on))),
            table.hang.map(|on| Some(DeviceAction::Hang(on))),
            flag(table.stop, DeviceAction::Stop),
            flag(table.unregister, DeviceAction::Unregister),
            table.enabled.map(|on| Some(DeviceAction::Enabled(on))),
        ];
        let [Some(action)] = Vec::from_iter(given.into_iter().flatten())[..] else {
            return Err(
                "requires exactly one of vote, master_wins, hang, stop, unregister and enabled"
                    .into(),
            );
        };
        let node = table.node;
        Ok(Self { node, action })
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

/// The result of the heuristics of a node's quorum device.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, pass = false }"
)]
pub struct Heuristics {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// Whether they pass from now on.
    pub pass: bool,
}
