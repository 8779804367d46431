//! What a library needs from the program that it runs in: fork tracking, random bytes and threads.
//!
//! A forked child inherits its parent's connections. A worker must not shut down a connection that
//! its parent still uses, but the child of `daemon(3)`, whose parent has exited, must. The library
//! therefore has to know whether it runs in a child, and whether the ancestors are still alive.
//!
//! Fork handlers keep track of both. Each process has a *generation*, which is 1 more than its
//! parent's, and a table of its ancestors' process ids:
//!
//! ```text
//! process 500, generation 1    connects, and forks
//! process 501, generation 2    forks; knows [500]
//! process 502, generation 3    knows [500, 501], and owns the connection once both have ended
//! ```

use crate::error::Error;
use crate::sys::thread;
pub use crate::sys::thread::Signals;
#[doc(hidden)]
pub use crate::sys::thread::Thread;
#[doc(hidden)]
pub use crate::sys::unseen::output_unseen;
use crate::sys::{self, close_on_fork};
use once_cell::race::OnceBool;
use std::ffi::OsString;
use std::hash::{DefaultHasher, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::SystemTime;

/// This process's generation. The process that has registered the fork handlers has 1.
static GENERATION: AtomicU32 = AtomicU32::new(1);
/// The number of forks by this process and, before it was forked, by its ancestors.
static FORKS: AtomicU32 = AtomicU32::new(0);

/// The process ids of this process and of its nearest ancestors, indexed by generation modulo the
/// array's length. An id is 0 if it is unknown.
static ANCESTORS: [AtomicU32; 16] = [const { AtomicU32::new(0) }; 16];
/// For each process in `ANCESTORS`, the kernel's id of the thread that has last called `fork` in
/// it. While that thread runs, a child knows that this ancestor is alive.
static FORKING_THREADS: [AtomicU32; 16] = [const { AtomicU32::new(0) }; 16];

/// Whether `watch_forks` has succeeded in registering the fork handlers. It is unset before the
/// first call.
static HAS_HANDLERS: OnceBool = OnceBool::new();
/// Set before each fork, and cleared in the child.
static IS_FORK_UNCOUNTED: AtomicBool = AtomicBool::new(false);

/// Runs in the parent, just before it forks.
extern "C" fn prepare() {
    FORKS.fetch_add(1, Ordering::Relaxed);
    IS_FORK_UNCOUNTED.store(true, Ordering::Relaxed);
    let at = GENERATION.load(Ordering::Relaxed) as usize % ANCESTORS.len();
    FORKING_THREADS[at].store(thread::kernel_id(), Ordering::Relaxed);
}

/// Runs in the child. If two threads have registered the handlers at once, it runs twice, but the
/// child must count as one generation, or it would be its own ancestor.
extern "C" fn in_child() {
    // A process's id equals its first thread's id. A seccomp filter may forbid `getpid`.
    let own_id = thread::kernel_id();
    // Neither test suffices alone. A child in a new pid namespace can have its parent's id, and a
    // fork within another fork's handlers uses up the flag.
    let is_uncounted = IS_FORK_UNCOUNTED.swap(false, Ordering::Relaxed);
    let recorded_id = ancestor(GENERATION.load(Ordering::Relaxed)).load(Ordering::Relaxed);
    if !is_uncounted && recorded_id == own_id {
        return;
    }
    let generation = GENERATION.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
    ancestor(generation).store(own_id, Ordering::Relaxed);
    close_on_fork::close_in_child();
}

/// Registers the fork handlers with `pthread_atfork`, unless an earlier call has done so. Returns
/// false if memory is out. `_Fork` and the raw system call run no handlers. Internal to Quorate.
#[doc(hidden)]
pub fn watch_forks() -> bool {
    HAS_HANDLERS.get_or_init(|| {
        // This stands in for the process id where `/proc` is missing. The two are equal in the main
        // thread, which normally loads the library.
        ancestor(GENERATION.load(Ordering::Relaxed)).store(thread::kernel_id(), Ordering::Relaxed);
        sys::at_fork(Some(prepare), Some(in_child))
    })
}

/// Makes forked children close the connections that the calling thread opens from now on. Internal
/// to Quorate.
#[doc(hidden)]
pub fn keep_connections_from_children() -> Result<(), Error> {
    if !watch_forks() {
        return Err(Error::NoMemory);
    }
    close_on_fork::enable_in_this_thread()
}

/// Returns the slot of `ANCESTORS` for the process of this generation.
fn ancestor(generation: u32) -> &'static AtomicU32 {
    &ANCESTORS[generation as usize % ANCESTORS.len()]
}

