//! Keeps the scenario, the scheduler, the log and the disks up to date with each change of the
//! nodes, before a program can notice the change.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use quorate_cluster::player::{Due, ScenarioPlayer};
use quorate_machines::{SharedNetwork, SimulatedNetwork};
use quorate_scenario::log::Record;
use quorate_scenario::{NodeId, Nodes, QuietTime, Scenario};
use quorate_schedule::Scheduler;

use crate::hardware_faults::{self, HardwareFaults};
use crate::judge::GRACE;
use crate::limits::Limits;
use crate::log::{Log, LogSink};
use crate::node_programs::NodePrograms;
use crate::ring_files;
use crate::settle::Settling;

/// The state of a test cluster that is the same for simulated and real nodes.
#[derive(Debug)]
pub struct RunState<'a> {
    pub scenario: &'a Scenario,
    /// The cluster's temporary directory.
    directory: PathBuf,
    pub player: ScenarioPlayer<'a>,
    pub(crate) scheduler: Scheduler,
    pub(crate) settling: Settling,
    pub(crate) quiet: QuietTime,
    /// Whether the programs have got more time to settle from [`Self::grant_grace`].
    pub has_grace: bool,
    pub programs: NodePrograms,
    pub(crate) hardware_faults: HardwareFaults,
    pub(crate) limits: Limits,
    pub(crate) network: Option<SimulatedNetwork>,
    /// The machine's network, once it has lost a SYN of a program.
    pub(crate) shared_network: Option<SharedNetwork>,
    pub log: Log<'a>,
    /// The virtual time at which a program was last started. A step that is due at the same instant
    /// waits until the new program has run. While such a step is waiting, further starts do not
    /// change the value.
    pub(crate) program_started_at: Option<Duration>,
    /// Whether the user has been told that a program's queue of events has overflowed.
    pub(crate) is_overflow_reported: bool,
    /// How many entries of `player.checks()`, the passed and failed expectations, have been handed
    /// to the event log.
    checks_logged: usize,
}

impl<'a> RunState<'a> {
    pub(crate) fn new(
        scenario: &'a Scenario,
        directory: PathBuf,
        mut scheduler: Scheduler,
        limits: Limits,
        network: Option<SimulatedNetwork>,
        log: LogSink<'a>,
    ) -> Self {
        Self {
            scenario,
            directory,
            player: ScenarioPlayer::new(scenario),
            hardware_faults: HardwareFaults::new(scenario, &mut scheduler),
            scheduler,
            limits,
            network,
            shared_network: None,
            settling: Settling::new(scenario.settle),
            quiet: QuietTime::default(),
            programs: NodePrograms::default(),
            log: Log::new(log),
            program_started_at: None,
            is_overflow_reported: false,
            checks_logged: 0,
            has_grace: false,
        }
    }

    /// Returns whether the next step is due at the instant at which a program was last started. If
    /// so, the programs' runnable threads run first.
    pub(crate) fn is_step_due_at_program_start(&self) -> bool {
        self.program_started_at.map(Due::At) == Some(self.player.due())
    }

    /// Keeps a step from failing as late if it has waited for the threads of a new program.
    pub(crate) fn excuse_postponed_step(&mut self, now: Duration) {
        if self.scheduler.is_in_lockstep() && self.is_step_due_at_program_start() {
            self.player.excuse(now);
        }
    }

    /// Brings this state up to date after a change of the nodes. It halts the programs on nodes
    /// that lose power, logs the nodes' new events, and updates the clocks and disks that programs
    /// see.
    pub(crate) fn after_change(&mut self, nodes: &mut dyn Nodes) {
        self.programs.queue(nodes.take_program_actions());
        self.player.verify_if_idle(nodes);
        if self.scenario.relies_on_fencing {
            self.player.splits.follow(nodes);
            self.update_settling();
        }
        let now = nodes.now();
        let scheduler = &mut self.scheduler;
        let mut records = self.hardware_faults.take_events(scheduler);
        records.append(&mut nodes.take_log());
        self.log.write(&records);
        self.limits.note_events(&records, nodes);
        scheduler.set_time(now);
        self.hardware_faults.follow_boots(&records, scheduler);
        let operations = nodes.take_machine_operations();
        if let Some(network) = &mut self.network {
            operations.iter().for_each(|it| network.apply(it));
        }
        if !operations.is_empty() {
            self.log
                .write(&self.hardware_faults.apply(now, &operations, scheduler));
        }
        self.date_rings(&records);
    }

    fn date_rings(&mut self, records: &[Record]) {
        for record in records {
            if let Some(node) = ring_files::lone_node(record) {
                let date = self.date(record.at);
                if let Err(error) = ring_files::touch(&self.directory, node, date, self.skew(node))
                {
                    self.hardware_faults.error = Some(error);
                }
            }
        }
    }

    /// Returns the date that programs see at the virtual time `now`, unless `clock_step` has
    /// changed the date of their node.
    pub(crate) fn date(&self, now: Duration) -> SystemTime {
        match self.scenario.date {
            Some(start) if self.scheduler.can_skip() => start + now + self.scheduler.clock_costs(),
            _ => SystemTime::now(),
        }
    }

    /// Lengthens the programs' time to settle for the rest of the run, because one of them seems to
    /// misuse corosync. It may only be slow, or be about to fence another node.
    pub fn grant_grace(&mut self) {
        self.has_grace = true;
        self.update_settling();
    }

    /// Chooses the programs' time to settle, which is normally the scenario's `settle`. While they
    /// may be fencing a node, they get at least the scenario's `within`, because fencing is
    /// commonly delayed for longer than `settle`.
    fn update_settling(&mut self) {
        let has_programs = self.programs.processes().next().is_some();
        let may_fence = self.has_grace || self.player.splits.is_pending();
        self.settling.time = self.scenario.settle + GRACE * u32::from(self.has_grace);
        if has_programs && may_fence && self.scenario.relies_on_fencing {
            self.settling.time = self.settling.time.max(self.scenario.properties.within);
        }
    }

    /// Returns by how many microseconds `clock_step` has put a node's date ahead.
    #[must_use]
    pub fn skew(&self, node: NodeId) -> i64 {
        self.hardware_faults.skews.get(&node).copied().unwrap_or(0)
    }

    /// Returns whether an injected error of a node's disk has made a call fail since this virtual
    /// time.
    pub fn has_disk_failed(&mut self, node: NodeId, since: Duration) -> bool {
        let at = hardware_faults::disks(&mut self.scheduler).and_then(|all| all.failed_at(node.0));
        at.is_some_and(|at| Duration::from_nanos(at) >= since)
    }

    pub(crate) fn log_new_checks(&mut self, now: Duration) {
        let checks = self.player.checks();
        let logged = std::mem::replace(&mut self.checks_logged, checks.len());
        self.log.write_checks(now, &checks[logged..]);
    }
}
