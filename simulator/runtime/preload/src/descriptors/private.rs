//! The *private* descriptors, which this library keeps open without the program's knowledge.
//!
//! They get high numbers, so that the program's own descriptors have the usual numbers. To `close`,
//! `fcntl`, `fstat` and `dup2`, the private numbers look unused. A program can still close a
//! private descriptor without the C library, so the library checks the inode before each use.

use std::sync::atomic::{AtomicI32, AtomicU64, Ordering::SeqCst};

use libc::c_int;

use crate::limits::cluster_file::{ADDRESSES, PORTS, REPORTS, TIMEOUTS};
use crate::processes::broker;
use crate::scheduling::connection::slots;
use crate::support::errno::keeping_errno;
use crate::support::fd::{close, inode};
use crate::support::kernel::direct;

/// The number from which private descriptors are allocated. It leaves a program most of the usual
/// 1,024 descriptors, and keeps the kernel's descriptor table at that size.
const FIRST: c_int = 960;

/// A lower bound on the numbers of all private descriptors so far. It lets `is_private` answer at
/// once for the program's usual, low descriptors.
static LOWEST: AtomicI32 = AtomicI32::new(FIRST);

/// The private descriptors of the whole process. Those of single threads are in the threads' slots.
static OF_PROCESS: [&PrivateFd; 5] = [
    &broker::CONNECTION,
    &REPORTS.kept,
    &ADDRESSES.kept,
    &TIMEOUTS.kept,
    &PORTS.kept,
];

pub(crate) struct PrivateFd {
    /// The descriptor in the lower 32 bits, or 0 if nothing is open. The upper 32 bits have the
    /// file's inode number, which reveals whether the program has replaced the descriptor.
    socket: AtomicU64,
    /// The id of the process that has opened the descriptor.
    owner: AtomicI32,
}

impl PrivateFd {
    pub(crate) const fn new() -> Self {
        Self {
            socket: AtomicU64::new(0),
            owner: AtomicI32::new(0),
        }
    }

    /// Returns the descriptor's number, or -1 if nothing was opened. Does not check whether the
    /// program has closed the descriptor.
    pub(crate) fn number(&self) -> c_int {
        match self.socket.load(SeqCst) {
            0 => -1,
            both => both as c_int,
        }
    }

    /// Returns the descriptor's number. Returns `None` if nothing was opened, or if the inode shows
    /// that the program has closed or replaced the descriptor.
    pub(crate) fn get(&self) -> Option<c_int> {
        let both = self.socket.load(SeqCst);
        (both != 0 && inode(both as c_int) == (both >> 32) as u32).then_some(both as c_int)
    }

    /// Returns whether `fd` is this descriptor's number, and still refers to the file that the
    /// library has opened.
    pub(crate) fn has(&self, fd: c_int) -> bool {
        self.number() == fd && self.get().is_some()
    }

    /// Returns whether the calling process has opened the descriptor. That is false in the child of
    /// a `vfork`, which shares its parent's memory, but has its own descriptor table.
    pub(crate) fn is_of_this_process(&self) -> bool {
        self.owner.load(SeqCst) == std::process::id() as c_int
    }

    /// Takes ownership of a descriptor, moves it to a high number, and returns that number.
    pub(crate) fn set(&self, socket: c_int) -> c_int {
        let socket = move_high(socket);
        self.owner.store(std::process::id() as c_int, SeqCst);
        self.store(socket);
        socket
    }

    fn store(&self, socket: c_int) {
        let both = u64::from(inode(socket)) << 32 | u64::from(socket as u32);
        self.socket.store(both, SeqCst);
    }

    /// Switches to a duplicate, because the program wants the old number, as in `dup2`. The old
    /// number stays open until the program replaces it.
    pub(crate) fn renumber(&self) {
        if let Some(copy) = self.get().and_then(copy_high) {
            self.store(copy);
        }
    }

    pub(crate) fn close(&self) {
        self.get().into_iter().for_each(close);
        self.socket.store(0, SeqCst);
    }
}

/// Returns whether `fd` is a private descriptor of the process or of any thread. Leaves `errno`
/// unchanged.
pub(crate) fn is_private(fd: c_int) -> bool {
    fd >= LOWEST.load(SeqCst)
        && keeping_errno(|| {
            OF_PROCESS.iter().any(|own| own.has(fd)) || slots().iter().any(|slot| slot.has(fd))
        })
}

/// Returns the lowest private descriptor that is at least `first`.
pub(crate) fn next(mut first: c_int) -> Option<c_int> {
    loop {
        let of_threads = slots().iter().flat_map(|slot| slot.numbers());
        let all = of_threads.chain(OF_PROCESS.map(PrivateFd::number));
        let lowest = all.filter(|fd| *fd >= first).min()?;
        if is_private(lowest) {
            return Some(lowest);
        }
        first = lowest + 1;
    }
}

/// Moves a private descriptor away from the number `fd`, because the program is about to put a file
/// there.
pub(crate) fn vacate(fd: c_int) {
    if !is_private(fd) {
        return;
    }
    for own in OF_PROCESS {
        if own.has(fd) && own.is_of_this_process() {
            own.renumber();
        }
    }
    slots().iter().for_each(|slot| slot.vacate(fd));
}

/// Moves a descriptor to a high number, and returns that number. Returns `fd` if no high number is
/// free.
pub(crate) fn move_high(fd: c_int) -> c_int {
    copy_high(fd).inspect(|_| close(fd)).unwrap_or(fd)
}

/// Duplicates a descriptor to a high number.
pub(crate) fn copy_high(fd: c_int) -> Option<c_int> {
    let copy_from = |first: c_int| {
        // SAFETY: `F_DUPFD_CLOEXEC` takes no pointers.
        let copy = unsafe { direct!(SYS_fcntl(fd, libc::F_DUPFD_CLOEXEC, first)) };
        (copy >= 0).then_some(copy)
    };
    // Try three times, because another thread that does the same may restore the limit too early.
    let beyond_limit = || (0..3).find_map(|_| with_hard_limit(|| copy_from(FIRST)));
    let below_first = || (1..6).find_map(|halvings| copy_from(FIRST >> halvings));
    // Prefer a number from `FIRST` upwards, if necessary beyond the program's limit of open files.
    // Failing that, try from 480, 240 and so on.
    let copy = copy_from(FIRST)
        .or_else(beyond_limit)
        .or_else(below_first)?;
    LOWEST.fetch_min(copy, SeqCst);
    Some(copy)
}

/// Calls `act` while the soft limit of open files is raised to the hard limit. A descriptor above
/// the limit keeps working after the limit is restored.
fn with_hard_limit<R>(act: impl FnOnce() -> R) -> R {
    let mut limit = [0_u64; 2];
    // SAFETY: `limit` is writable, and has the layout of the kernel's `rlimit64`.
    unsafe { direct!(SYS_prlimit64(0, libc::RLIMIT_NOFILE, 0, &raw mut limit)) };
    let [soft, hard] = limit;
    if soft == hard {
        return act();
    }
    // SAFETY: `limit` has the layout of the kernel's `rlimit64`, and the kernel only reads it.
    let set = |limit: [u64; 2]| unsafe {
        direct!(SYS_prlimit64(0, libc::RLIMIT_NOFILE, &raw const limit))
    };
    set([hard, hard]);
    let result = act();
    set(limit);
    result
}
