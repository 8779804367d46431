//! Chooses the moments at which invariants are examined.
//!
//! Invariants run after each step, and at moments that the seed chooses: some soon after a
//! membership change, when programs hand over their duties, and others ever more seldom while
//! nothing changes. The moments count from the last step, so that most of them stay when
//! `quorate search` removes other steps.

use std::time::Duration;

use quorate_event_loop::Testbed;
use quorate_random::Rng;
use quorate_scenario::Scenario;

/// The longest interval between two examinations of the invariants. It grows once more than this
/// time has passed since the last step.
const LONGEST_INTERVAL: Duration = Duration::from_secs(10);
const SHORTEST_INTERVAL: Duration = Duration::from_millis(1);

/// This long after the last step, invariants are no longer scheduled, so that virtual time can come
/// to rest.
const LAST_MOMENT: Duration = Duration::from_secs(24 * 60 * 60);

/// Upper bounds for the delay from a membership change to an examination of the invariants. Each
/// change draws one bound.
const AFTER_CHANGE: [Duration; 3] = [
    Duration::from_millis(20),
    Duration::from_millis(300),
    Duration::from_secs(2),
];

#[derive(Debug)]
pub(super) struct Moments {
    rng: Rng,
    /// The number of steps that have run.
    steps: usize,
    since: Duration,
    /// A counter of rings, by which a new membership is noticed.
    rings: u64,
    pub(super) next: Option<Duration>,
}

impl Moments {
    pub(super) fn new(scenario: &Scenario, testbed: &Testbed<'_>) -> Self {
        let mut moments = Self {
            rng: Rng::new(scenario.seed),
            steps: 0,
            since: testbed.now(),
            rings: testbed.nodes().rings(),
            next: None,
        };
        if !scenario.properties.invariants.is_empty() {
            moments.choose(testbed.now());
        }
        moments
    }

    /// Draws the next moment at which the invariants are examined.
    pub(super) fn choose(&mut self, now: Duration) {
        let passed = now.saturating_sub(self.since);
        let interval = SHORTEST_INTERVAL + self.rng.below(LONGEST_INTERVAL.max(passed));
        self.next = (passed < LAST_MOMENT).then(|| now + interval);
    }

    /// Makes the invariants due after a new step, and with a chance of one half soon after a new
    /// membership.
    pub(super) fn observe(&mut self, scenario: &Scenario, testbed: &Testbed<'_>) {
        let now = testbed.now();
        let (steps, rings) = (testbed.player().position(), testbed.nodes().rings());
        if steps != self.steps {
            let operation = scenario.steps[steps - 1].operation.as_ref();
            let text = operation.map(ToString::to_string).unwrap_or_default();
            let seed = text.bytes().fold(scenario.seed, |seed, byte| {
                Rng::new(seed).next_u64() ^ u64::from(byte)
            });
            *self = Self {
                rng: Rng::new(seed),
                steps,
                since: now,
                rings,
                next: Some(now),
            };
        } else if std::mem::replace(&mut self.rings, rings) != rings && self.rng.one_in(2) {
            let longest = self.rng.pick(&AFTER_CHANGE);
            let soon = now + self.rng.below(longest);
            self.next = Some(self.next.map_or(soon, |next| next.min(soon)));
        }
    }
}
