//! Handles the control requests that wait for virtual time or for programs.
//!
//! The event loop must keep running while a client waits. So a [`ClientWait`] only stores the
//! condition that ends the wait. In each pass, the loop asks the waits how far virtual time should
//! advance, and whether their conditions hold.
//!
//! A wait can have stages. For example, a client that waits for a program's exit begins with
//! [`Until::Exit`]. Once the program has exited, the condition becomes [`Until::Blocked`], so that
//! the other programs have reacted before the client gets its reply.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_cluster::player::Due;
use quorate_scenario::NodeId;
use quorate_scenario::message::{ErrorKind, Reply};
use quorate_schedule::process::ancestors;
use quorate_schedule::{Agenda, Findings as _, POLL, Pace, TimeRequest};

use super::done;
use super::sleepers::Sleepers;
use crate::judge;
use crate::testbed::Testbed;

/// The longest real time for which the reply to a control client is delayed by programs that
/// neither block nor compute. Such programs may keep calling corosync, or wait for a debugger or
/// for the reader of their output.
const BLOCKING_LIMIT: Duration = Duration::from_secs(5);

/// The real time for which virtual time may stand still while the attached programs stop.
const STANDSTILL: Duration = Duration::from_secs(10);

/// The most real time that one pass is charged against [`BLOCKING_LIMIT`]. Without this cap, one
/// slow pass on a busy machine could use up that limit.
const LONGEST_PASS: Duration = POLL.saturating_mul(2);

/// The interval at which virtual time catches up while a client has asked it to follow the wall
/// clock.
const TICK: Duration = Duration::from_millis(5);

/// A control client's request that gets its reply only when a condition holds.
#[derive(Debug)]
pub(super) struct ClientWait {
    until: Until,
    /// The process ids of the control client and of its ancestors. Virtual time does not wait for
    /// these processes to block.
    clients: Vec<u32>,
    /// The real time from which the timeout is measured, which is at first the request's arrival.
    /// In [`Until::Blocked`] it is the time of the last poll, and in `Until::Never` that of the
    /// last tick.
    since: Instant,
    /// The real time for which the request will still wait for all programs to block. At zero, the
    /// client gets its reply although some program is awake.
    time_left: Duration,
    /// Whether the programs have settled, and only a sleeper keeps the client waiting.
    is_held: bool,
}

/// The condition that ends a control client's wait. Each `limit` is a timeout in real time.
#[derive(Clone, Copy, Debug)]
pub(super) enum Until {
    /// Wait until virtual time has advanced from `start` to `end`.
    Time { start: Duration, end: Duration },
    /// Wait until programs have `count` connections to the corosync of `node`, and then until they
    /// have settled.
    Connected {
        node: NodeId,
        count: usize,
        limit: Duration,
    },
    /// Wait until the programs have settled.
    Settled { limit: Duration },
    /// Wait until virtual time reaches `time`, or until the attached program `process` exits. Then
    /// also wait until all programs are blocked.
    Exit {
        time: Duration,
        process: Option<u32>,
    },
    /// Wait until all programs are blocked. The reply says whether the given process has exited.
    Blocked { process: Option<u32> },
    /// Wait until no program seems to misuse corosync, or until the grace is over.
    Recovered(judge::Grace),
    /// Wait until all attached programs have exited, but at most until the virtual time `end`.
    /// `seen` is the virtual time of the last poll.
    Stopped { end: Duration, seen: Duration },
    /// Never reply, and keep virtual time in step with the wall clock until the control client
    /// disconnects. The value is the virtual time to advance to next.
    Never(Duration),
}

pub(super) enum Polled {
    /// The request cannot be answered yet. The value is the real time after which to poll the wait
    /// again, or `None` if no timer is needed.
    Pending(Option<Duration>),
    Over(Reply),
}

