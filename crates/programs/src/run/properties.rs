//! Examines `invariant` and `eventually`.
//!
//! A command starts while virtual time stands still and all programs are blocked, so it sees one moment of the cluster. Time
//! passes only if the command itself waits.
//!
//! Invariants are examined after each step, at the end, and at moments that the seed chooses: some soon after a
//! membership change, when programs hand over their duties, and others ever more seldom while nothing changes. The moments
//! count from the last step, so that most stay when `quorate search` removes other steps.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_random::Rng;
use quorate_run::Driver;
use quorate_scenario::NodeId;
use quorate_scenario::condition::COMMAND_TIMEOUT;
use quorate_scenario::{Check, CommandResult, Property, Scenario};

use super::command::RunningCommand;
use super::lull::Lull;
use crate::machines::Machines;
use crate::signals::is_crash;

/// The longest time from one moment to the next, until as much has passed since the last step.
const LONGEST_INTERVAL: Duration = Duration::from_secs(10);

/// The time after the last step from which no more moments are chosen, so that time can come to rest.
const LAST_MOMENT: Duration = Duration::from_secs(24 * 60 * 60);

/// The longest delays from a membership change to a moment, of which each change draws one.
const AFTER_CHANGE: [Duration; 3] = [
    Duration::from_millis(20),
    Duration::from_millis(300),
    Duration::from_secs(2),
];

/// The first interval between attempts of `eventually`, and between looks at a command that waits. Both grow.
const FIRST_RETRY: Duration = Duration::from_millis(500);
const FIRST_INTERVAL: Duration = Duration::from_millis(1);

/// The properties of a run.
#[derive(Debug)]
pub(super) struct Properties<'a> {
    scenario: &'a Scenario,
    /// The node on which the commands run.
    node: NodeId,
    moments: Moments,
    /// The invariants that are due now, and how often all have been.
    due: VecDeque<&'a Property>,
    examinations: usize,
    /// The properties of `eventually` that have not held, and their attempts once they have begun.
    unmet: &'a [Property],
    attempts: Option<Attempts>,
    running: Option<Running<'a>>,
    /// No command starts before this time.
    not_before: Duration,
    lull: Lull,
    /// Commands that have ended, which are repeated faster than they are started.
    ended: BTreeMap<&'a str, RunningCommand>,
    has_failed: bool,
}

/// When invariants are examined next.
#[derive(Debug)]
struct Moments {
    rng: Rng,
    /// The number of steps that have run, and the time of the last.
    steps: usize,
    since: Duration,
    /// Changes with each membership.
    rings: u64,
    next: Option<Duration>,
}

#[derive(Debug)]
struct Attempts {
    began: Duration,
    next: Duration,
}

#[derive(Debug)]
struct Running<'a> {
    property: &'a Property,
    is_invariant: bool,
    command: RunningCommand,
    since: Duration,
    /// When its result is looked for.
    poll: Duration,
}

impl Moments {
    /// Chooses the moment after this one.
    fn choose(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.since);
        let interval = FIRST_INTERVAL + self.rng.below(LONGEST_INTERVAL.max(passed));
        self.next = (passed < LAST_MOMENT).then(|| now + interval);
    }
}

