//! A node's namespaces and the programs in them.

use std::fs::File;
use std::io;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output, Stdio};
use std::sync::Arc;

use nix::sched::{CloneFlags, setns, unshare};
use nix::unistd::Pid;
use quorate_machines::{Kind, Mount, Namespaces, Setup};

use crate::process::Process;

/// Runs `act` in a thread with its own network namespace, where no corosync has bound its abstract
/// sockets. Child processes inherit the namespace.
///
/// # Panics
///
/// When the caller is not root.
pub fn in_own_network<T: Send>(act: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            unshare(CloneFlags::CLONE_NEWNET).expect("root may have a network of its own");
            act()
        });
        let ended = thread.join();
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Private network, mount (with its own `/run`, `/dev/shm` and `/proc`), pid, IPC and UTS namespaces, in which root keeps
/// its privileges. They end with the test process at the latest.
#[derive(Debug)]
pub struct NodeSpace {
    pub(crate) namespaces: Namespaces,
    processes: File,
    own_processes: File,
}

impl NodeSpace {
    /// Creates the namespaces.
    ///
    /// # Errors
    ///
    /// If the kernel refuses them.
    pub fn new() -> Result<Self, String> {
        Self::with_mounts(Vec::new())
    }

    /// The same with further mounts.
    pub(crate) fn with_mounts(mut more: Vec<Mount>) -> Result<Self, String> {
        // The machine's name servers would be silent. Without any, a lookup fails at once.
        let path = PathBuf::from("/etc/resolv.conf");
        if path.symlink_metadata().is_ok_and(|file| file.is_file()) {
            let source = "/dev/null".into();
            more.push(Mount::Bind { source, path });
        }
        let memory = ["/run", "/dev/shm"].map(|path| Mount::Memory(path.into()));
        let namespaces = Namespaces::new(&Setup {
            privileged: true,
            hostname: None,
            mounts: memory.into_iter().chain(more).collect(),
        });
        let namespaces = namespaces.map_err(|why| why.to_string())?;
        let open = |process: u32| {
            let path = format!("/proc/{process}/ns/pid");
            File::open(&path).map_err(|why| format!("{path}: {why}"))
        };
        Ok(Self {
            processes: open(namespaces.id())?,
            own_processes: open(std::process::id())?,
            namespaces,
        })
    }

    /// Id of the first process of the namespaces.
    #[must_use]
    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.namespaces.id() as i32)
    }

    /// A command inside the network namespace only.
    #[must_use]
    pub fn network_command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        self.namespaces.enter(&mut command, &[Kind::Network]);
        command
    }

    /// Runs a shell script inside the network namespace.
    ///
    /// # Panics
    ///
    /// When the script fails.
    pub fn configure_network(self: &Arc<Self>, script: &str) {
        let output = self
            .network_command("sh")
            .args(["-ec", script])
            .output()
            .unwrap_or_else(|why| panic!("sh: {why}"));
        assert!(
            output.status.success(),
            "network script failed: {}\n{script}",
            String::from_utf8_lossy(&output.stderr)
        );
    }

    /// A command inside all of the namespaces. Paths in it must be absolute.
    #[must_use]
    pub fn command(self: &Arc<Self>, program: impl AsRef<std::ffi::OsStr>) -> NodeCommand {
        let mut command = Command::new(program);
        let kinds = [Kind::Ipc, Kind::Uts, Kind::Network, Kind::Mount];
        self.namespaces.enter(&mut command, &kinds);
        NodeCommand {
            command,
            space: Arc::clone(self),
        }
    }
}

/// A [`Command`] whose process is started inside a [`NodeSpace`].
#[derive(Debug)]
pub struct NodeCommand {
    command: Command,
    space: Arc<NodeSpace>,
}

impl NodeCommand {
    /// Adds arguments; like [`Command::args`], but keeps the type for chaining.
    #[must_use]
    pub fn with_args<S: AsRef<std::ffi::OsStr>>(
        mut self,
        args: impl IntoIterator<Item = S>,
    ) -> Self {
        self.command.args(args);
        self
    }

    /// Writes standard output and standard error to new files.
    ///
    /// # Panics
    ///
    /// If they can't be created.
    pub fn write_to(&mut self, stdout: &Path, stderr: &Path) {
        let [stdout, stderr] =
            [stdout, stderr].map(|path| File::create(path).expect("a file can be created"));
        self.command.stdout(stdout).stderr(stderr);
    }

    /// Starts the program.
    ///
    /// # Errors
    ///
    /// When it can't be started.
    pub fn spawn(&mut self) -> io::Result<Process> {
        // setns(2) moves only future children into a pid namespace.
        let entered = setns(&self.space.processes, CloneFlags::CLONE_NEWPID);
        let child = entered
            .map_err(io::Error::from)
            .and_then(|()| self.command.spawn());
        setns(&self.space.own_processes, CloneFlags::CLONE_NEWPID)
            .expect("the way back to the own process namespace is always open");
        child.map(Process::new)
    }

    /// Runs the program and returns its output.
    ///
    /// # Errors
    ///
    /// When it can't be started.
    ///
    /// # Panics
    ///
    /// When it does not end.
    pub fn output(&mut self) -> io::Result<Output> {
        self.command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        Ok(self.spawn()?.output())
    }

    /// Runs the program.
    ///
    /// # Errors
    ///
    /// When it can't be started.
    pub fn status(&mut self) -> io::Result<ExitStatus> {
        self.spawn()?.wait()
    }
}

impl Deref for NodeCommand {
    type Target = Command;

    fn deref(&self) -> &Command {
        &self.command
    }
}

impl DerefMut for NodeCommand {
    fn deref_mut(&mut self) -> &mut Command {
        &mut self.command
    }
}