/// Writes to `requested` how far virtual time should advance for these waits. If several of them
/// last until a fixed time, the earliest time wins, because virtual time must not skip past the end
/// of any wait.
pub(super) fn add_time_requests<'a>(
    waits: impl Iterator<Item = &'a ClientWait>,
    testbed: &Testbed<'_>,
    requested: &mut Agenda,
) {
    let (now, pace) = (testbed.now(), testbed.scheduler().pace());
    // The earliest fixed end wins. If no wait has a fixed end, the wait that asks for most time
    // decides.
    let (mut limits, mut settled, mut tick, mut connected) = (Vec::new(), None, None, None);
    for wait in waits {
        match wait.until {
            Until::Time { end, .. } => limits.push(end.max(now)),
            // At the real pace, waiting for a program's exit must not make time skip.
            Until::Exit { .. } | Until::Stopped { .. } | Until::Recovered(_)
                if matches!(pace, Pace::Real(_)) => {}
            Until::Stopped { end, .. } if !have_stopped(testbed, end) => limits.push(end),
            Until::Recovered(grace) if now < grace.end => limits.push(grace.end),
            Until::Exit { time, process } if now < time && !has_exited(testbed, process) => {
                limits.push(time);
            }
            // These waits only need the programs to block, so virtual time has to stay where it is.
            Until::Exit { .. } | Until::Blocked { .. } | Until::Stopped { .. } => {
                requested.action = Some(now);
            }
            Until::Connected { .. } => connected = Some(TimeRequest::Settled),
            Until::Settled { .. } => {
                requested.awaits_settling = true;
                settled = Some(TimeRequest::Settled);
            }
            Until::Never(time) if now < time => tick = Some(TimeRequest::Time(time)),
            // After the end of the grace, only real time helps a suspect.
            Until::Never(_) | Until::Recovered(_) => {}
        }
    }
    let limit = limits.into_iter().min().map(TimeRequest::Time);
    requested.time_request = limit.or(settled).or(tick).or(connected).unwrap_or_default();
}

/// Returns whether the attached program `process` is no longer running. Returns false if no process
/// is given.
fn has_exited(testbed: &Testbed<'_>, process: Option<u32>) -> bool {
    process.is_some_and(|process| testbed.attached.processes().all(|other| other != process))
}

/// Returns whether all attached programs have exited, or virtual time has reached `deadline`.
fn have_stopped(testbed: &Testbed<'_>, deadline: Duration) -> bool {
    testbed.now() >= deadline || testbed.attached.processes().next().is_none()
}

impl ClientWait {
    pub(super) fn new(until: Until, client: u32) -> Self {
        Self {
            until,
            clients: ancestors(client),
            since: Instant::now(),
            time_left: BLOCKING_LIMIT,
            is_held: false,
        }
    }

    /// Returns whether the wait will end with a reply. A request to follow the wall clock lasts
    /// until its client disconnects.
    pub(super) fn has_end(&self) -> bool {
        !matches!(self.until, Until::Never(_))
    }

    pub(super) fn processes(&self) -> &[u32] {
        &self.clients
    }

    /// Returns the reply if the wait's condition is met, or `None` if the client has to wait on.
    /// Call this only while all programs are blocked, so that the client sees their whole reaction.
    /// `is_settled` says that they have also settled.
    pub(super) fn reply_if_blocked(
        &mut self,
        testbed: &mut Testbed<'_>,
        is_settled: bool,
        sleepers: &mut Sleepers,
    ) -> Option<Reply> {
        let is_real_pace = matches!(testbed.scheduler().pace(), Pace::Real(_));
        match self.until {
            // If a step also waits for the programs to settle, it runs first. It would otherwise
            // change the cluster right after the reply.
            Until::Settled { .. } if is_real_pace && testbed.player().due() == Due::Idle => None,
            Until::Settled { .. } => {
                self.is_held = is_settled && sleepers.are_awaited(testbed, &self.clients);
                (is_settled && !self.is_held).then(|| done(testbed, true))
            }
            Until::Exit { time, process }
                if testbed.now() < time && !has_exited(testbed, process) =>
            {
                None
            }
            Until::Exit { process, .. } | Until::Blocked { process } => {
                Some(done(testbed, has_exited(testbed, process)))
            }
            Until::Stopped { end, .. } => have_stopped(testbed, end).then(|| done(testbed, true)),
            Until::Time { .. }
            | Until::Connected { .. }
            | Until::Never(_)
            | Until::Recovered(_) => None,
        }
    }

