//! Judges the processes that outlive their parents: daemons, their workers, and helpers.
//!
//! A helper such as `tail -f log &` must not make a script look alive, nor change the script's
//! status. So a process of a program of the command line counts only if it uses corosync. A
//! `[[program]]` need not use corosync, so all its processes count.

use std::collections::BTreeSet;

use quorate_event_loop::Testbed;
use quorate_event_loop::evidence::is_crash;
use quorate_real::id_on_node;
use quorate_scenario::{Allowed, Check};
use quorate_schedule::process::{children, with_descendants};

use super::program::{Ended, Program};
use super::{Supervisor, Wake};
use crate::launch::Leftovers;
use crate::launch::reports::{Pipe, Report};
use crate::node_environments::Role;

/// What is known about the processes of one life. Their ids are those that the launcher sees.
#[derive(Debug, Default)]
pub(super) struct Background {
    /// The exit status of the first process, once it has ended.
    first: Option<i32>,
    /// The exit status of a daemon that has not succeeded, which replaces that of the launcher.
    pub(super) status: Option<i32>,
    /// A successful exit after which no process has used corosync, so that only helpers are left.
    pub(super) last_exit: Option<Ended>,
    /// The processes that have a client library, or that have connected, with their ancestors.
    pub(super) clients: BTreeSet<u32>,
    /// The launcher's children when the program was told to end. It starts no daemon afterwards.
    before_sigterm: Option<BTreeSet<u32>>,
    has_warned: bool,
}

fn ids_on_node(processes: Vec<u32>) -> impl Iterator<Item = u32> {
    processes.into_iter().map(|id| id_on_node(id).unwrap_or(id))
}

impl Background {
    /// Records a connection, given the process and its ancestors.
    pub(super) fn add_client(&mut self, lineage: Vec<u32>) {
        self.clients.extend(ids_on_node(lineage));
        self.last_exit = None;
    }

    pub(super) fn expect_sigterm(&mut self, launch: u32) {
        self.before_sigterm
            .get_or_insert_with(|| ids_on_node(children(launch)).collect());
    }
}

impl Program {
    /// Returns whether the program runs, and has not only left processes in the background.
    pub(crate) fn is_in_foreground(&self) -> bool {
        let is_followed = self.spec.leftovers == Leftovers::Follow;
        self.child.is_some() && !(is_followed && self.life.background.first == Some(0))
    }

    /// Takes a successful exit for the program's end, until a process shows that it uses corosync.
    fn presume_end(&mut self, ended: Ended) {
        let background = &mut self.life.background;
        if self.spec.role == Role::Foreground
            && !self.life.connected.is_empty()
            && background.first == Some(0)
            && background.before_sigterm.is_none()
        {
            background.last_exit.get_or_insert(ended);
        }
    }

    /// Returns whether the end of an adopted process is the unsuccessful end of the program.
    /// `awaits_client` says that the program has yet to connect, so any process may be its daemon.
    fn judge_orphan(
        &mut self,
        testbed: &mut Testbed<'_>,
        process: u32,
        ended: Ended,
        awaits_client: bool,
    ) -> bool {
        let background = &self.life.background;
        if background.status.is_some() || background.first.is_some_and(|code| code != 0) {
            return false;
        }
        let is_client = awaits_client || background.clients.contains(&process);
        let is_late = background
            .before_sigterm
            .as_ref()
            .is_some_and(|all| !all.contains(&process));
        let is_service = self.spec.role == Role::Service;
        let is_followed = self.spec.leftovers == Leftovers::Follow;
        if is_followed && ended.signal().is_some_and(is_crash) {
            return true;
        }
        let is_error =
            ended.code != 0 && (ended.signal().is_none() || self.life.has_outlasted_stop);
        if background.first.is_none() {
            if is_error && background.clients.contains(&process) {
                self.warn(
                    testbed,
                    ended,
                    "the process that was started still ran, and its status counts",
                );
            }
            return false;
        }
        if !is_followed {
            if is_client && ended.steps_left > 0 {
                self.warn(
                    testbed,
                    ended,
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
        let counts = is_service || (is_client && (!is_late || self.life.has_outlasted_stop));
        if !counts {
            self.warn(
                testbed,
                ended,
                "it counts as a helper; to judge it, list the program as a [[program]]",
            );
        }
        counts
    }

    /// Warns of the first process whose end is not judged.
    fn warn(&mut self, testbed: &mut Testbed<'_>, ended: Ended, reason: &str) {
        if !self.life.background.has_warned {
            self.life.background.has_warned = true;
            let name = format!("{} in the background", self.title());
            let occasion = format!("a process {}", ended.describe());
            testbed.add_check(Check::limit(name, ended.at, occasion, reason));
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
                Report::First { code } => {
                    program.life.background.first = Some(code);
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

    /// Looks which programs live on in the background. Call it while the programs are blocked.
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
