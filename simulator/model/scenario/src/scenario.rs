//! A validated scenario and its steps.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, SystemTime};

use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId};
use serde::{Serialize, Serializer};

use crate::check::Place;
use crate::condition::{Condition, ConditionKind};
use crate::event_expectation::EventExpectation;
use crate::expectation::Expectation;
use crate::fault::{Call, Fault, Function};
use crate::libraries::Libraries;
use crate::operation::{Operation, Reload};
use crate::program::{Main, Program, Properties};
use crate::time;
use crate::trigger::{EventTrigger, Trigger};
use crate::toml_values;

/// A validated scenario: all nodes exist, and every operation is possible after the previous steps.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Scenario {
    /// Its name.
    pub name: String,
    /// The file's name in errors.
    pub file: String,
    /// The cluster's configuration.
    pub config: ClusterConfig,
    /// The seed of all random decisions.
    pub seed: u64,
    /// Enabled behaviour of the original.
    pub compat: Compat,
    /// Whether all nodes start at time 0.
    pub start: bool,
    /// Whether a quorum device of model `net` votes as `corosync-qnetd` decides.
    pub qnetd: bool,
    /// Whether knet's links follow the network at once, as in a replay.
    pub has_instant_links: bool,
    /// Operations before programs start, each on an idle cluster.
    pub setup: Vec<Operation>,
    /// Faults for the requests of programs.
    pub faults: Vec<Fault>,
    /// The programs that it runs.
    pub programs: Vec<Program>,
    /// The main program, unless the command line has one.
    pub main: Option<Main>,
    /// Where its programs are if the working directory does not have them, relative to the scenario.
    pub directory: Option<String>,
    /// The release whose search has written the scenario: `quorate 0.1.1`.
    pub found_by: Option<String>,
    /// The real time that a run may take.
    pub timeout: Option<Duration>,
    /// The programs' client libraries.
    pub libraries: Libraries,
    /// What the programs must achieve.
    pub properties: Properties,
    /// Whether the programs that steps have stopped stay so while `progress` is examined on the other nodes.
    pub progress_while_stopped: bool,
    /// Whether the programs that steps have ended stay down while `progress` is examined on the
    /// other nodes.
    pub progress_while_ended: bool,
    /// `schedule = "seeded"`, `stalls = true` or a `[[program]]` makes it seeded.
    pub schedule: Schedule,
    /// Whether some of the processes that programs fork start late.
    pub has_slow_children: bool,
    /// Whether the programs' random numbers come from the seed.
    pub seeded_random: bool,
    /// Whether checks and properties can read the event log in the shared directory.
    pub shares_log: bool,
    /// The steps.
    pub steps: Vec<Step>,
    /// The expected exit code of the program.
    pub exit_code: Option<i32>,
    /// The expected number of violated invariants; `None` for any.
    pub violations: Option<usize>,
    /// The node of the checks and properties that name none, unless `[main]` names one.
    pub default_node: Option<NodeId>,
    /// Whether the scenario has the key `violations`.
    pub names_violations: bool,
    /// Whether a split that the programs end by fencing is no violation. That holds with
    /// `two_node`, unless the scenario has the key `violations`.
    pub relies_on_fencing: bool,
    /// The events that programs are expected to have received in the end.
    pub received: Vec<EventExpectation>,
    /// How programs may end that would otherwise have failed.
    pub allow: Vec<Allowed>,
    /// What the programs' clocks show at the beginning, the present if `None`.
    pub date: Option<SystemTime>,
    /// How much virtual time programs get before a step that waits until they are idle, if they wait with a
    /// timeout.
    pub settle: Duration,
    /// Lines of the files that it names which have no effect.
    pub warnings: Vec<String>,
}

/// The default of [`Scenario::settle`]: daemons commonly retry after a second or a few.
pub const SETTLE: Duration = Duration::from_secs(5);

