//! A real or simulated cluster, for tests that compare the two.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::command::{as_nobody, executable, finish, printed, spawn};
use crate::{Cluster, Process, Scratch, wait_until};

/// A cluster. The simulated one and its programs run as the user nobody.
pub enum AnyCluster {
    /// Private corosync daemons.
    Real(Cluster),
    /// A cluster of `quorate serve`.
    Simulated {
        /// Its name.
        name: String,
        /// Holds [`AnyCluster::directory`].
        scratch: Scratch,
    },
}

impl AnyCluster {
    pub fn simulated(test: &str, config: &Path) -> Self {
        Self::with_compat(test, config, &[])
    }

    /// With these words of `--compat`.
    pub fn with_compat(test: &str, config: &Path, compat: &[&str]) -> Self {
        // Tests run in parallel.
        static STARTED: AtomicU32 = AtomicU32::new(0);
        let number = STARTED.fetch_add(1, Ordering::Relaxed);
        let name = format!("{test}-{}-{number}", std::process::id());
        let owner = std::process::id().to_string();
        let mut command = as_nobody(executable());
        command
            .args(["serve", "--detach", "--owner", &owner, "--name", &name])
            .args(compat.iter().flat_map(|name| ["--compat", name]))
            .arg("--config")
            .arg(config);
        printed(&finish(spawn(&mut command)));
        let scratch = Scratch::new(test);
        Self::Simulated { name, scratch }
    }

    /// The real cluster.
    pub fn real(&self) -> &Cluster {
        match self {
            Self::Real(cluster) => cluster,
            Self::Simulated { name, .. } => panic!("{name} is simulated"),
        }
    }

