//! A node of a cluster: its corosync and programs.

use std::ffi::OsStr;
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use parking_lot::Mutex;

use crate::config::Settings;
use crate::library::other_corosync;
use crate::namespace::{NodeCommand, NodeSpace};
use crate::probe::{self, State};
use crate::process::Process;
use crate::wait::{LIMIT, wait_until};

/// A node.
#[derive(Debug)]
pub struct Node {
    id: u32,
    directory: PathBuf,
    // Dropped before its namespaces.
    daemon: Mutex<Daemon>,
    space: Arc<NodeSpace>,
}

#[derive(Debug, Default)]
struct Daemon {
    process: Option<Process>,
    stopped: bool,
}

/// A daemon that has crashed is the likely cause of a failed test, and its log is about to be removed.
impl Drop for Node {
    fn drop(&mut self) {
        let process = self.daemon.get_mut().process.as_mut();
        let ended = process.and_then(|process| process.try_wait().ok().flatten());
        if let (true, Some(status)) = (std::thread::panicking(), ended) {
            let (id, log) = (self.id, self.tail());
            eprintln!("{log}\nnode {id}: corosync has ended by itself: {status}");
        }
    }
}

impl Node {
    pub(crate) fn new(id: u32, scratch: &Path, space: Arc<NodeSpace>, settings: &Settings) -> Self {
        let directory = scratch.join(format!("node{id}"));
        let state = directory.join("state");
        fs::create_dir_all(state).expect("a directory can be made in the scratch directory");
        let node = Self {
            id,
            directory,
            daemon: Mutex::default(),
            space,
        };
        let all: Vec<u32> = (1..).take(settings.nodes).collect();
        node.write_settings(settings, &all);
        node
    }

    /// Writes a configuration with these nodes in the node list.
    pub(crate) fn write_settings(&self, settings: &Settings, nodes: &[u32]) {
        self.write_config(&settings.render(&self.directory.join("state"), nodes));
    }

