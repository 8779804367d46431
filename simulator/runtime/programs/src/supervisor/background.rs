//! Decides whether the exit of a process in the background counts as the exit of its program.
//!
//! A program's first process may exit and leave daemons, workers and helpers behind. A daemon's
//! failure must fail the run. But a helper such as `tail -f log &` must not make a script look
//! alive, nor change the script's status. So for a program of the command line, a process in the
//! background counts only if it uses corosync. A `[[program]]` need not use corosync, so all its
//! processes count.
//!
//! ```text
//! the first process forks a daemon, and exits with 0    the program runs on
//! the daemon connects to corosync, and exits with 3     the program has failed with 3
//! a script's helper exits with 3 after the script       only a warning
//! ```

use std::collections::BTreeSet;

use quorate_event_loop::Testbed;
use quorate_event_loop::evidence::is_crash;
use quorate_event_loop::judge::{self, EndedBy, Record, has_lost_corosync, may_lack_corosync};
use quorate_machines::id_on_node;
use quorate_scenario::{Allowed, Check, Voids};
use quorate_schedule::process::{children, with_descendants};

use super::program::{Ended, Program};
use super::{Supervisor, Wake};
use crate::launch::Leftovers;
use crate::launch::reports::{Pipe, Report};
use crate::node_environments::Role;

/// What is known about a program's processes since its last start. Process ids are as seen by the
/// launcher, which may be in another PID namespace.
#[derive(Debug, Default)]
pub(super) struct Background {
    /// The exit status of the program's first process, once that process has ended.
    first_status: Option<i32>,
    /// The id of that process.
    pub(super) first_process: Option<u32>,
    /// The exit status of a daemon that has failed. It replaces the launcher's status as the status
    /// of the program.
    pub(super) status: Option<i32>,
    /// The exit that is presumed to have ended the program, although some of its processes still
    /// run. See `presume_end`.
    pub(super) last_exit: Option<Ended>,
    /// The processes that have loaded a client library, and the processes that have connected to
    /// corosync together with their ancestors.
    pub(super) clients: BTreeSet<u32>,
    /// The launcher's children at the program's first SIGTERM. They include the program's daemons,
    /// because the launcher adopts orphans. An orphan that is not in this set is a worker whose
    /// parent has exited since.
    before_sigterm: Option<BTreeSet<u32>>,
    has_warned: bool,
}

/// Translates process ids of this machine to those that a node's own PID namespace uses, if there
/// is one.
fn ids_on_node(processes: Vec<u32>) -> impl Iterator<Item = u32> {
    processes.into_iter().map(|id| id_on_node(id).unwrap_or(id))
}

impl Background {
    /// Records that a process has connected to corosync. `lineage` is the process followed by its
    /// ancestors.
    pub(super) fn add_client(&mut self, lineage: Vec<u32>) {
        self.clients.extend(ids_on_node(lineage));
        self.last_exit = None;
    }

    /// Remembers the launcher's children in `before_sigterm`, unless an earlier call has done so.
    /// Call this just before the program gets SIGTERM.
    pub(super) fn expect_sigterm(&mut self, launcher: u32) {
        self.before_sigterm
            .get_or_insert_with(|| ids_on_node(children(launcher)).collect());
    }
}

impl Program {
    /// Returns whether the program is running and has not daemonized. A program has daemonized if
    /// the process that was started has exited with 0, and the run waits for the processes that it
    /// has left behind.
    pub(crate) fn is_in_foreground(&self) -> bool {
        let is_followed = self.spec.leftovers == Leftovers::Follow;
        self.child.is_some() && !(is_followed && self.life.background.first_status == Some(0))
    }

    /// Records the successful exit of a process as the exit of the whole program, if the program
    /// has connected to corosync and is from the command line. Its other processes are presumed to
    /// be helpers. The presumption is withdrawn if one of them turns out to use corosync.
    fn presume_end(&mut self, ended: Ended) {
        let background = &mut self.life.background;
        if self.spec.role == Role::Foreground
            && !self.life.connected.is_empty()
            && background.first_status == Some(0)
            && background.before_sigterm.is_none()
        {
            background.last_exit.get_or_insert(ended);
        }
    }

