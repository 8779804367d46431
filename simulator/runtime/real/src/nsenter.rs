//! Starts processes in the namespaces of a node.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use nix::sched::CloneFlags;
use nix::unistd::Pid;

use crate::child::Child;
use crate::error::Error;
use crate::{mounts, sys};

/// A kind of namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Users and privileges.
    User,
    /// System V IPC and message queues.
    Ipc,
    /// The host name.
    Uts,
    /// Interfaces and abstract sockets.
    Network,
    /// The file system.
    Mount,
    /// Process ids. Only the children of a process enter it.
    Pid,
}

impl Kind {
    /// With their names in `/proc`. The user namespace is first, because it grants the right to enter the others.
    pub(crate) const ALL: [(Self, &'static str, CloneFlags); 6] = [
        (Self::User, "user", CloneFlags::CLONE_NEWUSER),
        (Self::Ipc, "ipc", CloneFlags::CLONE_NEWIPC),
        (Self::Uts, "uts", CloneFlags::CLONE_NEWUTS),
        (Self::Network, "net", CloneFlags::CLONE_NEWNET),
        (Self::Mount, "mnt", CloneFlags::CLONE_NEWNS),
        (Self::Pid, "pid", CloneFlags::CLONE_NEWPID),
    ];
}

/// The open namespaces of a process.
#[derive(Debug, Default)]
pub struct OpenNamespaces(Vec<(Kind, Arc<File>)>);

impl OpenNamespaces {
    pub(crate) fn of(process: u32, kinds: CloneFlags) -> Result<Self, Error> {
        let kinds = Kind::ALL.iter().filter(|(.., flag)| kinds.contains(*flag));
        let files = kinds.map(|(kind, name, _)| {
            let path = format!("/proc/{process}/ns/{name}");
            let file = File::open(&path).map_err(Error::at(path.as_ref()))?;
            Ok((*kind, Arc::new(file)))
        });
        files.collect::<Result<_, _>>().map(Self)
    }

    /// Opens the namespaces of another process's node, by their [address](crate::Namespaces::address). Returns `None`
    /// if this process is in them.
    ///
    /// # Errors
    ///
    /// If they have ended, or this process is in those of another node.
    pub fn open(address: &str) -> Result<Option<Self>, Error> {
        let (process, identity) = address.split_once(' ').unwrap_or_default();
        let is_member = |process| pid_namespace(process).is_some_and(|its| its == identity);
        match process.parse() {
            _ if is_member("self") => Ok(None),
            Ok(id) if is_member(process) => Self::of(id, CloneFlags::all()).map(Some),
            _ => Err(Error::new(
                "its namespaces",
                "they cannot be entered from those of another node or a container",
            )),
        }
    }

    /// Makes a command enter these of the namespaces. A mount namespace sets its working directory to `/`.
    pub fn enter(&self, command: &mut Command, kinds: &[Kind]) {
        let files = self.0.iter();
        let files = files.filter(|(kind, _)| *kind == Kind::User || kinds.contains(kind));
        sys::enter(command, files.map(|(_, file)| file.clone()).collect(), None);
    }

    /// A socket that reads and writes the frames of an interface in the network namespace.
    pub(crate) fn packet_socket(&self, interface: i32) -> io::Result<std::os::fd::OwnedFd> {
        let files = self
            .0
            .iter()
            .filter(|(kind, _)| [Kind::User, Kind::Network].contains(kind));
        sys::packet_socket(
            &Vec::from_iter(files.map(|(_, file)| file.clone())),
            interface,
        )
    }

    /// Starts a command in all namespaces, as a child of this process. Its parent process id is 0. The caller creates
    /// any pipes.
    ///
    /// # Errors
    ///
    /// If it cannot be started.
    pub fn spawn(&self, mut command: Command) -> io::Result<Child> {
        let here = std::env::current_dir().unwrap_or_default();
        let directory = here.join(command.get_current_dir().unwrap_or(Path::new("")));
        let files = self.0.iter().map(|(_, file)| file.clone());
        sys::enter(&mut command, files.collect(), mounts::c_string(&directory).ok());
        let (report, other_end) = UnixStream::pair()?;
        report.set_nonblocking(true)?;
        sys::execute_in_sibling(&mut command, other_end);
        let started = command.spawn().and_then(|mut forked| forked.wait());
        let mut child = read_number(&report).map(|id| Child::new(Pid::from_raw(id)));
        if let (Err(_), Ok(child)) = (&started, &mut child) {
            child.wait()?;
        }
        started.and(child)
    }
}

/// What identifies the PID namespace of a process.
pub(crate) fn pid_namespace(process: &str) -> Option<String> {
    let link = fs::read_link(format!("/proc/{process}/ns/pid")).ok()?;
    link.into_os_string().into_string().ok()
}

pub(crate) fn read_number(mut socket: &UnixStream) -> io::Result<i32> {
    let mut bytes = [0; 4];
    socket.read_exact(&mut bytes)?;
    Ok(i32::from_ne_bytes(bytes))
}
