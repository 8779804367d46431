//! Decides whether a crash, a sanitizer's report or an error status of an unsupervised program
//! fails a test. A program is *unsupervised* if a test or a shell has started it.
//!
//! A test may provoke any of these on purpose, and then asks for the program's exit status. So the
//! verdict depends on who has collected that status:
//!
//! | | nobody | the test, as a side effect | the test, by asking for it |
//! |---|---|---|---|
//! | a crash | failure | warning | – |
//! | a sanitizer's report | failure | warning | warning, unless the status shows a failure |
//! | an error status of a client of corosync | warning | – | – |
//!
//! A sanitizer's report always fails a program that has exited with 0.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_preload_protocol::programs::BacktraceFile;
use quorate_preload_protocol::reports::ProcessRole;
use quorate_scenario::{Allowed, Check, Failure, NodeId, ProgramEnd, Verdict};
use quorate_schedule::process::{self, parent_of, zombie_status};

use super::observations::{EndCause, ReportedEnd, is_tool};
use crate::attached::Spawned;
use crate::evidence::{Backtrace, CoreFile, crash_of, is_sanitizer_summary};
use crate::findings;
use crate::node_processes::NodeProcesses;
use crate::testbed::Testbed;

/// Says whether a test has collected the exit status of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Collection {
    /// The test has not called wait(2) for the process. The process still runs, is a zombie, or is
    /// an orphan.
    Uncollected,
    /// The status was collected as a side effect, for example by Python's `terminate` or by a
    /// shell, so the test's code has not seen it.
    Unseen,
    /// The test has explicitly waited for the process, and has got its exit status.
    Asked,
}

