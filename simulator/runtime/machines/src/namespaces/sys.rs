//! The unsafe code of the namespaces, most of which runs in a child between `clone` and `exec`.
//!
//! The parent may have threads, and one of them may hold a lock, such as the allocator's, at the
//! moment of the fork. So a child must not allocate or lock. It only makes system calls, with
//! arguments that the parent has prepared.

use std::ffi::{CStr, CString};
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::ptr::null;
use std::sync::Arc;

use libc::{c_int, c_ulong};
use nix::errno::Errno;
use nix::sched::{CloneFlags, setns};
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::SigSet;
use nix::unistd::{Pid, chdir, geteuid};
use rustix::fs::{Mode, OFlags};
use rustix::thread::{CapabilitySet, CapabilitySets, configure_capability_in_ambient_set};

/// A system call with which the first process (the init) of new namespaces sets up the node.
#[derive(Debug)]
pub(crate) enum Call {
    Mount {
        source: CString,
        target: CString,
        kind: &'static CStr,
        flags: c_ulong,
        options: &'static CStr,
    },
    /// A bind mount that is skipped if another process has removed the source since the call was
    /// planned.
    BindIfPresent {
        source: CString,
        target: CString,
    },
    /// A call of mkdir(2).
    Directory(CString),
    /// The creation of an empty file as a mount point.
    File(CString),
    Symlink {
        content: CString,
        path: CString,
    },
    ChangeRoot(CString),
    Hostname(CString),
    LoopbackUp,
    /// Enters the namespace with this path.
    Enter(CString),
    NewNetwork,
    DropCapabilities,
    /// A write to a setting in `/proc/sys`, unless the kernel lacks that setting.
    Set {
        path: CString,
        value: &'static str,
    },
}

impl Call {
    /// Makes this system call. It is no error if a file or directory to be created already exists.
    fn make(&self) -> Result<(), Errno> {
        // SAFETY: every pointer is null where the call permits that, or points to a NUL-terminated
        // string that outlives the call. The calls only read these strings.
        let result = unsafe {
            match self {
                Self::Mount {
                    source,
                    target,
                    kind,
                    flags,
                    options,
                } => {
                    let (source, target) = (source.as_ptr(), target.as_ptr());
                    libc::mount(
                        source,
                        target,
                        kind.as_ptr(),
                        *flags,
                        options.as_ptr().cast(),
                    )
                }
                Self::BindIfPresent { source, target } => {
                    let flags = libc::MS_BIND | libc::MS_REC;
                    libc::mount(source.as_ptr(), target.as_ptr(), null(), flags, null())
                }
                Self::Directory(path) => libc::mkdir(path.as_ptr(), 0o755),
                Self::File(path) => libc::mknod(path.as_ptr(), libc::S_IFREG | 0o644, 0),
                Self::Symlink { content, path } => libc::symlink(content.as_ptr(), path.as_ptr()),
                // Each call returns 0 or -1, so `|` gives -1 if either has failed.
                Self::ChangeRoot(path) => libc::chroot(path.as_ptr()) | libc::chdir(c"/".as_ptr()),
                Self::Hostname(name) => libc::sethostname(name.as_ptr(), name.count_bytes()),
                Self::LoopbackUp => loopback_up(),
                Self::Enter(path) => {
                    return setns(open(path, OFlags::RDONLY)?, CloneFlags::empty());
                }
                Self::NewNetwork => libc::unshare(libc::CLONE_NEWNET),
                Self::DropCapabilities => return set_capabilities(CapabilitySet::empty()),
                Self::Set { path, value } => match open(path, OFlags::WRONLY) {
                    Err(Errno::ENOENT) => 0,
                    file => return nix::unistd::write(file?, value.as_bytes()).map(drop),
                },
            }
        };
        match Errno::result(result) {
            Ok(_) | Err(Errno::EEXIST) => Ok(()),
            Err(Errno::ENOENT) if matches!(self, Self::BindIfPresent { .. }) => Ok(()),
            Err(errno) => Err(errno),
        }
    }
}

fn open(path: &CStr, access: OFlags) -> Result<OwnedFd, Errno> {
    rustix::fs::open(path, access, Mode::empty()).map_err(|it| Errno::from_raw(it.raw_os_error()))
}

