//! One real node: its corosync, its corosync-qdevice, and the agent that observes them.

use std::cell::RefCell;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::rc::Rc;
use std::time::{Duration, Instant};

use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::signal::Signal;
use quorate_conf::ClusterConfig;
use quorate_scenario::message::Connection;
use quorate_scenario::{DaemonState, NodeId};

use crate::agent::{Observation, Observations};
use crate::child::Child;
use crate::config_files;
use crate::machine::Machine;
use crate::executables::{Corosync, find_program};
use crate::sys;

/// The lines of a daemon's log that explain its exit.
const LAST_LINES: usize = 3;

/// A node, or the machine of the quorum device's server.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) machine: Rc<RefCell<Machine>>,
    /// The cluster's.
    key: Vec<u8>,
    /// Whether it has power, and so a network.
    pub(crate) is_on: bool,
    pub(crate) state: DaemonState,
    /// Its corosync.conf.
    pub(crate) config: ClusterConfig,
    /// The last observation since corosync was started.
    pub(crate) observed: Option<Observation>,
    corosync: Option<Child>,
    agent: Option<(Child, Observations)>,
    qdevice: Option<Child>,
    is_qdevice_frozen: bool,
    is_qdevice_enabled: bool,
    /// Whether corosync has started without a quorum device.
    is_qdevice_due: bool,
    pub(crate) qnetd: Option<Child>,
}

impl Node {
    pub(crate) fn new(
        machine: Rc<RefCell<Machine>>,
        config: &ClusterConfig,
        key: &[u8],
    ) -> io::Result<Self> {
        // The machine's name servers would be silent. Without any, a lookup fails at once.
        let resolver = Path::new("/etc/resolv.conf");
        if resolver.symlink_metadata().is_ok_and(|file| file.is_file()) {
            machine.borrow_mut().disk.add_file(resolver, b"", 0o644)?;
        }
        let mut node = Self {
            machine,
            key: key.to_vec(),
            is_on: false,
            state: DaemonState::Down,
            config: config.clone(),
            observed: None,
            corosync: None,
            agent: None,
            qdevice: None,
            is_qdevice_frozen: false,
            is_qdevice_enabled: true,
            is_qdevice_due: false,
            qnetd: None,
        };
        node.install(config)?;
        Ok(node)
    }

    /// Replaces its corosync.conf.
    pub(crate) fn install(&mut self, config: &ClusterConfig) -> io::Result<()> {
        self.config = config.clone();
        let machine = &mut *self.machine.borrow_mut();
        let key = config_files::key(&self.key, config.keys());
        machine.disk.write(config_files::KEY.as_ref(), &key, 0o600)?;
        machine.install(config)
    }

    pub(crate) fn start(&mut self, corosync: &Corosync, agent: &[OsString]) -> io::Result<()> {
        let mut daemon = self.daemon(&corosync.file, "corosync")?;
        daemon
            .arg("-f")
            .env("COROSYNC_MAIN_CONFIG_FILE", config_files::CONFIG)
            .env("COROSYNC_TOTEM_AUTHKEY_FILE", config_files::KEY);
        if corosync.has_option_c {
            daemon.args(["-c", config_files::CONFIG]);
        }
        self.corosync = Some(self.machine.borrow_mut().spawn(daemon)?);
        self.state = DaemonState::Up;
        self.is_qdevice_due = false;
        let (observations, writer) = Observations::new()?;
        let mut command = agent_command(agent);
        // `serve --detach` waits until no process has the command's standard error.
        command
            .stdout(OwnedFd::from(writer))
            .stderr(self.open_log("corosync")?);
        self.agent = Some((self.machine.borrow_mut().spawn(command)?, observations));
        Ok(())
    }