    /// The node's id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.id
    }

    /// The node's directory, removed with the cluster.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The node's namespaces.
    #[must_use]
    pub fn space(&self) -> &Arc<NodeSpace> {
        &self.space
    }

    /// The daemon's configuration file.
    #[must_use]
    pub fn config_path(&self) -> PathBuf {
        self.directory.join("corosync.conf")
    }

    /// Replaces the daemon's configuration file.
    ///
    /// # Panics
    ///
    /// If it can't be written.
    pub fn write_config(&self, text: &str) {
        fs::write(self.config_path(), text).expect("the configuration can be written");
    }

    /// The daemon's log.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    fn log_path(&self) -> PathBuf {
        self.directory.join("corosync.log")
    }

    /// A command in the node's namespaces. Paths must be absolute.
    #[must_use]
    pub fn command(&self, program: impl AsRef<OsStr>) -> NodeCommand {
        self.space.command(program)
    }

    /// The cluster state according to the node's daemon.
    ///
    /// # Errors
    ///
    /// If it does not reply.
    pub fn state(&self) -> Result<State, String> {
        self.state_with(None)
    }

    /// The same, after waiting up to two seconds for this number of members.
    pub(crate) fn state_with(&self, members: Option<usize>) -> Result<State, String> {
        if !self.is_running() {
            return Err(format!(
                "the daemon is not running; its log ends with:\n{}",
                self.tail()
            ));
        }
        probe::ask(&self.space, members)
    }

    /// Waits until `wanted` accepts the daemon's state.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn wait_state(&self, what: &str, mut wanted: impl FnMut(&State) -> bool) -> State {
        wait_until(&format!("node {}: {what}", self.id), || {
            let state = self.state()?;
            if wanted(&state) {
                Ok(state)
            } else {
                Err(format!("{state:?}"))
            }
        })
    }

    /// Waits until this many links to other nodes are connected and their MTU is measured. Until then
    /// `corosync-cfgtool -n` and `corosync_cfg_node_status_get` return a changing MTU.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn wait_links_measured(&self, links: usize) {
        wait_until(&format!("node {}: links to be measured", self.id), || {
            let mut command = self.command("corosync-cfgtool").with_args(["-n"]);
            let output = command.output().map_err(|why| why.to_string())?;
            let text = String::from_utf8_lossy(&output.stdout);
            match text.matches("connected mtu: 1446").count() == links {
                true => Ok(()),
                false => Err(text.into_owned()),
            }
        });
    }

    /// Waits until the daemon has finished this many reloads, accepted or not.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn wait_reloads(&self, reloads: usize) {
        wait_until(&format!("node {}: reload {reloads}", self.id), || {
            if self.log().matches("Config reload requested").count() < reloads {
                return Err(self.tail());
            }
            // The line precedes the reading of the file, but the daemon answers only afterwards.
            self.state()
        });
    }

    /// Starts the daemon and returns immediately.
    ///
    /// # Panics
    ///
    /// If it can't be started or is running.
    pub fn launch(&self) {
        self.launch_with(&[]);
    }

    /// The same with additional environment variables.
    ///
    /// # Panics
    ///
    /// As for [`Self::launch`].
    pub fn launch_with(&self, environment: &[(&str, &str)]) {
        let mut daemon = self.daemon.lock();
        assert!(daemon.process.is_none(), "node {} runs already", self.id);
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.log_path())
            .expect("the log can be opened");
        let second = log.try_clone().expect("a descriptor can be copied");
        let corosync = match other_corosync() {
            Some(prefix) => prefix.join("sbin/corosync"),
            None => "corosync".into(),
        };
        let mut command = self.command(corosync).with_args(["-f", "-c"]);
        command
            .arg(self.config_path())
            // Timestamps in the log are in UTC.
            .env("TZ", "UTC")
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .stdout(log)
            .stderr(second);
        let process = command
            .spawn()
            .unwrap_or_else(|why| panic!("corosync: {why}"));
        *daemon = Daemon {
            process: Some(process),
            stopped: false,
        };
    }

    /// Starts the daemon and waits until it replies.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn start(&self) {
        self.launch();
        self.wait_state("to answer", |_| true);
    }

    /// Whether the daemon runs (stopped by a signal counts as running).
    ///
    /// # Panics
    ///
    /// When the daemon's process can't be asked about.
    #[must_use]
    pub fn is_running(&self) -> bool {
        let mut daemon = self.daemon.lock();
        let ended = match &mut daemon.process {
            None => return false,
            Some(process) => process.try_wait().expect("own child").is_some(),
        };
        if ended {
            daemon.process = None;
        }
        !ended
    }

    /// The daemon's process id in the test's pid namespace.
    ///
    /// # Panics
    ///
    /// If it is not running.
    #[must_use]
    pub fn daemon_pid(&self) -> Pid {
        self.daemon
            .lock()
            .process
            .as_ref()
            .expect("the daemon runs")
            .pid()
    }

    /// Stops the daemon (SIGTERM) and waits for its end.
    ///
    /// # Panics
    ///
    /// If it is not running or does not end.
    pub fn stop(&self) {
        self.end(Signal::SIGTERM);
    }

    /// Kills the daemon (SIGKILL) and waits for its end.
    ///
    /// # Panics
    ///
    /// If it is not running.
    pub fn kill(&self) {
        self.end(Signal::SIGKILL);
    }

    fn end(&self, signal: Signal) {
        let mut daemon = self.daemon.lock();
        let mut process = daemon.process.take().expect("the daemon runs");
        process.signal(signal);
        process
            .wait_for(LIMIT)
            .unwrap_or_else(|why| panic!("node {}: {why}", self.id));
    }

    /// Pauses the daemon (SIGSTOP).
    ///
    /// # Panics
    ///
    /// If it is not running.
    pub fn pause(&self) {
        let mut daemon = self.daemon.lock();
        let process = daemon.process.as_ref().expect("the daemon runs");
        process.signal(Signal::SIGSTOP);
        // kill(2) returns before the process is stopped.
        let stat = format!("/proc/{}/stat", process.pid());
        wait_until("the daemon to be stopped", || {
            let text = fs::read_to_string(&stat).map_err(|why| why.to_string())?;
            let state = text.rsplit(')').next().unwrap_or_default().trim_start();
            if state.starts_with('T') {
                Ok(())
            } else {
                Err(text)
            }
        });
        daemon.stopped = true;
    }

    /// Resumes a paused daemon (SIGCONT).
    pub fn resume(&self) {
        let mut daemon = self.daemon.lock();
        if let (true, Some(process)) = (daemon.stopped, &daemon.process) {
            process.signal(Signal::SIGCONT);
        }
        daemon.stopped = false;
    }

    /// Restarts the daemon and waits until it replies.
    ///
    /// # Panics
    ///
    /// If that fails.
    pub fn restart(&self) {
        self.stop();
        self.start();
    }

    fn tail(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(15)..].join("\n")
    }
}
