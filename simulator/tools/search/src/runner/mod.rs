//! Runs each history in a `quorate run` of its own. A find therefore reproduces exactly what the
//! search saw, and a program that damages its host process ends only one run.

mod interrupt;
mod places;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, ChildStderr, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::{Mutex, RwLock};
use quorate_programs::{MAX_SEARCH_OUTPUT, Tail, launch, sweep};
use quorate_scenario::{Check, Failure, Timeliness, Verdict, Voids};

pub use interrupt::Interrupt;
use places::Places;

use crate::error::SearchError;
use crate::failed_run::last_lines;
use crate::histories::History;
use crate::signature::signature;

/// The path that each run gets as `--scenario`, so that it reads the history from its standard
/// input.
const SCENARIO: &str = "/dev/stdin";

/// The milliseconds between two checks whether the result of a run is still wanted.
const POLL_INTERVAL: u8 = 25;

/// The size in bytes below which a read of a run's output is followed by a pause.
const TRICKLE: usize = 4096;

/// How long the programs of a cancelled run get to exit after SIGTERM, before they are killed.
const TIME_TO_END: Duration = Duration::from_secs(2);

/// A callback that the runner polls during a run. It returns true once the result is no longer
/// wanted, for example because an earlier run has failed, and the run is then cancelled.
pub(crate) type IsObsolete<'a> = &'a dyn Fn() -> bool;

/// Runs histories, and returns their verdicts. Parallel jobs share one runner.
#[derive(Debug)]
pub struct HistoryRunner {
    /// The options that every `quorate run` gets, such as `--real`.
    options: Vec<OsString>,
    timeout: Duration,
    interrupt: Arc<Interrupt>,
    places: Arc<Places>,
    /// Parallel runs share this lock. A run that must have the machine to itself takes it
    /// exclusively.
    machine: RwLock<()>,
    /// Shows the user a notice from a run, such as that a program forces the simulation to run in
    /// real time.
    show_notice: fn(&str),
    /// The notices that have been shown, so that each is shown only once. They are stored as
    /// signatures, without the words that vary between runs, such as process ids.
    shown: Mutex<BTreeSet<String>>,
}

impl HistoryRunner {
    /// Creates a runner. `timeout` is the real time without progress after which a run counts as
    /// hanging. At most `jobs` runs take place at once.
    pub fn new(
        options: Vec<OsString>,
        timeout: Duration,
        jobs: usize,
        interrupt: Arc<Interrupt>,
        show_notice: fn(&str),
    ) -> Self {
        Self {
            options,
            timeout,
            interrupt,
            places: Arc::new(Places::new(jobs)),
            machine: RwLock::new(()),
            show_notice,
            shown: Mutex::default(),
        }
    }

    /// Returns a second runner with other `options` and another `timeout`, for example to repeat a
    /// simulated failure on real daemons. Both runners share their jobs, and the same signals
    /// interrupt them.
    pub fn with(&self, options: Vec<OsString>, timeout: Duration) -> Self {
        let interrupt = Arc::clone(&self.interrupt);
        Self {
            places: Arc::clone(&self.places),
            ..Self::new(options, timeout, 0, interrupt, self.show_notice)
        }
    }

    /// Runs a history. If a busy machine may have made the run time out, runs the history again,
    /// alone and with twice the time.
    pub(crate) fn run(
        &self,
        history: &History,
        is_obsolete: IsObsolete<'_>,
    ) -> Result<Verdict, SearchError> {
        let shared = self.machine.read();
        let mut first = self.run_once(history, &[], is_obsolete)?;
        drop(shared);
        if !first.may_be_load() {
            return Ok(first);
        }
        let _alone = self.machine.write();
        let mut second =
            self.run_within(2 * self.timeout_of(history), history, &[], is_obsolete)?;
        if second.has_timed_out() {
            first.timeliness = second.timeliness;
            // Report the first run, because its message names the timeout that the user has given.
            return Ok(first);
        }
        if second.is_success() {
            second.timeliness = Timeliness::Slow;
        }
        Ok(second)
    }

