//! Defines the kinds of random steps that the user can select with `--operations`.

use quorate_scenario::{DeviceAction, Operation, Scenario, Signal};
use strum::{Display, EnumString, IntoStaticStr, VariantArray};

use super::faults;

/// A kind of step that a search can generate. Most kinds cover both a failure and its repair.
///
/// A kind's name in `--operations` is its variant in snake case, such as `power_off`. The order of
/// the variants decides which steps a seed generates, and how lists of kinds are printed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Display, EnumString, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum StepKind {
    /// Starts corosync on nodes where it is down.
    Up,
    /// Kills corosync on one or more nodes, as in a crash.
    Kill,
    /// Shuts down a node's corosync cleanly.
    Leave,
    /// Kills a node's corosync and restarts it at once.
    Restart,
    /// Freezes a node's corosync, as SIGSTOP does, or resumes it.
    Pause,
    /// Partitions or heals the network.
    Partition,
    /// Blocks traffic between a node and its peers, usually in one direction, or heals the network.
    Cut,
    /// Powers nodes off or on.
    PowerOff,
    /// Sends SIGKILL to a program, or starts the program again.
    Sigkill,
    /// Sends SIGTERM to a program, or starts the program again.
    Sigterm,
    /// Freezes a program with SIGSTOP, or resumes the program with SIGCONT.
    Sigstop,
    /// Makes corosync refuse multicasts, and requests of new connections, for some time.
    FlowControl,
    /// Withholds the events of one corosync service from a node's programs, or releases the events.
    LateReader,
    /// Raises corosync's ring sequence number to just below 2^32, to expose 32-bit truncation.
    RingSeq,
    /// Changes the number of quorum votes that a node has.
    SetVotes,
    /// Changes the cluster's expected votes, from which corosync computes the quorum.
    SetExpected,
    /// Starts or stops imitating a busy corosync, which answers late or with CS_ERR_TRY_AGAIN.
    Fault,
    /// Powers nodes off or on, and makes every power cut lose the writes that were not synced.
    LoseWrites,
    /// Makes a node's disk fail with ENOSPC or EIO for some time.
    DiskError,
    /// Makes a node's wall clock jump forwards or backwards.
    ClockStep,
    /// Adds a node to corosync.conf, reloads the file, and starts the node.
    Reload,
    /// Makes corosync-qnetd or a node's quorum device fail or recover.
    Qdevice,
}

impl StepKind {
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.first_chunk().unwrap();

    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        name.parse().ok()
    }

    /// Returns the kind of failure that `operation` causes, or `None` for an operation that is no
    /// failure, such as a node start.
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

    /// Returns this kind's *effect*: a coarse label for what programs on other nodes see of a step.
    /// Kinds with the same effect commonly expose the same bugs.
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
            _ => self.into(),
        }
    }

    /// Returns the reason why a search cannot add this kind of step to `scenario`, such as a
    /// missing quorum device, or `None` if it can.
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

    #[must_use]
    pub fn requires_programs(self) -> bool {
        matches!(
            self,
            Self::PowerOff | Self::LoseWrites | Self::Sigkill | Self::Sigterm | Self::Sigstop
        )
    }

    /// Returns whether this kind is a *mild fault*, such as flow control, which does little harm
    /// alone but makes the next failure harder to handle.
    pub(super) fn is_mild_fault(self) -> bool {
        matches!(
            self,
            Self::FlowControl | Self::LateReader | Self::RingSeq | Self::Fault
        )
    }

    /// Returns this kind's weight in the draw of an aimed failure, which strikes at an exact call
    /// or event. Kinds that act at once weigh most. Kinds whose timing hardly matters weigh 0, and
    /// are never chosen.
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

    /// Returns whether this kind of step affects a node's disk or wall clock.
    pub(super) fn concerns_machine(self) -> bool {
        matches!(self, Self::LoseWrites | Self::DiskError | Self::ClockStep)
    }

    /// Returns whether a program can notice this kind of step only through corosync.
    #[must_use]
    pub fn touches_only_corosync(self) -> bool {
        let is_of_network = matches!(self, Self::Partition | Self::Cut);
        !(is_of_network || self.requires_programs() || self.concerns_machine())
    }

    #[must_use]
    pub fn changes_votes(self) -> bool {
        matches!(self, Self::SetVotes | Self::SetExpected)
    }

    #[must_use]
    pub fn is_simulated_only(self) -> bool {
        self.is_mild_fault() || self.concerns_machine()
    }

    /// Returns whether a search uses this kind of step when `--operations` is absent.
    #[must_use]
    pub fn is_default(self, scenario: &Scenario) -> bool {
        match self {
            Self::Cut => {
                let nodes = scenario.nodes();
                nodes.into_iter().any(|it| scenario.has_own_network(it))
            }
            Self::SetVotes | Self::SetExpected | Self::Fault | Self::Reload | Self::Qdevice => {
                false
            }
            _ if self.concerns_machine() => false,
            Self::FlowControl | Self::LateReader | Self::RingSeq => scenario.schedule.is_seeded(),
            _ => !self.requires_programs() || !scenario.programs.is_empty(),
        }
    }

    /// Returns the relative frequency of this kind of step in random draws.
    pub(super) const fn weight(self) -> u64 {
        match self {
            Self::Up => 5,
            Self::Partition | Self::PowerOff | Self::LoseWrites => 4,
            Self::Kill | Self::Sigkill | Self::DiskError | Self::ClockStep | Self::Qdevice => 3,
            Self::Restart | Self::Pause | Self::Cut | Self::Sigstop => 2,
            Self::FlowControl | Self::LateReader | Self::RingSeq | Self::Fault => 2,
            Self::Leave | Self::Sigterm | Self::SetVotes | Self::SetExpected | Self::Reload => 1,
        }
    }
}
