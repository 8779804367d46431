//! `quorate record`: records the events of a real node.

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

use crate::exit::Exit;
use crate::corosync_client::{Connections, options};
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
The recording has the notifications of votequorum and quorum, the cmap keys totem.*, quorum.* and
nodelist.* (except the secret totem.key), and the result of votequorum_getinfo for every node, whenever
it changes. Times are microseconds since the start, which is in the first line.

Clients see rings, votes and states, not the network: a recording does not tell whether a lost node has
failed or was partitioned.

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

/// The interval of connection attempts.
const RETRY: Duration = Duration::from_millis(100);

struct Recorder {
    options: Options,
    log: RecordingFile,
    /// The time between two queries.
    interval: Duration,
    /// Readable while a signal to terminate is pending.
    termination: SignalFd,
}

impl Recorder {
    /// Records until a signal to terminate, or until the file cannot be written.
    fn run(mut self) -> anyhow::Result<()> {
        let mut connected = true;
        loop {
            let Err(error) = self.record_connection(&mut connected) else {
                return Ok(());
            };
            let error = error.downcast::<Error>()?;
            if is_refusal(&error) {
                return Err(error).context("corosync does not admit this user");
            }
            let reason = error.to_string();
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

    /// Records until a signal to terminate. Returns an [`Error`] if the connection fails, and another one if
    /// the recording cannot be written.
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
            // A view follows all events that led to it.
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

    fn is_terminated(&self) -> anyhow::Result<bool> {
        let signal = self.termination.read_signal();
        Ok(signal?.is_some())
    }
}

/// Whether corosync refused the user, so that retries are useless.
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

/// A recording, with times since its creation.
struct RecordingFile {
    file: File,
    name: String,
    began: Instant,
    /// Known after the first connection.
    node: Option<NodeId>,
}

impl RecordingFile {
    /// Creates the file; an existing recording is never overwritten.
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

    /// Writes a line immediately, in one piece.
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