    /// Runs a new history, in which the nodes take turns with the invariants. A failure is repeated
    /// with all examinations, so that it is the one that `quorate run` shows.
    pub(crate) fn explore(
        &self,
        history: &History,
        is_obsolete: IsObsolete<'_>,
    ) -> Result<Verdict, SearchError> {
        // With real daemons the commands cost little beside the waits, and a failure may not recur.
        let scenario = history.base_scenario();
        if scenario.properties.invariants.is_empty() || self.options.contains(&"--real".into()) {
            return self.run(history, is_obsolete);
        }
        let run_in_turn = || {
            let _shared = self.machine.read();
            self.run_once(history, &["--invariants-in-turn".into()], is_obsolete)
        };
        let quick = run_in_turn()?;
        if quick.is_success() {
            return Ok(quick);
        }
        let full = self.run(history, is_obsolete)?;
        if !full.is_success() || quick.may_be_load() {
            return Ok(full);
        }
        // An invariant that fails each time, but only in turn, relies on its runs on the other
        // nodes. Any other failure is real, although it has not recurred.
        let is_of_invariant = |check: &Check| matches!(&check.cause, Some(Failure::Property { key, .. }) if key == "invariant");
        let needs_all_nodes = quick.failures().any(is_of_invariant) && !run_in_turn()?.is_success();
        Ok(if needs_all_nodes { full } else { quick })
    }

    /// Runs a history with further options of `quorate run`, and does not repeat it after a
    /// timeout.
    pub(crate) fn run_once(
        &self,
        history: &History,
        options: &[OsString],
        is_obsolete: IsObsolete<'_>,
    ) -> Result<Verdict, SearchError> {
        self.run_within(self.timeout_of(history), history, options, is_obsolete)
    }

    fn timeout_of(&self, history: &History) -> Duration {
        history.settings().timeout.unwrap_or(self.timeout)
    }

    fn run_within(
        &self,
        timeout: Duration,
        history: &History,
        options: &[OsString],
        is_obsolete: IsObsolete<'_>,
    ) -> Result<Verdict, SearchError> {
        let _place = self.places.take(|| self.ensure_wanted(is_obsolete))?;
        // `directory` goes first, because TOML needs top-level keys before any table.
        let mut scenario = history.to_toml();
        let directory = history.settings().directory.as_deref();
        if let Some(directory) = directory.and_then(Path::to_str) {
            scenario = format!("directory = {}\n{scenario}", toml::Value::from(directory));
        }
        let output = self.output(timeout, &scenario, options, is_obsolete);
        // A cancelled or interrupted run has no meaningful result, so rule that out first.
        self.ensure_wanted(is_obsolete)?;
        let (status, printed, verdict) =
            output.map_err(|error| SearchError::Broken(error.into()))?;
        // A run is broken if it has written no verdict, or has failed despite a verdict of success.
        let Some(mut verdict) =
            verdict.filter(|it| status.success() || !it.is_success() || it.is_void())
        else {
            return Err(SearchError::Broken(anyhow!(
                "a run ended with {status}:\n{}",
                last_lines(&printed)
            )));
        };
        // Other histories cannot make up for one that the simulation could not follow.
        let has_escaped = (verdict.doubts())
            .any(|it| matches!(it.voids, Voids::PassAndFailure | Voids::UncutTraffic));
        if has_escaped || (!verdict.is_success() && verdict.is_void()) {
            let messages = Vec::from_iter(verdict.failure_messages());
            return Err(SearchError::Broken(anyhow!(messages.join("\n"))));
        }
        for notice in &verdict.notices {
            let is_new = self.shown.lock().insert(signature(notice));
            if is_new {
                (self.show_notice)(notice);
            }
        }
        for place in verdict.checks.iter_mut().flat_map(|check| &mut check.place) {
            place.file.clone_from(&history.base_scenario().file);
            place.line = None;
        }
        verdict.output = printed;
        record_random_steps(history, &mut verdict);
        Ok(verdict)
    }

    /// Fails with `Interrupted` after a signal such as Ctrl-C, and with `Cancelled` if the run is
    /// obsolete.
    fn ensure_wanted(&self, is_obsolete: IsObsolete<'_>) -> Result<(), SearchError> {
        if self.interrupt.has_come() {
            Err(SearchError::Interrupted)
        } else if is_obsolete() {
            Err(SearchError::Cancelled)
        } else {
            Ok(())
        }
    }

