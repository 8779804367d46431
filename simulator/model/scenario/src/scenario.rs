//! Defines a scenario and its steps, in the validated form that the simulator runs.
//!
//! The module `validate` builds these types from a TOML file, whose keys are described in
//! quorate-scenario(5).

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, SystemTime};

use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId};
use serde::{Serialize, Serializer};

use crate::check::Place;
use crate::condition::{Condition, ConditionKind};
use crate::event_expectation::{EventExpectation, EventKey};
use crate::expectation::Expectation;
use crate::fault::{Call, Fault, Function};
use crate::libraries::Libraries;
use crate::operation::{Operation, Reload};
use crate::program::{Main, Program, Properties};
use crate::time;
use crate::toml_values;
use crate::trigger::{EventTrigger, Trigger};

/// The description of one test, as read from a TOML file: the cluster to create, the programs to
/// run on it, the steps (such as killing a node) and the expected results. A parsed scenario is
/// valid: all nodes that it names exist, and every operation is possible after the previous steps.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Scenario {
    /// The scenario's name in reports. The default is the name of its file.
    pub name: String,
    /// The name of the scenario's file, as error messages show it.
    pub file: String,
    /// The corosync.conf with which the cluster starts.
    pub config: ClusterConfig,
    /// The seed of all random decisions.
    pub seed: u64,
    /// What the simulation adds to the behaviour of corosync 3.1.
    pub compat: Compat,
    /// Whether corosync starts on all nodes at time 0. If not, the nodes are down until steps start
    /// them.
    pub start: bool,
    /// Whether quorum devices of model `net` vote as `corosync-qnetd` decides. It is false if the
    /// scenario's steps control the devices' votes.
    pub qnetd: bool,
    /// Whether the simulated nodes notice at once that a network link has failed or recovered.
    /// Normally knet, corosync's transport, needs some pings for that. The replay of a log from a
    /// real node sets this, because the logged times already include that delay.
    pub has_instant_links: bool,
    /// The changes that prepare the cluster before the programs start, from the tables `[[setup]]`.
    /// After each one, the cluster runs until it has finished reacting.
    pub setup: Vec<Operation>,
    /// The faults that are injected into the calls of programs.
    pub faults: Vec<Fault>,
    /// The programs of the tables `[[program]]`, which the run starts on its nodes.
    pub programs: Vec<Program>,
    /// The table `[main]`, which names the default program to test and its node. A program that the
    /// user gives on the command line of `quorate` replaces the table's command.
    pub main: Option<Main>,
    /// The directory in which the scenario's programs are located, relative to the scenario's file.
    /// It lets a stored scenario be replayed from anywhere. The programs run in it only if the
    /// first file in their command lines is found there, and is missing from the current directory.
    pub directory: Option<String>,
    /// If `quorate search` has written the scenario to reproduce a failure, the release that did
    /// so, such as `quorate 0.1.1`.
    pub found_by: Option<String>,
    /// Whether the scenario is a history that a search is trying.
    pub is_in_search: bool,
    /// The real time that a run may take.
    pub timeout: Option<Duration>,
    /// Whether the programs use the installed client libraries or Quorate's.
    pub libraries: Libraries,
    /// The shell commands that state what the programs must achieve.
    pub properties: Properties,
    /// Whether the cluster's other nodes must keep working while a program hangs. If true, programs
    /// that steps have frozen with SIGSTOP stay frozen until the shell commands in `progress`,
    /// which check that the programs work, have succeeded on the other nodes.
    pub progress_while_stopped: bool,
    /// Whether the cluster's other nodes must keep working while a program is dead. If true,
    /// programs that steps have ended are not restarted until the shell commands in `progress`,
    /// which check that the programs work, have succeeded on the other nodes.
    pub progress_while_ended: bool,
    /// The way in which the programs' threads are scheduled: by the kernel, or in a repeatable
    /// order that follows from `seed`. A run in virtual time calls [`Self::seed_by_default`].
    pub schedule: Schedule,
    /// Whether the scenario has the key `schedule`.
    pub names_schedule: bool,
    /// Whether each line of the programs' output is labelled with its time and node, and is an
    /// event of the log, as their starts and ends are. That is so with a `[[program]]`, and with
    /// any key that asks for the seeded schedule.
    pub has_labels: bool,
    /// Whether the simulator delays some child processes right after a program under test has
    /// forked them (the key `slow_children`). This exposes races between parent and child.
    pub has_slow_children: bool,
    /// Whether the simulator replaces the system's random numbers, as from `getrandom`, by numbers
    /// derived from `seed`. The programs then get the same ones in every run. The key is
    /// `random = "seeded"`.
    pub seeded_random: bool,
    /// Whether the event log is also written to the directory that all nodes share, so that the
    /// shell commands of checks and properties can read it.
    pub shares_log: bool,
    /// The place of `own_network = true`, if each node is to have its own network.
    pub own_network: Option<Place>,
    /// The steps, in the order in which they run.
    pub steps: Vec<Step>,
    /// The exit code that the main program is expected to end with, if the scenario states one.
    pub exit_code: Option<i32>,
    /// The number of quorum violations, such as two quorate partitions at once, that the cluster
    /// must have had by the end of the run. Any other number fails the run. `None` turns this check
    /// off.
    pub violations: Option<usize>,
    /// The node on which a `check` runs if it names no node, and the table `[main]` names none
    /// either. An `invariant` or `eventually` without nodes runs there too.
    pub default_node: Option<NodeId>,
    /// Whether the scenario file itself says how many quorum violations (such as two quorate
    /// partitions) it expects, with the key `violations`. If false, that number is the default.
    pub names_violations: bool,
    /// Whether a split brain (two quorate partitions) is tolerated as long as the programs end it
    /// by fencing, that is, by powering off a node. This is true for a cluster with votequorum's
    /// option `two_node`, unless the scenario states an expected number of `violations`.
    pub relies_on_fencing: bool,
    /// The corosync events and callbacks that programs must have had by the end of the run, as the
    /// table `[expect]` lists them.
    pub received: Vec<EventExpectation>,
    /// The misbehaviours that this scenario tolerates, from its key `allow`. An example is a
    /// program that never connects to corosync. Any that is not listed fails the run or causes a
    /// warning.
    pub allow: Vec<Allowed>,
    /// The date that the programs' clocks show at virtual time 0, or `None` for the present.
    pub date: Option<SystemTime>,
    /// How long, in virtual time, the run waits for the programs' delayed reactions to a change
    /// such as a node's failure. A program that sleeps on a timer which expires within this time
    /// still counts as busy. The steps that wait for idle programs therefore run after that timer.
    pub settle: Duration,
    /// Warnings about lines that are ignored in the files that the scenario names, such as a
    /// malformed line of its hosts file.
    pub warnings: Vec<String>,
}

