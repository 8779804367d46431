//! The descriptors that this library keeps open without the program's knowledge.
//!
//! To `close`, `fcntl`, `fstat` and `dup2`, their numbers look unused. A program can still close one without the C library, so a socket
//! is recognised by its inode before each use.

use std::sync::atomic::{AtomicI32, AtomicU64, Ordering::SeqCst};

use libc::c_int;

use crate::limits::cluster_file::{ADDRESSES, PORTS, REPORTS};
use crate::processes::broker;
use crate::scheduling::connection::slots;
use crate::support::fd::{close, inode};
use crate::support::errno::keeping_errno;
use crate::support::kernel::direct;

/// The first number that is used. It leaves a program most of the usual 1,024, and keeps the kernel's table at that size.
const FIRST: c_int = 960;

/// The lowest number that has been used.
static LOWEST: AtomicI32 = AtomicI32::new(FIRST);

/// The descriptors that belong to no thread.
static OF_PROCESS: [&PrivateFd; 4] = [
    &broker::CONNECTION,
    &REPORTS.kept,
    &ADDRESSES.kept,
    &PORTS.kept,
];

/// A private socket or file.
pub(crate) struct PrivateFd {
    /// The inode in the upper half, and the descriptor in the lower one.
    socket: AtomicU64,
    /// The process that has opened it.
    owner: AtomicI32,
}

impl PrivateFd {
    pub(crate) const fn new() -> Self {
        Self {
            socket: AtomicU64::new(0),
            owner: AtomicI32::new(0),
        }
    }

    /// The descriptor, without a check that it is still open.
    pub(crate) fn number(&self) -> c_int {
        match self.socket.load(SeqCst) {
            0 => -1,
            both => both as c_int,
        }
    }

    /// The socket, unless the program has closed it.
    pub(crate) fn get(&self) -> Option<c_int> {
        let both = self.socket.load(SeqCst);
        (both != 0 && inode(both as c_int) == (both >> 32) as u32).then_some(both as c_int)
    }

    pub(crate) fn has(&self, fd: c_int) -> bool {
        self.number() == fd && self.get().is_some()
    }

    /// False in the child of a `vfork`, which shares this variable with its parent, but not the descriptor.
    pub(crate) fn is_of_this_process(&self) -> bool {
        self.owner.load(SeqCst) == std::process::id() as c_int
    }

    /// Takes a socket, and returns its new descriptor.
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

    /// Uses another number from now on. The old one stays open.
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

/// Whether a number is that of a private descriptor. Keeps `errno`.
pub(crate) fn is_private(fd: c_int) -> bool {
    fd >= LOWEST.load(SeqCst)
        && keeping_errno(|| {
            OF_PROCESS.iter().any(|own| own.has(fd)) || slots().iter().any(|slot| slot.has(fd))
        })
}

/// The lowest private descriptor from `first` on.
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

/// Stops using a number, because the program is about to put a file of its own there.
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

/// Gives a descriptor a number that the program does not need, if there is one.
pub(crate) fn move_high(fd: c_int) -> c_int {
    copy_high(fd).inspect(|_| close(fd)).unwrap_or(fd)
}

/// Duplicates a descriptor to such a number.
pub(crate) fn copy_high(fd: c_int) -> Option<c_int> {
    let copy_from = |first: c_int| {
        // SAFETY: no pointers.
        let copy = unsafe { direct!(SYS_fcntl(fd, libc::F_DUPFD_CLOEXEC, first)) };
        (copy >= 0).then_some(copy)
    };
    // Another thread may restore the limit too early.
    let beyond_limit = || (0..3).find_map(|_| with_hard_limit(|| copy_from(FIRST)));
    let below_first = || (1..6).find_map(|halvings| copy_from(FIRST >> halvings));
    let copy = copy_from(FIRST)
        .or_else(beyond_limit)
        .or_else(below_first)?;
    LOWEST.fetch_min(copy, SeqCst);
    Some(copy)
}

/// Calls `act` while the soft limit of open files is the hard one. A descriptor above the limit keeps working.
fn with_hard_limit<R>(act: impl FnOnce() -> R) -> R {
    let mut limit = [0_u64; 2];
    // SAFETY: a local variable with the kernel's layout.
    unsafe { direct!(SYS_prlimit64(0, libc::RLIMIT_NOFILE, 0, &raw mut limit)) };
    let [soft, hard] = limit;
    if soft == hard {
        return act();
    }
    // SAFETY: as above.
    let set = |limit: [u64; 2]| unsafe {
        direct!(SYS_prlimit64(0, libc::RLIMIT_NOFILE, &raw const limit))
    };
    set([hard, hard]);
    let result = act();
    set(limit);
    result
}
