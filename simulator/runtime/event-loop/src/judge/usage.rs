//! Detects clients that do not reconnect to corosync, or do not read their events.
//!
//! A program can survive a test and still be broken: after a restart of corosync it may run on
//! without a connection, and never learn that quorum is lost. Such a mistake is a *misuse*. The
//! simulated daemons record when each process connects, subscribes and reads, and `first_misuse`
//! applies the rules to those records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use quorate_daemon::ClientProcess;
use quorate_scenario::{Allowed, Check, DaemonState, Misuse, NodeId};
use quorate_schedule::process::{self, is_running};
use quorate_schedule::{Pace, goes_on_by_itself};

use super::Record;
use super::observations::Family;
use crate::findings;
use crate::node_processes::NodeProcesses;
use crate::testbed::Testbed;

/// The further virtual time that a program gets if it seems to misuse corosync.
pub(crate) const GRACE: Duration = Duration::from_mins(1);

/// The running programs of a served cluster that seem to misuse corosync.
#[derive(Default)]
pub(crate) struct Suspects {
    pub(crate) checks: Vec<Check>,
    /// Whether one of them sleeps in real time, so that skipping virtual time does not wake it.
    wait_in_real_time: bool,
}

/// The time that a stopping served cluster grants its [`Suspects`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grace {
    /// In virtual time.
    pub(crate) end: Duration,
    began: Instant,
}

impl Grace {
    pub(crate) fn begin(testbed: &Testbed<'_>) -> Self {
        Self {
            end: testbed.now() + testbed.state.scenario.settle + GRACE,
            began: Instant::now(),
        }
    }

    /// Returns whether there are suspects who still have time. Real time is limited too, because a
    /// program that never blocks keeps virtual time from reaching the end.
    pub(crate) fn awaits(self, suspects: &Suspects, now: Duration) -> bool {
        let has_time = now < self.end || suspects.wait_in_real_time;
        !suspects.checks.is_empty() && has_time && self.began.elapsed() < GRACE
    }
}

/// Returns the misuses that the scenario does not allow.
pub(crate) fn suspects(testbed: &mut Testbed<'_>) -> Suspects {
    let checks = evicted(testbed);
    let all = findings::client_processes(testbed).unwrap_or_default();
    let clients = &testbed.observed.clients;
    let is_real_pace = matches!(testbed.scheduler().pace(), Pace::Real(_));
    let has_real_timers = is_real_pace
        || clients
            .values()
            .any(|it| it.family.is_some() && it.waits_in_real_time);
    let mut suspects = Suspects {
        wait_in_real_time: has_real_timers && !checks.is_empty(),
        checks,
    };
    // Judge the processes of one program together, because one may reconnect in place of another.
    let mut families = BTreeMap::<_, Vec<_>>::new();
    for process in &all {
        if let Some(family) = clients.get(&process.id).and_then(|it| it.family.as_ref()) {
            families.entry(family).or_default().push(process);
        }
    }
    // The families with a living process are looked up only if needed, because that reads all of
    // `/proc`.
    let mut active = None;
    for (family, processes) in families {
        let client = &clients[&processes[0].id];
        let is_test_tool = testbed.observed.test_tools.contains(&processes[0].id);
        // The workers that a program has left behind need not go on without it.
        let spawned = testbed.attached.spawned.get(&family.program);
        if is_test_tool || spawned.is_some_and(|it| it.status.is_some_and(|status| status != 0)) {
            continue;
        }
        let Some(check) = misuse_of(testbed, client.node, &client.name, &processes) else {
            continue;
        };
        // A stopped client can do nothing.
        if active.get_or_insert_with(active_families).contains(family) {
            suspects.wait_in_real_time |= is_real_pace || client.waits_in_real_time;
            suspects.checks.push(check);
        }
    }
    suspects
}

/// A client that has yet to reconnect or to read its events, and that only real time will wake.
#[derive(Debug)]
pub(crate) struct Sleeper {
    pub(crate) process: u32,
    pub(crate) node: NodeId,
    pub(crate) name: String,
    /// Whether it lacks a connection or a subscription. Otherwise its events wait for it.
    pub(crate) misses_changes: bool,
}

