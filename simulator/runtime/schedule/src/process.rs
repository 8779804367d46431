//! Reads the ancestry, names and states of processes from `/proc`, and stops and signals process
//! trees.
//!
//! All functions take the kernel's ids of processes and threads, as the simulator sees them. A
//! process can exit at any moment, so most of them return `None`, false or an empty result for a
//! process that is gone. A process *on a node* is one that was started with that node's directory
//! in `QUORATE_RUN_DIR`.

use std::ffi::{OsStr, OsString};
use std::io::Read as _;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;
use std::{fs, io};

use quorate_ipc::process::{Signals, Thread};
use quorate_ipc::server::read_proc_file;
use quorate_preload_protocol::programs::{CLIENT_LIBRARIES, LIBRARY};
use rustix::io::Errno;
use rustix::process::{
    Pid, PidfdFlags, Signal, getpid, kill_process, pidfd_open, set_child_subreaper,
};

/// Parses a whitespace-separated list of ids, as found in `/proc`.
pub(crate) fn ids(text: &str) -> Vec<u32> {
    let words = text.split_whitespace();
    words.filter_map(|id| id.parse().ok()).collect()
}

/// Returns a key that sorts processes younger than the simulator by their start, even if pids have
/// wrapped around.
pub fn start_order(process: u32) -> u32 {
    static OWN: LazyLock<u32> = LazyLock::new(std::process::id);
    process.wrapping_sub(*OWN)
}

/// Returns the kernel's id of the calling thread.
pub fn own_thread() -> Option<u32> {
    fs::read_link("/proc/thread-self")
        .ok()?
        .file_name()?
        .to_str()?
        .parse()
        .ok()
}

/// The children that this process had before its `exec`, such as the reader of `> >(tee log)`.
static INHERITED: OnceLock<Vec<u32>> = OnceLock::new();

/// Hides the present children of this process from [`children`], so that the cleanup after a run
/// does not kill them. Call this at startup, when the only children are those inherited across
/// `exec`.
pub fn disown_children() {
    INHERITED.get_or_init(|| children(std::process::id()));
}

/// Makes this process a subreaper, which inherits its orphaned descendants and so can kill them. It
/// does not become one if `disown_children` has found children from before its `exec`, because
/// their orphans could not be told from its own.
pub fn adopt_orphans() -> io::Result<()> {
    let adopts = INHERITED.get().is_none_or(Vec::is_empty);
    Ok(set_child_subreaper(adopts.then(getpid))?)
}

/// Returns the children of all threads of a process.
pub fn children(process: u32) -> Vec<u32> {
    let threads = threads(process).into_iter();
    let lists = threads.filter_map(|thread| read(process, thread, "children"));
    let is_own = |child: &u32| INHERITED.get().is_none_or(|all| !all.contains(child));
    lists.flat_map(|list| ids(&list)).filter(is_own).collect()
}

/// Returns the given processes and all their descendants, parents first.
pub fn with_descendants(processes: impl IntoIterator<Item = u32>) -> Vec<u32> {
    let mut family: Vec<u32> = processes.into_iter().collect();
    let mut next = 0;
    while let Some(&process) = family.get(next) {
        family.extend(children(process));
        next += 1;
    }
    family
}

/// Stops all descendants of a process with SIGSTOP, parents first, so that no parent sees its child
/// stop.
///
/// An attached debugger would resume a stopped process, so the debugger is stopped too, until
/// [`signal_descendants`] is called.
pub fn freeze(process: u32) {
    // The first entry is the process itself, which is left out.
    let find = || with_descendants([process]).split_off(1);
    for Debugged { traced, debugger } in debugged(&find()) {
        stop_threads(debugger);
        stop_threads(traced);
    }
    freeze_all(find);
}

/// Sends SIGCONT or SIGKILL to all descendants of a process, and resumes their debuggers so that
/// the signal is handled.
pub fn signal_descendants(process: u32, signal: Signal) {
    let family = with_descendants([process]).split_off(1);
    let debuggers = Vec::from_iter(debugged(&family).map(|it| it.debugger));
    send(&family, signal);
    send(&debuggers, Signal::CONT);
}