/// Behaviour of a program that is a failure unless the scenario allows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Allowed {
    /// It never connects to corosync.
    NoConnection,
    /// It loses corosync and does not connect again.
    LostConnection,
    /// It reads none of the events that it is sent.
    UnreadEvents,
    /// It exits with an error, and `restart_after` starts it again.
    Restart,
    /// Of the cluster: two partitions are quorate until an old vote of a quorum device expires.
    DeviceOverlap,
    /// A process crashes while its program continues.
    WorkerCrash,
    /// Of a cluster with `two_node`: a split ends before the programs could fence.
    BriefSplit,
}

impl Allowed {
    /// What a cluster without a scenario allows: every use of corosync, but no crash.
    #[must_use]
    pub fn without_scenario() -> Vec<Self> {
        Self::ALL
            .into_iter()
            .filter(|it| !matches!(it, Self::WorkerCrash | Self::BriefSplit))
            .collect()
    }

    /// What a served cluster without a scenario allows. It only warns of a misuse of corosync, and
    /// a user who has allowed nothing is to see those warnings.
    #[must_use]
    pub fn served_without_scenario() -> Vec<Self> {
        vec![Self::DeviceOverlap]
    }

    /// Tells the user how to allow it.
    #[must_use]
    pub fn advice(self) -> String {
        format!("add `allow = [\"{}\"]` to `[expect]`", self.name())
    }

    /// All of them.
    pub const ALL: [Self; 7] = [
        Self::NoConnection,
        Self::LostConnection,
        Self::UnreadEvents,
        Self::Restart,
        Self::DeviceOverlap,
        Self::WorkerCrash,
        Self::BriefSplit,
    ];

    /// Its name in scenarios.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoConnection => "no-connection",
            Self::LostConnection => "lost-connection",
            Self::UnreadEvents => "unread-events",
            Self::Restart => "restart",
            Self::DeviceOverlap => "device-overlap",
            Self::WorkerCrash => "worker-crash",
            Self::BriefSplit => "brief-split",
        }
    }
}

/// A step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    /// Its first line.
    pub line: usize,
    /// The time.
    pub when: When,
    /// The operation, if there is one.
    pub operation: Option<Operation>,
    /// The expected state of nodes after it.
    pub expect: Vec<Expectation>,
    /// The events that programs are expected to have received.
    pub received: Vec<EventExpectation>,
    /// The conditions that must hold before the next step, in this order.
    pub conditions: Vec<Condition>,
}

/// The time of a step. `Display` writes it as in a scenario: `after = "1s"`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum When {
    /// A virtual time.
    At(#[serde(with = "time")] Duration),
    /// A time after the previous step.
    After(#[serde(with = "time")] Duration),
    /// When the cluster and all programs are idle.
    #[serde(rename = "pace", serialize_with = "idle")]
    Idle,
    /// When a program calls a function, before corosync handles the call.
    #[serde(rename = "on_call")]
    Call(Trigger),
    /// When something happens on a node.
    #[serde(rename = "on_event")]
    Event(EventTrigger),
}

fn idle<S: Serializer>(to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str("idle")
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        toml_values::write_key(self, f)
    }
}

impl Step {
    /// A step that expects nothing.
    #[must_use]
    pub fn new(line: usize, when: When, operation: Option<Operation>) -> Self {
        Self {
            line,
            when,
            operation,
            expect: Vec::new(),
            received: Vec::new(),
            conditions: Vec::new(),
        }
    }

    /// The step as a table `[[step]]`, without its expectations and conditions.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let operation = self
            .operation
            .iter()
            .map(|operation| format!("{operation}\n"));
        format!("[[step]]\n{}\n{}", self.when, String::from_iter(operation))
    }
}

/// Who decides the order in which programs run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Schedule {
    /// The kernel runs the programs, and their requests are answered as they arrive.
    #[default]
    Plain,
    /// The seed decides, so that a run repeats:
    ///
    /// * In virtual time, the simulation acts only while all programs are blocked, and wakes one thread at a time (lockstep).
    /// * Programs start, receive signals and end one at a time. They have the host name of their node, and their starts,
    ///   ends and output are events of the log.
    /// * The seed decides what corosync leaves open when a ring breaks.
    /// * A search varies the kinds of steps, their timing and the seed from one history to the next.
    Seeded,
    /// As `Seeded`, and a thread is sometimes held at a lock, a `fork` or a call of corosync.
    SeededWithStalls,
}