/// Records the calling process's id in `ANCESTORS`, so that its descendants can find out whether it
/// has ended.
pub(crate) fn record_own_id(id: u32) {
    ancestor(generation()).store(id, Ordering::Relaxed);
}

/// Registers a function to run in every forked child. The flag `done` ensures that repeated calls
/// register the function only once. The function must not allocate or lock.
pub fn run_in_children(function: unsafe extern "C" fn(), done: &AtomicBool) {
    if !done.swap(true, Ordering::Relaxed) {
        sys::at_fork(None, Some(function));
    }
}

/// Returns a number that differs between a process and its forked children: its generation, or the
/// process id if the fork handlers could not be registered.
pub fn generation() -> u32 {
    if watch_forks() {
        GENERATION.load(Ordering::Relaxed)
    } else {
        std::process::id()
    }
}

/// A snapshot of the fork counters, which a connection takes when it opens. Comparing it with the
/// current values shows whether forked children share the connection, and whether the caller is
/// such a child.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Forks {
    forks: u32,
    generation: u32,
}

impl Forks {
    pub(crate) fn now() -> Self {
        let generation = generation();
        let forks = FORKS.load(Ordering::Relaxed);
        Self { forks, generation }
    }

    /// Returns true if neither this process nor an ancestor has forked since this value was
    /// created. Returns false if forks cannot be counted, because no fork handlers are registered.
    #[inline(always)]
    pub(crate) fn is_unforked(&self) -> bool {
        FORKS.load(Ordering::Relaxed) == self.forks && HAS_HANDLERS.get() == Some(true)
    }

    /// Returns the [`generation`] of the process that has created this value.
    pub(crate) fn generation(&self) -> u32 {
        self.generation
    }

    /// Returns whether the process that created this value is known to have ended, and so is every
    /// process in the chain of forks between it and the caller. Returns false in the creator
    /// itself.
    pub(crate) fn have_ancestors_ended(&self) -> bool {
        self.ancestors()
            .is_some_and(|mut ancestors| ancestors.all(has_ended))
    }

    /// Returns whether the caller must clean up after `process`, for example leave a group that it
    /// has joined by a shared connection. That requires that `process` is known to have ended. If
    /// it is an ancestor of the caller, all processes between the two must have ended too, because
    /// they inherit that duty first.
    pub(crate) fn is_heir_of(&self, process: u32) -> bool {
        // The heirs are the ancestors that come after `process` in the chain. There are none if
        // `process` is not in the chain.
        let ancestors = self.ancestors().into_iter().flatten();
        let mut heirs = ancestors
            .skip_while(|ancestor| *ancestor != process)
            .skip(1);
        has_ended(process) && heirs.all(has_ended)
    }

    /// Returns the process ids in the chain of forks that leads to the caller: first the process
    /// that created this value, and last the caller's parent. Returns `None` in the creator itself,
    /// or if the chain is too long for the table `ANCESTORS`.
    fn ancestors(&self) -> Option<impl Iterator<Item = u32>> {
        let generations = self.generation..generation();
        let are_recorded = (1..ANCESTORS.len()).contains(&generations.len());
        are_recorded
            .then(|| generations.map(|generation| ancestor(generation).load(Ordering::Relaxed)))
    }
}

/// Returns whether a process counts as ended: its main thread and the thread that has forked have
/// both ended. `/proc` would know of other threads, but a seccomp filter may kill for opening it.
fn has_ended(process: u32) -> bool {
    let is_process = |ancestor: &AtomicU32| ancestor.load(Ordering::Relaxed) == process;
    // For a process that is not in the table, only the main thread is known.
    let at = ANCESTORS.iter().position(is_process);
    let forking_thread = at.map_or(process, |at| FORKING_THREADS[at].load(Ordering::Relaxed));
    // The id 0 stands for an unknown process, which is assumed to be alive.
    process != 0 && sys::has_thread_ended(process) && sys::has_thread_ended(forking_thread)
}

/// Returns whether the program is set-user-ID or set-group-ID, or has file capabilities. Such a
/// program must ignore its environment, which a less privileged user has chosen.
pub fn is_privileged() -> bool {
    sys::is_privileged()
}

/// Reads an environment variable; `None` if the program [is privileged](is_privileged), as with
/// `secure_getenv(3)`.
pub fn secure_variable(name: &str) -> Option<OsString> {
    if is_privileged() {
        return None;
    }
    std::env::var_os(name)
}

