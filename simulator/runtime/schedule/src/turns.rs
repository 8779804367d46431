//! Draws the seeded choices for each turn: how late the turn begins, how much CPU time it costs,
//! and whether the thread stalls. A thread can stall only at a *pausable* call, such as taking a
//! lock.
//!
//! Each thread draws from its own random number stream, derived from the thread that started it. So
//! the choices for one program mostly stay the same when `quorate search` removes a step that
//! concerns another program.
//!
//! Each turn, each start of a program and each expiration of a timer sets the *origin*, from which
//! the threads that appear next derive their streams. For each wait of a thread, `draw` chooses the
//! delay after it, and `begin` then plans the turn that follows.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use quorate_preload_protocol::waits::{WaitKind, WaitRequest};
use quorate_random::Rng;

const MICROSECOND: u64 = 1000;
const SECOND: u64 = 1_000_000_000;

/// The longest virtual delay between waking a thread and letting it run, in microseconds.
const LONGEST_DELAY: u64 = 50;

/// The longest delay of a thread that keeps yielding, as in a loop around `sched_yield`. The delay
/// doubles up to this limit.
const LONGEST_YIELD: u64 = 1000 * MICROSECOND;

/// The simulated CPU time charged for each turn, in microseconds.
const TURN_COST: u32 = 10;
/// The upper bound of the simulated CPU time with which a process starts, in microseconds.
const LONGEST_START: u32 = 200_000;

/// The shortest stall, in nanoseconds. A stall falls with equal probability into each range from 10
/// to 20 µs, 20 to 40 µs and so on, up to [`LONGEST_STALL`].
const SHORTEST_STALL: u64 = 10 * MICROSECOND;
const LONGEST_STALL: u64 = 80_000 * MICROSECOND;

/// A stall of at least this length outlasts a shutdown of corosync. Such stalls are reported, so
/// that a step can wait for one.
const LONG_STALL: u64 = 40_000 * MICROSECOND;

/// The limit on the total length of one process's stalls within any second.
const STALLS_IN_SECOND: u64 = SECOND / 10;

/// The possible mean distances between two stalls, counted in pausable calls. Each process draws
/// one distance.
const STALL_DISTANCES: [u32; 3] = [4, 16, 64];

/// With `slow_children`, one in this many child processes starts late.
const CHILDREN_PER_SLOW_ONE: u64 = 4;
/// The shortest delay of a child process that starts late. Delays range from 0.2 to 3.2 s.
const SHORTEST_SLOW_START: u64 = SECOND / 5;
const SLOW_START_DOUBLINGS: u32 = 4;

/// Identifies what started a thread or process: an action, a timer, or another thread.
#[derive(Clone, Copy, Debug, Default)]
pub struct Origin {
    /// The seed from which the new thread's stream is derived.
    pub key: u64,
    /// Whether the new thread belongs to a *check command*, which tests an expectation or a
    /// property and takes no virtual time.
    pub is_check: bool,
}

/// The settings of a seeded run.
#[derive(Clone, Copy, Debug)]
pub struct Seeded {
    pub seed: u64,
    /// Whether threads sometimes stall.
    pub has_stalls: bool,
    /// Whether the scheduler delays the start of some child processes.
    pub has_slow_children: bool,
}

/// One thread's random generator, and the choices drawn from it. Times are virtual nanoseconds.
#[derive(Debug)]
pub(crate) struct Stream {
    rng: Rng,
    pub(crate) is_check: bool,
    /// The thread's number within its process, in order of creation, starting at 1.
    pub(crate) ordinal: u32,
    /// The sequence number of the last wait that `draw` has seen, so that it does not draw twice
    /// for one wait.
    number: u64,
    /// The time between the end of the thread's wait and its release.
    pub(crate) delay: u64,
    /// A random number, drawn anew for each wait, that orders the threads which are due at the same
    /// virtual time. It also seeds the plan of the next turn.
    pub(crate) key: u64,
    /// The simulated CPU time, in microseconds, that the thread has been charged but not yet told
    /// of. When the thread next runs, this is added to the CPU time that its process sees.
    cost: u32,
    /// The length of the stall, if the thread reaches its planned stall point.
    stall: u64,
    /// How often the thread has yielded in a row, without another wait in between.
    yields: u32,
    /// The additional delay before the thread's first turn. This is 0 unless `slow_children` has
    /// chosen its process.
    slow_start: u64,
}

