//! Detects programs that never connect to corosync, do not reconnect, or do not read their events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_cluster::daemon::ClientProcess;
use quorate_run::{Testbed, findings};
use quorate_scenario::{Allowed, Check, DaemonState, Failure, Misuse, NodeId, Scenario};
use quorate_schedule::process::is_running;

use super::program::Program;
use crate::node_environments::Role;

/// Returns whether a program has reason to exit: corosync is not running on its node, or the
/// program has not reconnected since corosync was last gone.
pub(super) fn lacks_corosync(testbed: &mut Testbed<'_>, program: &Program) -> bool {
    let Some(all) = findings::client_processes(testbed) else {
        // A real corosync may have started so recently that the program is only now noticing its
        // absence.
        let since = testbed.backend.serves_since(program.spec.node);
        return since.is_none_or(|since| testbed.now() < since + testbed.state.scenario.settle);
    };
    let own = own(&all, program);
    let serves_since = testbed.backend.serves_since(program.spec.node);
    let has_lost = match own.iter().map(|process| process.connected).max() {
        // A program that connects for each request has had no connection to lose.
        Some(at) => serves_since > Some(at) || own.iter().any(|it| it.lost >= Some(at)),
        None => program.life.began_without_corosync || serves_since > Some(program.life.began_at),
    };
    has_lost || !has_corosync(testbed, program.spec.node)
}

/// Whether a node's corosync runs and accepts connections, which it does not right after its start.
pub(super) fn has_corosync(testbed: &Testbed<'_>, node: NodeId) -> bool {
    testbed.nodes().daemon_state(node) == Some(DaemonState::Up)
        && testbed.backend.serves_since(node).is_some()
}

fn own<'a>(all: &'a [ClientProcess], program: &Program) -> Vec<&'a ClientProcess> {
    let own = all
        .iter()
        .filter(|process| program.life.connected.contains(&process.id));
    own.collect()
}

/// Returns a failed check for each program that has misused corosync since its last start, unless
/// the scenario allows that. Running programs are only examined if they `have_settled`.
pub(crate) fn failures(
    testbed: &mut Testbed<'_>,
    programs: &[Program],
    scenario: &Scenario,
    have_settled: bool,
) -> Vec<Check> {
    let Some(all) = findings::client_processes(testbed) else {
        return Vec::new();
    };
    let now = testbed.now();
    let any_has_connected = programs.iter().any(|program| program.has_ever_connected);
    let mut failures = Vec::new();
    for program in programs.iter().filter(|program| !program.spec.is_client) {
        let is_exempt = match program.ended() {
            Some(ended) => ended.code != 0 || program.was_ended_by_step(),
            None => !have_settled || program.child.is_none() || program.life.is_stopped,
        };
        if is_exempt {
            continue;
        }
        let Some((misuse, at)) = first_misuse(&own(&all, program), is_running) else {
            continue;
        };
        let allowed = misuse.allowed_by();
        let is_up = testbed.nodes().daemon_state(program.spec.node) == Some(DaemonState::Up);
        // A `[[program]]` that never connects is taken for a helper, as long as another program has
        // connected.
        let is_helper = allowed == Allowed::NoConnection
            && program.spec.role == Role::Service
            && any_has_connected;
        if (!is_up && allowed != Allowed::UnreadEvents)
            || is_helper
            || scenario.allow.contains(&allowed)
        {
            continue;
        }
        let name = format!("{}: {}", program.title(), misuse.rule());
        let mut check = Check::new(name, at.unwrap_or(now), Some(misuse.to_string()));
        check.cause = Some(Failure::Misuse {
            name: program.spec.name.clone(),
            node: program.spec.node.0,
            misuse,
        });
        failures.push(check);
    }
    failures
}

/// Returns a warning if no program under test has connected to corosync, although they run on
/// several nodes or a client has connected.
pub(super) fn ignored_corosync(programs: &[Program], at: Duration) -> Option<Check> {
    let (clients, servers): (Vec<_>, Vec<_>) =
        programs.iter().partition(|program| program.spec.is_client);
    let has_connected = |program: &&Program| program.has_ever_connected;
    let reason = if servers.is_empty() || servers.iter().any(has_connected) {
        return None;
    } else if clients.iter().any(has_connected) {
        "only a program with `client = true` connected to corosync, so this run did not test the others"
    } else if BTreeSet::from_iter(servers.iter().map(|program| program.spec.node)).len() > 1 {
        "no program connected to corosync, so this run did not test any cluster behaviour"
    } else {
        return None;
    };
    Some(Check::skipped("the programs use corosync", at, reason))
}

/// Returns a skipped check for each rule about the use of corosync, because real daemons do not
/// show how programs use them.
pub(super) fn unexamined_on_real_daemons(
    programs: &[Program],
    scenario: &Scenario,
    at: Duration,
) -> Vec<Check> {
    if programs.iter().all(|program| program.spec.is_client) {
        return Vec::new();
    }
    let misuses = [
        Misuse::NeverConnected,
        Misuse::NotReconnected,
        Misuse::StoppedReading,
    ];
    let forbidden = misuses
        .iter()
        .filter(|misuse| !scenario.allow.contains(&misuse.allowed_by()));
    let reason = "real daemons do not show that; run the scenario without --real too";
    forbidden
        .map(|misuse| Check::skipped(format!("each program {}", misuse.rule()), at, reason))
        .collect()
}

/// The sums of the counts of events in [`ClientProcess`], over a program's processes that use one
/// service.
#[derive(Default)]
struct EventCounts {
    sent: usize,
    unread: usize,
    pending: usize,
}

/// Returns the first misuse of corosync by a program with these processes, and its time if that is
/// known. `runs` says whether a process is still alive.
fn first_misuse(
    processes: &[&ClientProcess],
    runs: impl Fn(u32) -> bool,
) -> Option<(Misuse, Option<Duration>)> {
    let Some(connected) = processes.iter().map(|process| process.connected).max() else {
        return Some((Misuse::NeverConnected, None));
    };
    let lost = processes.iter().filter_map(|process| process.lost).max();
    if lost.is_some_and(|lost| lost >= connected) {
        return Some((Misuse::NotReconnected, lost));
    }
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
