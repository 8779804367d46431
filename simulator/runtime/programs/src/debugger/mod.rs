//! Implements `--debug`: attaches a debugger to a node's program, and pauses the run while the
//! program is at a breakpoint.
//!
//! The debugger does not start the program. As the program's parent, the debugger would be
//! scheduled like a program and consume random numbers of the seed, which would change the run. So
//! the program starts as always, and the preload library makes it wait until the debugger has
//! attached.

mod session;

use std::collections::BTreeSet;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::Duration;
use std::{env, fs, io};

use anyhow::{Context as _, bail};
use quorate_event_loop::Testbed;
use quorate_scenario::NodeId;
use quorate_schedule::Influence;
use quorate_schedule::process::{self, is_at_breakpoint, is_zombie, tracer, with_descendants};
use quorate_spawn::environment::find_program;
use rustix::net::sockopt::socket_peercred;
use session::Session;

use crate::node_environments::DEBUGGER_SOCKET;
use crate::output::Console;
use crate::supervisor::{Program, Spec, Supervisor};

/// The values of `--debug` and `--debugger`.
#[derive(Clone, Debug)]
pub struct Debugging {
    pub node: NodeId,
    /// Selects the process to debug, by the name of its program or of its executable.
    pub name: Option<String>,
    /// The moment to debug: the debugger attaches just before virtual time reaches this value.
    pub at: Duration,
    /// The debugger and its arguments.
    pub command: Vec<String>,
}

impl Debugging {
    /// Checks the values of `--debug` and `--debugger`. Fails if none of `programs` runs on the
    /// chosen node, or if the debugger's executable is not found.
    pub fn validate(&self, programs: &[Spec]) -> anyhow::Result<()> {
        if !programs.iter().any(|spec| spec.node == self.node) {
            bail!("--debug: node {} has no program", self.node);
        }
        let name = self
            .command
            .first()
            .context("--debugger: expected a command")?;
        let found = find_program(name.as_ref(), &env::var_os("PATH").unwrap_or_default());
        if !found.is_ok_and(|file| file.is_file()) {
            bail!("--debug: {name} was not found; install it, or name another with --debugger");
        }
        Ok(())
    }

    /// Returns the first process that matches `--debug` and passes `is_eligible`, with parents
    /// before their children. `is_eligible` gets a program and the id of one of its processes. A
    /// name in `--debug` is tried as the name of a program, and then as the name of an executable.
    fn choose(
        &self,
        programs: &Supervisor<'_>,
        is_eligible: impl Fn(&Program, u32) -> bool,
    ) -> Option<u32> {
        let on_node = || programs.iter().filter(|it| it.spec.node == self.node);
        // Without a name, take the node's first program, preferring one without `client = true`.
        let selected = match &self.name {
            Some(name) => on_node().find(|it| it.spec.name == *name),
            None => on_node().min_by_key(|it| it.spec.is_client),
        };
        // Skip programs that a step has stopped, because attaching would let them continue.
        on_node().filter(|it| !it.is_stopped()).find_map(|program| {
            let is_wanted = |id: u32| match selected {
                Some(selected) => {
                    selected.spec == program.spec
                        && (program.connected().contains(&id) || is_worth_debugging(id))
                }
                None => fs::read_link(format!("/proc/{id}/exe"))
                    .is_ok_and(|file| self.name.iter().any(|name| file.ends_with(name))),
            };
            // List the program's processes without the launcher, which comes first.
            let launcher = program.process()?;
            let mut processes = with_descendants([launcher]).into_iter().skip(1);
            processes.find(|&id| is_eligible(program, id) && is_alive(id) && is_wanted(id))
        })
    }
}

/// Returns whether `--debug` should consider this process, rather than skip it as a shell or a tool
/// that only prepares the real program. A system tool, as in `/usr/bin`, or `quorate` itself
/// qualifies only if it has loaded a client library of corosync.
fn is_worth_debugging(process: u32) -> bool {
    let Ok(file) = fs::read_link(format!("/proc/{process}/exe")) else {
        return false;
    };
    let is_tool = ["/bin", "/sbin", "/usr/bin", "/usr/sbin"]
        .iter()
        .any(|directory| file.starts_with(directory))
        || env::current_exe().is_ok_and(|own| own == file);
    !is_tool || quorate_schedule::process::has_client_library(process)
}