/// The default of [`Scenario::settle`]. It is long enough for a program's attempt to reconnect or
/// retry, which commonly comes after one or a few seconds.
pub const SETTLE: Duration = Duration::from_secs(5);

/// An entry of a scenario's key `allow`: a behaviour of a program or of the cluster that the run
/// reports unless the scenario allows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Allowed {
    /// A program never connects to corosync.
    NoConnection,
    /// A program loses its connection to corosync, and does not connect or subscribe again.
    LostConnection,
    /// A program reads none of the events that it is sent, or stops reading them.
    UnreadEvents,
    /// A program exits with an error, and its `restart_after` or its test can start it again.
    Restart,
    /// Two partitions are both quorate for a while, because one of them still counts an outdated
    /// vote of the quorum device until that vote expires.
    DeviceOverlap,
    /// One process of a program crashes while the rest of the program continues.
    WorkerCrash,
    /// A cluster with `two_node` splits into two quorate nodes, and reunites before the programs
    /// have had time to fence one of them.
    BriefSplit,
    /// A program ends by SIGABRT, as some do on purpose when they lose quorum.
    Abort,
    /// The run has left something untested, or may have failed for a limit of the simulation.
    Untested,
    /// The programs' own TCP or UDP crosses a fault, as it does if corosync has a separate network.
    UncutTraffic,
}

impl Allowed {
    /// Returns what a run allows if the user has given no scenario file. The programs may then use
    /// corosync in any way, but must not crash.
    #[must_use]
    pub fn without_scenario() -> Vec<Self> {
        use Allowed::{DeviceOverlap, LostConnection, NoConnection, UnreadEvents};
        vec![NoConnection, LostConnection, UnreadEvents, DeviceOverlap]
    }

