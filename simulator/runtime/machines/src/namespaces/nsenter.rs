//! Starts processes in the existing namespaces of a node, as nsenter(1) does.
//!
//! setns(2) does not move the caller into a PID namespace, but only its later children. So a
//! program starts in two steps. An intermediate child enters the namespaces, forks the program with
//! `CLONE_PARENT`, reports the program's process id, and exits. The program is thus inside the
//! node, and yet a direct child of this process, which can wait for it.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use nix::sched::CloneFlags;
use nix::unistd::Pid;

use crate::error::Error;
use crate::namespaces::child::Child;
use crate::namespaces::sys::Opening;
use crate::namespaces::{mounts, sys};

/// A kind of Linux namespace. A node has one namespace of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    User,
    Ipc,
    Uts,
    Network,
    Mount,
    Pid,
}

impl Kind {
    /// Each kind of namespace, with its name in `/proc/PID/ns` and its flag for clone(2). The user
    /// namespace is first, because entering it grants the right to enter the others.
    pub(crate) const ALL: [(Self, &'static str, CloneFlags); 6] = [
        (Self::User, "user", CloneFlags::CLONE_NEWUSER),
        (Self::Ipc, "ipc", CloneFlags::CLONE_NEWIPC),
        (Self::Uts, "uts", CloneFlags::CLONE_NEWUTS),
        (Self::Network, "net", CloneFlags::CLONE_NEWNET),
        (Self::Mount, "mnt", CloneFlags::CLONE_NEWNS),
        (Self::Pid, "pid", CloneFlags::CLONE_NEWPID),
    ];
}

/// Open descriptors for the namespaces of a node, through which new processes can enter the node.
#[derive(Clone, Debug, Default)]
pub struct OpenNamespaces(Vec<(Kind, Arc<File>)>);

impl OpenNamespaces {
    /// Opens those namespaces of a process whose `CLONE_NEW…` flags are in `kinds`.
    pub(crate) fn of(process: u32, kinds: CloneFlags) -> Result<Self, Error> {
        let kinds = Kind::ALL.iter().filter(|(.., flag)| kinds.contains(*flag));
        let files = kinds.map(|(kind, name, _)| {
            let path = format!("/proc/{process}/ns/{name}");
            let file = File::open(&path).map_err(Error::at(path.as_ref()))?;
            Ok((*kind, Arc::new(file)))
        });
        files.collect::<Result<_, _>>().map(Self)
    }

    /// Opens the namespaces of a node that another process has created, given their
    /// [address](crate::Namespaces::address). Returns `None` if this process is already inside
    /// them.
    ///
    /// # Errors
    ///
    /// If the namespaces have ended, or this process is in the namespaces of another node.
    pub fn open(address: &str) -> Result<Option<Self>, Error> {
        let (process, identity) = address.split_once(' ').unwrap_or_default();
        // The process id alone could have been reused, so compare the identity of the PID namespace
        // too.
        let is_member = |process| namespace(process, "pid").is_some_and(|its| its == identity);
        match process.parse() {
            _ if is_member("self") => Ok(None),
            Ok(id) if is_member(process) => Self::of(id, CloneFlags::all()).map(Some),
            _ => Err(Error::new(
                "its namespaces",
                "they cannot be entered from those of another node or a container",
            )),
        }
    }

    /// Makes a command enter the namespaces of the given `kinds`, and the user namespace, before it
    /// executes. Entering a mount namespace changes the command's working directory to `/`.
    pub fn enter(&self, command: &mut Command, kinds: &[Kind]) {
        let files = self.0.iter();
        let files = files.filter(|(kind, _)| *kind == Kind::User || kinds.contains(kind));
        sys::enter(command, files.map(|(_, file)| file.clone()).collect(), None);
    }

    pub(crate) fn join(self) -> nix::Result<()> {
        sys::join(&Vec::from_iter(self.0.into_iter().map(|(_, file)| file)))
    }

    /// Opens a socket that reads and writes the Ethernet frames of the node's interface with this
    /// index.
    pub(crate) fn packet_socket(&self, interface: i32) -> io::Result<OwnedFd> {
        let [socket] = self.open_in_network([Opening::Socket(libc::AF_PACKET, 0)])?;
        sys::bind_packet_socket(&socket, interface)?;
        Ok(socket)
    }

    /// See [`sys::open_inside`].
    pub(crate) fn open_in_network<const N: usize>(
        &self,
        openings: [Opening; N],
    ) -> io::Result<[OwnedFd; N]> {
        let files = (self.0.iter()).filter(|(kind, _)| [Kind::User, Kind::Network].contains(kind));
        sys::open_inside(
            &Vec::from_iter(files.map(|(_, file)| file.clone())),
            openings,
        )
    }

    /// Starts a command in all the namespaces, as a child of this process. The command sees 0 as
    /// its parent's process id. If the command needs pipes, the caller must create them, because
    /// the returned handle has none.
    ///
    /// # Errors
    ///
    /// If the command cannot be started.
    pub fn spawn(&self, mut command: Command) -> io::Result<Child> {
        let here = std::env::current_dir().unwrap_or_default();
        let directory = here.join(command.get_current_dir().unwrap_or(Path::new("")));
        let files = self.0.iter().map(|(_, file)| file.clone());
        sys::enter(
            &mut command,
            files.collect(),
            mounts::c_string(&directory).ok(),
        );
        let (report, other_end) = UnixStream::pair()?;
        report.set_nonblocking(true)?;
        sys::execute_in_sibling(&mut command, other_end);
        // `Command` knows only the intermediate child, which exits at once, but still reports a
        // failed `exec` of the program. In that case the program's process must be reaped too.
        let started = command.spawn().and_then(|mut forked| forked.wait());
        let mut child = read_number(&report).map(|id| Child::new(Pid::from_raw(id)));
        if let (Err(_), Ok(child)) = (&started, &mut child) {
            child.wait()?;
        }
        started.and(child)
    }
}

/// Returns the identity of a process's namespace of this `kind`, such as `pid:[4026531836]`.
/// `process` is an id or `self`.
pub(crate) fn namespace(process: &str, kind: &str) -> Option<String> {
    let link = fs::read_link(format!("/proc/{process}/ns/{kind}")).ok()?;
    link.into_os_string().into_string().ok()
}

/// Reads one `i32`, such as a process id or an errno, that a forked child has written to the socket
/// in native byte order.
pub(crate) fn read_number(mut socket: &UnixStream) -> io::Result<i32> {
    let mut bytes = [0; 4];
    socket.read_exact(&mut bytes)?;
    Ok(i32::from_ne_bytes(bytes))
}