fn is_alive(process: u32) -> bool {
    !process::name(process).is_empty() && !is_zombie(process)
}

#[derive(Debug)]
enum AttachState {
    /// The virtual time at which the debugger attaches has not come.
    Early,
    /// The time of `--debug` has just come, and the run looks for a running process to attach the
    /// debugger to. Unlike in `Seeking`, which follows, a process qualifies even if it has not
    /// connected to corosync.
    Due,
    /// The debugger will take the next suitable process that starts or connects to corosync.
    Seeking,
    /// `process` has been chosen, but the debugger has not attached yet. If the process has just
    /// started, the preload library holds it until `_connection` is closed.
    Offered {
        process: u32,
        _connection: Option<UnixStream>,
    },
    /// The debugger is tracing the process with this id.
    Attached(u32),
    /// The run is over, and its result is held back until the user ends the debugger.
    Over,
    /// The debugger has exited or has been ended, and the run continues without it.
    Exited,
}

/// Chooses the process to debug, starts the user's debugger, and says when the run has to wait for
/// the debugger.
#[derive(Debug)]
pub(crate) struct Debugger<'a> {
    wanted: &'a Debugging,
    console: &'a dyn Console,
    listener: UnixListener,
    session: Option<Session>,
    state: AttachState,
    /// The processes to which the debugger has already attached.
    traced: BTreeSet<u32>,
}

impl<'a> Debugger<'a> {
    /// Listens on the socket at which each new process of the node waits, but does not start the
    /// debugger yet. Must be called before the programs start.
    pub(crate) fn new(
        wanted: &'a Debugging,
        testbed: &Testbed<'_>,
        console: &'a dyn Console,
    ) -> io::Result<Self> {
        fs::create_dir_all(testbed.run_dir(wanted.node))?;
        // Reach the directory through its descriptor, because a socket's path is limited to 108
        // bytes.
        let directory = fs::File::open(testbed.run_dir(wanted.node))?;
        let listener = UnixListener::bind(format!(
            "/proc/self/fd/{}/{DEBUGGER_SOCKET}",
            directory.as_raw_fd()
        ))?;
        listener.set_nonblocking(true)?;
        testbed
            .watch_fd(listener.as_fd())
            .map_err(io::Error::other)?;
        let state = if wanted.at > testbed.now() {
            AttachState::Early
        } else {
            AttachState::Seeking
        };
        Ok(Self {
            wanted,
            console,
            listener,
            session: None,
            state,
            traced: BTreeSet::new(),
        })
    }

    /// Returns whether the debugger has been started, and so owns the terminal.
    pub(crate) fn is_running(&self) -> bool {
        self.session.is_some()
    }

    /// Tells the debugger that virtual time is about to advance to `at`. Returns true, once, when
    /// that reaches the time given in `--debug`. The caller must then let the debugger attach
    /// before time advances.
    pub(crate) fn approach(&mut self, at: Duration) -> bool {
        let is_due = matches!(self.state, AttachState::Early) && at >= self.wanted.at;
        if is_due {
            self.state = AttachState::Due;
        }
        is_due
    }

    /// Looks for a process to which the debugger should attach. Returns true while the run has to
    /// wait, because the debugger is attaching or the program is at a breakpoint.
    pub(crate) fn poll(
        &mut self,
        programs: &Supervisor<'_>,
        testbed: &mut Testbed<'_>,
    ) -> io::Result<bool> {
        self.approach(testbed.now());
        self.notice_exits()?;
        self.offer_new_process(programs, testbed)?;
        if let Some(process) = self.choose_running_process(programs) {
            self.offer(process, None, testbed)?;
        }
        let must_wait = match self.state {
            AttachState::Offered { process, .. } => {
                // The process's first thread has a tracer once the debugger has attached.
                if tracer(process, process).is_some() {
                    self.session.iter().for_each(Session::withdraw);
                    self.traced.insert(process);
                    self.state = AttachState::Attached(process);
                }
                true
            }
            AttachState::Attached(process) => is_at_breakpoint(process),
            AttachState::Over => true,
            AttachState::Early | AttachState::Due | AttachState::Seeking | AttachState::Exited => {
                false
            }
        };
        Ok(must_wait)
    }