    /// Returns what a served cluster allows if the user has given no scenario file: only the brief
    /// split brain that a quorum device causes.
    #[must_use]
    pub fn served_without_scenario() -> Vec<Self> {
        vec![Self::DeviceOverlap]
    }

    #[must_use]
    pub fn advice(self) -> String {
        format!("add `allow = [\"{}\"]` to `[expect]`", self.name())
    }

    pub const ALL: [Self; 10] = [
        Self::NoConnection,
        Self::LostConnection,
        Self::UnreadEvents,
        Self::Restart,
        Self::DeviceOverlap,
        Self::WorkerCrash,
        Self::BriefSplit,
        Self::Abort,
        Self::Untested,
        Self::UncutTraffic,
    ];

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
            Self::Abort => "abort",
            Self::Untested => "untested",
            Self::UncutTraffic => "uncut-traffic",
        }
    }
}

impl std::str::FromStr for Allowed {
    type Err = String;

    fn from_str(word: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|it| it.name() == word);
        let words = Self::ALL.map(|it| format!("{:?}", it.name()));
        found.ok_or_else(|| format!("expected one of {}", words.join(", ")))
    }
}

/// One step of a scenario: a time, an optional operation, and what is expected afterwards.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    /// The line of the scenario at which the step begins.
    pub line: usize,
    pub when: When,
    /// What the step does, such as `kill = 3`, or `None` if the step only checks or waits.
    pub operation: Option<Operation>,
    /// The states that nodes are expected to be in after the operation.
    pub expect: Vec<Expectation>,
    /// The events that programs are expected to have received, and the callbacks that are expected
    /// to have run.
    pub received: Vec<EventExpectation>,
    /// The conditions that the step waits for, in this order, before the next step can run.
    pub conditions: Vec<Condition>,
}

/// Says when a step runs. `Display` writes the value as in a scenario, like `after = "1s"`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum When {
    /// The step runs at this virtual time since the start of the cluster.
    At(#[serde(with = "time")] Duration),
    /// The step runs this long after the previous step.
    After(#[serde(with = "time")] Duration),
    /// The step runs when the cluster is idle and the programs have settled.
    #[serde(rename = "pace", serialize_with = "idle")]
    Idle,
    /// The step runs when a program calls a function, before corosync handles the call.
    #[serde(rename = "on_call")]
    Call(Trigger),
    /// The step runs when an event such as a delivery or a new ring happens on a node.
    #[serde(rename = "on_event")]
    Event(EventTrigger),
}

/// Writes `When::Idle` as `pace = "idle"`.
fn idle<S: Serializer>(to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str("idle")
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        toml_values::write_key(self, f)
    }
}

impl Step {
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

    /// Formats the step's time and operation as a table `[[step]]`. Expectations and conditions are
    /// left out.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let operation = self
            .operation
            .iter()
            .map(|operation| format!("{operation}\n"));
        format!("[[step]]\n{}\n{}", self.when, String::from_iter(operation))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Schedule {
    /// The kernel schedules the programs' threads, and the daemons answer requests as they arrive.
    /// The order can differ between runs.
    #[default]
    Plain,
    /// The seed decides the order of the programs' threads, so that a run can be repeated exactly:
    ///
    /// * In virtual time, the simulation and the programs run in lockstep.
    /// * Programs start, receive signals and end one at a time.
    /// * When a ring breaks apart, the seed also decides which nodes still receive the last
    ///   messages, and when they notice the break.
    /// * A search varies the kinds of steps, their timing and the seed between runs.
    Seeded,
    /// In addition to what `Seeded` does, threads stall now and then at a lock, a `fork` or a call
    /// of corosync, to expose races.
    SeededWithStalls,
}

impl Schedule {
    #[must_use]
    pub fn is_seeded(self) -> bool {
        self != Self::Plain
    }
}

impl Scenario {
    /// Returns the position of a line of the scenario's file, for use in messages.
    #[must_use]
    pub fn place(&self, line: usize) -> Place {
        Place {
            file: self.file.clone(),
            line: Some(line),
        }
    }

    /// Returns whether an exit status, as a shell shows it, stands for an abort that the scenario
    /// allows. Such an exit counts as an excused error, unless `exit_code` expects it.
    #[must_use]
    pub fn allows_abort(&self, status: i32) -> bool {
        const ABORTED: i32 = 128 + 6;
        status == ABORTED && self.allow.contains(&Allowed::Abort) && self.exit_code != Some(ABORTED)
    }