    /// A daemon that logs to `NAME.log` in the node's directory.
    pub(crate) fn daemon(&self, file: &Path, name: &str) -> io::Result<Command> {
        let log = self.open_log(name)?;
        let mut command = isolated_command(file.as_os_str());
        command.stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    fn open_log(&self, name: &str) -> io::Result<File> {
        File::options()
            .create(true)
            .append(true)
            .open(self.log_file(name))
    }

    pub(crate) fn log_file(&self, name: &str) -> PathBuf {
        self.machine
            .borrow()
            .disk
            .directory()
            .join(format!("{name}.log"))
    }

    /// The end of a daemon's log, in one line.
    pub(crate) fn last_errors(&self, name: &str) -> String {
        let log = fs::read(self.log_file(name)).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let is_error = |line: &&str| {
            [" error ", " crit ", "rror", "Exiting", "Assertion"]
                .iter()
                .any(|word| line.contains(word))
        };
        let mut lines =
            Vec::from_iter(log.lines().rev().take(20).filter(is_error).take(LAST_LINES));
        if lines.is_empty() {
            lines.extend(log.lines().last());
        }
        let text = |line: &&str| {
            line.split_once("] ")
                .map_or(*line, |(_, text)| text)
                .trim()
                .to_owned()
        };
        Vec::from_iter(lines.iter().rev().map(text)).join("; ")
    }

    /// The new observations. corosync-qdevice starts after the first.
    pub(crate) fn observe(&mut self) -> io::Result<Vec<Observation>> {
        let new = self
            .agent
            .as_mut()
            .map(|(_, observations)| observations.take())
            .unwrap_or_default();
        if self.observed.is_none() && !new.is_empty() {
            self.is_qdevice_due = true;
            self.start_qdevice()?;
        }
        Ok(new)
    }

    /// Starts corosync-qdevice if corosync.conf has a device, once for each start of corosync.
    pub(crate) fn start_qdevice(&mut self) -> io::Result<()> {
        let has_device = self.config.keys().str("quorum.device.model").is_some();
        if !(has_device && self.is_qdevice_enabled && self.is_qdevice_due) {
            return Ok(());
        }
        self.is_qdevice_due = false;
        let file = find_program("corosync-qdevice", "corosync-qdevice")?;
        let mut daemon = self.daemon(&file, "corosync-qdevice")?;
        daemon.arg("-f");
        self.is_qdevice_frozen = false;
        let mut machine = self.machine.borrow_mut();
        fs::create_dir_all(machine.disk.stored("/run/corosync-qdevice".as_ref()))?;
        self.qdevice = Some(machine.spawn(daemon)?);
        Ok(())
    }

    /// Does what `systemctl enable --now corosync-qdevice` does, or `disable --now`.
    pub(crate) fn set_qdevice_enabled(&mut self, is_enabled: bool) -> io::Result<()> {
        if is_enabled && self.config.keys().str("quorum.device.model").is_none() {
            return Err(io::Error::other("corosync.conf has no quorum device"));
        }
        self.is_qdevice_enabled = is_enabled;
        if is_enabled {
            // If corosync does not answer yet, `observe` starts the device.
            self.is_qdevice_due = self.qdevice.is_none() && self.observed.is_some();
            return self.start_qdevice();
        }
        self.qdevice.take().into_iter().for_each(terminate);
        Ok(())
    }

    /// Whether corosync-qdevice runs.
    pub(crate) fn has_qdevice(&self) -> bool {
        self.qdevice.is_some() && !self.is_qdevice_frozen
    }

    pub(crate) fn signal_qdevice(&mut self, signal: Signal) -> io::Result<()> {
        let missing = || io::Error::other("no quorum device runs");
        self.qdevice.as_ref().ok_or_else(missing)?.signal(signal)?;
        self.is_qdevice_frozen = signal == Signal::SIGSTOP;
        if signal == Signal::SIGKILL {
            self.qdevice.take().into_iter().for_each(kill_and_reap);
        }
        Ok(())
    }

    /// Whether corosync-qdevice has ended since the last call.
    pub(crate) fn take_qdevice_exit(&mut self) -> bool {
        self.qdevice
            .take_if(|child| !matches!(child.try_wait(), Ok(None)))
            .is_some()
    }

    /// The exit status of corosync, if it has ended since the last call.
    pub(crate) fn take_exit(&mut self) -> io::Result<Option<ExitStatus>> {
        let status = self.corosync.as_mut().map_or(Ok(None), Child::try_wait)?;
        if status.is_some() {
            self.corosync = None;
            self.kill();
        }
        Ok(status)
    }

    pub(crate) fn signal(&mut self, signal: Signal, state: DaemonState) {
        if let Some(corosync) = &self.corosync {
            // It is a child that has not been reaped.
            let _ = corosync.signal(signal);
            self.state = state;
        }
    }

    /// Kills corosync, and what depends on it.
    pub(crate) fn kill(&mut self) {
        let agent = self.agent.take().map(|(agent, _)| agent);
        [self.corosync.take(), self.qdevice.take(), agent]
            .into_iter()
            .flatten()
            .for_each(kill_and_reap);
        self.state = DaemonState::Down;
        self.observed = None;
    }

    pub(crate) fn power_off(&mut self) -> io::Result<()> {
        self.machine.borrow_mut().power_off()?;
        self.is_on = false;
        self.kill();
        self.qnetd.take().into_iter().for_each(kill_and_reap);
        Ok(())
    }

    /// Has an agent send a request to corosync. Returns the number of the `cs_error_t`, or else what the agent says.
    pub(crate) fn request(&mut self, agent: &[OsString], operation: &str) -> io::Result<u32> {
        let mut output = File::from(memfd_create("agent", MFdFlags::MFD_CLOEXEC)?);
        let mut command = agent_command(agent);
        command
            .args(["--do", operation])
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?);
        let mut child = self.machine.borrow_mut().spawn(command)?;
        child.wait()?;
        let mut text = String::new();
        output.rewind()?;
        output.read_to_string(&mut text)?;
        text.trim()
            .parse()
            .map_err(|_| io::Error::other(text.trim().to_owned()))
    }