/// Returns a [`Sleeper`] that is none of the processes `except`, and that the scenario does not excuse.
pub(crate) fn sleeper(testbed: &mut Testbed<'_>, except: &[u32]) -> Option<Sleeper> {
    let mut clients = Vec::from_iter(testbed.observed.clients.iter());
    clients.retain(|(id, client)| client.waits_in_real_time && !except.contains(id));
    if clients.is_empty() {
        return None;
    }
    let all = testbed.backend.daemons()?.client_processes(Duration::MAX);
    clients.into_iter().find_map(|(&process, client)| {
        let own = Vec::from_iter(all.iter().filter(|it| it.id == process));
        let (misuse, _) = first_misuse(&own, |_| true)?;
        let is_up = testbed.nodes().daemon_state(client.node) == Some(DaemonState::Up);
        let is_excused = misuse_of(testbed, client.node, &client.name, &own).is_none();
        (is_up && !is_excused && goes_on_by_itself(process)).then(|| Sleeper {
            process,
            node: client.node,
            name: client.name.clone(),
            misses_changes: misuse.allowed_by() != Allowed::UnreadEvents,
        })
    })
}

/// Returns a failed check for the first misuse by the `processes` of the program `name`, unless the
/// scenario allows it or the program has an excuse.
pub fn misuse_of(
    testbed: &Testbed<'_>,
    node: NodeId,
    name: &str,
    processes: &[&ClientProcess],
) -> Option<Check> {
    let (misuse, at) = first_misuse(processes, is_running)?;
    // A program cannot connect while its corosync is not up.
    let is_up = testbed.nodes().daemon_state(node) == Some(DaemonState::Up);
    if !is_up && misuse.allowed_by() != Allowed::UnreadEvents {
        return None;
    }
    check(
        testbed,
        node,
        name.to_owned(),
        at.unwrap_or(testbed.now()),
        misuse,
    )
}

fn check(
    testbed: &Testbed<'_>,
    node: NodeId,
    name: String,
    at: Duration,
    misuse: Misuse,
) -> Option<Check> {
    let record = Record {
        node,
        name,
        at,
        misuse: Some(misuse),
        ..Record::default()
    };
    record.check(&testbed.state.scenario.allow)
}

/// Returns each [`Family`] that has a process which has neither exited nor been stopped by a
/// signal.
fn active_families() -> BTreeSet<Family> {
    let active = process::all().filter(|id| !process::is_stopped(*id));
    active.filter_map(Family::of).collect()
}

/// Returns a failed check for each libncssdk client that was told that its node has left the
/// cluster (`Members == 0`), and has not registered again although the node has quorum. Novell's SDK
/// requires that of its clients.
pub fn evicted(testbed: &mut Testbed<'_>) -> Vec<Check> {
    let all = testbed
        .backend
        .daemons()
        .into_iter()
        .flat_map(|it| it.ncs_processes());
    let evicted = Vec::from_iter(all.filter_map(|(key, it)| Some((*key, it.evicted_at?))));
    Vec::from_iter(evicted.into_iter().filter_map(|((node, id), at)| {
        let is_quorate = testbed.nodes().votequorum(node)?.quorate;
        if !is_quorate || testbed.observed.is_test(id) || testbed.observed.test_tools.contains(&id)
        {
            return None;
        }
        // A process that has exited or is stopped cannot register.
        let name = NodeProcesses::of(&testbed.run_dir(node)).name_if_active(id)?;
        check(testbed, node, name, at, Misuse::NotRegistered)
    }))
}

/// How many events one service of corosync has sent to a program's [`ClientProcess`]es, how many of
/// those the program has not read, and how many still wait on its open connections.
#[derive(Default)]
struct EventCounts {
    sent: usize,
    unread: usize,
    pending: usize,
}