/// Limits this process and the programs that it executes to these capabilities.
fn set_capabilities(kept: CapabilitySet) -> Result<(), Errno> {
    let sets = CapabilitySets {
        effective: kept,
        permitted: kept,
        inheritable: kept,
    };
    let pass_on = |capability| configure_capability_in_ambient_set(capability, true);
    let result = rustix::thread::set_capabilities(None, sets)
        .and_then(|()| kept.iter().try_for_each(pass_on));
    result.map_err(|it| Errno::from_raw(it.raw_os_error()))
}

/// Brings up the interface `lo`. Returns -1 and sets errno on failure, like a system call.
fn loopback_up() -> c_int {
    // SAFETY: all zeros are a valid `ifreq`, and the ioctl reads exactly one such structure. The
    // socket is not closed here, because the first process later closes all its descriptors.
    unsafe {
        let mut request: libc::ifreq = std::mem::zeroed();
        (request.ifr_name[0], request.ifr_name[1]) = (b'l' as _, b'o' as _);
        request.ifr_ifru.ifru_flags = libc::IFF_UP as _;
        match libc::socket(libc::AF_UNIX, libc::SOCK_DGRAM, 0) {
            -1 => -1,
            socket => libc::ioctl(socket, libc::SIOCSIFFLAGS as _, &raw const request),
        }
    }
}

/// Forks with additional flags of clone(2). Returns the child's id in the parent, and 0 in the
/// child.
///
/// # Safety
///
/// The child may only call async-signal-safe functions.
unsafe fn fork_with(flags: CloneFlags) -> Result<libc::pid_t, Errno> {
    let flags = (flags.bits() | libc::SIGCHLD) as c_ulong;
    // On s390x, clone(2) takes the stack before the flags.
    let (first, second) = if cfg!(target_arch = "s390x") {
        (0, flags)
    } else {
        (flags, 0)
    };
    let none = null::<()>();
    // SAFETY: with a null stack, the child continues on a copy of this stack, as after fork(2). The
    // caller ensures that the child calls only async-signal-safe functions.
    let id = unsafe { libc::syscall(libc::SYS_clone, first, second, none, none, none) };
    Errno::result(id as libc::pid_t)
}

/// Starts the first process of new namespaces.
///
/// The process waits for a byte on `control`, and then makes the `calls`. It answers with two
/// `u32`: the index of the call that has failed and its errno, or zeros. From then on it echoes
/// each byte, which shows that it is alive. When the other end of `control` is shut down or closed,
/// it ends all processes of its PID namespace, if that is new.
pub(crate) fn start_first_process(
    flags: CloneFlags,
    calls: &[Call],
    control: &UnixStream,
) -> Result<Pid, Errno> {
    // SAFETY: the child runs `first_process`, which only makes system calls and never returns.
    match unsafe { fork_with(flags) }? {
        0 => first_process(calls, control.as_raw_fd()),
        id => Ok(Pid::from_raw(id)),
    }
}

/// Runs as the first process of new namespaces. `start_first_process` describes the protocol.
fn first_process(calls: &[Call], control: RawFd) -> ! {
    let _ = SigSet::all().thread_block();
    let mut byte = 0_u8;
    // SAFETY: each buffer is a local variable of the given length. This function never returns, so
    // no code that owns one of the closed descriptors runs again.
    unsafe {
        // With SIGCHLD ignored, the kernel reaps the orphans that this process inherits.
        libc::signal(libc::SIGCHLD, libc::SIG_IGN);
        libc::prctl(libc::PR_SET_NAME, c"quorate-init".as_ptr());
        // Move `control` to descriptor 0, and close all others. A copy of the owner's end of a
        // control socket would hide the owner's death.
        libc::dup2(control, 0);
        close_from(1);
        if libc::read(0, (&raw mut byte).cast(), 1) == 1 {
            libc::umask(0);
            let answer = make_calls(calls);
            // Close the socket that `loopback_up` has left open.
            close_from(1);
            libc::write(0, answer.as_ptr().cast(), size_of_val(&answer));
            // Echo each byte, until the owner closes the socket or dies.
            while libc::read(0, (&raw mut byte).cast(), 1) == 1 {
                libc::write(0, (&raw const byte).cast(), 1);
            }
        }
        // For the first process, -1 means all other processes of its PID namespace. No process can
        // fork during such a call. Stop them all first, so that no process sees another one die.
        if libc::getpid() == 1 {
            libc::kill(-1, libc::SIGSTOP);
            libc::kill(-1, libc::SIGKILL);
        }
        libc::_exit(0)
    }
}

