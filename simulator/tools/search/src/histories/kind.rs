//! The kinds of random steps, which `--operations` names.

use std::fmt;

use quorate_scenario::{DeviceAction, Operation, Scenario, Signal};

use super::faults;

/// A kind of random steps. Most include the step that undoes them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StepKind {
    /// Starts corosync.
    Up,
    /// Kills corosync.
    Kill,
    /// Stops corosync cleanly.
    Leave,
    /// Kills corosync and starts it at once.
    Restart,
    /// Pauses or resumes corosync.
    Pause,
    /// Partitions or heals the network.
    Partition,
    /// Cuts a node from others, mostly in one direction, or heals the network.
    Cut,
    /// Powers nodes off or on.
    PowerOff,
    /// The same, and the power cuts of the history lose what was not synced.
    LoseWrites,
    /// Lets a disk fail for some time.
    DiskError,
    /// Steps a node's date.
    ClockStep,
    /// Kills a program, or starts it again.
    Sigkill,
    /// Asks a program to end, or starts it again.
    Sigterm,
    /// Freezes a program, or lets it continue.
    Sigstop,
    /// Refuses multicasts for some time.
    FlowControl,
    /// Holds or releases the events of one service on one node.
    LateReader,
    /// Raises the ring number to just below 2^32.
    RingSeq,
    /// Changes a node's votes.
    SetVotes,
    /// Changes expected votes.
    SetExpected,
    /// Adds a node to corosync.conf, reloads that, and starts the node.
    Reload,
    /// Lets corosync-qnetd or a node's quorum device fail, or ends that.
    Qdevice,
    /// Switches a fault of a busy daemon on or off.
    Fault,
}

impl StepKind {
    /// All kinds.
    pub const ALL: [Self; 22] = [
        Self::Up,
        Self::Kill,
        Self::Leave,
        Self::Restart,
        Self::Pause,
        Self::Partition,
        Self::Cut,
        Self::PowerOff,
        Self::Sigkill,
        Self::Sigterm,
        Self::Sigstop,
        Self::FlowControl,
        Self::LateReader,
        Self::RingSeq,
        Self::SetVotes,
        Self::SetExpected,
        Self::Fault,
        Self::LoseWrites,
        Self::DiskError,
        Self::ClockStep,
        Self::Reload,
        Self::Qdevice,
    ];

