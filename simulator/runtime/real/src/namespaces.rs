//! The namespaces of a node, and the processes in them.
//!
//! **Context.** A node's processes must all stop at one instant, and none may outlive a command that is killed.
//!
//! **Decision.** The first process of the PID namespace is a fork of the owner that holds one end of a socket. When the
//! other end is closed, it stops and then kills all processes. The kernel removes mounts and interfaces with the last one.
//!
//! **Consequence.** No helper program is required. Programs are children of the owner, not of the first process.

use std::ffi::CString;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::unistd::{Pid, getegid, geteuid};
use parking_lot::Mutex;

use crate::child::Child;
use crate::error::{Error, Stage};
use crate::mounts::{self, Mount, NEW_ROOT};
use crate::nsenter::{Kind, OpenNamespaces, pid_namespace, read_number};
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

/// One namespace of each [`Kind`]. Dropping them stops all their processes at one instant, and waits for their end.
#[derive(Debug)]
pub struct Namespaces {
    first: Child,
    control: UnixStream,
    pub(crate) opened: OpenNamespaces,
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
            calls.push(Call::Hostname(mounts::c_string(name.as_ref())?));
        }
        let kinds = Kind::ALL.iter();
        let kinds = kinds.filter(|(kind, ..)| !setup.privileged || *kind != Kind::User);
        let flags = kinds.map(|(.., flag)| *flag).collect();
        let lost = |error| Error::new("the first process of the namespaces", error);
        let (control, other_end) = UnixStream::pair().map_err(lost)?;
        let first = sys::start_first_process(flags, &calls, &other_end)
            .map_err(|errno| Error::refused(Stage::Create, "create namespaces", errno))?;
        drop(other_end);
        let mut namespaces = Self {
            first: Child::new(first),
            control,
            opened: OpenNamespaces::default(),
            children: Mutex::default(),
        };
        if !setup.privileged {
            map_ids(first).map_err(|error| {
                let errno = Errno::from_raw(error.raw_os_error().unwrap_or_default());
                Error::refused(Stage::Privileges, "map the user in a namespace", errno)
            })?;
        }
        namespaces.control.write_all(&[0]).map_err(lost)?;
        let call = read_number(&namespaces.control).map_err(lost)?;
        match read_number(&namespaces.control).map_err(lost)? {
            0 => {}
            errno => return Err(failure(&calls, call as usize, Errno::from_raw(errno))),
        }
        namespaces.opened = OpenNamespaces::of(namespaces.first.id(), flags)?;
        Ok(namespaces)
    }

    /// The id of the first process.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.first.id()
    }

    /// The text by which another process [opens](OpenNamespaces::open) them.
    #[must_use]
    pub fn address(&self) -> String {
        let id = self.id().to_string();
        format!("{id} {}", pid_namespace(&id).unwrap_or_default())
    }

    /// As [`OpenNamespaces::enter`].
    pub fn enter(&self, command: &mut Command, kinds: &[Kind]) {
        self.opened.enter(command, kinds);
    }

    /// As [`OpenNamespaces::spawn`].
    ///
    /// # Errors
    ///
    /// If the command cannot be started.
    pub fn spawn(&self, command: Command) -> io::Result<Child> {
        let child = self.opened.spawn(command)?;
        let mut children = self.children.lock();
        children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
        children.push(child.clone());
        Ok(child)
    }

    /// Whether one of their processes has called reboot(2), which ends them all.
    #[must_use]
    pub fn have_ended(&self) -> bool {
        // The first process answers unless SIGKILL is pending.
        let mut control = &self.control;
        let asked = control.write_all(&[0]);
        asked.and_then(|()| control.read_exact(&mut [0])).is_err()
    }

    /// Ends them as dropping does. Returns whether reboot(2) had asked for a restart.
    #[must_use]
    pub fn end(self) -> bool {
        let mut first = self.first.clone();
        drop(self);
        let status = first.try_wait().ok().flatten();
        status.is_some_and(|status| status.signal() == Some(libc::SIGHUP))
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        let _ = self.control.shutdown(Shutdown::Write);
        // It closes its end after it has killed the others.
        let _ = self.control.set_read_timeout(Some(END_TIMEOUT));
        let _ = self.control.read_to_end(&mut Vec::new());
        let children = self.children.get_mut();
        let start = Instant::now();
        children.push(self.first.clone());
        while !children.is_empty() && start.elapsed() < END_TIMEOUT {
            std::thread::sleep(Duration::from_micros(200) + start.elapsed() / 8);
            children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
        }
    }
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
