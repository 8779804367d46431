//! Creates the namespaces of a node, and ends all processes in them.
//!
//! At a power cut, all processes of a node must stop at one instant, so that none of them can react
//! to the death of another. And no process may outlive the command that owns the cluster, even if
//! that command is killed.
//!
//! The *first process* of the node's PID namespace, its init, ensures both. It is a fork of the
//! owner, so no helper program is required, and it holds one end of a control socket. When the
//! owner closes the other end, or dies, the first process stops all processes and then kills them.
//! The kernel removes the node's mounts and interfaces along with the last process.
//!
//! The node's programs are children of the owner, not of the first process, so the owner gets their
//! exit statuses.

mod accounts;
pub(crate) mod child;
pub(crate) mod disk;
#[allow(unsafe_code, reason = "fork and exec")]
pub(crate) mod gated_spawn;
pub(crate) mod mounts;
pub(crate) mod nsenter;
#[allow(
    unsafe_code,
    reason = "namespaces require system calls that nix does not wrap safely"
)]
pub(crate) mod sys;

use std::ffi::CString;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sched::CloneFlags;
use nix::unistd::{Pid, getegid, geteuid};
use parking_lot::Mutex;
use procfs::process::{Stat, all_processes_with_root};

use crate::error::{Error, Stage};
use child::Child;
use mounts::{Mount, NEW_ROOT};
use nsenter::{Kind, OpenNamespaces, namespace, read_number};
use sys::Call;

/// How long to wait for the killed processes of a node to end. They take longer only if a process
/// hangs in the kernel.
const END_TIMEOUT: Duration = Duration::from_secs(2);

/// The settings for the new [`Namespaces`] of a node. Their network starts with only the loopback
/// interface.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// Whether to do without a user namespace. The node's processes then keep the privileges of the
    /// caller, who must be root.
    pub privileged: bool,
    /// The node's host name, or `None` to keep the name of the host.
    pub hostname: Option<String>,
    /// The parts of the node's file system that differ from the host's. The node always gets its
    /// own `/proc` in addition.
    pub mounts: Vec<Mount>,
}

/// The namespaces of one boot of a node, with one namespace of each [`Kind`]. Dropping the value
/// stops all their processes at one instant, and waits for the processes to end.
#[derive(Debug)]
pub struct Namespaces {
    first: Child,
    /// The socket to the first process. Closing the socket makes that process kill all the others.
    control: UnixStream,
    pub(crate) opened: OpenNamespaces,
    /// The processes that were started in the namespaces and may still run. They must be reaped,
    /// because the first process cannot end before that.
    children: Mutex<Vec<Child>>,
    /// Whether the first process may be reaped later if only a zombie keeps it from ending. That
    /// requires a `/proc` of the node's own.
    may_end_later: bool,
}

impl Namespaces {
    /// Creates namespaces, in which the caller's user is root, and builds their file system.
    ///
    /// # Errors
    ///
    /// If the kernel refuses the namespaces or one of the mounts.
    pub fn new(setup: &Setup) -> Result<Self, Error> {
        // Plan all system calls of the setup here, because the first process must not allocate
        // memory.
        let mut calls = mounts::plan(&setup.mounts)?;
        calls.push(Call::LoopbackUp);
        if let Some(name) = &setup.hostname {
            calls.push(Call::Hostname(mounts::c_string(name.as_ref())?));
        }
        let kinds = Kind::ALL.iter();
        let kinds = kinds.filter(|(kind, ..)| !setup.privileged || *kind != Kind::User);
        let flags = kinds.map(|(.., flag)| *flag).collect();
        let mut namespaces = Self::start(flags, flags, &calls, map_ids)?;
        namespaces.may_end_later = true;
        Ok(namespaces)
    }

    /// Starts a first process in the new namespaces `flags`, where it makes the `calls`. Other
    /// processes will enter its namespaces `kinds`.
    pub(crate) fn start(
        flags: CloneFlags,
        kinds: CloneFlags,
        calls: &[Call],
        map_ids: impl FnOnce(Pid) -> io::Result<()>,
    ) -> Result<Self, Error> {
        let lost = |error| Error::new("the first process of the namespaces", error);
        let (control, other_end) = UnixStream::pair().map_err(lost)?;
        let first = sys::start_first_process(flags, calls, &other_end)
            .map_err(|errno| Error::refused(Stage::Create, "create namespaces", errno))?;
        drop(other_end);
        let mut namespaces = Self {
            first: Child::new(first),
            control,
            opened: OpenNamespaces::default(),
            children: Mutex::default(),
            may_end_later: false,
        };
        if flags.contains(CloneFlags::CLONE_NEWUSER) {
            map_ids(first).map_err(Error::of_id_map)?;
        }
        // The first process has waited for its user id. Let it make the calls, and read which call
        // has failed and with which errno, where 0 means that all have succeeded.
        namespaces.control.write_all(&[0]).map_err(lost)?;
        let call = read_number(&namespaces.control).map_err(lost)?;
        match read_number(&namespaces.control).map_err(lost)? {
            0 => {}
            errno => return Err(failure(calls, call as usize, Errno::from_raw(errno))),
        }
        namespaces.opened = OpenNamespaces::of(namespaces.first.id(), kinds)?;
        Ok(namespaces)
    }