    /// Returns whether the exit of an orphan fails the whole program. For some exits that do not
    /// count, it warns the user. `awaits_client` says that no process of the program has connected
    /// to corosync yet, so that any orphan may be its daemon.
    fn judge_orphan(
        &mut self,
        testbed: &mut Testbed<'_>,
        process: u32,
        ended: Ended,
        awaits_client: bool,
    ) -> bool {
        let background = &self.life.background;
        let is_followed = self.spec.leftovers == Leftovers::Follow;
        // If the run follows the program's daemons, a crash of any orphan counts.
        let has_crashed =
            is_followed && ended.signal().is_some_and(is_crash) && !ended.is_allowed_abort;
        // Only the program's first failure counts, but an allowed abort must not hide a crash.
        let first_error = background.first_status.filter(|code| *code != 0);
        if let Some(code) = background.status.or(first_error) {
            return has_crashed && testbed.state.scenario.allows_abort(code);
        }
        if has_crashed {
            return true;
        }
        let is_client = awaits_client || background.clients.contains(&process);
        // An orphan that has lost its parent only after the program's SIGTERM is a worker rather
        // than a daemon.
        let is_late = background
            .before_sigterm
            .as_ref()
            .is_some_and(|all| !all.contains(&process));
        let is_service = self.spec.role == Role::Service;
        // A signal that is no crash is an error only if the run has killed the program for not
        // stopping.
        let is_error = ended.is_allowed_abort
            || (ended.code != 0 && (ended.signal().is_none() || self.life.has_outlasted_stop));
        // While the first process runs, the program goes on.
        if background.first_status.is_none() {
            if is_error && background.clients.contains(&process) {
                self.judge_beside_first(testbed, ended);
            }
            return false;
        }
        // A program whose daemons are not followed has ended with its first process.
        if !is_followed {
            if is_client && ended.steps_left > 0 {
                self.warn(
                    testbed,
                    ended,
                    Voids::Pass,
                    "the run ended with the program's first process, before the steps had run; \
                    pass --stop-at-end to follow a daemon",
                );
            }
            return false;
        }
        if ended.code == 0 {
            if is_client {
                self.presume_end(ended);
            }
            return false;
        }
        if !is_error {
            // A script or a master may signal its children, and exit without waiting for them.
            return (is_service || is_client) && !is_late && background.last_exit.is_none();
        }
        // An error counts for any process of a `[[program]]`, and otherwise only for a daemon that
        // uses corosync.
        let counts = is_service || (is_client && (!is_late || self.life.has_outlasted_stop));
        if !counts {
            self.warn(
                testbed,
                ended,
                Voids::Nothing,
                "it counts as a helper; to judge it, list the program as a [[program]]",
            );
        }
        counts
    }

    /// Judges the error of a client in the background while the program's first process still runs,
    /// which may start the client again.
    fn judge_beside_first(&self, testbed: &mut Testbed<'_>, ended: Ended) {
        let clients = Vec::from_iter(self.life.connected.iter().copied());
        let has_lost = has_lost_corosync(testbed, self.spec.node, None, ended.code, &clients);
        let is_ending = self.life.background.before_sigterm.is_some();
        let record = Record {
            name: format!("{} in the background", self.spec.name),
            role: judge::Role::Restartable,
            status: Some(ended.code),
            has_lost_service: has_lost || may_lack_corosync(testbed, self.spec.node),
            ended_by: if is_ending {
                EndedBy::Request
            } else {
                EndedBy::Itself
            },
            ..self.record(ended.at)
        };
        if let Some(check) = record.check(&testbed.state.scenario.allow) {
            testbed.add_check(Check {
                is_of_exit: false,
                ..check
            });
        }
    }

    /// Warns that the exit of a process in the background is ignored, at most once for each start
    /// of the program.
    fn warn(&mut self, testbed: &mut Testbed<'_>, ended: Ended, voids: Voids, reason: &str) {
        if !self.life.background.has_warned {
            self.life.background.has_warned = true;
            let name = format!("{} in the background", self.title());
            let occasion = format!("a process {}", judge::end_with(ended.code));
            testbed.add_check(Check::limit(name, ended.at, occasion, reason).voiding(voids));
        }
    }
}

impl Supervisor<'_> {
    /// Reads what the launchers have reported, and ends each program whose daemon has failed.
    pub(super) fn read_reports(&mut self, testbed: &mut Testbed<'_>) {
        let must_connect = !self.environments.has_real_daemons
            && !self.scenario.allow.contains(&Allowed::NoConnection);
        for (index, report) in self.pipe.iter().flat_map(Pipe::take) {
            let program = &mut self.all[index];
            match report {
                Report::Client { process } => _ = program.life.background.clients.insert(process),
                Report::First { process, code } => {
                    program.life.background.first_process = Some(process);
                    program.life.background.first_status = Some(code);
                    program.presume_end(Ended::now(code, testbed));
                }
                Report::Orphan { process, code } => {
                    let awaits_client = must_connect && program.life.connected.is_empty();
                    let ended = Ended::now(code, testbed);
                    let has_ended = program.judge_orphan(testbed, process, ended, awaits_client);
                    if has_ended {
                        program.life.background.status = Some(code);
                        self.queue.push_back((index, Wake::End));
                    }
                }
            }
        }
    }

    /// Reads the launchers' reports, and withdraws the presumed end of each program that still has
    /// a process connected to corosync. Call it while the programs are blocked.
    pub(crate) fn follow_background(&mut self, testbed: &mut Testbed<'_>) {
        self.read_reports(testbed);
        for program in &mut self.all {
            if program.child.is_some() && program.life.background.last_exit.is_some() {
                // A connection has the id of the process that made it, also after `daemon()`.
                let mut living = with_descendants(program.process());
                living.extend(testbed.backend.processes().connected.iter());
                if living.iter().any(|id| program.life.connected.contains(id)) {
                    program.life.background.last_exit = None;
                }
            }
        }
    }
}
