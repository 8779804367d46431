//! Stops programs as systemd does: SIGTERM for the main process, and SIGKILL for all processes once
//! the program's *time to stop* is over.
//!
//! The time to stop is exact in virtual time. Real time ends a program only if virtual time stands
//! still, so that a busy machine does not shorten it.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_event_loop::Testbed;
use quorate_event_loop::judge::TIME_TO_STOP;
use quorate_schedule::process::{ancestors_in_run, is_held, with_descendants};

use super::processes::{self, send};
use super::{Program, Supervisor};
use crate::launch::{self, TERMINATION_TIMEOUT};
use crate::node_environments::Role;

/// The interval at which the supervisor polls which processes are connected to a real corosync.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(500);

impl Program {
    pub(crate) fn time_to_stop(&self) -> Duration {
        self.spec.stop_timeout.unwrap_or(TIME_TO_STOP)
    }

    /// Returns the virtual time by which the program must exit: that of its SIGTERM plus its time
    /// to stop. Returns `None` if it has had no SIGTERM, or has already exited or been killed.
    /// Virtual time will next stop no later than `next`, if that is known.
    fn stop_deadline(&self, next: Option<Duration>) -> Option<Duration> {
        if self.child.is_none() || self.life.has_outlasted_stop {
            return None;
        }
        let deadline = self.life.stopping_since? + self.time_to_stop();
        // A process that the kernel keeps from running cannot use virtual time. That is slow to
        // find out, and matters only when the deadline is due next.
        let is_frozen = || with_descendants(self.process()).into_iter().any(is_held);
        let is_far = next.is_some_and(|next| next < deadline);
        (is_far || self.spec.stop_timeout.is_some() || !is_frozen()).then_some(deadline)
    }

    /// Kills the program, and records that it has not exited in time after SIGTERM.
    fn kill_as_late(&mut self) {
        // Send the signal only once, because a second one makes the launcher give up.
        if let (Some(launcher), false) = (self.process(), self.life.has_outlasted_stop) {
            self.life.has_outlasted_stop = true;
            send(launcher, launch::KILL);
        }
    }

    /// Tells the user how to give the program more time to stop.
    pub(super) fn stop_advice(&self) -> &'static str {
        // Only a `[[program]]` has the key, and a program of the command line has no table.
        match (self.spec.role, self.spec.stop_timeout) {
            (Role::Service, Some(_)) => {
                "; if it needs more time, raise stop_timeout in [[program]]"
            }
            (Role::Service, None) => {
                "; if it needs more time, give it a table [[program]] with stop_timeout"
            }
            _ => "; if it needs more time, run it as a [[program]], whose time you can choose",
        }
    }
}

impl Supervisor<'_> {
    /// Records which processes of each program are connected to a real corosync, so that SIGTERM
    /// can go to them. That has to be polled, because real daemons do not report new clients.
    pub(super) fn look_up_real_connections(&mut self, testbed: &Testbed<'_>) {
        if !self.environments.has_real_daemons || !self.has_running() {
            return;
        }
        self.next_lookup = testbed.now() + LOOKUP_INTERVAL;
        let connections = testbed.backend.connections();
        for program in &mut self.all {
            let on_node = connections
                .iter()
                .filter(|it| it.node == program.spec.node.0);
            let connected = BTreeSet::from_iter(on_node.map(|it| it.process));
            for process in with_descendants(program.process()) {
                if quorate_machines::id_on_node(process).is_some_and(|id| connected.contains(&id)) {
                    program.life.connected.insert(process);
                    program
                        .life
                        .background
                        .add_client([vec![process], ancestors_in_run(process)].concat());
                }
            }
            if !connected.is_disjoint(&program.life.background.clients) {
                program.life.background.last_exit = None;
            }
        }
    }

    /// Sends SIGTERM to the next process that has to end, and returns whether there was one. The
    /// order is deterministic: program by program, with the main program first.
    pub(crate) fn terminate_next(&mut self, testbed: &Testbed<'_>) -> bool {
        if self.all.iter().all(|it| it.life.stopping_since.is_none()) {
            self.look_up_real_connections(testbed);
        }
        for program in &mut self.all {
            let Some(launcher) = program.process() else {
                continue;
            };
            let mut found = processes::to_terminate(launcher, &program.life.connected).into_iter();
            if let Some(process) = found.find(|id| !program.life.terminated.contains(id)) {
                program.life.terminated.insert(process);
                program.life.stopping_since.get_or_insert(testbed.now());
                program.life.background.expect_sigterm(launcher);
                send(process, Signal::SIGTERM);
                program.resume();
                return true;
            }
        }
        false
    }

    pub(crate) fn next_stop_deadline(&self, next: Option<Duration>) -> Option<Duration> {
        self.all
            .iter()
            .filter_map(|it| it.stop_deadline(next))
            .min()
    }

    pub(super) fn kill_at_stop_deadline(&mut self, now: Duration) {
        let late = self
            .all
            .iter_mut()
            .find(|it| it.stop_deadline(Some(now)).is_some_and(|at| at <= now));
        late.into_iter().for_each(Program::kill_as_late);
    }

    /// Kills the programs that are left at the end of a run.
    pub(crate) fn kill_late_programs(&mut self) {
        self.all.iter_mut().for_each(Program::kill_as_late);
    }

    /// Returns whether a running program has used corosync, or has asked for a time to stop.
    pub(crate) fn awaits_orderly_stop(&self) -> bool {
        let mut running = self.all.iter().filter(|it| it.child.is_some());
        running.any(|it| it.has_ever_connected || it.spec.stop_timeout.is_some())
    }

    /// Returns the real time for which virtual time may stand still while the programs stop.
    pub(crate) fn longest_standstill(&self) -> Duration {
        let chosen = self.all.iter().filter_map(|it| it.spec.stop_timeout);
        chosen.fold(TERMINATION_TIMEOUT, Duration::max)
    }
}
