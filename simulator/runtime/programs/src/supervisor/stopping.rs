//! Stops programs as systemd does: SIGTERM for the main process, and SIGKILL for all processes once
//! the program's *time to stop* is over.
//!
//! The time to stop is the program's `stop_timeout`, which is exact in virtual time. Without that
//! key, a program is killed only when the default has passed in real time too, so that a busy
//! machine does not shorten it.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_event_loop::Testbed;
use quorate_scenario::{Check, DaemonState};
use quorate_schedule::process::{ancestors_in_run, with_descendants};

use super::processes::{self, send};
use super::{Program, Supervisor, Timestamp};
use crate::launch::{self, TERMINATION_TIMEOUT};
use crate::node_environments::Role;

/// The interval at which the supervisor polls which processes are connected to a real corosync.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(500);

impl Program {
    pub(crate) fn time_to_stop(&self) -> Duration {
        self.spec.stop_timeout.unwrap_or(TERMINATION_TIMEOUT)
    }

    /// Returns the virtual time by which the program must exit: that of its SIGTERM plus its
    /// `stop_timeout`. Returns `None` if it has no `stop_timeout`, has had no SIGTERM, or has
    /// already exited or been killed.
    fn stop_deadline(&self) -> Option<Duration> {
        if self.child.is_none() || self.life.has_outlasted_stop {
            return None;
        }
        Some(self.life.stopping_since?.virtual_time + self.spec.stop_timeout?)
    }

    /// Kills the program, and records that it has not exited in time after SIGTERM.
    fn kill_as_late(&mut self) {
        // Send the signal only once, because a second one makes the launcher give up.
        if let (Some(launcher), false) = (self.process(), self.life.has_outlasted_stop) {
            self.life.has_outlasted_stop = true;
            send(launcher, launch::KILL);
        }
    }

    /// Returns a warning if this program has used corosync, and has not exited in time after
    /// SIGTERM. There is no warning while the corosync on its node is paused, because the program
    /// cannot close its connections then.
    pub(crate) fn late_stop(&self, testbed: &Testbed<'_>) -> Option<Check> {
        let now = testbed.now();
        if testbed.nodes().daemon_state(self.spec.node) == Some(DaemonState::Paused) {
            return None;
        }
        let is_late = self.child.is_some() || self.life.has_outlasted_stop;
        let since = self.life.stopping_since?;
        let has_had_time = now >= since.virtual_time + self.time_to_stop();
        (is_late && has_had_time && !self.life.connected.is_empty())
            .then(|| Check::new(self.title(), now, Some(self.late_stop_text())))
    }

    fn late_stop_text(&self) -> String {
        // Only a `[[program]]` has the key, and a program of the command line has no table.
        let advice = match (self.spec.role, self.spec.stop_timeout) {
            (Role::Service, Some(_)) => "raise stop_timeout in [[program]]",
            (Role::Service, None) => "give it a table [[program]] with stop_timeout",
            _ => "run it as a [[program]], whose time you can choose",
        };
        let time = self.time_to_stop();
        format!("it had not stopped {time:?} after SIGTERM; if it needs more time, {advice}")
    }

    /// Returns advice about `stop_timeout` to append to the program's failure, if it was killed for
    /// stopping too slowly.
    pub(crate) fn stop_advice(&self) -> Option<String> {
        let is_killed = self.failure?.signal() == Some(Signal::SIGKILL);
        (is_killed && self.life.has_outlasted_stop && self.life.stopping_since.is_some())
            .then(|| format!("; {}", self.late_stop_text()))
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
                if quorate_real::id_on_node(process).is_some_and(|id| connected.contains(&id)) {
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
                program
                    .life
                    .stopping_since
                    .get_or_insert(Timestamp::at(testbed.now()));
                program.life.background.expect_sigterm(launcher);
                send(process, Signal::SIGTERM);
                program.resume();
                return true;
            }
        }
        false
    }

    pub(crate) fn next_stop_deadline(&self) -> Option<Duration> {
        self.all.iter().filter_map(Program::stop_deadline).min()
    }

    pub(super) fn kill_at_stop_deadline(&mut self, now: Duration) {
        let late = self
            .all
            .iter_mut()
            .find(|it| it.stop_deadline().is_some_and(|at| at <= now));
        late.into_iter().for_each(Program::kill_as_late);
    }

    /// Kills each program that has not exited in time at the end of a run. The caller keeps the
    /// clock: `is_over(since, limit)` says whether `limit` has passed since `since`. A program's
    /// time counts from its SIGTERM. A program that has had none yet gets the longest limit of all
    /// programs. That counts from the last SIGTERM to any program, or else from `began`, when the
    /// run began to end its programs.
    pub(crate) fn kill_late_programs(
        &mut self,
        began: Timestamp,
        is_over: impl Fn(Timestamp, Duration) -> bool,
    ) {
        let signals = self.all.iter().filter_map(|it| it.life.stopping_since);
        let last = signals.max_by_key(|it| it.real).unwrap_or(began);
        let longest = self
            .all
            .iter()
            .map(Program::time_to_stop)
            .fold(TERMINATION_TIMEOUT, Duration::max);
        for program in &mut self.all {
            let is_late = match program.life.stopping_since {
                // Give a program at least ten real seconds to stop, because on a busy machine it
                // could exceed a short `stop_timeout`.
                Some(since) => is_over(since, program.time_to_stop().max(TERMINATION_TIMEOUT)),
                None => is_over(last, longest),
            };
            if is_late {
                program.kill_as_late();
            }
        }
    }
}