impl Stream {
    /// Returns whether the thread has yielded many times in a row, as by `sched_yield` or on a spin
    /// lock. It is then probably polling for something that needs virtual time to pass.
    pub(crate) fn keeps_yielding(&self) -> bool {
        self.yields > 1000
    }
}

#[derive(Debug)]
struct SeededProcess {
    /// The number of threads that the process has started so far, including its main thread.
    threads: u32,
    /// The mean number of pausable calls between two stalls, drawn from `STALL_DISTANCES`.
    stall_distance: u32,
    /// The spans of the process's recent stalls.
    stalls: VecDeque<Range<u64>>,
}

impl SeededProcess {
    /// Returns whether a stall of `length` nanoseconds would stay within `STALLS_IN_SECOND`.
    fn can_stall(&mut self, now: u64, length: u64) -> bool {
        self.stalls.retain(|stall| stall.end + SECOND > now);
        let recent = self.stalls.iter().map(|stall| stall.end - stall.start);
        recent.sum::<u64>() + length <= STALLS_IN_SECOND
    }

    /// Draws at which of its next pausable calls a thread stalls, counted from 1. Returns 0 if the
    /// process cannot afford a stall of `length` nanoseconds now.
    fn draw_stall_point(&mut self, rng: &mut Rng, now: u64, length: u64) -> u32 {
        if !self.can_stall(now, length) {
            return 0;
        }
        // Each pausable call is chosen with a probability of 1 in `stall_distance`.
        let distance = u64::from(self.stall_distance);
        (1..).find(|_| rng.one_in(distance)).unwrap_or(0)
    }
}

/// What the scheduler tells a thread when it releases the thread.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TurnPlan {
    /// The microseconds to add to the CPU time that the thread's process sees.
    pub(crate) cpu_time: u32,
    /// At which of its next pausable calls the thread stalls, counted from 1. With 0 it does not
    /// stall.
    pub(crate) stall_point: u32,
}

/// Makes the random choices of a seeded run: how late each woken thread runs, and where it stalls.
#[derive(Debug)]
pub(crate) struct Turns {
    seeded: Seeded,
    /// The creator of any thread that appears from now on.
    origin: Origin,
    /// Whether the origin is a thread of a program, rather than an action, a timer or a check
    /// command. Only the children of programs may start late.
    is_origin_a_program: bool,
    /// The span of virtual time for which the start of a child process was last delayed.
    pub(crate) slow_start: Range<u64>,
    /// The pid for each long stall that has not been reported yet.
    pub(crate) long_stalls: Vec<u32>,
    processes: BTreeMap<u32, SeededProcess>,
    /// The virtual time at which a check command last ran. Threads woken at that time continue
    /// without a delay.
    checked_at: Option<u64>,
}

impl Turns {
    pub(crate) fn new(seeded: Seeded) -> Self {
        Self {
            seeded,
            origin: Origin::default(),
            is_origin_a_program: false,
            slow_start: 0..0,
            long_stalls: Vec::new(),
            processes: BTreeMap::new(),
            checked_at: None,
        }
    }

    /// Records who starts the threads that appear next. If the origin is a check command, all
    /// threads that are woken at the virtual time `now` run without a delay.
    pub(crate) fn set_origin(&mut self, origin: Origin, now: u64) {
        self.origin = origin;
        self.is_origin_a_program = false;
        if origin.is_check {
            self.checked_at = Some(now);
        }
    }

    /// Records that all check commands have finished. Woken threads then get a delay again.
    pub(crate) fn end_checks(&mut self) {
        self.checked_at = None;
    }

    pub(crate) fn end_process(&mut self, process: u32) {
        self.processes.remove(&process);
    }

    /// Returns whether a thread runs without delays and stalls, because it belongs to a check
    /// command, or was woken while one runs.
    pub(crate) fn is_exempt(&self, stream: &Stream, now: u64) -> bool {
        stream.is_check || self.checked_at == Some(now)
    }

