//! Implements the *launcher*, `quorate launch`, which runs a program and ends every process that
//! the program leaves behind.
//!
//! No process may outlive its run. But a daemon forks away from its parent, and quorate itself may
//! be killed. So every program has a launcher as its parent. The launcher adopts orphaned
//! descendants (`PR_SET_CHILD_SUBREAPER`), and notices the death of its own parent
//! (`PR_SET_PDEATHSIG`).
//!
//! When either the program or the launcher's parent has ended, the remaining processes are
//! terminated from the top down. Each process receives SIGTERM once its parent has ended, so that a
//! daemon can end its own helpers. After [a timeout](Options::stop_timeout), all of them are
//! killed. [`Leftovers`] says whether a program ends with its first process.
//!
//! `spawn` starts the program, without a shell if `simple_command` finds that none is needed.
//! `reports` tells the supervisor how the launcher's children have ended.

pub(crate) mod reports;
mod simple_command;
mod spawn;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufReader, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use nix::sys::personality::{self, Persona};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::unistd::{Pid, alarm, dup2_stdin, getpgrp, getppid};
use quorate_machines::{Child, join_network};
use quorate_schedule::process::{
    adopt_orphans, children, has_client_library, has_signal, with_descendants,
};
use quorate_spawn::environment::Variable;
use quorate_spawn::privileges;
use rustix::io::Errno;
use rustix::process::{WaitOptions, wait};
use serde::{Deserialize, Serialize};

use crate::output::Console;
use crate::{open_files, signals};
use reports::{Pipe, Report};

/// The default time that a program gets to stop, between SIGTERM and SIGKILL.
pub(crate) const TERMINATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The signal that makes a launcher kill all processes of its program at once.
pub const KILL: Signal = Signal::SIGALRM;

/// The signal that makes a launcher terminate all processes of its program. The launcher accepts
/// this signal only from its parent.
pub(crate) const END: Signal = Signal::SIGURG;

/// The path of the running `quorate` executable, which works even if its file has been replaced.
pub const SELF: &str = "/proc/self/exe";

/// The parent process id that a launcher on a private node expects. Its parent is outside the
/// node's PID namespace, so getppid(2) returns 0.
const PARENT_OF_PRIVATE_NODE: u32 = 0;

/// The name of the hidden subcommand that starts every program.
pub const LAUNCH: &str = "launch";

/// A command for a launcher to run. Sending jobs to a running launcher, as JSON, saves starting a
/// new launcher for each check of a property.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Job {
    /// The additional environment variables, each as NAME=VALUE.
    pub(crate) variables: Vec<OsString>,
    pub(crate) words: Vec<OsString>,
    /// The address of the node's own network, if the launcher has to enter one.
    pub(crate) network: Option<String>,
}

/// Run a program and end every process that it leaves behind.
#[derive(Debug, clap::Parser)]
pub struct Launch {
    /// The parent process, with which the program ends
    #[arg(long)]
    parent: u32,
    /// The program's soft limit of open files
    #[arg(long)]
    open_files: Option<u64>,
    /// How the program is launched
    #[command(flatten)]
    pub options: Options,
    /// An environment variable of the program, NAME=VALUE
    #[arg(long)]
    env: Vec<OsString>,
    /// The program and its arguments
    #[arg(last = true, required = true)]
    pub words: Vec<OsString>,
}

/// The options of `quorate launch` that differ between programs, checks and debuggers.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct Options {
    /// What becomes of the processes that outlive the first one
    #[arg(long, value_enum)]
    pub leftovers: Leftovers,
    /// Report the ends of the program's processes to this named pipe
    #[arg(long)]
    pub pipe: Option<PathBuf>,
    /// The number of the program in those reports
    #[arg(long, default_value_t)]
    pub index: usize,
    /// Keep the program from the corosync of this machine
    #[arg(long)]
    pub confine: bool,
    /// Write the exit status to standard input, a socket, and read the next program from there
    #[arg(long)]
    pub repeat: bool,
    /// Do not randomize the addresses of the program
    #[arg(long)]
    pub same_addresses: bool,
    /// The seconds that the remaining processes get between SIGTERM and SIGKILL, if more than the
    /// default
    #[arg(long)]
    pub stop_timeout: Option<u32>,
    /// Whether the launcher runs in a node's PID namespace, where its parent has the id 0.
    #[arg(skip)]
    pub is_private: bool,
}

/// What becomes of the processes that outlive a program's first process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Leftovers {
    /// They are terminated.
    #[default]
    End,
    /// If the first process succeeds, they run to their end.
    Follow,
    /// They are left to the cluster, which follows the programs of a test.
    Leave,
}

