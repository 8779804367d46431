//! Lets libncssdk work in the process of a test that controls the cluster.
//!
//! Virtual time normally ignores a test's own process, and advances only when the test asks for
//! that. libncssdk needs two exceptions:
//!
//! * The library's threads turn corosync's events into epochs. Time waits for those threads, so
//!   that the callbacks of a change have run, or can be dispatched, when the test's `wait_idle`
//!   returns.
//! * A thread in `NCS_Register` or `NCS_Lock` waits for messages, and cannot ask for time
//!   meanwhile. So such a call counts as a request to advance time until the call returns.
//!
//! A test is told from a program under test by its initial environment. A program is started on a
//! node, whereas a test selects its node while it runs.

mod children;
mod watchdog;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use quorate_daemon::{NcsProcess, SimDaemons};
use quorate_proto::ncs_report::THREAD_PREFIX;
use quorate_schedule::process::{ancestors, run_dir_of};
use quorate_schedule::{Agenda, ChosenThreads, StepDue, TimeRequest, read_of_threads};

pub(crate) use children::Children;
pub(crate) use watchdog::Watchdog;

/// The most virtual time that passes automatically while a test waits in `NCS_Lock` for a lock that
/// a program holds.
const LONGEST_LOCK_WAIT: Duration = Duration::from_mins(10);

/// The longest real time for which virtual time is held back because a background thread of
/// libncssdk, in a test's process, has reported unfinished work but is blocked. Without a limit
/// that could deadlock, because the thread may be in a callback that waits for the test.
const BUSY_LIMIT: Duration = Duration::from_secs(2);

/// Tracks the tests that call libncssdk in their own process.
#[derive(Debug, Default)]
pub(crate) struct TestProcesses {
    /// Every process that has connected to a node, by process id. The value is `Some` for a test,
    /// and `None` for a program under test, which needs no tracking here.
    known: BTreeMap<u32, Option<TestProcess>>,
    /// The thread that runs the test, if that is not the first thread of its process.
    pub(crate) test_thread: Option<u32>,
}

#[derive(Debug, Default)]
struct TestProcess {
    /// The ids of the test's process and of its ancestors.
    lineage: Vec<u32>,
    /// Detects whether libncssdk's threads, and the threads inside its calls, are blocked.
    watched: ChosenThreads,
    work: Work,
}

/// What libncssdk has reported to be under way in one process: the calls that have not returned,
/// and the work of its background threads. This decides whether virtual time has to wait or to
/// advance.
#[derive(Debug, Default)]
struct Work {
    /// The threads that are inside a call of libncssdk, each with the virtual time at which the
    /// call began.
    callers: BTreeMap<u32, Duration>,
    /// Whether a background thread of libncssdk has unfinished work.
    is_busy: bool,
    /// The names of the threads that libncssdk must have by now. A new thread is recognized only
    /// once it has set its name, so time waits for these names to appear.
    expected_threads: Vec<&'static str>,
}

impl Work {
    /// Adds what libncssdk has reported about the process's use of one node.
    fn add(&mut self, reported: &NcsProcess) {
        self.callers.extend(
            reported
                .calls
                .iter()
                .map(|(thread, (_, since))| (*thread, *since)),
        );
        self.is_busy |= reported
            .busy
            .values()
            .any(|since| since.elapsed() < BUSY_LIMIT);
        if reported.reported_at.elapsed() < BUSY_LIMIT {
            // `NCS_Register` starts the reader at once, and the callback thread when it succeeds.
            let mut calls = reported.calls.values();
            if calls.any(|(call, _)| call.function == "NCS_Register") {
                self.expected_threads.push("ncs-reader");
            }
            if reported.is_registered {
                self.expected_threads.push("ncs-callbacks");
            }
        }
    }
}

impl TestProcess {
    /// Returns the names of libncssdk's threads and of the threads inside its calls, by thread id.
    fn threads(&self, process: u32) -> BTreeMap<u32, String> {
        let mut threads = read_of_threads(process, "comm");
        threads.retain(|thread, name| {
            name.starts_with(THREAD_PREFIX) || self.work.callers.contains_key(thread)
        });
        threads
    }