    /// The kind with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.to_string() == name)
    }

    /// The kind of an operation, unless that repairs something.
    pub(super) fn of_failure(operation: &Operation) -> Option<Self> {
        Some(match operation {
            Operation::Kill(_) => Self::Kill,
            Operation::Leave(_) => Self::Leave,
            Operation::Restart(_) => Self::Restart,
            Operation::Pause(_) => Self::Pause,
            Operation::Partition(_) => Self::Partition,
            Operation::Cut(_) => Self::Cut,
            Operation::PowerOff(_) => Self::PowerOff,
            Operation::DiskError(_) => Self::DiskError,
            Operation::ClockStep(_) => Self::ClockStep,
            Operation::Signal(sent) if sent.signal == Signal::Kill => Self::Sigkill,
            Operation::Signal(sent) if sent.signal == Signal::Term => Self::Sigterm,
            Operation::Signal(sent) if sent.signal == Signal::Stop => Self::Sigstop,
            Operation::FlowControl(_) => Self::FlowControl,
            Operation::FaultOn(name) if faults::as_late_reader(name).is_some() => Self::LateReader,
            Operation::FaultOn(_) => Self::Fault,
            Operation::RingSeq(_) => Self::RingSeq,
            Operation::SetVotes(_) => Self::SetVotes,
            Operation::SetExpected(_) => Self::SetExpected,
            Operation::Reload(_) => Self::Reload,
            Operation::Qdevice(device) if device.action != DeviceAction::Hang(false) => {
                Self::Qdevice
            }
            Operation::QnetdDown => Self::Qdevice,
            _ => return None,
        })
    }

    /// What it is to the programs of other nodes. Kinds with the same effect commonly show the same bugs.
    pub(super) fn effect(self) -> &'static str {
        match self {
            Self::Kill
            | Self::Leave
            | Self::Restart
            | Self::Pause
            | Self::Partition
            | Self::Cut
            | Self::PowerOff
            | Self::Sigkill
            | Self::Sigterm => "lost_member",
            Self::Sigstop | Self::LateReader => "late_member",
            Self::SetVotes | Self::SetExpected => "votes",
            _ => self.name_and_weight().0,
        }
    }

    /// Why the histories of a scenario cannot have it, if they cannot.
    #[must_use]
    pub fn obstacle(self, scenario: &Scenario) -> Option<&'static str> {
        let config = &scenario.config;
        let changes_file =
            |it: &Operation| matches!(it, Operation::Reload(_) | Operation::OwnConfig(_));
        let can_add = || {
            config
                .with_added_node()
                .is_some_and(|(_, text)| config.reload("", text).is_ok())
        };
        match self {
            Self::Qdevice
                if config.keys().str("quorum.device.model") != Some("net") || !scenario.qnetd =>
            {
                Some(
                    "requires a quorum device of model net that the scenario leaves to corosync-qnetd",
                )
            }
            Self::Reload if scenario.operations().any(changes_file) => {
                Some("the scenario has steps of its own that change corosync.conf")
            }
            Self::Reload if !can_add() => {
                Some("corosync refuses to add a node to this configuration")
            }
            _ if self.requires_programs() && scenario.programs.is_empty() => {
                Some("requires [[program]], --on, or several nodes in --node")
            }
            _ => None,
        }
    }

    /// Whether it acts on the programs of a scenario, and is impossible without them.
    #[must_use]
    pub fn requires_programs(self) -> bool {
        matches!(
            self,
            Self::PowerOff | Self::LoseWrites | Self::Sigkill | Self::Sigterm | Self::Sigstop
        )
    }

    /// Whether it does little by itself, and makes the next failure harder to handle.
    pub(super) fn is_handicap(self) -> bool {
        matches!(
            self,
            Self::FlowControl | Self::LateReader | Self::RingSeq | Self::Fault
        )
    }

    /// Its relative frequency among aimed failures. Those that act at once come first, and those whose moment hardly matters
    /// are left out.
    pub(super) fn aimed_weight(self) -> f64 {
        match self {
            Self::Pause | Self::Sigkill | Self::FlowControl => 6.0,
            Self::PowerOff | Self::LoseWrites => 4.0,
            Self::Partition | Self::Sigstop | Self::Kill | Self::DiskError => 2.0,
            Self::LateReader
            | Self::Leave
            | Self::Restart
            | Self::Cut
            | Self::Sigterm
            | Self::ClockStep => 0.5,
            Self::Up
            | Self::RingSeq
            | Self::Fault
            | Self::Reload
            | Self::Qdevice
            | Self::SetVotes
            | Self::SetExpected => 0.0,
        }
    }

    pub(super) fn concerns_machine(self) -> bool {
        matches!(self, Self::LoseWrites | Self::DiskError | Self::ClockStep)
    }

    /// Whether it changes votes, as an administrator does.
    #[must_use]
    pub fn changes_votes(self) -> bool {
        matches!(self, Self::SetVotes | Self::SetExpected)
    }

    /// Whether real daemons cannot do it.
    #[must_use]
    pub fn is_simulated_only(self) -> bool {
        self.is_handicap() || self.concerns_machine()
    }

    /// Whether histories of this scenario have it, unless the user chooses the kinds.
    #[must_use]
    pub fn is_default(self, scenario: &Scenario) -> bool {
        match self {
            Self::Cut
            | Self::SetVotes
            | Self::SetExpected
            | Self::Fault
            | Self::Reload
            | Self::Qdevice => false,
            _ if self.concerns_machine() => false,
            Self::FlowControl | Self::LateReader | Self::RingSeq => scenario.schedule.is_seeded(),
            _ => !self.requires_programs() || !scenario.programs.is_empty(),
        }
    }

    /// Its name, and its relative frequency.
    const fn name_and_weight(self) -> (&'static str, u64) {
        match self {
            Self::Up => ("up", 5),
            Self::Kill => ("kill", 3),
            Self::Leave => ("leave", 1),
            Self::Restart => ("restart", 2),
            Self::Pause => ("pause", 2),
            Self::Partition => ("partition", 4),
            Self::Cut => ("cut", 2),
            Self::PowerOff => ("power_off", 4),
            Self::LoseWrites => ("lose_writes", 4),
            Self::DiskError => ("disk_error", 3),
            Self::ClockStep => ("clock_step", 3),
            Self::Sigkill => ("sigkill", 3),
            Self::Sigterm => ("sigterm", 1),
            Self::Sigstop => ("sigstop", 2),
            Self::FlowControl => ("flow_control", 2),
            Self::LateReader => ("late_reader", 2),
            Self::RingSeq => ("ring_seq", 2),
            Self::SetVotes => ("set_votes", 1),
            Self::SetExpected => ("set_expected", 1),
            Self::Reload => ("reload", 1),
            Self::Qdevice => ("qdevice", 3),
            Self::Fault => ("fault", 2),
        }
    }

    pub(super) const fn weight(self) -> u64 {
        self.name_and_weight().1
    }
}

impl fmt::Display for StepKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name_and_weight().0)
    }
}
