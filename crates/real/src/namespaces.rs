//! The namespaces of a node, and the processes in them.
//!
//! **Context.** A node's processes must all stop at one instant, and none may outlive a command that is killed.
//!
//! **Decision.** The first process of the PID namespace is a fork of the owner that holds one end of a socket. When the
//! other end is closed, it stops and then kills all processes. The kernel removes mounts and interfaces with the last one.
//!
//! **Consequence.** No helper program is required. Programs are children of the owner, not of the first process.

use std::ffi::CString;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sched::CloneFlags;
use nix::unistd::{Pid, getegid, geteuid};
use parking_lot::Mutex;

use crate::child::Child;
use crate::error::{Error, Stage};
use crate::mounts::{self, Mount, NEW_ROOT};
use crate::sys::{self, Call};

/// How long the end of the processes is awaited. It takes longer only if one hangs in the kernel, or is a child that
/// its parent outside has not reaped.
const END_TIMEOUT: Duration = Duration::from_secs(2);

/// What new namespaces contain. The network has only the loopback interface.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// Creates no user namespace: processes keep the privileges of the caller, who must be root.
    pub privileged: bool,
    /// The host name; by default the machine's.
    pub hostname: Option<String>,
    /// The mounts. `/proc` is always the node's own.
    pub mounts: Vec<Mount>,
}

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
    const ALL: [(Self, &'static str, CloneFlags); 6] = [
        (Self::User, "user", CloneFlags::CLONE_NEWUSER),
        (Self::Ipc, "ipc", CloneFlags::CLONE_NEWIPC),
        (Self::Uts, "uts", CloneFlags::CLONE_NEWUTS),
        (Self::Network, "net", CloneFlags::CLONE_NEWNET),
        (Self::Mount, "mnt", CloneFlags::CLONE_NEWNS),
        (Self::Pid, "pid", CloneFlags::CLONE_NEWPID),
    ];
}

/// One namespace of each [`Kind`]. Dropping them stops all their processes at one instant, and waits for their end.
#[derive(Debug)]
pub struct Namespaces {
    first: Child,
    lifeline: UnixStream,
    files: Vec<(Kind, Arc<File>)>,
    /// The first process ends only after these are reaped.
    children: Mutex<Vec<Child>>,
}

impl Namespaces {
    /// Creates the namespaces. The caller's user is root in them.
    ///
    /// # Errors
    ///
    /// If the kernel refuses them or one of the mounts.
    pub fn new(setup: &Setup) -> Result<Self, Error> {
        let mut calls = mounts::plan(&setup.mounts)?;
        calls.push(Call::LoopbackUp);
        if let Some(name) = &setup.hostname {
            calls.push(Call::Hostname(mounts::text(name.as_ref())?));
        }
        let kinds = Kind::ALL.iter();
        let kinds = kinds.filter(|(kind, ..)| !setup.privileged || *kind != Kind::User);
        let flags = kinds.clone().map(|(.., flag)| *flag).collect();
        let lost = |error| Error::new("the first process of the namespaces", error);
        let (lifeline, other_end) = UnixStream::pair().map_err(lost)?;
        let first = sys::start_first_process(flags, &calls, &other_end)
            .map_err(|errno| Error::refused(Stage::Create, "create namespaces", errno))?;
        drop(other_end);
        let mut namespaces = Self {
            first: Child::new(first),
            lifeline,
            files: Vec::new(),
            children: Mutex::default(),
        };
        if !setup.privileged {
            map_ids(first).map_err(|error| {
                let errno = Errno::from_raw(error.raw_os_error().unwrap_or_default());
                Error::refused(Stage::Privileges, "map the user in a namespace", errno)
            })?;
        }
        namespaces.lifeline.write_all(&[0]).map_err(lost)?;
        let call = read_number(&namespaces.lifeline).map_err(lost)?;
        match read_number(&namespaces.lifeline).map_err(lost)? {
            0 => {}
            errno => return Err(failure(&calls, call as usize, Errno::from_raw(errno))),
        }
        for (kind, name, _) in kinds {
            let path = format!("/proc/{first}/ns/{name}");
            let file = File::open(&path).map_err(Error::at(path.as_ref()))?;
            namespaces.files.push((*kind, Arc::new(file)));
        }
        Ok(namespaces)
    }