    /// The service, the process id on the node and the name of each client of corosync, but for the cluster's own.
    pub(crate) fn connections(&self, id: NodeId) -> Vec<Connection> {
        if self.state == DaemonState::Down {
            return Vec::new();
        }
        let Some(root) = self.machine.borrow().root() else {
            return Vec::new();
        };
        let own = [
            self.agent.as_ref().map(|(agent, _)| agent),
            self.qdevice.as_ref(),
            self.corosync.as_ref(),
        ];
        let [agent, qdevice, corosync] = own.map(|child| child.and_then(Child::inner_id));
        // Quorate's libraries unlink the files of a connection, but corosync has them mapped. libqb names them
        // qb-SERVER-CLIENT-…/qb-request-SERVICE-header, or with sockets …/qb-control-SERVICE.
        let maps = fs::read_to_string(root.join(format!("proc/{}/maps", corosync.unwrap_or(0))));
        let maps = maps.unwrap_or_default();
        let client = |line: &str| {
            let (directory, file) = line.split_once("/dev/shm/qb-")?.1.split_once('/')?;
            let file = file.trim_end_matches(" (deleted)");
            let request = file
                .strip_prefix("qb-request-")
                .and_then(|rest| rest.strip_suffix("-header"));
            let service = request.or(file.strip_prefix("qb-control-"))?;
            let process = directory.split('-').nth(1)?.parse().ok()?;
            // The process may have left its connection to a child, as with daemon(3).
            let name = fs::read(root.join(format!("proc/{process}/comm"))).unwrap_or_default();
            let name = String::from_utf8_lossy(&name);
            let is_program = ![agent, qdevice].contains(&Some(process));
            is_program.then(|| Connection {
                node: id.0,
                service: service.to_owned(),
                process,
                program: name.trim_end().to_owned(),
            })
        };
        maps.lines().filter_map(client).collect()
    }
}

/// Asks a daemon to end, and kills it if it does not.
fn terminate(mut child: Child) {
    const GRACE_PERIOD: Duration = Duration::from_secs(10);
    const INTERVAL: Duration = Duration::from_millis(10);

    let deadline = Instant::now() + GRACE_PERIOD;
    if let Ok(None) = child.try_wait() {
        for signal in [Signal::SIGTERM, Signal::SIGCONT] {
            let _ = child.signal(signal);
        }
    }
    while matches!(child.try_wait(), Ok(None)) && Instant::now() < deadline {
        std::thread::sleep(INTERVAL);
    }
    kill_and_reap(child);
}

/// Kills a daemon and waits for its end.
pub(crate) fn kill_and_reap(mut child: Child) {
    if let Ok(None) = child.try_wait() {
        let _ = child.signal(Signal::SIGKILL);
        let _ = child.wait();
    }
}

fn agent_command(words: &[OsString]) -> Command {
    let mut command = isolated_command(&words[0]);
    command.args(&words[1..]);
    command
}

/// A process of the cluster itself. It is not led to a simulated cluster in which this one may run.
fn isolated_command(file: &OsStr) -> Command {
    let mut command = Command::new(file);
    command
        .env_remove("QUORATE_RUN_DIR")
        .env_remove("LD_PRELOAD")
        .stdin(Stdio::null());
    sys::as_daemon(&mut command);
    command
}