/// A process whose exit is to be judged.
#[derive(Debug)]
struct Subject {
    node: NodeId,
    /// The id of the judged process. For a whole program, this is the id of its first process.
    process: u32,
    /// The id that the failing process has in its node's PID namespace. The name of the file with
    /// the backtrace contains this id.
    id_on_node: u32,
    name: String,
    at: Duration,
    collection: Collection,
    /// The exit status as a shell shows it, if it is known.
    status: Option<i32>,
    /// One line of a sanitizer's report about the process, if there is a report: its summary, or
    /// else its first line that is known.
    report: Option<String>,
    /// Whether an error status that the test never collects causes a warning. It is true for a
    /// client of corosync, unless the client has an excuse such as having lost its corosync.
    must_succeed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Severity {
    Failure,
    /// The exit causes a warning, but does not fail the test. The value is the entry of the
    /// scenario's `allow` list that turns the warning off.
    Warning(Allowed),
}

impl Subject {
    /// Returns how the process has ended and how severe that is, by the table at the top of this
    /// file. Returns `None` if there is nothing to report.
    fn judge(&self) -> Option<(ProgramEnd, Severity)> {
        use Collection::{Asked, Uncollected, Unseen};
        let warning = Severity::Warning(Allowed::WorkerCrash);
        if let Some(report) = &self.report {
            // A status from 128 on stands for a signal, which is a failure only if it is a crash.
            let has_failed = |status| status < 128 || crash_of(status).is_some();
            let severity = match (self.collection, self.status) {
                (Uncollected, _) | (_, Some(0)) => Severity::Failure,
                (Asked, Some(status)) if has_failed(status) => return None,
                (Asked | Unseen, _) => warning,
            };
            return Some((ProgramEnd::Sanitizer(report.clone()), severity));
        }
        let status = self.status?;
        let crash = crash_of(status);
        let severity = match (crash, self.collection) {
            (Some(_), Uncollected) => Severity::Failure,
            (Some(_), Unseen) => warning,
            // Other statuses above 127 stand for signals by which tests end their programs.
            (None, Uncollected) if self.must_succeed && matches!(status, 1..128 | 141 | 255) => {
                Severity::Warning(Allowed::Restart)
            }
            _ => return None,
        };
        let signal = crash.map(|signal| signal.to_string());
        Some((ProgramEnd::Status(status, signal), severity))
    }
}

/// Adds the failures and warnings of the unsupervised programs to a verdict. A failure is added
/// only by the first call that finds it, whereas a warning is added by every call.
pub(super) fn add_new(verdict: &mut Verdict, testbed: &mut Testbed<'_>) {
    // An error can be ignored here, because the verdict has a separate check for unreadable
    // reports.
    let _ = testbed.read_reports();
    let scenario = testbed.state.scenario;
    for subject in list_subjects(testbed) {
        let Some((end, severity)) = subject.judge() else {
            continue;
        };
        if matches!(end, ProgramEnd::Status(status, _) if scenario.allows_abort(status)) {
            continue;
        }
        let title = format!("node {}: {}", subject.node, subject.name);
        let words = match &end {
            ProgramEnd::Status(_, Some(signal)) => format!("was killed by {signal}"),
            _ => end.to_string(),
        };
        let is_expected = scenario.exit_code.is_some() && scenario.exit_code == subject.status;
        let key = (subject.node, subject.process);
        if testbed.observed.reported.contains(&key) {
            continue;
        }
        match severity {
            Severity::Failure => {
                testbed.observed.reported.insert(key);
                verdict.evidence +=
                    &describe_crash(testbed, subject.node, subject.id_on_node, &end);
                let message = format!("{title} {words}");
                add_failure(verdict, message, subject.at, subject.name, end);
            }
            Severity::Warning(allowed) if is_expected || scenario.allow.contains(&allowed) => {}
            Severity::Warning(allowed) => {
                let is_spawned = testbed.attached.spawned.contains_key(&subject.process);
                let wait = if is_spawned {
                    "call `wait` for it before you end it, or "
                } else {
                    ""
                };
                let advice = format!(
                    "it {words}; if that is intended, {wait}{}",
                    allowed.advice()
                );
                let check = Check::new(title, subject.at, Some(advice));
                verdict.tolerated.push(check);
            }
        }
    }
    // The crash of a daemon is always a failure, because no parent has waited for it.
    for (death, text) in std::mem::take(&mut testbed.observed.daemon_crashes) {
        let signal = Signal::try_from(death.signal).ok().map(|it| it.to_string());
        let end = ProgramEnd::Status(128 + death.signal, signal);
        verdict.evidence += &describe_crash(testbed, death.node, death.process as u32, &end);
        add_failure(verdict, text, testbed.now(), "a daemon".to_owned(), end);
    }
}

/// Adds a failure to the verdict for the program `name`, which has crashed or has a sanitizer's
/// report. `text` is the message for the user.
fn add_failure(verdict: &mut Verdict, text: String, at: Duration, name: String, end: ProgramEnd) {
    verdict.checks.push(Check {
        is_of_exit: true,
        cause: Some(Failure::Program { name, end }),
        ..Check::new("no program crashes", at, Some(text.clone()))
    });
    verdict.messages.push(text);
}

/// Describes where a process has crashed, and where its core file is.
fn describe_crash(testbed: &Testbed<'_>, node: NodeId, process: u32, end: &ProgramEnd) -> String {
    if matches!(end, ProgramEnd::Sanitizer(_)) {
        return String::new();
    }
    let file = BacktraceFile {
        node: node.0,
        process,
    }
    .to_string();
    let backtrace = Backtrace::take(&testbed.directory().join(file)).with_names();
    let core_file = CoreFile::since(testbed.observed.began, &testbed.run_dir(node));
    format!("the crash on node {node}: {core_file}\n{backtrace}")
}

/// Lists the processes whose exits could fail a test. These are the programs that tests have
/// attached with `Request::Attach`, any other process that has reported a failure through the
/// preload library, and the test's zombie children that had connected to corosync.
fn list_subjects(testbed: &mut Testbed<'_>) -> Vec<Subject> {
    let lost = clients_without_corosync(testbed);
    let testbed = &*testbed;
    // Begin with the attached programs.
    let mut programs = BTreeMap::new();
    for (&id, spawned) in &testbed.attached.spawned {
        programs.insert(id, examine_attached(testbed, id, spawned, &lost));
    }
    // Assign each reported failure either to an attached program, or to an entry for the failing
    // process alone.
    let mut others = BTreeMap::new();
    for end in &testbed.observed.ends {
        let program = programs.get(&end.program);
        // A daemon may tell its starting process that it has failed, which the test then sees. And
        // an exit after a sanitizer's report is no second finding.
        let has_program_failed = program
            .is_some_and(|it| it.report.is_some() || it.status.is_some_and(|code| code != 0));
        let is_attached = program.is_some();
        // The status of a program is that of its first process, but a sanitizer's report in any of
        // its processes counts for the program.
        let is_of_program =
            end.kinship == ProcessRole::First || matches!(end.cause, EndCause::Sanitizer(_));
        let new_subject = || {
            let collection = collection_of(testbed, end, is_attached);
            let is_excused = has_program_failed || lost.contains(&end.process);
            Subject {
                must_succeed: end.is_client && !is_excused,
                ..Subject::new(end.node, end.process, collection)
            }
        };
        let key = (end.node, end.process);
        let subject = match programs.get_mut(&end.program) {
            Some(program) if is_of_program => program,
            _ => others.entry(key).or_insert_with(new_subject),
        };
        subject.add(end);
    }
    // A child of a test may have no preload library, or may have crashed beyond its reach.
    let test = testbed.observed.test_lineage.first().copied();
    for (&id, client) in &testbed.observed.clients {
        let is_child_of_test = test.is_some() && parent_of(id) == test;
        let status = zombie_status(id);
        if is_child_of_test && status.is_some() && !programs.contains_key(&id) {
            others.entry((client.node, id)).or_insert_with(|| Subject {
                name: client.name.clone(),
                status,
                ..Subject::new(client.node, id, Collection::Uncollected)
            });
        }
    }
    programs.into_values().chain(others.into_values()).collect()
}

impl Subject {
    fn new(node: NodeId, process: u32, collection: Collection) -> Self {
        Self {
            node,
            process,
            id_on_node: process,
            name: String::new(),
            at: Duration::ZERO,
            collection,
            status: None,
            report: None,
            must_succeed: false,
        }
    }