/// The pids of a traced process and of its debugger.
struct Debugged {
    traced: u32,
    debugger: u32,
}

/// Returns each process in `family` that is traced by a debugger which the simulator has started
/// outside `family`, together with that debugger.
fn debugged(family: &[u32]) -> impl Iterator<Item = Debugged> {
    let traced = family.iter().filter_map(|&traced| {
        Some(Debugged {
            traced,
            debugger: tracer(traced, traced)?,
        })
    });
    traced.filter(|Debugged { debugger, .. }| {
        !family.contains(debugger) && ancestors(*debugger).contains(&std::process::id())
    })
}

/// Sends SIGSTOP until all threads of a process have stopped. In a traced process, each SIGSTOP
/// stops only one thread.
fn stop_threads(process: u32) {
    while states(process).any(|state| matches!(state, 'R' | 'S')) {
        if Pid::from_raw(process as i32).is_none_or(|id| kill_process(id, Signal::STOP).is_err()) {
            return;
        }
        std::thread::yield_now();
    }
}

fn states(process: u32) -> impl Iterator<Item = char> {
    let all = threads(process).into_iter();
    all.filter_map(move |thread| status(process, thread, "State")?.chars().next())
}

/// Returns whether any thread of a process is stopped, frozen or waiting for a device (state T, t
/// or D).
pub fn is_held(process: u32) -> bool {
    states(process).any(|state| matches!(state, 'T' | 't' | 'D'))
}

/// Returns the pid of the process that traces a thread with ptrace.
pub fn tracer(process: u32, thread: u32) -> Option<u32> {
    let tracer = status(process, thread, "TracerPid")?
        .parse()
        .ok()
        .filter(|id| *id != 0)?;
    status(tracer, tracer, "Tgid")?.parse().ok()
}

/// Returns whether a process's debugger is itself stopped, as after [`freeze`].
pub(crate) fn has_frozen_tracer(process: u32) -> bool {
    tracer(process, process).is_some_and(|tracer| states(tracer).next() == Some('T'))
}

/// Returns whether an exited thread has yet to be reaped by its debugger, which must happen before
/// the parent process learns of the exit. The kernel reports a main thread's exit only after all
/// other threads have exited.
pub(crate) fn is_exit_held(process: u32, thread: u32) -> bool {
    tracer(process, thread).is_some_and(|tracer| parent_of(process) != Some(tracer))
        && (thread != process || is_zombie(process))
}

/// Returns whether a debugger has stopped a thread of a process, as at a breakpoint.
pub fn is_at_breakpoint(process: u32) -> bool {
    states(process).any(|state| state == 't') && !has_frozen_tracer(process)
}

/// Sends SIGSTOP to the processes that `find` lists, and repeats until no new process appears.
/// Returns all stopped processes.
pub fn freeze_all(find: impl Fn() -> Vec<u32>) -> Vec<u32> {
    let mut stopped = Vec::new();
    loop {
        let mut new = find();
        new.retain(|process| !stopped.contains(process));
        if new.is_empty() {
            return stopped;
        }
        send(&new, Signal::STOP);
        stopped.extend(new);
    }
}

/// Sends a signal to each of the given processes, ignoring processes that have exited.
pub fn send(processes: &[u32], signal: Signal) {
    for process in processes.iter().filter_map(|&id| Pid::from_raw(id as i32)) {
        let _ = kill_process(process, signal);
    }
}