    /// A directory that is writable for the programs.
    pub fn directory(&self) -> PathBuf {
        use std::os::unix::fs::PermissionsExt as _;
        let path = match self {
            Self::Real(cluster) => cluster.scratch().path(),
            Self::Simulated { scratch, .. } => scratch.path(),
        };
        let path = path.join("files");
        fs::create_dir_all(&path).expect("it can be made");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o777)).expect("it is ours");
        path
    }

    /// Runs a program on a node.
    pub fn run(&self, node: u32, words: &[&str]) -> Output {
        match self {
            Self::Real(cluster) => {
                let mut command = cluster.node(node).command(words[0]).with_args(&words[1..]);
                command.output().expect("it runs")
            }
            Self::Simulated { name, .. } => {
                let node = node.to_string();
                let mut command = as_nobody(executable());
                command.args(["exec", "--name", name, "--node", &node, "--"]);
                finish(spawn(command.args(words)))
            }
        }
    }

    /// Starts a program on a node, with its output in a file.
    pub fn start(&self, node: u32, words: &[&str]) -> RunningProgram {
        let output = self.directory().join(format!("{}.{node}", words[0]));
        let file = File::create(&output).expect("it can be made");
        let errors = file.try_clone().expect("a descriptor");
        let process = match self {
            Self::Real(cluster) => {
                let mut command = cluster.node(node).command(words[0]).with_args(&words[1..]);
                command.stdin(Stdio::null()).stdout(file).stderr(errors);
                command.spawn().expect("it starts")
            }
            Self::Simulated { name, .. } => {
                let node = node.to_string();
                let mut command = as_nobody(executable());
                command
                    .args(["exec", "--name", name, "--node", &node, "--"])
                    .args(words)
                    .stdin(Stdio::null())
                    .stdout(file)
                    .stderr(errors);
                Process::new(command.spawn().expect("it starts"))
            }
        };
        RunningProgram { process, output }
    }

    fn ctl(&self, words: &[&str]) {
        if let Self::Simulated { name, .. } = self {
            let mut command = as_nobody(executable());
            command.args(["ctl", "--name", name]).args(words);
            printed(&finish(spawn(&mut command)));
        }
    }

    /// Kills corosync on a node.
    pub fn kill(&self, node: u32) {
        match self {
            Self::Real(cluster) => cluster.node(node).kill(),
            Self::Simulated { .. } => self.ctl(&["kill", &node.to_string()]),
        }
    }

    /// Starts corosync on a node.
    pub fn up(&self, node: u32) {
        match self {
            Self::Real(cluster) => cluster.node(node).start(),
            Self::Simulated { .. } => self.ctl(&["up", &node.to_string()]),
        }
    }

    /// Stops corosync on a node cleanly.
    pub fn leave(&self, node: u32) {
        match self {
            Self::Real(cluster) => cluster.node(node).stop(),
            Self::Simulated { .. } => self.ctl(&["leave", &node.to_string()]),
        }
    }

    /// Pauses corosync on a node for some real time.
    pub fn pause_for(&self, node: u32, time: std::time::Duration) {
        let real = match self {
            Self::Real(cluster) => Some(cluster.node(node)),
            Self::Simulated { .. } => None,
        };
        real.inspect(|node| node.pause());
        self.ctl(&["pause", &node.to_string()]);
        std::thread::sleep(time);
        real.inspect(|node| node.resume());
        self.ctl(&["resume", &node.to_string()]);
    }

    /// Splits the network into these groups of nodes.
    pub fn partition(&self, groups: &[&[u32]]) {
        match self {
            Self::Real(cluster) => cluster.partition(groups),
            Self::Simulated { .. } => {
                let group = |group: &&[u32]| {
                    let nodes: Vec<_> = group.iter().map(u32::to_string).collect();
                    nodes.join(",")
                };
                let groups: Vec<_> = groups.iter().map(group).collect();
                let mut words = vec!["partition"];
                words.extend(groups.iter().map(String::as_str));
                self.ctl(&words);
            }
        }
    }

    /// Ends the partition.
    pub fn heal(&self) {
        match self {
            Self::Real(cluster) => cluster.heal(),
            Self::Simulated { .. } => self.ctl(&["heal"]),
        }
    }

    /// Cuts or restores a knet link of a node.
    pub fn set_link(&self, node: u32, link: usize, up: bool) {
        match self {
            Self::Real(cluster) => cluster.set_link(node, link, up),
            Self::Simulated { .. } => {
                let verb = if up { "link-up" } else { "link-down" };
                self.ctl(&[verb, &node.to_string(), &link.to_string()]);
            }
        }
    }

    /// Waits until `corosync-quorumtool -s` on a node prints all these parts.
    pub fn wait_status(&self, node: u32, parts: &[&str]) -> String {
        wait_until(&format!("node {node} to print {parts:?}"), || {
            let output = self.run(node, &["corosync-quorumtool", "-s"]);
            let text = String::from_utf8_lossy(&output.stdout);
            let text = without_date_and_ring(&text);
            match parts.iter().all(|part| text.contains(part)) {
                true => Ok(text),
                false => Err(text),
            }
        })
    }

    /// Waits until each of these nodes sees a ring of all of them.
    pub fn wait_members(&self, nodes: &[u32], quorate: bool) {
        let count = format!("Nodes:            {}\n", nodes.len());
        let answer = if quorate { "Yes" } else { "No" };
        let quorate = format!("Quorate:          {answer}\n");
        for node in nodes {
            self.wait_status(*node, &[&count, &quorate]);
        }
    }
}

impl Drop for AnyCluster {
    fn drop(&mut self) {
        if let Self::Simulated { name, .. } = self {
            let mut command = as_nobody(executable());
            finish(spawn(command.args(["ctl", "--name", name, "stop"])));
        }
    }
}

/// A running program.
pub struct RunningProgram {
    /// Ends when this is dropped.
    pub process: Process,
    output: PathBuf,
}

impl RunningProgram {
    /// Its output so far.
    pub fn text(&self) -> String {
        fs::read_to_string(&self.output).expect("text")
    }

    /// Waits until its output satisfies the condition.
    pub fn wait_printed(&self, what: &str, is_complete: impl Fn(&str) -> bool) {
        wait_until(
            &format!("{} to print {what}", self.output.display()),
            || {
                let text = self.text();
                if is_complete(&text) {
                    Ok(())
                } else {
                    Err(text)
                }
            },
        );
    }
}

/// Removes the date and the ring id, whose sequence number depends on timing.
pub fn without_date_and_ring(text: &str) -> String {
    let lines = text
        .lines()
        .filter(|line| !line.starts_with("Date:") && !line.starts_with("Ring ID:"));
    lines.map(|line| format!("{line}\n")).collect()
}