/// Makes the calls in order until one fails. Returns that call's index and errno, or else zeros.
fn make_calls(calls: &[Call]) -> [u32; 2] {
    for (index, call) in (0..).zip(calls) {
        if let Err(errno) = call.make() {
            return [index, errno as u32];
        }
    }
    [0, 0]
}

/// Closes all descriptors with the number `first` or higher.
///
/// # Safety
///
/// The code that owns these descriptors must never use or close them again.
unsafe fn close_from(first: c_int) {
    // SAFETY: the caller guarantees that nothing uses the closed descriptors again. All zeros are a
    // valid `rlimit`, and getrlimit(2) writes only to that local variable.
    unsafe {
        // close_range(2) requires Linux 5.9. On older kernels, close each possible descriptor.
        if libc::syscall(libc::SYS_close_range, first, c_int::MAX, 0) != 0 {
            let mut limit: libc::rlimit = std::mem::zeroed();
            libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit);
            for descriptor in first..c_int::try_from(limit.rlim_cur).unwrap_or(c_int::MAX) {
                libc::close(descriptor);
            }
        }
    }
}

/// Moves this process into the `namespaces`. A user who is not root there keeps the right to add
/// addresses, to announce them, and to enter the network of another node.
pub(crate) fn join(namespaces: &[Arc<File>]) -> Result<(), Errno> {
    for namespace in namespaces {
        setns(namespace, CloneFlags::empty())?;
    }
    if geteuid().is_root() {
        return Ok(());
    }
    set_capabilities(CapabilitySet::NET_ADMIN | CapabilitySet::NET_RAW | CapabilitySet::SYS_ADMIN)
}

pub(crate) fn make_before_exec(command: &mut Command, calls: Vec<Call>) {
    // SAFETY: the closure only makes system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(move || Ok(calls.iter().try_for_each(Call::make)?)) };
}

/// Makes a command's process enter the `namespaces` before `exec`, and then change to `directory`
/// if it can.
pub(crate) fn enter(command: &mut Command, namespaces: Vec<Arc<File>>, directory: Option<CString>) {
    let enter = move || {
        join(&namespaces)?;
        if let Some(directory) = &directory {
            // Ignore an error, because a process can have a working directory that it may not
            // enter.
            let _ = chdir(directory.as_c_str());
        }
        Ok(())
    };
    // SAFETY: the closure only makes system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(enter) };
}

/// Arranges for a command to run inside a PID namespace that its process has joined. Only new
/// processes enter a PID namespace, so the process forks a sibling (`CLONE_PARENT`) that executes
/// the program. It then writes the sibling's pid to `report`, and exits.
pub(crate) fn execute_in_sibling(command: &mut Command, report: UnixStream) {
    let fork = move || -> io::Result<()> {
        // SAFETY: the sibling only runs the code between fork and exec that this process would have
        // run. The write reads exactly the bytes of the local variable `sibling`.
        unsafe {
            let sibling = fork_with(CloneFlags::CLONE_PARENT)?;
            if sibling != 0 {
                let id = (&raw const sibling).cast();
                libc::write(report.as_raw_fd(), id, size_of_val(&sibling));
                libc::_exit(0);
            }
        }
        Ok(())
    };
    // SAFETY: the closure only makes system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(fork) };
}

/// Detaches a command's process from this process's terminal and signal mask. The process also can
/// neither take real-time priority nor lock its memory, which would exhaust the limit of an
/// ordinary user.
pub(crate) fn as_daemon(command: &mut Command) {
    let detach = || {
        SigSet::empty().thread_set_mask()?;
        nix::unistd::setsid()?;
        setrlimit(Resource::RLIMIT_MEMLOCK, 0, 0)?;
        Ok(setrlimit(Resource::RLIMIT_RTPRIO, 0, 0)?)
    };
    // SAFETY: the closure only makes system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(detach) };
}

/// Something that belongs to the network namespace in which it is opened.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Opening {
    /// A raw socket of this domain and protocol.
    Socket(c_int, c_int),
    Directory(&'static CStr),
}