/// Returns the name (`comm`) of a process, or an empty string if the process is gone.
pub fn name(process: u32) -> String {
    let name = read(process, process, "comm").unwrap_or_default();
    name.trim_end().to_owned()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ExecutableId {
    device: u64,
    inode: u64,
}

/// Identifies the executable of a process. Returns `None` for helpers that run the simulator's own
/// executable, for zombies, and for another user's processes.
pub(crate) fn executable(process: u32) -> Option<ExecutableId> {
    fn file_id(path: &str) -> Option<ExecutableId> {
        fs::metadata(path).ok().map(|meta| ExecutableId {
            device: meta.dev(),
            inode: meta.ino(),
        })
    }
    static OWN: LazyLock<Option<ExecutableId>> = LazyLock::new(|| file_id("/proc/self/exe"));
    file_id(&format!("/proc/{process}/exe")).filter(|file| Some(*file) != *OWN)
}

/// Returns whether a process has `/dev/fuse` open, and so is the daemon of a FUSE file system.
pub(crate) fn serves_fuse(process: u32) -> bool {
    let mut descriptors = fs::read_dir(format!("/proc/{process}/fd"))
        .into_iter()
        .flatten()
        .flatten();
    descriptors
        .any(|entry| fs::read_link(entry.path()).is_ok_and(|file| file == Path::new("/dev/fuse")))
}

/// Returns the id of the cluster node on which a process was started.
pub(crate) fn node_of(process: u32) -> Option<u32> {
    let directory = run_dir_of(process)?;
    directory
        .file_name()?
        .to_str()?
        .strip_prefix("node")?
        .parse()
        .ok()
}

/// Names a process for messages: `node 1: NAME`, or only the name if the process is on no node.
pub(crate) fn title(process: u32) -> String {
    let node = node_of(process).map_or_default(|node| format!("node {node}: "));
    node + &name(process)
}

/// Returns a pidfd, or a substitute, that becomes readable once the process has exited.
///
/// # Errors
///
/// Fails if the process does not exist, or the descriptor cannot be created.
pub fn exit_descriptor(process: i32) -> io::Result<OwnedFd> {
    let process = Pid::from_raw(process).ok_or(io::ErrorKind::InvalidInput)?;
    match pidfd_open(process, PidfdFlags::empty()) {
        // `pidfd_open` is unavailable before Linux 5.3 and in some sandboxes.
        Err(Errno::NOSYS | Errno::PERM) => watch_exit(process.as_raw_nonzero().get() as u32),
        result => Ok(result?),
    }
}

/// Emulates a pidfd with a socket that becomes readable when the process exits. A thread polls
/// `/proc` until the process has exited or the socket is closed.
fn watch_exit(process: u32) -> io::Result<OwnedFd> {
    const INTERVAL: Duration = Duration::from_millis(5);
    // Reading an open `stat` file fails once the process is gone, even if its pid is reused.
    let stat = fs::File::open(format!("/proc/{process}/stat"))?;
    let (ours, mut theirs) = UnixStream::pair()?;
    theirs.set_read_timeout(Some(INTERVAL))?;
    // Nobody writes to the socket, so a read times out until the caller closes its end. That
    // timeout is also the pause between two polls.
    let mut is_open = move || theirs.read(&mut [0]).is_err();
    // Dropping the `Thread` detaches it.
    Thread::start(c"exit", 256 << 10, Signals::Blocked, move || {
        while stat.read_at(&mut [0], 0).is_ok() && !is_zombie(process) && is_open() {}
    })?;
    Ok(ours.into())
}

/// Returns a process followed by its ancestors, nearest first.
pub fn ancestors(process: u32) -> Vec<u32> {
    std::iter::successors(Some(process), |&id| parent_of(id)).collect()
}

/// Returns a process and its ancestors up to, but excluding, the calling process, whose own
/// ancestors can be many.
pub fn ancestors_in_run(process: u32) -> Vec<u32> {
    let own = std::process::id();
    let all = std::iter::successors(Some(process), |&id| parent_of(id).filter(|id| *id != own));
    all.collect()
}

/// Returns the program to which a process belongs, such as the script that has run a command. Walks
/// up through the parents while they run on a node of the cluster whose directory is `cluster` and
/// are not in `except`, and returns the last such process.
pub(crate) fn program_of(process: u32, cluster: &Path, except: &[u32]) -> u32 {
    let is_part = |process: &u32| {
        !except.contains(process)
            && run_dir_of(*process).is_some_and(|directory| directory.starts_with(cluster))
    };
    let family = std::iter::successors(Some(process), |&id| parent_of(id));
    family.take_while(is_part).last().unwrap_or(process)
}

/// Returns whether a process that was started on a node is still alive. The result is false for any
/// process without a readable `QUORATE_RUN_DIR` in its environment.
pub fn is_running(process: u32) -> bool {
    run_dir_of(process).is_some()
}

/// Returns whether all threads of a process have exited, and its parent has not reaped it.
pub fn is_zombie(process: u32) -> bool {
    let field = |name| status(process, process, name).unwrap_or_default();
    field("State").starts_with('Z') && field("Threads") == "1"
}

/// Returns the exit status of a zombie as a shell shows it, without collecting it.
pub fn zombie_status(process: u32) -> Option<i32> {
    if !is_zombie(process) {
        return None;
    }
    // The status is field 52 in proc_pid_stat(5). The first field after the name is field 3.
    let stat = read(process, process, "stat")?;
    let field = stat.rsplit_once(") ")?.1.split_whitespace().nth(52 - 3)?;
    let status = ExitStatus::from_raw(field.parse().ok()?);
    status.code().or(status.signal().map(|signal| 128 + signal))
}

/// Returns whether a signal or a debugger has stopped a process.
pub fn is_stopped(process: u32) -> bool {
    status(process, process, "State").is_some_and(|state| state.starts_with(['T', 't']))
}

/// Returns the ids of all processes of the machine.
pub fn all() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Reads the memory map of a process, whose paths need not be UTF-8.
pub(crate) fn mappings(process: u32) -> std::io::Result<String> {
    fs::read(format!("/proc/{process}/maps")).map(String::from_utf8_lossy_owned)
}

/// Returns whether a process has loaded a library through which programs use corosync.
pub fn has_client_library(process: u32) -> bool {
    let maps = mappings(process).unwrap_or_default();
    CLIENT_LIBRARIES.iter().any(|name| maps.contains(name))
}

/// Returns whether a process was started with the preload library, and has loaded it.
pub fn has_virtual_clock(process: u32) -> bool {
    let preloads = variable(process, "LD_PRELOAD").unwrap_or_default();
    // The memory map of another user's process cannot be read.
    preloads.to_string_lossy().contains(LIBRARY)
        && mappings(process).map_or(true, |maps| maps.contains(LIBRARY))
}

/// Returns `QUORATE_RUN_DIR`, the node's directory, from a process's initial environment.
pub fn run_dir_of(process: u32) -> Option<PathBuf> {
    variable(process, "QUORATE_RUN_DIR").map(PathBuf::from)
}

/// Returns `QUORATE_RUN_DIR` like [`run_dir_of`], but waits for a process that is in execve(2),
/// where `/proc` shows no environment. The wait is limited, because the environment of a busy
/// process may really be empty.
pub fn run_dir_after_exec(process: u32) -> Option<PathBuf> {
    const ATTEMPTS: u32 = 500;
    for _ in 0..ATTEMPTS {
        let is_active = states(process).any(|state| matches!(state, 'R' | 'D'));
        let environment = read_proc_file(format!("/proc/{process}/environ"))?;
        let run_dir = value_in(&environment, "QUORATE_RUN_DIR");
        // An exec can also cut the reading short, in the middle of a variable.
        if environment.ends_with(b"\0") || !is_active {
            return run_dir.map(PathBuf::from);
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    None
}

/// Returns a variable from the environment with which a process was started.
pub fn variable(process: u32, name: &str) -> Option<OsString> {
    value_in(&read_proc_file(format!("/proc/{process}/environ"))?, name)
}

fn value_in(environment: &[u8], name: &str) -> Option<OsString> {
    let mut variables = environment.split(|&byte| byte == 0);
    let value = variables
        .find_map(|variable| variable.strip_prefix(name.as_bytes())?.strip_prefix(b"="))?;
    Some(OsStr::from_bytes(value).into())
}

/// Returns the parent of a process that runs or is a zombie.
pub fn parent_of(process: u32) -> Option<u32> {
    // Take the parent's pid from `stat`, because reading `status` takes several times as long.
    let stat = read(process, process, "stat")?;
    // The state and the parent follow the name in parentheses. The parent 0 means none.
    stat.rsplit_once(") ")?
        .1
        .split(' ')
        .nth(1)?
        .parse()
        .ok()
        .filter(|parent| *parent > 0)
}

/// Returns the value of a field in `/proc/PID/task/TID/status`.
pub(crate) fn status(process: u32, thread: u32, field: &str) -> Option<String> {
    let status = read(process, thread, "status")?;
    let value = status
        .lines()
        .find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
    Some(value.trim().to_owned())
}

/// Returns whether the signal with this number is in one of the signal masks in a thread's `status`
/// in `/proc`. `set` names the mask, such as `SigPnd` for the pending signals.
pub fn has_signal(process: u32, thread: u32, set: &str, signal: u32) -> bool {
    let set = status(process, thread, set).and_then(|set| u64::from_str_radix(&set, 16).ok());
    // The lowest bit of the mask stands for signal 1.
    set.and_then(|set| set.checked_shr(signal.checked_sub(1)?))
        .is_some_and(|set| set & 1 == 1)
}

/// Returns a thread's id in its own PID namespace, which is what `gettid` returns in the thread.
pub(crate) fn own_id(process: u32, thread: u32) -> u32 {
    status(process, thread, "NSpid")
        .and_then(|all| ids(&all).pop())
        .unwrap_or(thread)
}

/// Translates a thread id from a process's own PID namespace to the simulator's namespace.
pub(crate) fn thread_with_own_id(process: u32, id: u32) -> Option<u32> {
    let has_id = |&thread: &u32| own_id(process, thread) == id;
    // Try the same id first, which is right unless the process has a PID namespace of its own.
    let same = Some(id)
        .filter(|&id| read(process, id, "comm").is_some())
        .filter(has_id);
    same.or_else(|| threads(process).into_iter().find(has_id))
}

pub(crate) fn threads(process: u32) -> Vec<u32> {
    /// The link count of `/proc/PID/task` for a single thread: two, plus one for each thread.
    const LINKS_WITH_ONE_THREAD: u64 = 3;
    let directory = format!("/proc/{process}/task");
    if fs::metadata(&directory).is_ok_and(|it| it.nlink() == LINKS_WITH_ONE_THREAD) {
        return vec![process];
    }
    let entries = fs::read_dir(directory).into_iter();
    let names = entries.flatten().flatten().map(|entry| entry.file_name());
    names
        .filter_map(|name| name.to_str()?.parse().ok())
        .collect()
}

/// Reads `/proc/PID/task/TID/<file>`. Invalid UTF-8, which a thread's name may contain, is
/// replaced.
pub(crate) fn read(process: u32, thread: u32, file: &str) -> Option<String> {
    let bytes = read_proc_file(format!("/proc/{process}/task/{thread}/{file}"))?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn ancestors_of_child_include_parent() {
        let own = ancestors(std::process::id());
        assert_eq!(own[0], std::process::id());
        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        assert_eq!(ancestors(child.id())[1..], own);
        child.kill().unwrap();
        child.wait().unwrap();
    }

    #[test]
    fn exit_is_seen_without_pidfd() {
        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        let mut exit = UnixStream::from(watch_exit(child.id()).unwrap());
        exit.set_read_timeout(Some(Duration::from_millis(30)))
            .unwrap();
        assert!(exit.read(&mut [0]).is_err());
        child.kill().unwrap();
        exit.set_read_timeout(None).unwrap();
        assert_eq!(exit.read(&mut [0]).unwrap(), 0);
        child.wait().unwrap();
    }
}
