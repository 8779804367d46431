//! `quorate record`: writes what a node's corosync tells its clients to a file, as JSON lines.
//!
//! `quorate timeline` draws such a recording, and `quorate run --replay` reproduces it in a
//! simulated cluster. corosync sends no event for some changes of votes, so the recorder also polls
//! the state of all nodes, and writes a *view* whenever that state has changed.

use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Context as _;
use nix::sys::signalfd::SignalFd;
use quorate_client::{Error, IpcError, Options, wait};
use quorate_engine::NodeId;
use quorate_scenario::log::{LogEvent, Record, View};

use crate::corosync_client::{Connections, options};
use crate::exit::Exit;
use crate::output::report;
use quorate_programs::signals;

/// Record the events that the local corosync sends to its clients.
///
/// Records until SIGINT, SIGTERM or SIGHUP, and reconnects when corosync restarts. Each line is written
/// immediately. Connects to the local corosync, or to the simulated node of QUORATE_RUN_DIR. The user must
/// be root or admitted by corosync's uidgid section.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    /// The recording; the file must not exist
    #[arg(long, value_name = "FILE")]
    log: PathBuf,
    /// The time between queries of the votes, for changes without an event; a number is milliseconds
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = crate::value_parsers::interval)]
    interval: Duration,
}

const HELP: &str = "\
The recording has the notifications of votequorum and quorum, the cmap keys totem.*, quorum.* and \
nodelist.* (except the secret totem.key), and the result of votequorum_getinfo for every node, \
whenever it changes. Times are microseconds since the start, which is in the first line.

Clients see rings, votes and states, not the network: a recording does not tell whether a lost \
node has failed or was partitioned.

Examples:
  quorate record --log incident.jsonl
  quorate timeline incident.jsonl
  quorate run --replay incident.jsonl --pace idle -- ./my_program";

pub(crate) fn run(arguments: &Arguments) -> anyhow::Result<Exit> {
    let recorder = Recorder {
        options: options()?,
        termination: signals::block(&signals::termination())?,
        log: RecordingFile::create(&arguments.log)?,
        interval: arguments.interval,
    };
    recorder.run()?;
    Ok(Exit::Success)
}

/// The pause between two attempts to connect to corosync.
const RETRY: Duration = Duration::from_millis(100);

/// The state of `quorate record`, which outlasts each connection to corosync.
struct Recorder {
    options: Options,
    log: RecordingFile,
    /// The time between two polls of the members and their votes.
    interval: Duration,
    /// A descriptor that is readable while SIGINT, SIGTERM or SIGHUP is pending.
    termination: SignalFd,
}

impl Recorder {
    /// Records, and reconnects whenever the connection is lost. Ends at a termination signal, if
    /// corosync refuses the user, or if the file cannot be written.
    fn run(mut self) -> anyhow::Result<()> {
        // Start as if connected, so that a failure of the very first attempt is reported too.
        let mut connected = true;
        loop {
            let Err(error) = self.record_connection(&mut connected) else {
                return Ok(());
            };
            // Only errors of the connection are retried.
            let error = error.downcast::<Error>()?;
            if is_refusal(&error) {
                return Err(error).context("corosync does not admit this user");
            }
            let reason = error.to_string();
            // Report each outage once, not each attempt.
            if std::mem::replace(&mut connected, false) {
                report(format_args!(
                    "cannot connect to corosync: {reason}; trying again"
                ));
                self.log.write(LogEvent::Disconnected { reason })?;
            }
            wait::readable([self.termination.as_fd()], Some(RETRY))?;
            if self.is_terminated()? {
                return Ok(());
            }
        }
    }

    /// Connects to corosync, and records until a termination signal arrives or the connection
    /// fails. Sets `connected` to true after connecting, so that the caller tells the user about
    /// the next outage. The error is an [`Error`] if the connection has failed, and has another
    /// type if the recording cannot be written.
    fn record_connection(&mut self, connected: &mut bool) -> anyhow::Result<()> {
        let (mut connections, node) = Connections::connect(&self.options)?;
        self.log.node = Some(node);
        *connected = true;
        self.log.write(LogEvent::Connected)?;
        self.log.write(connections.track()?)?;
        let mut last: Option<View> = None;
        let mut paused = false;
        while !self.is_terminated()? {
            while let Some(event) = connections.next_event()? {
                self.log.write(event)?;
            }
            // A corosync that does not answer in time is recorded as paused.
            let view = match connections.view() {
                Err(Error::Ipc(IpcError::TimedOut)) => None,
                view => Some(view?),
            };
            if paused != view.is_none() {
                paused = view.is_none();
                self.log.write(match view {
                    None => LogEvent::Paused,
                    Some(_) => LogEvent::Resumed,
                })?;
            }
            // In the recording, a view must follow all events that led to it. If an event has
            // arrived during the query, write the event and query again.
            if let Some(event) = connections.next_event()? {
                self.log.write(event)?;
                continue;
            }
            if let Some(view) = view.filter(|view| last.as_ref() != Some(view)) {
                self.log.write(LogEvent::View(view.clone()))?;
                last = Some(view);
            }
            connections.wait(self.termination.as_fd(), self.interval)?;
        }
        Ok(())
    }

    /// Returns whether a termination signal has arrived. Consumes that signal, and does not block.
    fn is_terminated(&self) -> anyhow::Result<bool> {
        let signal = self.termination.read_signal();
        Ok(signal?.is_some())
    }
}

/// Returns whether corosync refuses this user, or the daemon is not trusted. Another attempt to
/// connect would then be useless.
fn is_refusal(error: &Error) -> bool {
    use std::io::ErrorKind::PermissionDenied;
    match error {
        Error::Ipc(IpcError::System { source, .. } | IpcError::Refused(source)) => {
            source.kind() == PermissionDenied
        }
        Error::Ipc(IpcError::Untrusted(_)) => true,
        _ => false,
    }
}

/// The file that `quorate record` writes. Each line has the time since the file was created.
struct RecordingFile {
    file: File,
    name: String,
    began: Instant,
    /// The id of the recorded node, which is unknown until the first connection.
    node: Option<NodeId>,
}

impl RecordingFile {
    /// Creates the file and writes its first line. An existing recording is never overwritten.
    fn create(path: &Path) -> anyhow::Result<Self> {
        let name = path.display().to_string();
        let file = crate::files::create(path, false);
        let mut log = Self {
            file: file.with_context(|| name.clone())?,
            name,
            began: Instant::now(),
            node: None,
        };
        let began = humantime::format_rfc3339_micros(SystemTime::now()).to_string();
        let version = quorate_scenario::log::LOG_VERSION;
        log.write(LogEvent::Recording { version, began })?;
        Ok(log)
    }

    /// Appends an event as one line. The line is written immediately and in one piece, so that a
    /// crash loses nothing.
    fn write(&mut self, event: LogEvent) -> anyhow::Result<()> {
        let record = Record {
            at: self.began.elapsed(),
            node: self.node,
            event,
        };
        let written = self.file.write_all((record.to_json() + "\n").as_bytes());
        written.with_context(|| self.name.to_string())
    }
}