/// Returns the command line that runs a program under a launcher, which must be a child of this
/// process.
pub fn command_line(options: Options, variables: &[Variable], words: &[OsString]) -> Vec<OsString> {
    let mut line: Vec<OsString> = vec![SELF.into(), LAUNCH.into()];
    // The launcher compares `--parent` with getppid(2) to notice that this process has died.
    let parent = if options.is_private {
        PARENT_OF_PRIVATE_NODE
    } else {
        std::process::id()
    };
    line.push(format!("--parent={parent}").into());
    // Give the program the user's limit of open files, if this process has raised its own.
    line.extend(open_files::original().map(|limit| format!("--open-files={limit}").into()));
    if let Some(time) = options.stop_timeout {
        line.push(format!("--stop-timeout={time}").into());
    }
    // clap spells the variants of `Leftovers` in lower case.
    let leftovers = format!("--leftovers={:?}", options.leftovers);
    line.push(leftovers.to_lowercase().into());
    if let Some(pipe) = options.pipe {
        line.extend([
            "--pipe".into(),
            pipe.into(),
            format!("--index={}", options.index).into(),
        ]);
    }
    line.extend(options.confine.then(|| "--confine".into()));
    line.extend(options.repeat.then(|| "--repeat".into()));
    line.extend(options.same_addresses.then(|| "--same-addresses".into()));
    // Pass the variables as arguments, so that they apply to the program and not to the launcher.
    for (name, value) in variables {
        let mut variable = OsString::from(format!("--env={name}="));
        variable.push(value);
        line.push(variable);
    }
    line.push("--".into());
    line.extend_from_slice(words);
    line
}

/// Returns the result of `command_line` as a `Command`.
pub fn command(options: Options, variables: &[Variable], words: &[OsString]) -> Command {
    let line = command_line(options, variables, words);
    let mut command = Command::new(&line[0]);
    command.args(&line[1..]);
    command
}

/// The exit status of a launcher that has no status of its program to pass on, because the program
/// was not started or could not be killed. env(1) uses the same number.
const NOT_RUNNABLE: u8 = 126;

/// Implements `quorate launch`, and returns the program's exit status as a shell shows it. With
/// `--confine`, the caller must already have cut this process off from the machine's own corosync.
pub fn launch(arguments: &Launch, console: &dyn Console) -> io::Result<u8> {
    // If the kernel refuses the death signal, the program still ends with its run unless that is
    // killed.
    let _ = set_pdeathsig(Signal::SIGTERM);
    let Launch {
        parent,
        open_files,
        options,
        env,
        words,
    } = arguments;
    if let Some(limit) = open_files {
        open_files::set(*limit);
    }
    if *parent != PARENT_OF_PRIVATE_NODE {
        privileges::drop_clock_and_reboot()?;
    }
    if options.same_addresses {
        // Ignore a failure, because containers often forbid turning off address randomization.
        let _ =
            personality::get().and_then(|own| personality::set(own | Persona::ADDR_NO_RANDOMIZE));
    }
    let run_job = |job: &Job| run(&job.words, &job.variables, Some(*parent), options, console);
    let mut job = Job {
        variables: env.clone(),
        words: words.clone(),
        network: None,
    };
    if !options.repeat {
        return Ok(run_job(&job)?.unwrap_or(NOT_RUNNABLE));
    }
    // Run further commands until the socket is closed, which saves starting a launcher for each
    // command.
    let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut jobs = serde_json::Deserializer::from_reader(BufReader::new(&socket)).into_iter();
    dup2_stdin(File::open("/dev/null")?)?;
    while let Some(status) = run_job(&job)? {
        // The alarm for killing this job's leftovers must not hit the next job.
        alarm::cancel();
        let _ = (&socket).write_all(&[status]);
        match jobs.next() {
            Some(Ok(next)) => job = next,
            _ => return Ok(status),
        }
        job.network.as_deref().map(join_network).transpose()?;
    }
    Ok(NOT_RUNNABLE)
}

/// Runs a program and ends the processes that it leaves behind, even if the parent of this process
/// exits first.
pub fn supervise(words: &[OsString], console: &dyn Console) -> io::Result<u8> {
    Ok(run(words, &[], None, &Options::default(), console)?.unwrap_or(NOT_RUNNABLE))
}

/// Converts an exit status to the number that a shell shows, which is 128 + N after signal N.
pub fn code(status: ExitStatus) -> i32 {
    let signal = status.signal().map(|signal| 128 + signal);
    status.code().or(signal).unwrap_or(1)
}

