//! Fakes a program and the wall clock, so that the event loop can be tested without processes.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, Instant};

use quorate_event_loop::{DriverError, EventLoop, Programs, Simulated, Stop, Testbed, findings};
use quorate_scenario::{Scenario, Verdict};
use quorate_schedule::{
    Deadlines, Examined, Findings, Pace, Processes, Scheduler, Threads, WallClockProgram,
};

/// The time that one pass of the event loop takes on the fake wall clock.
pub(crate) const PASS: Duration = Duration::from_millis(100);

/// One instruction of the fake program. After its last instruction, the program blocks for ever.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Does {
    /// The program computes for this number of passes of the event loop.
    Run(u32),
    /// The program is blocked for this number of passes before it registers its next deadline.
    Hesitate(u32),
    /// The program waits by the wall clock for this number of passes.
    WaitUnseen(u32),
    /// The program sleeps until this virtual time.
    SleepUntil(Duration),
    /// The program acts as the command of a check, whose threads continue without a delay.
    Check,
}

/// The script of a test for the fake program and the loop's caller, and the record of what has
/// happened.
#[derive(Debug, Default)]
pub(crate) struct World {
    pub(crate) program: VecDeque<Does>,
    /// The virtual times at which the loop's caller has an action due.
    pub(crate) actions: VecDeque<Duration>,
    /// The loop stops after this number of passes, unless the programs have settled after the last
    /// step.
    pub(crate) max_passes: u32,
    pub(crate) passes: u32,
    /// The virtual time that the fake program sees.
    pub(crate) time: Duration,
    /// The events `wake`, `action`, `step` and `settled` in their order, each with its virtual
    /// time.
    pub(crate) history: Vec<(&'static str, Duration)>,
}

#[derive(Clone, Debug)]
struct Fake {
    world: Rc<RefCell<World>>,
    began: Instant,
}

impl World {
    fn note(&mut self, what: &'static str) {
        self.history.push((what, self.time));
    }
}

impl Findings for Fake {}

impl Threads for Fake {
    fn wall_clock(&self) -> Instant {
        self.began + PASS * self.world.borrow().passes
    }

    fn set_time(&mut self, now: Duration) {
        self.world.borrow_mut().time = now;
    }

    fn examine(&mut self, _: &dyn Fn() -> Processes) -> Examined {
        match self.world.borrow().program.front() {
            Some(Does::Run(_)) => Examined::Running,
            _ => Examined::Blocked,
        }
    }

    fn deadlines(&mut self) -> Deadlines {
        let (process, call) = (0, Some("poll"));
        match self.world.borrow().program.front() {
            Some(Does::Hesitate(_)) => Deadlines::Awaited,
            Some(Does::WaitUnseen(_)) => {
                Deadlines::WallClock(WallClockProgram::Waits { process, call }, None)
            }
            _ => Deadlines::Known,
        }
    }

    fn next_deadline(&self) -> Option<Duration> {
        match self.world.borrow().program.front() {
            Some(Does::SleepUntil(deadline)) => Some(*deadline),
            _ => None,
        }
    }

    fn wake_urgent(&mut self) -> bool {
        let is_urgent = matches!(self.world.borrow().program.front(), Some(Does::Check));
        if is_urgent {
            self.wake_next();
        }
        is_urgent
    }

    fn wake_next(&mut self) {
        let mut world = self.world.borrow_mut();
        world.program.pop_front();
        world.note("wake");
    }
}

impl Programs for Fake {
    fn collect(&mut self, _: &mut Testbed<'_>, _: bool) -> Result<Option<Stop>, DriverError> {
        let mut world = self.world.borrow_mut();
        if let Some(("settled", _)) = world.history.last() {
            return Ok(Some(Stop::Ended));
        }
        match world.program.front_mut() {
            Some(Does::Run(0) | Does::Hesitate(0) | Does::WaitUnseen(0)) => {
                world.program.pop_front();
            }
            Some(Does::Run(left) | Does::Hesitate(left) | Does::WaitUnseen(left)) => *left -= 1,
            Some(Does::SleepUntil(_) | Does::Check) | None => {}
        }
        world.passes += 1;
        Ok((world.passes > world.max_passes).then_some(Stop::Requested))
    }

    fn follow(&mut self, testbed: &mut Testbed<'_>) -> Result<Option<Duration>, DriverError> {
        let mut world = self.world.borrow_mut();
        let noted = world.history.iter().filter(|(what, _)| *what == "step");
        if testbed.player().position() > noted.count() {
            world.note("step");
        }
        // Ask for the next pass at once, so that the test never waits in real time.
        Ok(Some(Duration::ZERO))
    }

    fn next_action(&self, _: &Testbed<'_>) -> Option<Duration> {
        self.world.borrow().actions.front().copied()
    }

    fn awaits_settling(&self, testbed: &Testbed<'_>) -> bool {
        testbed.player().unfinished().is_none()
    }

    fn act(
        &mut self,
        testbed: &mut Testbed<'_>,
        is_settled: bool,
    ) -> Result<Option<Duration>, DriverError> {
        let has_settled = is_settled && self.awaits_settling(testbed);
        let mut world = self.world.borrow_mut();
        if world.actions.front().is_some_and(|at| *at <= testbed.now()) {
            world.actions.pop_front();
            world.note("action");
        } else if has_settled {
            world.note("settled");
        } else {
            return Ok(None);
        }
        Ok(Some(Duration::ZERO))
    }
}

pub(crate) struct Outcome {
    pub(crate) stop: Stop,
    pub(crate) world: World,
    /// The virtual time at which the cluster had formed.
    pub(crate) began: Duration,
    pub(crate) notices: Vec<String>,
}

/// Runs these steps on three nodes whose programs get two seconds to settle.
pub(crate) fn run(pace: Pace, steps: &str, world: World) -> Outcome {
    let text = format!("cluster.nodes = 3\nsettle = \"2s\"\nstep = [{steps}]");
    let scenario = Scenario::parse("test", &text, &|name| Err(name.to_owned())).unwrap();
    let mut fake = Fake {
        world: Rc::new(RefCell::new(world)),
        began: Instant::now(),
    };
    let nodes = Box::new(Simulated::new(&scenario, None).unwrap());
    let scheduler = Scheduler::new(pace, Box::new(fake.clone()), None);
    let testbed = Testbed::start(nodes, scheduler, &scenario, Box::new(|_| Ok(()))).unwrap();
    let began = testbed.now();
    let mut event_loop = EventLoop::new(testbed, None).unwrap();
    let stop = event_loop.run(&mut fake).unwrap();
    let mut verdict = Verdict::new(&scenario);
    quorate_event_loop::judge::conclude(&mut verdict, &mut event_loop.testbed, None);
    assert!(verdict.is_success());
    Outcome {
        stop,
        world: fake.world.take(),
        began,
        notices: findings::take_notices(&mut event_loop.testbed),
    }
}