/// Checks that a program has connected to corosync, has reconnected and subscribed again after
/// losing its connection, and reads its events. Returns the first misuse, with the virtual time if
/// that is known. `processes` are all the program's processes, and `runs` says whether a process is
/// still alive.
fn first_misuse(
    processes: &[&ClientProcess],
    runs: impl Fn(u32) -> bool,
) -> Option<(Misuse, Option<Duration>)> {
    let Some(connected) = processes.iter().map(|process| process.connected).max() else {
        return Some((Misuse::NeverConnected, None));
    };
    // Some process must have connected after corosync was last lost.
    let lost = processes.iter().filter_map(|process| process.lost).max();
    if lost.is_some_and(|lost| lost >= connected) {
        return Some((Misuse::NotReconnected, lost));
    }
    // Each subscription that was lost must have been renewed.
    for process in processes {
        let Some(lost) = process.subscription_lost else {
            continue;
        };
        let service = process.service;
        let is_renewed = processes.iter().any(|other| {
            // Another process's subscription only counts if the process that lost its subscription
            // has ended.
            let replaces = other.id == process.id || !runs(process.id);
            other.service == service && other.subscribed > Some(lost) && replaces
        });
        if !is_renewed {
            return Some((Misuse::NotResubscribed(service.to_owned()), Some(lost)));
        }
    }
    // The program must have read something from each service that has sent events.
    let mut totals = BTreeMap::<_, EventCounts>::new();
    for process in processes.iter().filter(|process| process.events > 0) {
        let counts = totals.entry(process.service).or_default();
        counts.sent += process.events;
        counts.unread += process.unread;
        counts.pending += process.pending;
    }
    let mut services = totals.iter();
    let ignored = services.find(|(_, counts)| counts.unread >= counts.sent);
    // A program hangs only if events wait on all its services: `corosync-quorumtool -m` works
    // although it leaves votequorum's events unread.
    let hangs = !totals.is_empty() && totals.values().all(|counts| counts.pending > 0);
    match ignored {
        Some((service, _)) => Some((Misuse::IgnoresEvents((*service).to_owned()), None)),
        None => hangs.then_some((Misuse::StoppedReading, None)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a process that has connected in the first second, and has read all its events.
    fn process(service: &'static str) -> ClientProcess {
        ClientProcess {
            id: 1,
            service,
            connected: Duration::from_secs(1),
            lost: None,
            is_abandoned: false,
            subscribed: None,
            subscription_lost: None,
            events: 2,
            unread: 0,
            pending: 0,
        }
    }

    #[test]
    fn program_is_judged_by_all_its_processes() {
        let judge = |processes: &[ClientProcess]| {
            let misuse = first_misuse(&processes.iter().collect::<Vec<_>>(), |id| id == 1);
            misuse.map(|(misuse, _)| misuse)
        };
        let at = |seconds| Some(Duration::from_secs(seconds));
        let is = |processes: &[ClientProcess], misuse: &Misuse| {
            assert_eq!(judge(processes).as_ref(), Some(misuse));
        };
        let (good, cpg) = (process("votequorum"), process("cpg"));
        assert_eq!(judge(&[good, cpg]), None);
        is(&[], &Misuse::NeverConnected);

        let why = &Misuse::NotReconnected;
        let lost = ClientProcess {
            lost: at(5),
            ..good
        };
        is(&[lost], why);
        let again = ClientProcess {
            connected: Duration::from_secs(6),
            ..cpg
        };
        assert_eq!(judge(&[lost, again]), None);

        let why = &Misuse::NotResubscribed("votequorum".to_owned());
        let unsubscribed = ClientProcess {
            subscribed: at(1),
            subscription_lost: at(5),
            ..lost
        };
        is(&[unsubscribed, again], why);
        let subscribed = ClientProcess {
            connected: Duration::from_secs(6),
            subscribed: at(6),
            ..good
        };
        assert_eq!(judge(&[unsubscribed, again, subscribed]), None);
        // A helper's subscription does not count for a process that is still running.
        let helper = ClientProcess {
            id: 2,
            ..subscribed
        };
        is(&[unsubscribed, helper], why);
        let ended = ClientProcess {
            id: 3,
            ..unsubscribed
        };
        assert_eq!(judge(&[ended, helper]), None);

        let unread = ClientProcess { unread: 2, ..good };
        is(
            &[unread, cpg],
            &Misuse::IgnoresEvents("votequorum".to_owned()),
        );
        assert_eq!(judge(&[unread, good]), None);
        let pending = ClientProcess {
            unread: 1,
            pending: 1,
            ..good
        };
        let why = &Misuse::StoppedReading;
        is(&[pending], why);
        assert_eq!(judge(&[pending, cpg]), None);
    }
}