    /// Checks whether the wait has ended or has timed out, whatever the programs are doing. Moves
    /// on to the wait's next stage, if the present stage is over.
    pub(super) fn poll(&mut self, testbed: &mut Testbed<'_>, sleepers: &mut Sleepers) -> Polled {
        let (now, passed) = (testbed.now(), self.since.elapsed());
        let timeout = |text| Polled::Over(Reply::refused(ErrorKind::Timeout, text));
        match self.until {
            Until::Time { start, end } if now >= end => {
                if passed >= end - start || !sleepers.are_awaited(testbed, &self.clients) {
                    return Polled::Over(done(testbed, true));
                }
            }
            Until::Connected { node, count, limit } => {
                let open = self
                    .connections(testbed)
                    .filter(|(at, _)| *at == node)
                    .count();
                if open >= count {
                    // Stop counting connections, because the programs may disconnect before they
                    // have settled.
                    self.until = Until::Settled { limit };
                    return Polled::Pending(Some(Duration::ZERO));
                } else if passed >= limit {
                    return timeout(format!(
                        "after {limit:?} programs have {open} of {count} connections to node {node}"
                    ));
                }
            }
            Until::Settled { limit } if passed >= limit && self.is_held => {
                sleepers.cut_short();
                return Polled::Over(done(testbed, true));
            }
            Until::Settled { limit } if passed >= limit && testbed.nodes().is_idle() => {
                let processes = self.connections(testbed).map(|(_, process)| process);
                let processes = Vec::from_iter(BTreeSet::from_iter(processes));
                return timeout(format!(
                    "after {limit:?} not all programs are idle: processes {processes:?}"
                ));
            }
            Until::Settled { limit } if passed >= limit => {
                return timeout(format!("after {limit:?} the cluster is not idle"));
            }
            Until::Exit { time, process } => {
                testbed.attached.remove_exited();
                if now >= time || has_exited(testbed, process) {
                    self.until = Until::Blocked { process };
                    self.since = Instant::now();
                }
            }
            Until::Recovered(grace) => {
                if !grace.awaits(&judge::suspects(testbed), now) {
                    self.until = Until::Blocked { process: None };
                    self.since = Instant::now();
                }
            }
            Until::Stopped { end, seen } => {
                testbed.attached.remove_exited();
                if now != seen && now < end {
                    (self.until, self.since) = (Until::Stopped { end, seen: now }, Instant::now());
                } else if passed >= STANDSTILL || testbed.attached.processes().next().is_none() {
                    return Polled::Over(done(testbed, true));
                }
            }
            Until::Blocked { process } if self.time_left.is_zero() => {
                return Polled::Over(done(testbed, has_exited(testbed, process)));
            }
            Until::Blocked { .. } => self.count_down(testbed),
            Until::Never(_) if testbed.scheduler().pace() != Pace::Manual => {
                // At this pace time passes anyway. The scheduler must not ignore the client, which
                // may be a program under test.
                self.clients.clear();
                return Polled::Pending(None);
            }
            // Virtual time has caught up. After a tick, ask for as much virtual time as has passed
            // in real time.
            Until::Never(time) if now >= time && passed < TICK => {
                return Polled::Pending(Some(TICK - passed));
            }
            Until::Never(time) if now >= time => {
                self.until = Until::Never(now + passed);
                self.since = Instant::now();
                return Polled::Pending(Some(Duration::ZERO));
            }
            Until::Time { .. } | Until::Settled { .. } | Until::Never(_) => {}
        }
        Polled::Pending(Some(POLL))
    }

    /// Counts down `time_left`, except while a program's thread is computing. The scheduler limits
    /// that by CPU time instead, so a busy machine does not change a test's result.
    fn count_down(&mut self, testbed: &Testbed<'_>) {
        let passed = std::mem::replace(&mut self.since, Instant::now()).elapsed();
        if !testbed.scheduler().findings().has_working_thread() {
            self.time_left = self.time_left.saturating_sub(passed.min(LONGEST_PASS));
        }
    }

    /// Returns the node and the process of each connection to corosync, except for those of the
    /// control client and its ancestors.
    fn connections(&self, testbed: &Testbed<'_>) -> impl Iterator<Item = (NodeId, u32)> {
        let all = testbed.backend.connections().into_iter();
        let others = all.filter(|connection| !self.clients.contains(&connection.process));
        others.map(|connection| (NodeId(connection.node), connection.process))
    }
}