impl<'a> Properties<'a> {
    pub(super) fn new(scenario: &'a Scenario, node: NodeId, driver: &Driver<'_>) -> Self {
        let now = driver.now();
        let mut moments = Moments {
            rng: Rng::new(scenario.seed),
            steps: 0,
            since: now,
            rings: driver.nodes().rings(),
            next: None,
        };
        if !scenario.properties.invariants.is_empty() {
            moments.choose(now);
        }
        Self {
            scenario,
            node,
            moments,
            due: VecDeque::new(),
            examinations: 0,
            unmet: &scenario.properties.eventually,
            attempts: None,
            running: None,
            not_before: now,
            lull: Lull::default(),
            ended: BTreeMap::new(),
            has_failed: false,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// The command that runs.
    pub(super) fn command(&self) -> Option<&RunningCommand> {
        Some(&self.running.as_ref()?.command)
    }

    /// Reads what has made a watched descriptor readable.
    pub(super) fn collect(&mut self) {
        let running = self.running.iter_mut().map(|running| &mut running.command);
        running
            .chain(self.ended.values_mut())
            .for_each(RunningCommand::receive);
    }

    /// Whether a command runs, or waits for its turn.
    pub(super) fn is_busy(&self) -> bool {
        self.running.is_some() || !self.due.is_empty()
    }

    /// Whether `eventually` has still to hold.
    pub(super) fn is_unmet(&self) -> bool {
        !self.unmet.is_empty()
    }

    /// Takes note of new steps and memberships.
    pub(super) fn observe(&mut self, driver: &Driver<'_>) {
        if self.scenario.properties.invariants.is_empty() {
            return;
        }
        let (moments, now) = (&mut self.moments, driver.now());
        let (steps, rings) = (driver.player().position(), driver.nodes().rings());
        if steps != moments.steps {
            let operation = self.scenario.steps[steps - 1].operation.as_ref();
            let text = operation.map(ToString::to_string).unwrap_or_default();
            let seed = text.bytes().fold(self.scenario.seed, |seed, byte| {
                Rng::new(seed).next_u64() ^ u64::from(byte)
            });
            *moments = Moments {
                rng: Rng::new(seed),
                steps,
                since: now,
                rings,
                next: Some(now),
            };
        } else if std::mem::replace(&mut moments.rings, rings) != rings && moments.rng.one_in(2) {
            let longest = moments.rng.pick(&AFTER_CHANGE);
            let soon = now + moments.rng.below(longest);
            moments.next = Some(moments.next.map_or(soon, |next| next.min(soon)));
        }
    }

    /// Makes the invariants due.
    pub(super) fn examine_invariants(&mut self) {
        self.due = self.scenario.properties.invariants.iter().collect();
        self.examinations += 1;
    }

    /// Begins the time of `eventually`. The first attempt is at its end, unless [`Self::attempt`] is called.
    pub(super) fn begin_attempts(&mut self, now: Duration) {
        let next = now + self.scenario.properties.within;
        self.attempts = Some(Attempts { began: now, next });
    }

    /// Makes the first attempt due, since programs have settled.
    pub(super) fn attempt(&mut self, now: Duration) {
        if let Some(attempts) = &mut self.attempts {
            attempts.next = attempts.next.min(now);
        }
    }

    /// The virtual time at which [`Self::act`] has something to do.
    pub(super) fn due(&self, now: Duration) -> Option<Duration> {
        let attempt = self
            .attempts
            .as_ref()
            .filter(|_| self.is_unmet())
            .map(|attempts| attempts.next);
        match &self.running {
            _ if self.has_failed => None,
            Some(running) => Some(running.poll),
            None if !self.due.is_empty() => Some(now.max(self.not_before)),
            None => Some(
                self.moments
                    .next
                    .into_iter()
                    .chain(attempt)
                    .min()?
                    .max(self.not_before),
            ),
        }
    }

    /// Takes the result of a command, or starts the next one. All programs are blocked.
    pub(super) fn act(
        &mut self,
        machines: &mut Machines,
        driver: &mut Driver<'_>,
    ) -> io::Result<()> {
        let now = driver.now();
        if let Some(mut running) = self.running.take() {
            let result = running.command.result(machines, driver)?;
            if result.is_none() && now < running.since + COMMAND_TIMEOUT {
                let next = now + FIRST_INTERVAL.max(now - running.since);
                running.poll = next.min(running.since + COMMAND_TIMEOUT);
                self.running = Some(running);
                return Ok(());
            }
            let has_ended = result.is_some();
            self.judge(driver, &running, result);
            if has_ended {
                self.ended
                    .insert(&running.property.command, running.command);
            }
            return Ok(());
        }
        if let Some(later) = self.lull.awaited(driver) {
            self.not_before = later;
            return Ok(());
        }
        if self.due.is_empty() && self.moments.next.is_some_and(|next| next <= now) {
            self.examine_invariants();
            self.moments.choose(now);
        }
        let is_invariant = !self.due.is_empty();
        let attempt = self.unmet.first().filter(|_| {
            self.attempts
                .as_ref()
                .is_some_and(|attempts| attempts.next <= now)
        });
        if let Some(property) = self.due.pop_front().or(attempt) {
            let text = property.command.as_str();
            let command = match self
                .ended
                .remove(text)
                .and_then(|ended| ended.repeat(driver))
            {
                Some(command) => command,
                None => RunningCommand::start_repeatable(machines, driver, self.node, text)?,
            };
            self.running = Some(Running {
                property,
                is_invariant,
                command,
                since: now,
                poll: now,
            });
        }
        Ok(())
    }

    /// `result` is `None` if the command has not ended in time.
    fn judge(
        &mut self,
        driver: &mut Driver<'_>,
        running: &Running<'_>,
        result: Option<CommandResult>,
    ) {
        let (now, within) = (driver.now(), self.scenario.properties.within);
        let mut failure = match &result {
            Some(result) if result.status == 0 => None,
            Some(CommandResult { status, .. }) => Some(match Signal::try_from(status - 128) {
                Ok(signal) if is_crash(signal) => format!("it ended with {status} ({signal})"),
                _ => format!("it ended with {status}"),
            }),
            None => Some(format!("it was still running after {COMMAND_TIMEOUT:?}")),
        };
        match (&mut self.attempts, &mut failure) {
            (_, None) if running.is_invariant => return,
            (_, None) => self.unmet = &self.unmet[1..],
            (Some(attempts), Some(failure)) if !running.is_invariant => {
                let end = attempts.began + within;
                if now < end {
                    attempts.next = end.min(now + FIRST_RETRY.max((now - attempts.began) / 4));
                    return;
                }
                *failure += &format!(", {within:?} after the cluster was whole again");
            }
            (_, Some(_)) => {}
        }
        self.has_failed = failure.is_some();
        let name = name(running.property, running.is_invariant);
        driver.add_check(Check {
            place: running.property.place.clone(),
            command: result,
            summary: Some(format!("{name} does not hold")),
            ..Check::new(name, now, failure)
        });
    }

    /// The lines of the report for the invariants, unless a property has ended the run.
    pub(super) fn checks(&self, now: Duration) -> impl Iterator<Item = Check> {
        let held = self.scenario.properties.invariants.iter();
        let held = held.filter(|_| !self.has_failed && self.examinations > 0);
        held.map(move |property| Check {
            place: property.place.clone(),
            ..Check::new(name(property, true), now, None)
        })
    }
}

fn name(property: &Property, is_invariant: bool) -> String {
    let kind = if is_invariant {
        "invariant"
    } else {
        "eventually"
    };
    format!("{kind} {}", property.command)
}