    /// Draws by how many nanoseconds a new child process starts late, usually 0. Each delay is
    /// followed by an equally long time in which no child is delayed. So a script of many commands
    /// is delayed once, and programs run at their own speed at least half of the time.
    fn draw_slow_start(&mut self, now: u64) -> u64 {
        let Range { start, end } = self.slow_start;
        let is_due =
            self.seeded.has_slow_children && self.is_origin_a_program && now >= end + (end - start);
        if !is_due {
            return 0;
        }
        // Inverting the key keeps these numbers apart from those of the thread's own stream.
        let mut rng = Rng::new(!self.origin.key ^ self.seeded.seed);
        let is_slow = rng.one_in(CHILDREN_PER_SLOW_ONE);
        if !is_slow {
            return 0;
        }
        let length = draw_length(&mut rng, SHORTEST_SLOW_START, SLOW_START_DOUBLINGS);
        self.slow_start = now..now + length;
        length
    }

    /// Creates the stream of a new thread. For a process's first thread, also decides whether the
    /// process starts late.
    pub(crate) fn stream(&mut self, process: u32, now: u64) -> Stream {
        // Advance the key, so that each thread of one origin gets a different stream.
        self.origin.key = Rng::new(self.origin.key).next_u64();
        let mut rng = Rng::new(self.origin.key ^ Rng::new(self.seeded.seed).next_u64());
        let start_cost = rng.below(LONGEST_START);
        let stall_distance = rng.pick(&STALL_DISTANCES);
        let slow_start = if self.processes.contains_key(&process) {
            0
        } else {
            self.draw_slow_start(now)
        };
        let process = self.processes.entry(process).or_insert(SeededProcess {
            threads: 0,
            stall_distance,
            stalls: VecDeque::new(),
        });
        process.threads += 1;
        Stream {
            rng,
            is_check: self.origin.is_check,
            ordinal: process.threads,
            number: 0,
            delay: 0,
            key: 0,
            cost: if process.threads == 1 { start_cost } else { 0 },
            stall: 0,
            yields: 0,
            slow_start,
        }
    }

    /// Draws the delay after this `wait`, and the thread's order among threads due at the same
    /// time. A wait that is repeated after a spurious wake-up keeps its choices, because spurious
    /// wake-ups can depend on the kernel.
    pub(crate) fn draw(&mut self, process: u32, stream: &mut Stream, wait: &WaitRequest, now: u64) {
        let is_first = stream.number == 0;
        let is_drawn = stream.number == wait.number || (wait.is_repeated && !is_first);
        stream.number = wait.number;
        if is_drawn {
            return;
        }
        stream.key = stream.rng.next_u64();
        stream.cost += TURN_COST;
        stream.delay = (1 + stream.rng.below(LONGEST_DELAY)) * MICROSECOND;
        stream.yields = match wait.kind {
            WaitKind::Yield => stream.yields.saturating_add(1),
            WaitKind::Stall => stream.yields,
            _ => 0,
        };
        // Double the delay with every fourth yield in a row, so that a yielding loop lets time
        // pass.
        stream.delay = (stream.delay << (stream.yields / 4).min(10)).min(LONGEST_YIELD);
        stream.delay += std::mem::take(&mut stream.slow_start);
        if wait.kind == WaitKind::Stall && stream.stall > 0 {
            self.begin_stall(process, stream, now);
        }
    }

    /// Stalls a thread of the process `id`, as if the kernel had preempted it: the planned stall
    /// becomes the thread's delay. Does nothing if the process's stalls would exceed their limit
    /// per second.
    fn begin_stall(&mut self, id: u32, stream: &mut Stream, now: u64) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        if process.can_stall(now, stream.stall) {
            process.stalls.push_back(now..now + stream.stall);
            stream.delay = stream.stall;
            if stream.stall >= LONG_STALL {
                self.long_stalls.push(id);
            }
        }
    }

    /// Plans a thread's turn: draws at which call, if any, the thread will stall, and for how long.
    /// Also makes the thread the origin of any new threads.
    pub(crate) fn begin(&mut self, process: u32, stream: &mut Stream, now: u64) -> TurnPlan {
        let mut rng = Rng::new(stream.key);
        let (key, is_check) = (rng.next_u64(), stream.is_check);
        self.set_origin(Origin { key, is_check }, now);
        self.is_origin_a_program = !self.is_exempt(stream, now);
        let doublings = (LONGEST_STALL / SHORTEST_STALL).ilog2() + 1;
        stream.stall = draw_length(&mut rng, SHORTEST_STALL, doublings).min(LONGEST_STALL);
        let may_stall = self.seeded.has_stalls && !self.is_exempt(stream, now);
        let stall_point = match self.processes.get_mut(&process) {
            Some(process) if may_stall => process.draw_stall_point(&mut rng, now, stream.stall),
            _ => 0,
        };
        TurnPlan {
            cpu_time: std::mem::take(&mut stream.cost),
            stall_point,
        }
    }
}