    /// Merges a failure that the preload library has reported into what is known about the process.
    fn add(&mut self, end: &ReportedEnd) {
        self.at = end.at;
        if self.name.is_empty() {
            self.name.clone_from(&end.name);
        }
        match &end.cause {
            EndCause::Status(status) => {
                self.status.get_or_insert(*status);
                self.id_on_node = end.process;
                self.must_succeed &= !end.is_excused;
            }
            // A sanitizer announces its report, and gives the summary only at the end.
            EndCause::Sanitizer(line) => {
                let has_summary = self.report.as_deref().is_some_and(is_sanitizer_summary);
                if self.report.is_none() || (!has_summary && is_sanitizer_summary(line)) {
                    self.report = Some(line.clone());
                }
            }
        }
    }
}

/// Collects what is known about the exit of an attached program. `lost` lists the processes that
/// have lost their connection to corosync.
fn examine_attached(testbed: &Testbed<'_>, id: u32, spawned: &Spawned, lost: &[u32]) -> Subject {
    let (note, observed) = (&spawned.note, &testbed.observed);
    // A process stays the test's child, if only as a zombie, until the test collects its status.
    let is_uncollected = parent_of(id) == Some(spawned.parent);
    let collection = if is_uncollected {
        Collection::Uncollected
    } else if note.is_unseen {
        Collection::Unseen
    } else {
        Collection::Asked
    };
    // These are the program's processes that have connected, apart from corosync's own tools.
    let clients = Vec::from_iter(observed.clients.iter().filter(|(_, client)| {
        client.family.as_ref().is_some_and(|it| it.program == id) && !is_tool(&client.name)
    }));
    let ends = || observed.ends.iter().filter(|end| end.program == id);
    let is_client = !clients.is_empty() || ends().any(|end| end.is_client);
    // Only the preload library's report tells when the process has ended, and so whether corosync
    // was running then.
    let has_reported = ends().any(|end| end.kinship == ProcessRole::First);
    let has_lost_corosync = clients.iter().any(|(id, _)| lost.contains(id));
    let printed = || note.output.as_deref().and_then(printed_report);
    let (status, report) = match (collection, spawned.status.or(note.status)) {
        (Collection::Uncollected, _) => (zombie_status(id), printed()),
        (Collection::Unseen, Some(status @ 1..)) => (Some(status), printed()),
        (_, status) => (status, None),
    };
    let name = is_uncollected.then(|| process::name(id));
    Subject {
        name: note.title.clone().or(name).unwrap_or_default(),
        at: testbed.now(),
        status,
        report,
        must_succeed: is_client && has_reported && !has_lost_corosync && !note.is_signalled,
        ..Subject::new(spawned.node, id, collection)
    }
}

/// Finds the summary of a sanitizer's report in the file with a program's output. A sanitizer that
/// is linked statically, as by clang, tells the preload library only of fatal reports.
fn printed_report(output: &Path) -> Option<String> {
    if !output.is_file() {
        return None;
    }
    let file = File::open(output).ok()?;
    let lines = BufReader::new(file).split(b'\n').map_while(Result::ok);
    let mut lines = lines.map(|line| String::from_utf8_lossy(&line).into_owned());
    lines.find(|line| is_sanitizer_summary(line))
}

/// Works out how the test has collected the status of a failed process that is not the first
/// process of an attached program, from who its parent was and whether it is still in `/proc`.
/// `is_attached` says that the process descends from such a program.
fn collection_of(testbed: &Testbed<'_>, end: &ReportedEnd, is_attached: bool) -> Collection {
    let (test, adopters) = match testbed.observed.test_lineage.split_first() {
        Some((test, ancestors)) => (Some(*test), ancestors),
        None => (None, &[][..]),
    };
    let is_running = matches!(end.cause, EndCause::Sanitizer(_))
        && NodeProcesses::of(&testbed.run_dir(end.node)).is_alive(end.process);
    let is_adopted = end.kinship == ProcessRole::Detached
        || adopters.contains(&end.parent)
        || (is_attached && testbed.attached.is_adopter(end.node, end.parent));
    // The test cannot have waited for a process that still runs or is an orphan. If the parent was
    // another process, such as a shell, the test has not seen the status. The test's own child
    // stays in `/proc` until the test waits for it.
    if is_running || is_adopted {
        Collection::Uncollected
    } else if test != Some(end.parent) {
        Collection::Unseen
    } else if parent_of(end.process) == test {
        Collection::Uncollected
    } else {
        Collection::Asked
    }
}

/// Returns the processes that have lost their corosync, and have not connected again. That excuses
/// an error status.
fn clients_without_corosync(testbed: &mut Testbed<'_>) -> Vec<u32> {
    let all = findings::client_processes(testbed).unwrap_or_default();
    // `None`, for a process that has never lost corosync, is less than any time.
    let lost = all.iter().filter(|it| it.lost >= Some(it.connected));
    lost.map(|it| it.id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use Collection::{Asked, Uncollected, Unseen};

    #[test]
    #[rustfmt::skip]
    fn severity_depends_on_who_has_the_status() {
        let fails = Some(Severity::Failure);
        let warns = |allowed| Some(Severity::Warning(allowed));
        let (crash, error) = (warns(Allowed::WorkerCrash), warns(Allowed::Restart));
        for (status, has_report, expected) in [
            (None,      false, [None,  None,  None]),
            (Some(0),   false, [None,  None,  None]),
            (Some(3),   false, [error, None,  None]),
            (Some(134), false, [fails, crash, None]),
            (Some(141), false, [error, None,  None]),
            (Some(143), false, [None,  None,  None]),
            (Some(255), false, [error, None,  None]),
            (None,      true,  [fails, crash, crash]),
            (Some(0),   true,  [fails, fails, fails]),
            (Some(1),   true,  [fails, crash, None]),
            (Some(137), true,  [fails, crash, crash]),
        ] {
            let found = [Uncollected, Unseen, Asked].map(|collection| {
                let subject = Subject {
                    status,
                    report: has_report.then(String::new),
                    must_succeed: true,
                    ..Subject::new(NodeId(1), 1, collection)
                };
                subject.judge().map(|(_, severity)| severity)
            });
            assert_eq!(found, expected, "{status:?} {has_report}");
        }
    }
}