    /// Updates the state if the debugger or the chosen process has exited. Fails if the debugger
    /// has exited without ever attaching.
    fn notice_exits(&mut self) -> io::Result<()> {
        if let Some(session) = &mut self.session
            && session.has_ended()?
        {
            if self.traced.is_empty() {
                let name = &self.wanted.command[0];
                return Err(io::Error::other(format!(
                    "--debug: {name} has ended before it attached to the program"
                )));
            }
            self.end();
        }
        // If the chosen process has died, look for its successor, as after a restart.
        if let AttachState::Attached(process) | AttachState::Offered { process, .. } = self.state
            && !is_alive(process)
        {
            self.state = AttachState::Seeking;
        }
        Ok(())
    }

    /// Accepts the connection on which each newly started process waits, and offers a matching
    /// process to the debugger. Closing the connection lets an unwanted process go on.
    fn offer_new_process(
        &mut self,
        programs: &Supervisor<'_>,
        testbed: &mut Testbed<'_>,
    ) -> io::Result<()> {
        while let Ok((connection, _)) = self.listener.accept() {
            let process = socket_peercred(&connection)?.pid.as_raw_pid() as u32;
            let is_seeking = matches!(self.state, AttachState::Seeking | AttachState::Due);
            let is_sender = |_: &Program, id: u32| id == process;
            if is_seeking && self.wanted.choose(programs, is_sender).is_some() {
                self.offer(process, Some(connection), testbed)?;
            }
            testbed.note(Influence::Held);
        }
        Ok(())
    }

    /// Returns a process that is already running, if the debugger needs one and it matches.
    /// Processes that have connected to corosync are preferred.
    fn choose_running_process(&mut self, programs: &Supervisor<'_>) -> Option<u32> {
        let has_connected = |program: &Program, id: u32| program.connected().contains(&id);
        match self.state {
            AttachState::Due => {
                self.state = AttachState::Seeking;
                let connected = self.wanted.choose(programs, has_connected);
                connected.or_else(|| self.wanted.choose(programs, |_, _| true))
            }
            AttachState::Seeking => self.wanted.choose(programs, |program, id| {
                has_connected(program, id) && !self.traced.contains(&id)
            }),
            _ => None,
        }
    }

    /// Tells the user that a process is waiting for the debugger, and starts the debugger if it is
    /// not running yet. A newly started process waits for as long as its `connection` is kept open.
    fn offer(
        &mut self,
        process: u32,
        connection: Option<UnixStream>,
        testbed: &Testbed<'_>,
    ) -> io::Result<()> {
        // A running gdb is handed the command to attach. Other debuggers leave that to the user.
        let advice = match &self.session {
            None => "set breakpoints, and continue",
            Some(session) if session.prepare(&format!("attach {process}"))? => {
                "'continue' attaches to it"
            }
            Some(_) => "attach to it",
        };
        let (node, name, now) = (self.wanted.node, process::name(process), testbed.now());
        self.console.report(&format!(
            "node {node}: {name} waits at {now:.6?} as process {process}; {advice}"
        ));
        if self.session.is_none() {
            self.session = Some(Session::start(
                &self.wanted.command,
                process,
                testbed.directory(),
            )?);
        }
        self.state = AttachState::Offered {
            process,
            _connection: connection,
        };
        Ok(())
    }

    /// Ends the debugger, and lets the programs run without one.
    pub(crate) fn end(&mut self) {
        self.session = None;
        self.state = AttachState::Exited;
    }

    /// Prints the last message of `--debug` at the end of a run. If a debugger is running, the
    /// result is held back until it ends. If none was ever started, the message says why.
    pub(crate) fn conclude(&mut self, now: Duration) -> io::Result<()> {
        let Debugging { node, name, at, .. } = self.wanted;
        let message = match (&self.session, &self.state, name) {
            (Some(session), ..) => {
                session.prepare("quit")?;
                self.state = AttachState::Over;
                "the run is over; its result follows when the debugger ends".to_owned()
            }
            (None, AttachState::Exited, _) => return Ok(()),
            (None, AttachState::Early, _) => {
                format!("warning: --debug: the run has ended at {now:?}, before {at:?}")
            }
            (None, _, Some(name)) => format!(
                "warning: --debug: no program or executable named {name} has run on node {node}, or the program has not used corosync"
            ),
            (None, _, None) => format!(
                "warning: --debug: no process of node {node} has used corosync; name one, as in --debug {node}:NAME"
            ),
        };
        self.console.report(&message);
        Ok(())
    }
}
