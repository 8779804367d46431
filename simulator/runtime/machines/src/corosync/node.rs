//! Starts, signals and observes the daemons of one real node.
//!
//! A node runs up to four processes for the cluster: corosync, the agent that reports corosync's
//! state, corosync-qdevice, and corosync-qnetd. This module does what systemd would do for them. In
//! particular, corosync-qdevice starts only once corosync answers, and ends when corosync ends.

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

use crate::config_files;
use crate::corosync::agent::{Observation, Observations};
use crate::executables::{Corosync, find_program};
use crate::machine::Machine;
use crate::namespaces::child::{Child, id_on_node};
use crate::namespaces::sys;

/// The maximum number of error lines that are quoted from a daemon's log to explain why it has
/// exited.
const LAST_LINES: usize = 3;

/// The daemons of one real node. The separate machine of corosync-qnetd is a `Node` too, but never
/// runs corosync.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) machine: Rc<RefCell<Machine>>,
    /// The cluster's secret, from which this node's authkey is derived.
    key: Vec<u8>,
    /// Whether the node has power, and is therefore attached to the network.
    pub(crate) is_on: bool,
    pub(crate) state: DaemonState,
    /// The corosync.conf that is installed on this node, which may differ from that of other nodes.
    pub(crate) config: ClusterConfig,
    /// The last state that the agent has reported, or `None` if corosync has not answered since its
    /// start.
    pub(crate) observed: Option<Observation>,
    corosync: Option<Child>,
    agent: Option<(Child, Observations)>,
    qdevice: Option<Child>,
    /// Whether a step has stopped corosync-qdevice by SIGSTOP, so that its vote is not to be
    /// expected.
    is_qdevice_frozen: bool,
    /// Whether corosync-qdevice starts along with corosync, like an enabled service of systemd.
    is_qdevice_enabled: bool,
    /// Whether corosync-qdevice still has to be started for the running corosync. This becomes true
    /// when corosync first answers clients, because the device cannot connect before that.
    is_qdevice_due: bool,
    pub(crate) qnetd: Option<Child>,
}

impl Node {
    /// Installs the configuration and the key on a machine. The node is down until it is started.
    pub(crate) fn new(
        machine: Rc<RefCell<Machine>>,
        config: &ClusterConfig,
        key: &[u8],
    ) -> io::Result<Self> {
        // The host's name servers are unreachable, so each lookup would wait for a timeout. With an
        // empty file, a lookup fails at once.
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

    /// Replaces the node's corosync.conf, authkey and `/etc/hosts`. A running corosync is not told
    /// to reload.
    pub(crate) fn install(&mut self, config: &ClusterConfig) -> io::Result<()> {
        self.config = config.clone();
        let machine = &mut *self.machine.borrow_mut();
        let key = config_files::key(&self.key, config.keys());
        machine
            .disk
            .write(config_files::KEY.as_ref(), &key, 0o600)?;
        machine.install(config)
    }

    /// Starts corosync, and the agent that observes it. `agent` is the agent's command line.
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
        // The agent must not inherit this process's standard error, because `serve --detach` waits
        // until no process has that descriptor open.
        command
            .stdout(OwnedFd::from(writer))
            .stderr(self.open_log("corosync")?);
        self.agent = Some((self.machine.borrow_mut().spawn(command)?, observations));
        Ok(())
    }

    /// Returns the command that runs `file` as a daemon. Its output is appended to `NAME.log` in
    /// the node's directory.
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

    /// Returns the last errors in the log of the daemon `name`, joined into one line. If the end of
    /// the log has no error, returns its last line.
    pub(crate) fn last_errors(&self, name: &str) -> String {
        let log = fs::read(self.log_file(name)).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let is_error = |line: &&str| {
            // "rror" matches both "Error" and "error".
            [" error ", " crit ", "rror", "Exiting", "Assertion"]
                .iter()
                .any(|word| line.contains(word))
        };
        let mut lines =
            Vec::from_iter(log.lines().rev().take(20).filter(is_error).take(LAST_LINES));
        if lines.is_empty() {
            lines.extend(log.lines().last());
        }
        // Drop the time and the subsystem, as in `[TOTEM ] `, from the beginning of a line.
        let text = |line: &&str| {
            line.split_once("] ")
                .map_or(*line, |(_, text)| text)
                .trim()
                .to_owned()
        };
        Vec::from_iter(lines.iter().rev().map(text)).join("; ")
    }

    /// Returns the states that the agent has reported since the last call. The first report shows
    /// that corosync answers clients, so this function then starts corosync-qdevice.
    pub(crate) fn observe(&mut self) -> io::Result<Vec<Observation>> {
        let new = self
            .agent
            .as_mut()
            .map_or_default(|(_, observations)| observations.take());
        if self.observed.is_none() && !new.is_empty() {
            self.is_qdevice_due = true;
            self.start_qdevice()?;
        }
        Ok(new)
    }

    /// Starts corosync-qdevice on this node, at most once for each start of corosync. Does nothing
    /// unless corosync.conf has a quorum device, corosync-qdevice is enabled, and corosync has
    /// begun to answer clients.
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

    /// Enables and starts corosync-qdevice, or disables and stops it, like `systemctl enable --now`
    /// and `systemctl disable --now`.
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