    /// The first process. If a program calls reboot(2), it ends by SIGHUP for a restart, and otherwise by SIGINT.
    #[must_use]
    pub fn first_process(&self) -> Child {
        self.first.clone()
    }

    /// Makes a command enter these of the namespaces. A mount namespace sets its working directory to `/`.
    pub fn enter(&self, command: &mut Command, kinds: &[Kind]) {
        let files = self.files.iter();
        let files = files.filter(|(kind, _)| *kind == Kind::User || kinds.contains(kind));
        sys::enter(command, files.map(|(_, file)| file.clone()).collect(), None);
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
        let files = self.files.iter().map(|(_, file)| file.clone());
        sys::enter(&mut command, files.collect(), mounts::text(&directory).ok());
        let (report, other_end) = UnixStream::pair()?;
        sys::execute_in_sibling(&mut command, other_end);
        let started = command.spawn().and_then(|mut forked| forked.wait());
        report.set_nonblocking(true)?;
        let child = read_number(&report).map(|id| Child::new(Pid::from_raw(id)));
        let mut children = self.children.lock();
        children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
        children.extend(child.as_ref().ok().cloned());
        started.and(child)
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        let _ = self.lifeline.shutdown(Shutdown::Write);
        // It closes its end after it has killed the others.
        let _ = self.lifeline.set_read_timeout(Some(END_TIMEOUT));
        let _ = self.lifeline.read_to_end(&mut Vec::new());
        let (children, start) = (self.children.get_mut(), Instant::now());
        children.push(self.first.clone());
        while !children.is_empty() && start.elapsed() < END_TIMEOUT {
            std::thread::sleep(Duration::from_micros(200) + start.elapsed() / 8);
            children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
        }
    }
}

fn read_number(mut socket: &UnixStream) -> io::Result<i32> {
    let mut bytes = [0; 4];
    socket.read_exact(&mut bytes)?;
    Ok(i32::from_ne_bytes(bytes))
}

/// Makes the caller root in the user namespace of a process. Root keeps all other ids, and so its access to their files.
fn map_ids(process: Pid) -> io::Result<()> {
    let write = |file: &str, text: &str| fs::write(format!("/proc/{process}/{file}"), text);
    let keep_all = |file: &str| {
        let own = fs::read_to_string(format!("/proc/self/{file}"))?;
        let ranges = own.lines().filter_map(|line| {
            let mut fields = line.split_whitespace();
            let (first, count) = (fields.next()?, fields.nth(1)?);
            Some(format!("{first} {first} {count}\n"))
        });
        write(file, &ranges.collect::<String>())
    };
    let is_root = geteuid().is_root();
    if !is_root || keep_all("gid_map").is_err() {
        write("setgroups", "deny")?;
        write("gid_map", &format!("0 {} 1", getegid()))?;
    }
    if !is_root || keep_all("uid_map").is_err() {
        write("uid_map", &format!("0 {} 1", geteuid()))?;
    }
    Ok(())
}

/// The error of a call of the first process.
fn failure(calls: &[Call], at: usize, errno: Errno) -> Error {
    let shown = |path: &CString| {
        let path = path.to_string_lossy();
        path.strip_prefix(NEW_ROOT).unwrap_or(&path).to_owned()
    };
    let (stage, action) = match &calls[at] {
        _ if at == 0 => (Stage::Privileges, "mount in a namespace".into()),
        Call::Mount { kind, .. } if *kind == c"proc" => (Stage::Proc, "mount /proc".into()),
        Call::Mount { target, .. } | Call::BindIfPresent { target, .. } => {
            (Stage::Other, format!("mount {}", shown(target)))
        }
        Call::Directory(path) | Call::File(path) | Call::Symlink { path, .. } => {
            (Stage::Other, format!("create {}", shown(path)))
        }
        Call::ChangeRoot(_) => (Stage::Privileges, "change the root directory".into()),
        Call::Hostname(name) => (Stage::Other, format!("set the host name {name:?}")),
        Call::LoopbackUp => (Stage::Privileges, "set the interface lo up".into()),
    };
    Error::refused(stage, action, errno)
}