/// Opens sockets and directories in other namespaces. Only a failure of the first is an error. For
/// any other that the kernel lacks, such as a socket of IPv6, the result has `/dev/null`.
///
/// A process with threads cannot enter a user namespace. So a short-lived child enters the
/// namespaces. The child shares this process's table of descriptors, where the new ones remain.
pub(crate) fn open_inside<const N: usize>(
    namespaces: &[Arc<File>],
    openings: [Opening; N],
) -> io::Result<[OwnedFd; N]> {
    // Reserve the descriptor numbers, which the child replaces.
    let reserved = openings.map(|_| File::open("/dev/null").map(OwnedFd::from));
    let reserved = reserved.into_iter().collect::<io::Result<Vec<_>>>()?;
    // SAFETY: the child only makes system calls, and then exits.
    let forked = unsafe { fork_with(CloneFlags::CLONE_FILES) }?;
    if forked == 0 {
        let result = join(namespaces).and_then(|()| {
            let mut results = openings
                .iter()
                .zip(&reserved)
                .map(|(it, place)| open_at_number(*it, place));
            let first = results.next();
            results.for_each(drop);
            first.unwrap_or(Ok(()))
        });
        // SAFETY: `_exit` ends only the child, and skips the destructors that would close shared
        // descriptors.
        unsafe { libc::_exit(result.err().map_or(0, |errno| errno as c_int)) };
    }
    // The exit status of the child is 0, or the errno of the call that has failed.
    match wait(Pid::from_raw(forked), true)?.unwrap_or_default() {
        0 => Ok(reserved
            .try_into()
            .expect("each opening has its descriptor")),
        status => Err(io::Error::other(format!(
            "a raw socket: {}",
            Errno::from_raw(libc::WEXITSTATUS(status))
        ))),
    }
}

fn open_at_number(opening: Opening, reserved: &OwnedFd) -> Result<(), Errno> {
    // SAFETY: the path is a NUL-terminated string, and `fd` was just opened and has no other owner.
    unsafe {
        let fd = Errno::result(match opening {
            Opening::Socket(domain, protocol) => {
                libc::socket(domain, libc::SOCK_RAW | libc::SOCK_CLOEXEC, protocol)
            }
            Opening::Directory(path) => libc::open(path.as_ptr(), libc::O_PATH | libc::O_CLOEXEC),
        })?;
        let _opened = OwnedFd::from_raw_fd(fd);
        Errno::result(libc::dup3(fd, reserved.as_raw_fd(), libc::O_CLOEXEC)).map(drop)
    }
}

/// Lets a packet socket read and write the frames of an interface. Each frame on the socket is
/// preceded by a `struct virtio_net_hdr`.
pub(crate) fn bind_packet_socket(socket: &OwnedFd, interface: c_int) -> Result<(), Errno> {
    const PACKET_VNET_HDR: c_int = 15;
    const RECEIVE_BUFFER: c_int = 4 << 20;
    let fd = socket.as_raw_fd();
    let options: [(c_int, c_int, c_int); 2] = [
        (libc::SOL_PACKET, PACKET_VNET_HDR, 1),
        (libc::SOL_SOCKET, libc::SO_RCVBUF, RECEIVE_BUFFER),
    ];
    // SAFETY: all zeros are a valid `sockaddr_ll`, and each pointer refers to a local variable of
    // the given size.
    unsafe {
        for (level, name, value) in options {
            let length = size_of::<c_int>() as libc::socklen_t;
            let result = libc::setsockopt(fd, level, name, (&raw const value).cast(), length);
            Errno::result(result)?;
        }
        let mut address: libc::sockaddr_ll = std::mem::zeroed();
        address.sll_family = libc::AF_PACKET as u16;
        address.sll_protocol = (libc::ETH_P_ALL as u16).to_be();
        address.sll_ifindex = interface;
        let length = size_of_val(&address) as libc::socklen_t;
        Errno::result(libc::bind(fd, (&raw const address).cast(), length)).map(drop)
    }
}

/// Reaps a child and returns its wait status. If `blocks` is false and the child still runs,
/// returns `None`.
pub(crate) fn wait(child: Pid, blocks: bool) -> Result<Option<c_int>, Errno> {
    let mut status = 0;
    let flags = if blocks { 0 } else { libc::WNOHANG };
    loop {
        // SAFETY: the pointer refers to the local variable `status`, to which the call may write.
        let reaped = unsafe { libc::waitpid(child.as_raw(), &raw mut status, flags) };
        match Errno::result(reaped) {
            Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno),
            Ok(0) => return Ok(None),
            Ok(_) => return Ok(Some(status)),
        }
    }
}