    /// Returns whether any step or the table `[expect]` has an expectation about events or
    /// callbacks.
    #[must_use]
    pub fn expects_events(&self) -> bool {
        let mut steps = self.steps.iter();
        !self.received.is_empty() || steps.any(|step| !step.received.is_empty())
    }

    /// Returns the calls of libncssdk (Novell's Cluster Services SDK) that the run must intercept,
    /// because the scenario injects a fault into them or has a step that waits for them with
    /// `on_call`. Each is a pair of a node and a function.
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

    /// Returns the nodes of every corosync.conf that a step reloads. The list can contain
    /// duplicates, and nodes that the cluster has from the start.
    #[must_use]
    pub fn added_nodes(&self) -> Vec<NodeId> {
        let steps = self.steps.iter().filter_map(|step| step.operation.as_ref());
        let reloads = steps.filter_map(|operation| match operation {
            Operation::Reload(reload) => Some(reload),
            _ => None,
        });
        reloads.flat_map(Reload::nodes).collect()
    }

    /// Returns every node that the cluster ever has, each once: the initial nodes, and then those
    /// that [reloads add](Self::added_nodes).
    #[must_use]
    pub fn nodes(&self) -> Vec<NodeId> {
        let first = self.config.nodes().iter().map(|node| node.id);
        let mut known = BTreeSet::new();
        first
            .chain(self.added_nodes())
            .filter(|node| known.insert(*node))
            .collect()
    }

    /// Returns a node that `operation` would add to a cluster with private nodes, although the scenario
    /// does not know it.
    #[must_use]
    pub fn unprepared_private_node(&self, operation: &Operation) -> Option<NodeId> {
        let Operation::Reload(reload) = operation else {
            return None;
        };
        let (_, config) = reload.loaded.as_ref()?;
        self.programs.iter().find(|it| it.private.is_some())?;
        let known = self.nodes();
        config
            .nodes()
            .iter()
            .map(|it| it.id)
            .find(|id| !known.contains(id))
    }

    /// Returns all operations in the order in which they run: those of the tables `[[setup]]`, and
    /// then those of the steps.
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        let steps = self.steps.iter().filter_map(|step| step.operation.as_ref());
        self.setup.iter().chain(steps)
    }

    /// Adds a program for the run to start.
    pub fn add_program(&mut self, program: Program) {
        self.seed_by_default();
        self.has_labels = true;
        self.programs.push(program);
    }

    /// Makes the schedule [seeded](Schedule::Seeded), unless the scenario has chosen one.
    pub fn seed_by_default(&mut self) {
        if self.schedule == Schedule::Plain && !self.names_schedule {
            self.schedule = Schedule::Seeded;
        }
    }

    /// Chooses between the installed client libraries and Quorate's, if the user has not chosen.
    /// Returns Quorate's if the scenario checks that callbacks have run (the key `callbacks`),
    /// because only Quorate's libraries report a program's callbacks. Otherwise returns the
    /// installed ones.
    #[must_use]
    pub fn default_libraries(&self) -> Libraries {
        let of_steps = self.steps.iter().flat_map(|step| &step.received);
        let mut expectations = of_steps.chain(&self.received);
        if expectations.any(|events| events.key == EventKey::Callbacks) {
            Libraries::Quorate
        } else {
            Libraries::Installed
        }
    }

    /// Returns whether the scenario has shell commands in steps or properties. Only `quorate run`
    /// executes such commands.
    #[must_use]
    pub fn has_commands(&self) -> bool {
        self.commands().next().is_some()
    }

    /// Returns the shell commands in the steps' key `check`.
    pub fn checks(&self) -> impl Iterator<Item = &str> {
        let conditions = self.steps.iter().flat_map(|step| &step.conditions);
        conditions.filter_map(|condition| match &condition.kind {
            ConditionKind::Command(check) => Some(&*check.command),
            ConditionKind::Connected(_) => None,
        })
    }

    /// Returns all shell commands of the scenario: the steps' checks, and then the properties.
    pub fn commands(&self) -> impl Iterator<Item = &str> {
        let lists = self.properties.lists().into_iter();
        let properties = lists.flat_map(|(_, list)| list);
        self.checks()
            .chain(properties.map(|property| &*property.command))
    }
}