    /// Returns whether corosync-qdevice is running, and not stopped by SIGSTOP.
    pub(crate) fn has_qdevice(&self) -> bool {
        self.qdevice.is_some() && !self.is_qdevice_frozen
    }

    /// Sends a signal to corosync-qdevice. After SIGKILL, also waits for the daemon's end.
    pub(crate) fn signal_qdevice(&mut self, signal: Signal) -> io::Result<()> {
        let missing = || io::Error::other("no quorum device runs");
        self.qdevice.as_ref().ok_or_else(missing)?.signal(signal)?;
        self.is_qdevice_frozen = signal == Signal::SIGSTOP;
        if signal == Signal::SIGKILL {
            self.qdevice.take().into_iter().for_each(kill_and_reap);
        }
        Ok(())
    }

    /// Returns whether corosync-qdevice has exited since the last call.
    pub(crate) fn take_qdevice_exit(&mut self) -> bool {
        self.qdevice
            .take_if(|child| !matches!(child.try_wait(), Ok(None)))
            .is_some()
    }

    /// Returns the exit status of corosync if it has exited since the last call. In that case, also
    /// kills the agent and corosync-qdevice.
    pub(crate) fn take_exit(&mut self) -> io::Result<Option<ExitStatus>> {
        let status = self.corosync.as_mut().map_or(Ok(None), Child::try_wait)?;
        if status.is_some() {
            self.corosync = None;
            self.kill();
        }
        Ok(status)
    }

    /// Sends a signal to corosync if it is running, and records the `state` into which the signal
    /// puts it.
    pub(crate) fn signal(&mut self, signal: Signal, state: DaemonState) {
        if let Some(corosync) = &self.corosync {
            // This cannot fail, because corosync is a child that has not been reaped.
            let _ = corosync.signal(signal);
            self.state = state;
        }
    }

    /// Kills corosync, and also corosync-qdevice and the agent, which depend on corosync.
    pub(crate) fn kill(&mut self) {
        let agent = self.agent.take().map(|(agent, _)| agent);
        [self.corosync.take(), self.qdevice.take(), agent]
            .into_iter()
            .flatten()
            .for_each(kill_and_reap);
        self.state = DaemonState::Down;
        self.observed = None;
    }

    /// Cuts the node's power, which ends all its processes at one instant, and reaps the daemons.
    pub(crate) fn power_off(&mut self) -> io::Result<()> {
        self.machine.borrow_mut().power_off()?;
        self.is_on = false;
        self.kill();
        self.kill_qnetd();
        Ok(())
    }

    pub(crate) fn kill_qnetd(&mut self) {
        self.qnetd.take().into_iter().for_each(kill_and_reap);
    }

    /// Sends an operation, such as `set_votes` in the syntax of scenarios, to this node's corosync,
    /// and returns the number of the resulting `cs_error_t`. `agent` is the agent's command line.
    /// If the agent prints anything but a number, that text becomes the error.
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

    /// Returns the connections of programs to this node's corosync, with the process ids that the
    /// programs have on the node. The agent and corosync-qdevice are left out.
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
        let [agent, qdevice, corosync] = own.map(|child| id_on_node(child?.id()));
        // Find the connections in corosync's memory mappings, because Quorate's libraries unlink
        // the files of a connection. libqb names these files
        // `qb-SERVER-CLIENT-…/qb-request-SERVICE-header`, or with the socket transport
        // `qb-SERVER-CLIENT-…/qb-control-SERVICE`.
        // If corosync is gone, the path has the id 0, which no process has, and the read fails.
        let maps = fs::read_to_string(root.join(format!("proc/{}/maps", corosync.unwrap_or(0))));
        let maps = maps.unwrap_or_default();
        let client = |line: &str| {
            let (directory, file) = line.split_once("/dev/shm/qb-")?.1.split_once('/')?;
            let file = file.trim_end_matches(" (deleted)");
            let request = file.strip_circumfix("qb-request-", "-header");
            let service = request.or(file.strip_prefix("qb-control-"))?;
            let process = directory.split('-').nth(1)?.parse().ok()?;
            // The process may be gone and have left its connection to a child, as with daemon(3).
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

/// Asks a daemon to end by SIGTERM, and kills the daemon if it is still running after ten seconds.
fn terminate(mut child: Child) {
    const GRACE_PERIOD: Duration = Duration::from_secs(10);
    const INTERVAL: Duration = Duration::from_millis(10);

    let deadline = Instant::now() + GRACE_PERIOD;
    if let Ok(None) = child.try_wait() {
        // A suspended daemon handles SIGTERM only after SIGCONT.
        for signal in [Signal::SIGTERM, Signal::SIGCONT] {
            let _ = child.signal(signal);
        }
    }
    while matches!(child.try_wait(), Ok(None)) && Instant::now() < deadline {
        std::thread::sleep(INTERVAL);
    }
    kill_and_reap(child);
}

fn kill_and_reap(mut child: Child) {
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

/// Returns the command for a daemon or an agent. The real cluster may itself run inside a simulated
/// cluster, so the command drops the variables that would redirect its connections there.
fn isolated_command(file: &OsStr) -> Command {
    let mut command = Command::new(file);
    command
        .env_remove("QUORATE_RUN_DIR")
        .env_remove("LD_PRELOAD")
        .stdin(Stdio::null());
    sys::as_daemon(&mut command);
    command
}