/// Returns unpredictable bytes. Uses no system call, which a sandbox could refuse, and not the
/// `random()` of libc, whose state belongs to the program.
pub fn random<const N: usize>() -> [u8; N] {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let mut bytes = [0; N];
    for chunk in bytes.chunks_mut(size_of::<u64>()) {
        let mut hasher = DefaultHasher::new();
        // Forked children inherit the kernel's 16 random bytes, so more is mixed in.
        hasher.write(&sys::random_seed());
        hasher.write_u32(COUNT.fetch_add(1, Ordering::Relaxed));
        hasher.write_u32(GENERATION.load(Ordering::Relaxed));
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        hasher.write_u128(now.unwrap_or_default().as_nanos());
        chunk.copy_from_slice(&hasher.finish().to_ne_bytes()[..chunk.len()]);
    }
    bytes
}

/// Returns a number that identifies the calling thread while it runs. Does not allocate, unlike
/// `std::thread::current`.
pub fn this_thread() -> usize {
    thread::this_thread()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generation_changes_in_forked_child() {
        let parent = generation();
        assert_eq!(parent, generation());
        let child = sys::tests::in_child(|| i32::from(generation() == parent));
        assert_eq!(child, 0);
        assert_eq!(parent, generation());
    }

    #[test]
    fn forked_child_records_its_id() {
        assert!(watch_forks());
        let recorded = || ancestor(generation()).load(Ordering::Relaxed);
        assert_eq!(
            sys::tests::in_child(|| i32::from(recorded() != std::process::id())),
            0
        );
    }

    #[test]
    fn child_is_not_its_own_ancestor_if_handlers_are_registered_twice() {
        assert!(watch_forks());
        let ancestors = sys::tests::in_child(|| {
            sys::at_fork(Some(prepare), Some(in_child));
            let parent = Forks::now();
            sys::tests::in_child(|| parent.ancestors().map_or(0, |all| all.count() as i32))
        });
        assert_eq!(ancestors, 1);
    }

    #[test]
    fn child_counts_although_nested_fork_has_used_up_the_flag() {
        let parent_id = std::process::id();
        let first = generation();
        let counted = sys::tests::in_child(|| {
            record_own_id(parent_id);
            in_child();
            (generation() - first) as i32
        });
        assert_eq!(counted, 2);
    }

    #[test]
    fn child_counts_although_it_has_the_id_of_its_parent() {
        let first = generation();
        let counted = sys::tests::in_child(|| {
            prepare();
            in_child();
            (generation() - first) as i32
        });
        assert_eq!(counted, 2);
    }

    #[test]
    fn random_bytes_differ() {
        assert_ne!(random::<16>(), random::<16>());
    }

    #[test]
    fn started_thread_has_requested_signal_mask() {
        let blocked = || {
            let status = std::fs::read_to_string("/proc/thread-self/status").unwrap();
            let line = status.lines().find(|line| line.starts_with("SigBlk:"));
            u64::from_str_radix(line.unwrap().split_whitespace().last().unwrap(), 16).unwrap()
        };
        let before = blocked();
        let (sender, receiver) = std::sync::mpsc::channel();
        let sigterm_and_sigusr1 = 1 << 14 | 1 << 9;
        for (signals, expected) in [
            (Signals::Blocked, sigterm_and_sigusr1),
            (Signals::Inherited, before & sigterm_and_sigusr1),
        ] {
            let sender = sender.clone();
            let code = move || sender.send(blocked()).unwrap();
            Thread::start(c"of-a-test", 256 << 10, signals, code).unwrap();
            assert_eq!(receiver.recv().unwrap() & sigterm_and_sigusr1, expected);
        }
        assert_eq!(blocked(), before);
    }

    #[test]
    fn panic_ends_only_the_started_thread() {
        let (sender, receiver) = std::sync::mpsc::channel::<()>();
        let code = move || {
            sender.send(()).unwrap();
            // This unwinds as `panic!` does, but skips the hook that prints a backtrace. The test
            // harness captures only the output of threads that `std::thread` has started.
            std::panic::resume_unwind(Box::new("on purpose"));
        };
        Thread::start(c"of-a-test", 256 << 10, Signals::Inherited, code).unwrap();
        assert!(receiver.recv().is_ok(), "the thread has run");
        assert!(
            receiver.recv().is_err(),
            "the unwinding has dropped the sender"
        );
    }
}
