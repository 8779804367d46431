//! The requests that wait for virtual time or for programs. They say what they wait for, and the loop advances time.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_player::Due;
use quorate_scenario::NodeId;
use quorate_scenario::message::{ErrorKind, Reply};
use quorate_schedule::process::ancestors;
use quorate_schedule::{Agenda, Findings as _, Goal, POLL, Pace};

use super::done;
use crate::driver::Driver;

/// The [patience](Wait::spend_patience) for programs that neither block nor compute. They may keep calling corosync, or
/// wait for a debugger or for the reader of their output.
const BLOCKING_LIMIT: Duration = Duration::from_secs(5);

/// If a pass of the loop takes longer, the machine has held it up.
const LONGEST_PASS: Duration = POLL.saturating_mul(2);

/// The interval at which virtual time catches up with the wall clock for [`Until::Never`].
const TICK: Duration = Duration::from_millis(5);

/// A request whose reply is sent later.
#[derive(Debug)]
pub(super) struct Wait {
    until: Until,
    /// The requesting process and its ancestors.
    clients: Vec<u32>,
    /// When the request arrived, or its present part began. For [`Until::Blocked`], when it was last polled.
    since: Instant,
    /// What is left of [`BLOCKING_LIMIT`].
    patience: Duration,
}

/// The end of a wait. The limits are real time.
#[derive(Clone, Copy, Debug)]
pub(super) enum Until {
    /// Virtual time has reached this.
    Time(Duration),
    /// Programs have this many connections to the node. [`Self::Settled`] follows.
    Connected {
        node: NodeId,
        count: usize,
        limit: Duration,
    },
    /// The cluster is stable, and the programs have settled.
    Settled { limit: Duration },
    /// Virtual time has reached this, or the attached process has exited. [`Self::Blocked`] follows.
    Exit {
        time: Duration,
        process: Option<u32>,
    },
    /// The programs are blocked. The reply says whether the process has exited.
    Blocked { process: Option<u32> },
    /// The client disconnects. Meanwhile virtual time follows the wall clock, at present up to this time.
    Never(Duration),
}

/// The state of a wait after a pass of the loop.
pub(super) enum Polled {
    /// It has to be polled again after this real time.
    Pending(Option<Duration>),
    Over(Reply),
}

/// Adds what the waits ask of time. It must not skip past the end of any of them.
pub(super) fn add_wishes<'a>(
    waits: impl Iterator<Item = &'a Wait>,
    driver: &Driver<'_>,
    wishes: &mut Agenda,
) {
    let (now, pace) = (driver.now(), driver.scheduler().pace());
    // Without a limit, the wait that asks for most decides.
    let (mut limits, mut settled, mut tick, mut connected) = (Vec::new(), None, None, None);
    for wait in waits {
        match wait.until {
            Until::Time(time) => limits.push(time),
            // A test that waits for a program does not make a cluster skip that follows the wall clock.
            Until::Exit { .. } if matches!(pace, Pace::Real(_)) => {}
            Until::Exit { time, process } if now < time && !has_exited(driver, process) => {
                limits.push(time);
            }
            Until::Exit { .. } | Until::Blocked { .. } => wishes.action = Some(now),
            Until::Connected { .. } => connected = Some(Goal::Settled),
            Until::Settled { .. } => {
                (wishes.awaits_settling, settled) = (true, Some(Goal::Settled))
            }
            Until::Never(time) if now < time => tick = Some(Goal::Time(time)),
            Until::Never(_) => {}
        }
    }
    let limit = limits.into_iter().min().map(Goal::Time);
    wishes.goal = limit.or(settled).or(tick).or(connected).unwrap_or_default();
}

fn has_exited(driver: &Driver<'_>, process: Option<u32>) -> bool {
    process.is_some_and(|process| !driver.is_attached(process))
}

impl Wait {
    pub(super) fn new(until: Until, client: u32) -> Self {
        Self {
            until,
            clients: ancestors(client),
            since: Instant::now(),
            patience: BLOCKING_LIMIT,
        }
    }

    pub(super) fn has_end(&self) -> bool {
        !matches!(self.until, Until::Never(_))
    }