impl Schedule {
    /// Whether the seed decides, with or without stalls.
    #[must_use]
    pub fn is_seeded(self) -> bool {
        self != Self::Plain
    }
}

impl Scenario {
    /// A line of the file.
    #[must_use]
    pub fn place(&self, line: usize) -> Place {
        Place {
            file: self.file.clone(),
            line,
        }
    }

    /// Whether it expects events of programs.
    #[must_use]
    pub fn expects_events(&self) -> bool {
        let mut steps = self.steps.iter();
        !self.received.is_empty() || steps.any(|step| !step.received.is_empty())
    }

    /// The calls of Novell's SDK that a fault or an `on_call` can apply to.
    #[must_use]
    pub fn watched_sdk_calls(&self) -> Vec<Call> {
        let is_watched = |call: &Call| {
            let awaits =
                |step: &Step| matches!(&step.when, When::Call(trigger) if trigger.matches(call));
            self.faults.iter().any(|fault| fault.matches(call)) || self.steps.iter().any(awaits)
        };
        let on_node = |node| Function::of_sdk().map(move |function| Call { node, function });
        self.nodes()
            .into_iter()
            .flat_map(on_node)
            .filter(is_watched)
            .collect()
    }

    /// The nodes of the configurations that steps load.
    #[must_use]
    pub fn added_nodes(&self) -> Vec<NodeId> {
        let steps = self.steps.iter().filter_map(|step| step.operation.as_ref());
        let reloads = steps.filter_map(|operation| match operation {
            Operation::Reload(reload) => Some(reload),
            _ => None,
        });
        reloads.flat_map(Reload::nodes).collect()
    }

    /// The nodes of its configuration, then the [added ones](Self::added_nodes).
    #[must_use]
    pub fn nodes(&self) -> Vec<NodeId> {
        let first = self.config.nodes().iter().map(|node| node.id);
        let mut known = BTreeSet::new();
        first
            .chain(self.added_nodes())
            .filter(|node| known.insert(*node))
            .collect()
    }

    /// The operations of the setup and of the steps.
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        let steps = self.steps.iter().filter_map(|step| step.operation.as_ref());
        self.setup.iter().chain(steps)
    }

    /// Adds a program, which makes the schedule [seeded](Schedule::Seeded).
    pub fn add_program(&mut self, program: Program) {
        if self.schedule == Schedule::Plain {
            self.schedule = Schedule::Seeded;
        }
        self.programs.push(program);
    }

    /// The libraries that programs get unless a key or an option chooses them. Only Quorate's
    /// libraries tell a run which callbacks a program has.
    #[must_use]
    pub fn default_libraries(&self) -> Libraries {
        let of_steps = self.steps.iter().flat_map(|step| &step.received);
        if of_steps
            .chain(&self.received)
            .any(|events| events.key == crate::EventKey::Callbacks)
        {
            Libraries::Quorate
        } else {
            Libraries::Installed
        }
    }

    /// Whether steps or properties have commands, which only `quorate run` runs.
    #[must_use]
    pub fn has_commands(&self) -> bool {
        self.commands().next().is_some()
    }

    /// The shell commands of the steps' key `check`.
    pub fn checks(&self) -> impl Iterator<Item = &str> {
        let conditions = self.steps.iter().flat_map(|step| &step.conditions);
        conditions.filter_map(|condition| match &condition.kind {
            ConditionKind::Command(check) => Some(&*check.command),
            ConditionKind::Connected(_) => None,
        })
    }

    /// The shell commands of steps and properties.
    pub fn commands(&self) -> impl Iterator<Item = &str> {
        let lists = self.properties.lists().into_iter();
        let properties = lists.flat_map(|(_, list)| list);
        self.checks()
            .chain(properties.map(|property| &*property.command))
    }
}