    /// Runs `quorate run` on a scenario, and returns its exit status, its output and its verdict.
    fn output(
        &self,
        timeout: Duration,
        input: &str,
        options: &[OsString],
        is_obsolete: IsObsolete<'_>,
    ) -> io::Result<(ExitStatus, String, Option<Verdict>)> {
        let timeout = format!("{}us", timeout.as_micros());
        let fixed = [
            launch::SELF,
            "run",
            "--quiet",
            "--stop-at-end",
            "--in-search",
        ];
        let fixed = fixed
            .into_iter()
            .chain(["--timeout", &timeout, "--scenario", SCENARIO]);
        let words = [
            &Vec::from_iter(fixed.map(OsString::from)),
            options,
            &self.options,
        ]
        .concat();
        // `quorate run` writes its verdict to standard output, and all else to standard error.
        let mut result = File::from(memfd_create("result", MFdFlags::MFD_CLOEXEC)?);
        let mut child = launch::command(launch::Options::default(), &[], &words)
            // Give the run its own process group. If the search's shell exits while a step has
            // stopped a program, the kernel sends SIGHUP to that program's whole group.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(result.try_clone()?)
            .stderr(Stdio::piped())
            .spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            // Ignore a broken pipe, because a run that exits early prints its own error.
            let _ = stdin.write_all(input.as_bytes());
        }
        let printed = self.read_to_end(&mut child, is_obsolete);
        let status = child.wait()?;
        result.rewind()?;
        let mut printed = printed?;
        let verdict: Option<Verdict> = serde_json::from_reader(BufReader::new(result)).ok();
        printed.add_cut(verdict.as_ref().map_or(0, |it| it.withheld_output));
        Ok((status, printed.to_string(), verdict))
    }

    /// Reads the output of a run, and terminates the run as soon as its result is not wanted.
    fn read_to_end(&self, run: &mut Child, is_obsolete: IsObsolete<'_>) -> io::Result<Tail> {
        let mut stderr = run
            .stderr
            .take()
            .expect("the standard error of a run is a pipe");
        let mut printed = Tail::new(MAX_SEARCH_OUTPUT, 0);
        let is_wanted = || self.ensure_wanted(is_obsolete).is_ok();
        if read_while(&mut stderr, &mut printed, is_wanted)? {
            return Ok(printed);
        }
        // The result is no longer wanted. Ask the run to end, and kill it and clean up if it does
        // not.
        let launcher = Pid::from_raw(run.id() as i32);
        kill(launcher, Signal::SIGTERM)?;
        let told = Instant::now();
        if !read_while(&mut stderr, &mut printed, || told.elapsed() < TIME_TO_END)? {
            kill(launcher, launch::KILL)?;
            run.wait()?;
            sweep::remove_abandoned_clusters();
        }
        Ok(printed)
    }
}

/// Counts the generated steps that ran while a program was still alive in the coverage of
/// `verdict`.
fn record_random_steps(history: &History, verdict: &mut Verdict) {
    let seen = verdict.steps_seen;
    let steps_run = seen.unwrap_or(verdict.observations.waits.len());
    for name in history.up_to(steps_run).operations() {
        verdict.coverage.operations.add(name, 1);
    }
}

/// Copies from `pipe` to `printed` for as long as `holds` returns true, which is asked several
/// times a second. Returns whether the pipe has ended.
fn read_while(
    pipe: &mut ChildStderr,
    printed: &mut Tail,
    holds: impl Fn() -> bool,
) -> io::Result<bool> {
    let mut buffer = vec![0; 64 << 10];
    let mut is_trickle = false;
    while holds() {
        if is_trickle {
            // Pause, so that the run does not wake the search for each line. Only the end of the
            // pipe cuts the pause short.
            let mut hangup = [PollFd::new(pipe.as_fd(), PollFlags::empty())];
            let _ = poll(&mut hangup, POLL_INTERVAL);
        }
        let mut readable = [PollFd::new(pipe.as_fd(), PollFlags::POLLIN)];
        if poll(&mut readable, POLL_INTERVAL) == Ok(1) {
            let length = pipe.read(&mut buffer)?;
            if length == 0 {
                return Ok(true);
            }
            printed.write_all(&buffer[..length])?;
            is_trickle = length < TRICKLE;
        }
    }
    Ok(false)
}