    /// Returns whether libncssdk's threads in the test's process, and the threads inside its calls,
    /// have all started and are blocked.
    fn is_blocked(&mut self, process: u32) -> bool {
        let threads = self.threads(process);
        let exists = |expected: &&str| threads.values().any(|name| name.trim_end() == *expected);
        let ids = Vec::from_iter(threads.keys().copied());
        // A listing can omit a thread while another one exits, so a second listing confirms it.
        self.work.expected_threads.iter().all(exists)
            && self.watched.examine(process, &ids)
            && self.threads(process) == threads
    }
}

/// Returns whether a process exists and is not a zombie. A zombie has no executable in `/proc`.
fn is_alive(process: u32) -> bool {
    std::fs::read_link(format!("/proc/{process}/exe")).is_ok()
}

/// Returns whether a living process is a test, as opposed to a program under test. A program is
/// started with a node's directory below `cluster` in its environment.
fn is_test(process: u32, cluster: &Path) -> bool {
    is_alive(process) && run_dir_of(process).is_none_or(|run_dir| !run_dir.starts_with(cluster))
}

impl TestProcesses {
    /// Updates the calls and unfinished work of each test from the reports of libncssdk.
    pub(crate) fn update(&mut self, daemons: &mut SimDaemons) {
        if daemons.ncs_processes().is_empty() {
            return;
        }
        // Trust only the process ids of connections, because a process on a private node reports
        // its id in another PID namespace.
        for client in daemons.clients() {
            self.known.entry(client.pid).or_insert_with(|| {
                let new = || TestProcess {
                    lineage: ancestors(client.pid),
                    ..TestProcess::default()
                };
                is_test(client.pid, daemons.server().runtime_dir()).then(new)
            });
        }
        // Forget the processes that have exited. The reports are keyed by node and process id, so
        // merge those of each test over all nodes.
        let reported = daemons.ncs_processes();
        self.known.retain(|id, test| {
            if !is_alive(*id) {
                reported.retain(|(_, other), _| other != id);
                return false;
            }
            if let Some(test) = test {
                test.work = Work::default();
                let own = reported.iter().filter(|((_, other), _)| other == id);
                own.for_each(|(_, process)| test.work.add(process));
            }
            true
        });
    }

    fn all(&self) -> impl Iterator<Item = (u32, &TestProcess)> {
        self.known
            .iter()
            .filter_map(|(id, test)| Some((*id, test.as_ref()?)))
    }

    /// Returns the process ids of the tests that are inside a call of libncssdk, and of their
    /// ancestors. Virtual time may advance although these processes are not blocked.
    pub(crate) fn waiting_processes(&self) -> impl Iterator<Item = u32> {
        let waiting = self.all().filter(|(_, test)| !test.work.callers.is_empty());
        waiting.flat_map(|(_, test)| test.lineage.iter().copied())
    }

    /// Returns whether libncssdk has unfinished work in a test's process, in which case the cluster
    /// has not settled.
    pub(crate) fn are_busy(&self) -> bool {
        self.all().any(|(_, test)| test.work.is_busy)
    }

    /// Returns how far virtual time should advance while tests are inside calls of libncssdk. For a
    /// test's own thread, that is up to the next step or to `wake_up`, the time at which a program
    /// next wakes, whichever is first. Otherwise time advances only until the programs have
    /// settled.
    pub(crate) fn time_request(&self, agenda: &Agenda, wake_up: Option<Duration>) -> TimeRequest {
        let step = match agenda.step {
            StepDue::At(at) => Some(at),
            StepDue::Never | StepDue::Settled(_) => None,
        };
        let mut request = TimeRequest::None;
        for (id, test) in self.all() {
            for (thread, since) in &test.work.callers {
                // Skip time only for the test's own thread. While another thread waits for a lock,
                // the test may want to see that the holder keeps the lock.
                let holds_up_test = *thread == self.test_thread.unwrap_or(id);
                let next = wake_up.into_iter().chain(step).min();
                match next {
                    Some(at) if holds_up_test && at <= *since + LONGEST_LOCK_WAIT => {
                        return TimeRequest::Time(at);
                    }
                    _ => request = TimeRequest::Settled,
                }
            }
        }
        request
    }

    /// Returns whether all threads of libncssdk, and all threads inside its calls, are blocked in
    /// the tests' processes.
    pub(crate) fn poll_blocked(&mut self) -> bool {
        self.known
            .iter_mut()
            .all(|(id, test)| test.as_mut().is_none_or(|test| test.is_blocked(*id)))
    }
}
