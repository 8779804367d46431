//! Makes the [`Record`]s of the processes whose exit status Quorate does not get: the workers of any
//! program, and the programs that a test or a shell has started.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

use quorate_preload_protocol::programs::BacktraceFile;
use quorate_preload_protocol::reports::ProcessRole;
use quorate_scenario::{Failure, NodeId, ProgramEnd, Verdict};
use quorate_schedule::process::{self, parent_of, zombie_status};

use super::observations::{EndCause, ReportedEnd, is_tool};
use super::{Collector, EndedBy, Record, Role};
use crate::attached::Spawned;
use crate::evidence::{Backtrace, CoreFile, crash_of, is_sanitizer_summary};
use crate::node_processes::NodeProcesses;
use crate::testbed::Testbed;

/// A process whose exit is to be judged.
#[derive(Debug)]
struct Subject {
    /// The id of the judged process. For a whole program, this is the id of its first process.
    process: u32,
    /// The id that the failing process has in its node's PID namespace. The name of the file with
    /// the backtrace contains this id.
    id_on_node: u32,
    record: Record,
}

/// Adds the failed exits that no earlier call has found to a verdict.
pub(super) fn add_new(verdict: &mut Verdict, testbed: &mut Testbed<'_>) {
    // An error can be ignored here, because the verdict has a separate check for unreadable
    // reports.
    let _ = testbed.read_reports();
    let scenario = testbed.state.scenario;
    let mut subjects = list_subjects(testbed);
    subjects.extend(list_workers(testbed, &subjects));
    let mut shown = Vec::new();
    for Subject {
        process,
        id_on_node,
        mut record,
    } in subjects
    {
        // Other signals than SIGPIPE are those by which tests end their programs.
        if record
            .status
            .is_some_and(|status| !matches!(status, 0..128 | 141 | 255))
        {
            record.ended_by = EndedBy::Request;
        }
        let is_expected = record.report.is_none() && record.status == scenario.exit_code;
        let Some(check) = record.check(&scenario.allow) else {
            continue;
        };
        // A broken worker may fail again whenever its parent replaces it.
        let kind = (record.node, check.cause.clone());
        if is_expected
            || !testbed.observed.reported.insert((record.node, process))
            || shown.contains(&kind)
        {
            continue;
        }
        let mut text = check.failure.clone().unwrap_or_default();
        if let Some(Failure::Program {
            end: end @ ProgramEnd::Status(status, _),
            ..
        }) = &check.cause
        {
            verdict.failed_status.get_or_insert(*status);
            if let Some(signal) = crash_of(*status) {
                text = text.replace(&end.to_string(), &format!("was killed by {signal}"));
                verdict.evidence += &describe_crash(testbed, record.node, id_on_node);
            }
        }
        let text = text.trim_start_matches("it ");
        verdict
            .messages
            .push(format!("node {}: {} {text}", record.node, record.name));
        verdict.checks.push(check);
        shown.push(kind);
    }
}

/// Lists the crashed descendants of programs, the earliest first. A crash is left out if one of
/// `programs` has passed it on as its own status.
fn list_workers(testbed: &Testbed<'_>, programs: &[Subject]) -> Vec<Subject> {
    let mut workers = Vec::new();
    for (death, crash) in testbed.state.limits.crashes.iter() {
        let (node, status) = (death.node, Some(128 + death.signal));
        let is_passed_on = programs
            .iter()
            .any(|it| (it.record.node, it.record.status) == (node, status));
        // A process dies of its breakpoint when the final SIGTERM has ended its debugger.
        let has_lost_debugger = testbed.attached.is_stopping && death.signal == nix::libc::SIGTRAP;
        if (crash.is_of_daemon || !is_passed_on) && !has_lost_debugger {
            let collector = if crash.is_of_daemon {
                Collector::Nobody
            } else {
                Collector::Parent
            };
            let (name, at) = (crash.name.clone(), crash.at);
            let record = Record {
                node,
                name,
                at,
                status,
                collector,
                ..Record::default()
            };
            workers.push(Subject::new(death.process as u32, record));
        }
    }
    workers.sort_by_key(|worker| worker.record.at);
    workers
}