    /// Returns the host's process id of the first process.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.first.id()
    }

    /// Returns the text with which another process can [open](OpenNamespaces::open) these
    /// namespaces, such as `4711 pid:[4026532301]`. The text has the id of their first process and
    /// the identity of their PID namespace.
    #[must_use]
    pub fn address(&self) -> String {
        let id = self.id().to_string();
        format!("{id} {}", namespace(&id, "pid").unwrap_or_default())
    }

    /// Returns the text with which another process can [join](crate::join_network) the network,
    /// such as `4711 net:[4026532304]`.
    #[must_use]
    pub fn network_address(&self) -> String {
        let id = self.id().to_string();
        format!("{id} {}", namespace(&id, "net").unwrap_or_default())
    }

    /// Makes a command enter the namespaces of the given `kinds`, as [`OpenNamespaces::enter`]
    /// does.
    pub fn enter(&self, command: &mut Command, kinds: &[Kind]) {
        self.opened.enter(command, kinds);
    }

    /// Starts a command in the namespaces, as [`OpenNamespaces::spawn`] does, and remembers the
    /// process in order to reap it at the end.
    ///
    /// # Errors
    ///
    /// If the command cannot be started.
    pub fn spawn(&self, command: Command) -> io::Result<Child> {
        let child = self.opened.spawn(command)?;
        let mut children = self.children.lock();
        // Reap and forget the processes that have ended, so that the list stays short.
        children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
        children.push(child.clone());
        Ok(child)
    }

    /// Returns whether a process in the namespaces has called reboot(2), which ends all their
    /// processes.
    #[must_use]
    pub fn have_ended(&self) -> bool {
        // The first process echoes the byte, unless reboot(2) has sent it SIGKILL.
        let mut control = &self.control;
        let asked = control.write_all(&[0]);
        asked.and_then(|()| control.read_exact(&mut [0])).is_err()
    }

    /// Kills all processes of the node, as dropping this value does. Returns true if the node had
    /// already ended because one of them asked reboot(2) for a restart.
    #[must_use]
    pub fn end(mut self) -> bool {
        self.may_end_later = false;
        let mut first = self.first.clone();
        drop(self);
        let status = first.try_wait().ok().flatten();
        // The kernel reports a restart as if SIGHUP had killed the first process.
        status.is_some_and(|status| status.signal() == Some(libc::SIGHUP))
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        // This path disappears when the first process begins to exit.
        let path = format!("/proc/{}/root/proc", self.id());
        let processes = File::open(path).ok().filter(|_| self.may_end_later);
        let _ = self.control.shutdown(Shutdown::Write);
        // The first process closes its end of the socket after it has killed the other processes.
        let _ = self.control.set_read_timeout(Some(END_TIMEOUT));
        let _ = self.control.read_to_end(&mut Vec::new());
        let children = self.children.get_mut();
        let start = Instant::now();
        children.push(self.first.clone());
        while !children.is_empty() && start.elapsed() < END_TIMEOUT {
            std::thread::sleep(Duration::from_micros(200) + start.elapsed() / 8);
            children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
            if children.len() == 1 && processes.as_ref().is_some_and(awaits_outside_parent) {
                let mut first = self.first.clone();
                let _ = std::thread::Builder::new().spawn(move || first.wait());
                return;
            }
        }
    }
}

/// Returns whether all that keeps the first process from ending is the zombie of a parent outside
/// the node. That parent may be a test that waits for the power cut, or an init that never reaps.
fn awaits_outside_parent(processes: &File) -> bool {
    let root = format!("/proc/self/fd/{}", processes.as_raw_fd());
    let all = all_processes_with_root(root).into_iter().flatten();
    let states = all.filter_map(|process| process.ok()?.stat().ok());
    let others = Vec::from_iter(states.filter(|it| it.pid != 1));
    let is_unreaped = |it: &Stat| it.state == 'Z' && it.num_threads == 1 && it.ppid == 0;
    !others.is_empty() && others.iter().all(is_unreaped)
}

/// Maps the caller's user and group to root in the user namespace of a process. If the caller is
/// root, maps all ids to themselves where possible, so that root keeps its access to other users'
/// files.
fn map_ids(process: Pid) -> io::Result<()> {
    let write = |file: &str, text: &str| fs::write(format!("/proc/{process}/{file}"), text);
    // A line of an id map has the first id inside, the first id outside, and a count. `keep_all`
    // maps each range that this process has to itself.
    let keep_all = |file: &str| {
        let own = fs::read_to_string(format!("/proc/self/{file}"))?;
        let ranges = own.lines().filter_map(|line| {
            let mut fields = line.split_whitespace();
            let (first, count) = (fields.next()?, fields.nth(1)?);
            Some(format!("{first} {first} {count}\n"))
        });
        write(file, &ranges.collect::<String>())
    };
    // For root, the conditions below write these complete maps. If that fails, or for another user,
    // only the caller's own id is mapped. The kernel permits that for a group only once
    // setgroups(2) is denied.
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

/// Returns the error for a setup in which `calls[at]` has failed with `errno`.
fn failure(calls: &[Call], at: usize, errno: Errno) -> Error {
    let shown = |path: &CString| {
        let path = path.to_string_lossy();
        path.trim_prefix(NEW_ROOT).to_owned()
    };
    let (stage, action) = match &calls[at] {
        Call::NewNetwork if at == 0 => (Stage::AsRoot, "create a network namespace".into()),
        Call::NewNetwork => (Stage::Create, "create a network namespace".into()),
        Call::Enter(_) | Call::DropCapabilities | Call::Set { .. } => {
            (Stage::Privileges, "use a user namespace".into())
        }
        // The first call is the first to need privileges, so a security policy shows here.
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
