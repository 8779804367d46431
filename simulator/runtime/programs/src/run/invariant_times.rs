//! Chooses the virtual times at which a run checks its invariants.
//!
//! Each check starts a command, so invariants cannot be checked all the time. They run after each
//! step, and at times that the seed chooses: some soon after a membership change, when programs
//! hand over their duties, and others ever more seldom while nothing changes.
//!
//! The times count from the last step, and are drawn anew from the seed and that step's operation.
//! So most of them stay the same when `quorate search` removes other steps.

use std::time::Duration;

use quorate_event_loop::Testbed;
use quorate_random::Rng;
use quorate_scenario::Scenario;

/// The upper bound for the random interval between two checks. If the last step is longer ago than
/// this, the time since that step is the bound.
const LONGEST_INTERVAL: Duration = Duration::from_secs(10);
const SHORTEST_INTERVAL: Duration = Duration::from_millis(1);

/// Once this much virtual time has passed since the last step, no further check is scheduled, so
/// that virtual time can come to rest.
const HORIZON: Duration = Duration::from_hours(24);

/// The upper bounds for the delay between a membership change and an extra check. One bound is
/// picked each time, so that the checks can catch both a quick and a slow failover while it is half
/// done.
const AFTER_CHANGE: [Duration; 3] = [
    Duration::from_millis(20),
    Duration::from_millis(300),
    Duration::from_secs(2),
];

#[derive(Debug)]
pub(super) struct InvariantTimes {
    rng: Rng,
    /// The number of steps that had run when `observe` was last called.
    steps: usize,
    /// The virtual time of the last step, or of the run's start.
    since: Duration,
    /// The last value of `Nodes::rings`, which changes whenever a node enters a new ring.
    rings: u64,
    /// The virtual time of the next check, or `None` if no check is scheduled.
    pub(super) next: Option<Duration>,
}

impl InvariantTimes {
    pub(super) fn new(scenario: &Scenario, testbed: &Testbed<'_>) -> Self {
        let mut times = Self {
            rng: Rng::new(scenario.seed),
            steps: 0,
            since: testbed.now(),
            rings: testbed.nodes().rings(),
            next: None,
        };
        if !scenario.properties.invariants.is_empty() {
            times.choose(testbed.now());
        }
        times
    }

    /// Sets `next` to a random time after `now`, or to `None` if the last step is at least
    /// `HORIZON` ago.
    pub(super) fn choose(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.since);
        let interval = SHORTEST_INTERVAL + self.rng.below(LONGEST_INTERVAL.max(passed));
        self.next = (passed < HORIZON).then(|| now + interval);
    }

    /// Brings the next check forward if something has happened since the last call. After a step,
    /// the check is due at once. After a membership change, a coin toss decides whether it is due
    /// after a short random delay.
    pub(super) fn observe(&mut self, scenario: &Scenario, testbed: &Testbed<'_>) {
        let now = testbed.now();
        let steps = testbed.player().position();
        let rings = testbed.nodes().rings();
        let has_new_membership = rings != self.rings;
        self.rings = rings;
        if steps != self.steps {
            self.rng = Rng::new(seed_of_step(scenario, steps - 1));
            self.steps = steps;
            self.since = now;
            self.next = Some(now);
        } else if has_new_membership {
            self.check_soon_by_chance(now);
        }
    }

    /// With a chance of one in two, brings the next check forward to a random time soon after
    /// `now`.
    fn check_soon_by_chance(&mut self, now: Duration) {
        let is_chosen = self.rng.one_in(2);
        if is_chosen {
            let longest_delay = self.rng.pick(&AFTER_CHANGE);
            let soon = now + self.rng.below(longest_delay);
            self.next = Some(self.next.map_or(soon, |next| next.min(soon)));
        }
    }
}

/// Returns the seed for the times after the step with this index. It comes from the text of the
/// step's operation, and not from the index, which changes when a search removes earlier steps.
fn seed_of_step(scenario: &Scenario, index: usize) -> u64 {
    let operation = scenario.steps[index].operation.as_ref();
    let text = operation.map_or_default(ToString::to_string);
    text.bytes().fold(scenario.seed, |seed, byte| {
        Rng::new(seed).next_u64() ^ u64::from(byte)
    })
}