    pub(super) fn processes(&self) -> &[u32] {
        &self.clients
    }

    /// The reply, if the wait is over because the programs are blocked.
    pub(super) fn reply_if_blocked(&self, driver: &Driver<'_>, is_settled: bool) -> Option<Reply> {
        let is_real_pace = matches!(driver.scheduler().pace(), Pace::Real(_));
        match self.until {
            // A step that waits for the same runs first, since it would run right after the reply.
            Until::Settled { .. } if is_real_pace && driver.player().due() == Due::Idle => None,
            Until::Settled { .. } => is_settled.then(|| done(driver, true)),
            Until::Exit { time, process }
                if driver.now() < time && !has_exited(driver, process) =>
            {
                None
            }
            Until::Exit { process, .. } | Until::Blocked { process } => {
                Some(done(driver, has_exited(driver, process)))
            }
            Until::Time(_) | Until::Connected { .. } | Until::Never(_) => None,
        }
    }

    pub(super) fn poll(&mut self, driver: &mut Driver<'_>) -> Polled {
        let (now, passed) = (driver.now(), self.since.elapsed());
        let timeout = |text| Polled::Over(Reply::refused(ErrorKind::Timeout, text));
        match self.until {
            Until::Time(time) if now >= time => return Polled::Over(done(driver, true)),
            Until::Connected { node, count, limit } => {
                let open = self
                    .connections(driver)
                    .filter(|(at, _)| *at == node)
                    .count();
                if open >= count {
                    // The programs may disconnect before they have settled.
                    self.until = Until::Settled { limit };
                    return Polled::Pending(Some(Duration::ZERO));
                } else if passed >= limit {
                    return timeout(format!(
                        "after {limit:?} programs have {open} of {count} connections to node {node}"
                    ));
                }
            }
            Until::Settled { limit } if passed >= limit && driver.nodes().is_idle() => {
                let processes = self.connections(driver).map(|(_, process)| process);
                let processes = Vec::from_iter(BTreeSet::from_iter(processes));
                return timeout(format!(
                    "after {limit:?} not all programs are idle: processes {processes:?}"
                ));
            }
            Until::Settled { limit } if passed >= limit => {
                return timeout(format!("after {limit:?} the cluster is not idle"));
            }
            Until::Exit { time, process } => {
                driver.attached().remove_exited();
                if now >= time || has_exited(driver, process) {
                    (self.until, self.since) = (Until::Blocked { process }, Instant::now());
                }
            }
            Until::Blocked { process } if self.patience.is_zero() => {
                return Polled::Over(done(driver, has_exited(driver, process)));
            }
            Until::Blocked { .. } => self.spend_patience(driver),
            Until::Never(_) if driver.scheduler().pace() != Pace::Manual => {
                // Time passes by itself, and must still wait for the client if it is a program.
                self.clients.clear();
                return Polled::Pending(None);
            }
            Until::Never(time) if now >= time && passed < TICK => {
                return Polled::Pending(Some(TICK - passed));
            }
            Until::Never(time) if now >= time => {
                (self.until, self.since) = (Until::Never(now + passed), Instant::now());
                return Polled::Pending(Some(Duration::ZERO));
            }
            Until::Time(_) | Until::Settled { .. } | Until::Never(_) => {}
        }
        Polled::Pending(Some(POLL))
    }

    /// Counts the real time since the last pass, unless a thread is at work. The scheduler limits that by CPU time, so that a
    /// test sees the same of its programs on a busy machine as on a quiet one.
    fn spend_patience(&mut self, driver: &Driver<'_>) {
        let passed = std::mem::replace(&mut self.since, Instant::now()).elapsed();
        if !driver.scheduler().findings().has_working_thread() {
            self.patience = self.patience.saturating_sub(passed.min(LONGEST_PASS));
        }
    }

    /// The node and the process of each connection but the client's own.
    fn connections(&self, driver: &Driver<'_>) -> impl Iterator<Item = (NodeId, u32)> {
        let all = driver.backend().connections().into_iter();
        let others = all.filter(|connection| !self.clients.contains(&connection.process));
        others.map(|connection| (NodeId(connection.node), connection.process))
    }
}