/// Draws a time in nanoseconds from `shortest` up to `shortest` doubled `doublings` times. The
/// power of two is drawn first, so that short and long times are equally common.
fn draw_length(rng: &mut Rng, shortest: u64, doublings: u32) -> u64 {
    let base = shortest << rng.below(doublings);
    base + rng.below(base / MICROSECOND) * MICROSECOND
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_preload_protocol::waits::FunctionName;

    const MILLISECOND: u64 = 1_000_000;

    fn turns(seed: u64) -> Turns {
        Turns::new(Seeded {
            seed,
            has_stalls: true,
            has_slow_children: true,
        })
    }

    fn wait(kind: WaitKind, number: u64) -> WaitRequest {
        WaitRequest {
            stamp: quorate_preload_protocol::version::STAMP,
            kind,
            is_repeated: false,
            call: FunctionName::new("poll"),
            date_of: 0,
            descriptors: 0,
            thread: 0,
            number,
            deadline: 0,
        }
    }

    /// Runs a thread for about 2,000 turns, in which it stalls whenever its plan says so. Returns
    /// the spans of the stalls.
    fn stalls_of(seed: u64, process: u32, is_check: bool) -> Vec<Range<u64>> {
        let mut turns = turns(seed);
        turns.set_origin(Origin { key: 1, is_check }, 0);
        let mut stream = turns.stream(process, 0);
        let mut now = 0;
        let mut stalls = Vec::new();
        for number in 1..2000 {
            let plan = turns.begin(process, &mut stream, now);
            let kind = if plan.stall_point > 0 {
                WaitKind::Stall
            } else {
                WaitKind::Turn
            };
            turns.draw(process, &mut stream, &wait(kind, number), now);
            if kind == WaitKind::Stall {
                stalls.push(now..now + stream.delay);
            }
            now += stream.delay + 5 * MILLISECOND;
        }
        stalls
    }

    #[test]
    fn stalls_depend_on_seed_and_not_on_process_id() {
        assert_eq!(stalls_of(1, 100, false), stalls_of(1, 200, false));
        assert_ne!(stalls_of(1, 100, false), stalls_of(2, 100, false));
    }

    #[test]
    fn stalls_take_at_most_100_ms_of_any_second() {
        let stalls = stalls_of(1, 100, false);
        assert!(stalls.len() > 100);
        for (index, first) in stalls.iter().enumerate() {
            assert!((10_000..=80 * MILLISECOND).contains(&(first.end - first.start)));
            let within = stalls[index..]
                .iter()
                .take_while(|it| it.start < first.start + SECOND);
            assert!(within.map(|it| it.end - it.start).sum::<u64>() <= 100 * MILLISECOND);
        }
    }

    #[test]
    fn check_never_stalls() {
        assert_eq!(stalls_of(1, 100, true), []);
    }

    #[test]
    fn slow_children_start_late_one_at_a_time() {
        let mut turns = turns(1);
        let mut parent = turns.stream(1, 0);
        let mut slow: Vec<Range<u64>> = Vec::new();
        for child in 2..1000 {
            let now = u64::from(child) * 100 * MILLISECOND;
            turns.draw(1, &mut parent, &wait(WaitKind::Turn, child.into()), now);
            turns.begin(1, &mut parent, now);
            let delay = turns.stream(child, now).slow_start;
            if delay > 0 {
                assert!((200 * MILLISECOND..=3200 * MILLISECOND).contains(&delay));
                slow.push(now..now + delay);
            }
        }
        assert!(slow.len() > 5);
        assert!(slow.windows(2).all(|two| two[0].end <= two[1].start));
    }
}
