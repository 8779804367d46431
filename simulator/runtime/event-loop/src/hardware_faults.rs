//! Injects the faults of a node's hardware: disk errors, writes that a power cut loses, reboots,
//! and jumps of the node's date (`clock_step`). Also describes their effects for the log.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::time::Duration;

use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::{Check, Coverage, Errno, Losses, NodeId, Operation, Private, Scenario};
use quorate_schedule::Scheduler;
use quorate_schedule::disk::{Disks, Event};
use rustix::io::Errno as SystemError;

/// The directories, relative to the root, that a private node keeps in memory. A power cut loses
/// all their files.
const VOLATILE: [&str; 2] = ["run", "dev/shm"];

#[derive(Debug)]
pub(crate) struct HardwareFaults {
    /// The files whose unsynced writes a power cut loses, as `lose_writes` has last set them.
    losses: Losses,
    /// The paths in `lose_writes` that have not matched any file in a power cut. The run warns of
    /// them at its end.
    unmatched: BTreeSet<String>,
    /// By how many microseconds `clock_step` has put the date of each node ahead.
    pub(crate) skews: BTreeMap<NodeId, i64>,
    /// The nodes that have lost their power, and have not booted since.
    unpowered: BTreeSet<NodeId>,
    /// The error with which each node's disk was last made to fail.
    errors: BTreeMap<NodeId, Errno>,
    /// The disk errors and the lost writes that have hit programs, from which a search reports what
    /// it has tried.
    pub(crate) coverage: Coverage,
    /// The last error that has kept a fault or a file from being simulated, until [`Self::validate`] returns
    /// it.
    pub(crate) error: Option<io::Error>,
}

/// Returns an error message if `operation` requires simulated nodes and virtual time, as a disk
/// fault does, and this cluster lacks them.
pub(crate) fn refusal(operation: &Operation, scheduler: &mut Scheduler) -> Option<String> {
    let is_impossible = operation.requires_virtual_time() && disks(scheduler).is_none();
    let advice = "use 'run --pace idle' or 'serve --pace manual'";
    is_impossible.then(|| {
        format!(
            "{} requires simulated nodes and virtual time; {advice}",
            operation.key()
        )
    })
}

/// Returns the simulated disks of the nodes, or `None` unless the programs run in virtual time.
pub(crate) fn disks(scheduler: &mut Scheduler) -> Option<&mut Disks> {
    Some(scheduler.hardware()?.disks())
}

impl HardwareFaults {
    pub(crate) fn new(scenario: &Scenario, scheduler: &mut Scheduler) -> Self {
        if let Some(mut hardware) = scheduler.hardware() {
            hardware.set_seed(scenario.seed);
            let nodes = scenario.nodes().into_iter();
            let private =
                nodes.filter(|node| Private::of_node(&scenario.programs, *node).is_some());
            hardware
                .disks()
                .volatile
                .extend(private.map(|node| (node.0, VOLATILE.map(Into::into).into())));
        }
        Self {
            losses: Losses::All(false),
            unmatched: BTreeSet::new(),
            skews: BTreeMap::new(),
            unpowered: BTreeSet::new(),
            errors: BTreeMap::new(),
            coverage: Coverage::default(),
            error: None,
        }
    }

    /// Starts the clock of each node that comes back from a power cut in these events, by `power_on`
    /// or by `up`.
    pub(crate) fn follow_boots(&mut self, records: &[Record], scheduler: &mut Scheduler) {
        for record in records {
            match (&record.event, record.node, scheduler.hardware()) {
                (LogEvent::PoweredOff, Some(node), _) => _ = self.unpowered.insert(node),
                (LogEvent::PoweredOn | LogEvent::Started, Some(node), Some(mut hardware))
                    if self.unpowered.remove(&node) =>
                {
                    self.error = hardware.boot(node.0).err().or(self.error.take());
                }
                _ => {}
            }
        }
    }

    /// Carries out the operations that affect a node's disk or date (`lose_writes`, `power_off`,
    /// `disk_error` and `clock_step`), and returns the events to log. The programs that lose power
    /// must already be halted. An error is kept for `validate`.
    pub(crate) fn apply(
        &mut self,
        now: Duration,
        operations: &[Operation],
        scheduler: &mut Scheduler,
    ) -> Vec<Record> {
        let mut records = Vec::new();
        for operation in operations {
            match self.operate(operation, scheduler) {
                Ok(Some((node, text))) => records.push(Record {
                    at: now,
                    node: Some(node),
                    event: LogEvent::Fault { client: None, text },
                }),
                Ok(None) => records.extend(self.take_events(scheduler)),
                Err(error) => self.error = Some(error),
            }
        }
        records
    }