/// Describes where a process has crashed, and where its core file is.
fn describe_crash(testbed: &Testbed<'_>, node: NodeId, process: u32) -> String {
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
fn list_subjects(testbed: &Testbed<'_>) -> Vec<Subject> {
    // Begin with the attached programs.
    let mut programs = BTreeMap::new();
    for (&id, spawned) in &testbed.attached.spawned {
        programs.insert(id, examine_attached(testbed, id, spawned));
    }
    // Assign each reported failure either to an attached program, or to an entry for the failing
    // process alone.
    let mut others = BTreeMap::new();
    for end in &testbed.observed.ends {
        let program = programs.get(&end.program);
        // A daemon may tell its starting process that it has failed, which the test then sees. And
        // an exit after a sanitizer's report is no second finding.
        let has_program_failed = program
            .map(|it| &it.record)
            .is_some_and(|it| it.report.is_some() || it.status.is_some_and(|code| code != 0));
        let is_attached = program.is_some();
        // The status of a program is that of its first process, but a sanitizer's report in any of
        // its processes counts for the program.
        let is_of_program =
            end.kinship == ProcessRole::First || matches!(end.cause, EndCause::Sanitizer(_));
        let new_subject = || {
            let collector = collector_of(testbed, end, is_attached);
            let is_of_shell = !is_attached
                && testbed.observed.test_lineage.is_empty()
                && (end.kinship == ProcessRole::First || end.program == 0);
            let is_unwatched =
                collector == Collector::Nobody || (is_of_shell && end.was_in_background);
            let is_left_behind = end.is_late && end.kinship == ProcessRole::Child;
            let is_daemon = end.is_client && is_unwatched && !is_left_behind && !has_program_failed;
            let (node, role) = (end.node, role_of(is_daemon));
            Subject::new(
                end.process,
                Record {
                    node,
                    role,
                    collector,
                    ..Record::default()
                },
            )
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
            let (node, name, role) = (client.node, client.name.clone(), Role::Helper);
            let record = Record {
                node,
                name,
                role,
                status,
                at: testbed.now(),
                ..Record::default()
            };
            others.entry((node, id)).or_insert(Subject::new(id, record));
        }
    }
    programs.into_values().chain(others.into_values()).collect()
}

/// Only the errors of corosync's clients count, because a test runs other commands for their
/// answers.
fn role_of(is_client: bool) -> Role {
    if is_client {
        Role::Restartable
    } else {
        Role::Helper
    }
}

impl Subject {
    fn new(process: u32, record: Record) -> Self {
        Self {
            process,
            id_on_node: process,
            record,
        }
    }

    /// Merges a failure that the preload library has reported into what is known about the process.
    fn add(&mut self, end: &ReportedEnd) {
        let record = &mut self.record;
        record.at = end.at;
        if record.name.is_empty() {
            record.name.clone_from(&end.name);
        }
        match &end.cause {
            EndCause::Status(status) => {
                record.status.get_or_insert(*status);
                record.has_lost_service = end.has_lost_corosync;
                self.id_on_node = end.process;
            }
            // A sanitizer announces its report, and gives the summary only at the end.
            EndCause::Sanitizer(line) => {
                let has_summary = record.report.as_deref().is_some_and(is_sanitizer_summary);
                if record.report.is_none() || (!has_summary && is_sanitizer_summary(line)) {
                    record.report = Some(line.clone());
                }
            }
        }
    }
}

/// Collects what is known about the exit of an attached program.
fn examine_attached(testbed: &Testbed<'_>, id: u32, spawned: &Spawned) -> Subject {
    let (note, observed) = (&spawned.note, &testbed.observed);
    // A process stays the test's child, if only as a zombie, until the test collects its status.
    let is_uncollected = parent_of(id) == Some(spawned.parent);
    let printed = || note.output.as_deref().and_then(printed_report);
    let (collector, status, report) = match spawned.status.or(note.status) {
        _ if is_uncollected => (Collector::Nobody, zombie_status(id), printed()),
        status if note.is_unseen => (Collector::Parent, status, printed()),
        status => (Collector::Test, status, None),
    };
    let has_connected = observed.clients.values().any(|client| {
        client.family.as_ref().is_some_and(|it| it.program == id) && !is_tool(&client.name)
    });
    let ends = || observed.ends.iter().filter(|end| end.program == id);
    let is_client = has_connected || ends().any(|end| end.is_client);
    // Only the preload library's report tells when the process has ended, and so whether corosync
    // was running then.
    let has_reported = ends().any(|end| end.kinship == ProcessRole::First);
    let name = is_uncollected.then(|| process::name(id));
    let record = Record {
        node: spawned.node,
        name: note.title.clone().or(name).unwrap_or_default(),
        at: testbed.now(),
        role: role_of(is_client && has_reported),
        status,
        report,
        ended_by: if note.is_signalled {
            EndedBy::Request
        } else {
            EndedBy::Itself
        },
        collector,
        ..Record::default()
    };
    Subject::new(id, record)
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

/// Works out who has collected the status of a failed process that is not the first
/// process of an attached program, from who its parent was and whether it is still in `/proc`.
/// `is_attached` says that the process descends from such a program.
fn collector_of(testbed: &Testbed<'_>, end: &ReportedEnd, is_attached: bool) -> Collector {
    let (test, adopters) = match testbed.observed.test_lineage.split_first() {
        Some((test, ancestors)) => (Some(*test), ancestors),
        None => (None, &[][..]),
    };
    let is_running = matches!(end.cause, EndCause::Sanitizer(_))
        && NodeProcesses::of(&testbed.run_dir(end.node)).is_alive(end.process);
    let is_worker = testbed.observed.clients.contains_key(&end.parent);
    let is_adopted = (end.kinship == ProcessRole::Detached && !is_worker)
        || adopters.contains(&end.parent)
        || (is_attached && testbed.attached.is_adopter(end.node, end.parent));
    // The test cannot have waited for a process that still runs or is an orphan. If the parent was
    // another process, such as a shell, the test has not seen the status. The test's own child
    // stays in `/proc` until the test waits for it.
    if is_running || is_adopted {
        Collector::Nobody
    } else if test != Some(end.parent) {
        Collector::Parent
    } else if parent_of(end.process) == test {
        Collector::Nobody
    } else {
        Collector::Test
    }
}