/// Returns the signals that a launcher reads from a descriptor, apart from `END`: SIGCHLD,
/// [`KILL`], and the signals that it forwards to its program. Those include an ignored SIGHUP, for
/// which the program may have installed a handler.
pub(crate) fn supervised() -> SigSet {
    use Signal::{SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
    SIGCHLD | KILL | SIGHUP | SIGINT | SIGQUIT | SIGTERM | SIGUSR1 | SIGUSR2
}

/// Runs a program to its end and forwards signals to it; then ends the processes that the program
/// has left behind. The program is also ended if this process is no longer a child of `parent`.
/// Returns the exit status of the program's first process, or `None` if that process has not ended.
fn run(
    words: &[OsString],
    variables: &[OsString],
    parent: Option<u32>,
    options: &Options,
    console: &dyn Console,
) -> io::Result<Option<u8>> {
    let follows_daemons = options.leftovers == Leftovers::Follow;
    if options.leftovers != Leftovers::Leave {
        adopt_orphans()?;
    }
    let is_orphaned = || parent.is_some_and(|parent| getppid().as_raw() as u32 != parent);
    if is_orphaned() {
        return Ok(None);
    }
    // The launcher blocks the signals that it reads from a descriptor. The program must start with
    // those signals unblocked. The child of `quorate exec` is another launcher, which must not lose
    // an ignored SIGINT while it starts.
    let mut mask = SigSet::thread_get_mask()?;
    let signals = supervised() | END;
    signals.thread_block()?;
    if parent.is_some() {
        signals.iter().for_each(|signal| mask.remove(signal));
    }
    let pipe = options.pipe.as_deref().map(Pipe::open).transpose()?;
    let report = |report: Report| {
        let Some(pipe) = &pipe else { return };
        if let Err(error) = pipe.send(options.index, report) {
            console.report(&format!(
                "the end of a process could not be reported: {error}"
            ));
        }
    };
    // The leader of a process group cannot leave the group, because setsid(2) would fail.
    let leaves_group = parent.is_some() && getpgrp() != Pid::this();
    let attrs = spawn::Attrs { mask, leaves_group };
    let program = if follows_daemons || options.repeat {
        spawn::command(words, variables, attrs)?
    } else {
        spawn::program(words, variables, attrs)?
    };
    let first_process = program.as_raw() as u32;
    let signal_fd = SignalFd::new(&signals)?;
    // Each pass below reaps the children that have exited, terminates the remaining children if the
    // program is ending, and then waits for a signal.
    let mut first_code = None;
    let mut is_ending = false;
    let mut is_interrupted = false;
    let mut clients = BTreeSet::new();
    let mut remaining = Remaining::default();
    loop {
        let has_children = reap_children(first_process, &mut first_code, &report);
        // `quorate exec`, which passes no `parent`, does not wait for the children that it has
        // inherited.
        if !has_children || (parent.is_none() && children(std::process::id()).is_empty()) {
            // The SIGTERM that has killed the program stood in for SIGINT.
            if is_interrupted && first_code == Some(143) {
                return Ok(Some(130));
            }
            return Ok(first_code);
        }
        if first_code == Some(0) {
            report_new_clients(&mut clients, &report);
        }
        // The program ends with its first process, unless that has succeeded and its daemons are
        // followed. It also ends with the launcher's parent.
        is_ending |= first_code.is_some_and(|code| code != 0 || !follows_daemons) || is_orphaned();
        if is_ending {
            // If the run itself has died, the program gets only the default time to stop.
            let has_parent = !is_orphaned();
            let stop_timeout = options.stop_timeout.filter(|_| has_parent);
            remaining.terminate(stop_timeout);
        }
        let Some(info) = signal_fd.read_signal()? else {
            continue;
        };
        let is_from_terminal = info.ssi_code == signals::FROM_TERMINAL;
        match signals::note(&info) {
            Some(Signal::SIGCHLD) | None => {}
            Some(END) => is_ending |= Some(info.ssi_pid) == parent,
            // The alarm has gone off again, or the parent has repeated its request, after SIGKILL
            // was sent. Give up.
            Some(KILL) if remaining.killed => {
                console.report("some processes of the program cannot be killed");
                return Ok(first_code);
            }
            Some(KILL) => remaining.kill(),
            // Forward any other signal to the first process, or after its exit to the daemons.
            Some(signal) if !is_ending && !is_orphaned() && !is_from_terminal => {
                // Ask first, because a handler may go on to ignore its signal.
                let is_ignored =
                    signal == Signal::SIGINT && inherits_ignored_interrupt(first_process);
                // A receiver may have ended meanwhile. That is safe, because its process id is not
                // reused until it has been waited for.
                let receivers = match first_code {
                    None => vec![first_process],
                    Some(_) => children(std::process::id()),
                };
                for process in receivers {
                    let _ = kill(Pid::from_raw(process as i32), signal);
                }
                is_interrupted =
                    is_ignored && parent.is_some() && discards_interrupt(first_process);
                is_ending = is_interrupted;
            }
            Some(_) => {}
        }
    }
}

/// Returns whether the program ignores SIGINT because the caller of `quorate exec` does, as a script
/// does for its background jobs.
fn inherits_ignored_interrupt(program: u32) -> bool {
    has_interrupt(std::process::id(), "SigIgn") && has_interrupt(program, "SigIgn")
}

/// Returns whether a program that ignores SIGINT has lost the one that was just sent. A program that
/// blocks the signal receives it by sigwait(3) or a signalfd. But a shell blocks it too, for a moment
/// at each fork, so look several times.
fn discards_interrupt(program: u32) -> bool {
    (0..20).any(|_| {
        std::thread::sleep(Duration::from_millis(5));
        !has_interrupt(program, "ShdPnd") && !has_interrupt(program, "SigBlk")
    })
}

fn has_interrupt(process: u32, set: &str) -> bool {
    has_signal(process, process, set, Signal::SIGINT as u32)
}

/// Collects and reports the exit status of each child that has ended, without blocking. The status
/// of `first_process` is also stored in `first_code`. Returns whether any child is left.
fn reap_children(first_process: u32, first_code: &mut Option<u8>, report: &dyn Fn(Report)) -> bool {
    loop {
        // This uses rustix, because nix loses the status of a process that a real-time signal has
        // killed.
        let (child, status) = match wait(WaitOptions::NOHANG) {
            Ok(Some(ended)) => ended,
            Ok(None) => return true,
            Err(Errno::INTR) => continue,
            // Any other error of wait(2) means that all processes of the program have ended.
            Err(_) => return false,
        };
        let process = child.as_raw_pid() as u32;
        let code = self::code(ExitStatus::from_raw(status.as_raw()));
        if first_code.is_none() && process == first_process {
            *first_code = Some(code as u8);
            report(Report::First { process, code });
        } else {
            report(Report::Orphan { process, code });
        }
    }
}

/// Tells the supervisor which orphans use corosync, so that it can tell daemons from helpers.
/// `clients` holds the processes that have been reported already.
fn report_new_clients(clients: &mut BTreeSet<u32>, report: &dyn Fn(Report)) {
    for process in children(std::process::id()) {
        if !clients.contains(&process) && has_client_library(process) {
            clients.insert(process);
            report(Report::Client { process });
        }
    }
}

/// How far a launcher has come in ending the processes that its program has left behind: first with
/// SIGTERM, and after a timeout with SIGKILL.
#[derive(Default)]
struct Remaining {
    /// The processes that have received SIGTERM, or `None` before the first call of `terminate`.
    terminated: Option<Vec<u32>>,
    /// The seconds to which `terminate` has set the alarm for SIGKILL.
    seconds: u32,
    /// Whether the launcher has sent SIGKILL to the processes.
    killed: bool,
}

impl Remaining {
    /// Sends SIGTERM to each child of the launcher that has not received it yet, and sets the alarm
    /// for SIGKILL. A deeper descendant gets its signal in a later call, once its parent has ended
    /// and the launcher has adopted it.
    fn terminate(&mut self, stop_timeout: Option<u32>) {
        if self.killed {
            return self.kill();
        }
        let children = children(std::process::id());
        let signalled = self.terminated.take().unwrap_or_default();
        self.terminated = Some(children.clone());
        let seconds = stop_timeout
            .unwrap_or(0)
            .max(TERMINATION_TIMEOUT.as_secs() as u32);
        if seconds != self.seconds {
            self.seconds = seconds;
            // Use an alarm, because the scheduler would mistake a system call with a timeout for a
            // program that waits in real time.
            alarm::set(seconds);
        }
        for child in children.into_iter().filter(|id| !signalled.contains(id)) {
            let _ = kill(Pid::from_raw(child as i32), Signal::SIGTERM);
        }
    }

    /// Sends SIGKILL to all descendants of the launcher.
    fn kill(&mut self) {
        if !self.killed {
            self.killed = true;
            alarm::set(TERMINATION_TIMEOUT.as_secs() as u32);
        }
        // The list begins with the launcher itself.
        for process in with_descendants([std::process::id()]).split_off(1) {
            let _ = kill(Pid::from_raw(process as i32), Signal::SIGKILL);
        }
    }
}

/// Kills the processes of a program that was started by [`command`], and waits for their end.
pub(crate) fn kill_program(launch: &mut Child) {
    if let Ok(None) = launch.try_wait() {
        let _ = kill(Pid::from_raw(launch.id() as i32), KILL);
        let _ = launch.wait();
    }
}