    /// Carries out `operation` if it affects a node's disk or date. Returns the node and a text for
    /// the event log, such as `the disk works again`, if there is something to log.
    fn operate(
        &mut self,
        operation: &Operation,
        scheduler: &mut Scheduler,
    ) -> io::Result<Option<(NodeId, String)>> {
        let Some(mut hardware) = scheduler.hardware() else {
            return Ok(None);
        };
        match operation {
            Operation::LoseWrites(losses) => {
                self.losses = losses.clone();
                if let Losses::Only(files) = losses {
                    self.unmatched.extend(files.iter().cloned());
                }
                hardware.set_lose_writes(*losses != Losses::All(false));
            }
            Operation::PowerOff(nodes) if self.losses != Losses::All(false) => {
                for &node in nodes {
                    // The closure decides for each file whether it loses its unsynced writes, and
                    // notes which entries of `lose_writes` have matched.
                    hardware.cut_power(node.0, |path| {
                        let name = Losses::name(node, path);
                        self.unmatched
                            .retain(|entry| !Path::new(&name).starts_with(entry));
                        self.losses.include(node, path)
                    })?;
                }
            }
            Operation::DiskError(disk) => {
                let number = match disk.error {
                    Errno::NoSpace => SystemError::NOSPC,
                    Errno::Io => SystemError::IO,
                };
                let was_failing =
                    hardware.fail_disk(disk.node.0, number.raw_os_error(), disk.time)?;
                if !disk.time.is_zero() {
                    self.errors.insert(disk.node, disk.error);
                }
                let text = match disk.time {
                    Duration::ZERO => was_failing.then(|| "the disk works again".to_owned()),
                    time => Some(format!("the disk fails with {} for {time:?}", disk.error)),
                };
                return Ok(text.map(|text| (disk.node, text)));
            }
            Operation::ClockStep(step) => {
                hardware.step_clock(step.node.0, step.by.micros.saturating_mul(1000))?;
                let skew = self.skews.entry(step.node).or_default();
                *skew = skew.saturating_add(step.by.micros);
                return Ok(Some((step.node, format!("the date steps by {}", step.by))));
            }
            _ => {}
        }
        Ok(None)
    }

    /// Takes the failed file operations and the lost writes since the last call, as events for the
    /// log.
    pub(crate) fn take_events(&mut self, scheduler: &mut Scheduler) -> Vec<Record> {
        let events = disks(scheduler).map(|disks| std::mem::take(&mut disks.events));
        let records = events
            .into_iter()
            .flatten()
            .map(|(at, node, event)| Record {
                at: Duration::from_nanos(at),
                node: Some(NodeId(node)),
                event: self.describe(NodeId(node), event),
            });
        records.collect()
    }

    /// Turns a lost write or a failed file operation into an event for the log, and counts it in
    /// `coverage`.
    fn describe(&mut self, node: NodeId, event: Event) -> LogEvent {
        match event {
            Event::Lost(path, loss) => {
                self.coverage.losses.insert(Losses::name(node, &path));
                self.coverage.errors.add("lost writes", 1);
                let (file, text) = (path.display().to_string(), loss.to_string());
                LogEvent::WritesLost { file, text }
            }
            Event::Failed(path, part) => {
                let (file, error) = (path.display(), self.errors[&node]);
                self.coverage.errors.add(error.to_string(), 1);
                let text = match part {
                    Some((part, size)) => {
                        format!("{file} takes {part} of {size} bytes, then fails with {error}")
                    }
                    None => format!("{file} fails with {error}"),
                };
                LogEvent::Fault { client: None, text }
            }
        }
    }

    /// Fails if a disk fault or a `clock_step` could not be carried out as the scenario says.
    pub(crate) fn validate(&mut self, scheduler: &mut Scheduler) -> io::Result<()> {
        let failure = disks(scheduler).and_then(|disks| disks.failure().map(io::Error::other));
        self.error.take().or(failure).map_or(Ok(()), Err)
    }

    /// Returns skipped checks if `lose_writes` or one of its entries has matched no file, or if no
    /// `disk_error` has made a call fail. Such a fault has tested nothing, as when a program keeps
    /// its files elsewhere.
    pub(crate) fn unexamined(&self, now: Duration, scheduler: &mut Scheduler) -> Vec<Check> {
        let Some(disks) = disks(scheduler) else {
            return Vec::new();
        };
        let mut checks = Vec::new();
        if disks.had_files == Some(false) {
            let reason =
                "no node that lost its power had a file in $QUORATE_NODE_DIR or a private path";
            checks.push(Check::skipped("lose_writes", now, reason));
        } else {
            let reasons = self
                .unmatched
                .iter()
                .map(|entry| format!("'{entry}' matched no file of a node that lost its power"));
            checks.extend(reasons.map(|reason| Check::skipped("lose_writes", now, reason)));
        }
        if !self.errors.is_empty()
            && self
                .errors
                .keys()
                .all(|node| disks.failed_at(node.0).is_none())
        {
            let reason = "no call failed, because no program needed the disk of $QUORATE_NODE_DIR or a private path during the error";
            checks.push(Check::skipped("disk_error", now, reason));
        }
        checks
    }
}
