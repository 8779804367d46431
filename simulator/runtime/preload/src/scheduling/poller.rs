//! Lets the simulator watch the descriptors for which a thread waits, through an epoll instance.
//!
//! With a seeded schedule, the simulator must know after each turn which threads that turn has
//! woken. Checking every waiting thread would be slow. So each thread puts its descriptors into an
//! epoll instance, of which the simulator has a copy. The kernel marks the instance as ready before
//! the call that made a descriptor ready returns. One call after a turn thus tells the simulator
//! who was woken, however many threads are waiting.

use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::Relaxed};

use libc::{EPOLL_CTL_ADD, EPOLL_CTL_MOD, c_int, c_short, epoll_event, sigset_t};
use quorate_preload_protocol::waits::WaitKind;

use crate::descriptors::private::move_high;
use crate::scheduling::connection::{Connection, request};
use crate::support::errno::{errno, fail};
use crate::support::fd::{close, send_with_descriptor};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;

/// A function that lists the descriptors of a wait: it calls its argument with each descriptor and
/// the `poll` events that the wait wants. It returns false if such a list cannot describe the wait.
pub(crate) type Descriptors<'a> = &'a dyn Fn(&mut dyn FnMut(c_int, c_short)) -> bool;

/// The most descriptors that the simulator watches for one wait. A thread with more descriptors
/// polls them itself.
pub(crate) const MAX_FDS: usize = 128;

/// Whether the process has ever created a signalfd, which the simulator cannot watch in a thread's
/// place.
static HAS_SIGNALFD: AtomicBool = AtomicBool::new(false);

/// The descriptor of one thread's epoll instance, or 0 if it has none.
///
/// The program may close the descriptor and reuse its number. To detect that, the instance always
/// contains the thread's socket to the simulator, as a marker.
pub(crate) struct Poller(AtomicI32);

impl Poller {
    pub(crate) const fn new() -> Self {
        Self(AtomicI32::new(0))
    }

    /// Returns the instance's descriptor, or 0 if there is none. Does not check whether the program
    /// has closed the descriptor.
    pub(crate) fn number(&self) -> c_int {
        self.0.load(Relaxed)
    }

    /// Returns the instance's descriptor. Returns `None` if there is no instance, or if the program
    /// has closed or replaced its descriptor.
    pub(crate) fn get(&self, connection: Connection) -> Option<c_int> {
        let poller = self.0.load(Relaxed);
        // `EPOLL_CTL_MOD` changes nothing here. It fails unless the instance has the connection.
        (poller != 0 && control(poller, EPOLL_CTL_MOD, connection.fd(), 0, 0)).then_some(poller)
    }

    /// Creates the epoll instance, and sends the simulator a copy.
    fn open(&self, connection: Connection) -> Option<c_int> {
        // SAFETY: `epoll_create1` takes no pointers.
        let poller = unsafe { direct!(SYS_epoll_create1(libc::EPOLL_CLOEXEC)) };
        let poller = (poller >= 0).then(|| move_high(poller))?;
        let message = request(WaitKind::Watches, 0).to_bytes();
        let send = || send_with_descriptor(connection.fd(), &message, poller);
        if !(control(poller, EPOLL_CTL_ADD, connection.fd(), 0, 0) && send()) {
            close(poller);
            return None;
        }
        self.0.store(poller, Relaxed);
        Some(poller)
    }

    pub(crate) fn close(&self, connection: Connection) {
        self.get(connection).into_iter().for_each(close);
        self.0.store(0, Relaxed);
    }

    /// Adds the descriptors in `all` to the instance, so that the simulator ends the wait `number`
    /// when one becomes ready. Returns false if that is not possible, so that the thread has to
    /// poll the descriptors itself.
    pub(crate) fn arm(&self, connection: Connection, number: u64, all: Descriptors<'_>) -> bool {
        // epoll takes each descriptor only once, so merge the events of duplicates. The extra entry
        // absorbs an overflow.
        let mut merged = [(0, 0); MAX_FDS + 1];
        let mut count = 0;
        let is_described = all(&mut |fd, events| {
            let known = merged[..count].iter().position(|other| other.0 == fd);
            let at = known.unwrap_or(count).min(MAX_FDS);
            merged[at] = (fd, merged[at].1 | events);
            count = count.max(at + 1);
        });
        // A wait without any descriptors needs no watching, and so counts as a success.
        if !is_described || count == 0 || count > MAX_FDS || may_await_signalfd() {
            return is_described && count == 0;
        }
        let Some(poller) = self.get(connection).or_else(|| self.open(connection)) else {
            return false;
        };
        // Descriptors from earlier waits stay registered. Each fires at most once more, with the
        // number of its old wait.
        merged[..count].iter().all(|&(fd, events)| {
            let control = |operation| control(poller, operation, fd, events, number);
            control(EPOLL_CTL_MOD) || (errno() == libc::ENOENT && control(EPOLL_CTL_ADD))
        })
    }
}

/// Adds `fd` to the epoll instance `poller`, or changes its entry, so that it fires once for
/// `events`. The event carries `number`, which tells the simulator which wait to end. Returns
/// whether `epoll_ctl` succeeded.
fn control(poller: c_int, operation: c_int, fd: c_int, events: c_short, number: u64) -> bool {
    let mut event = epoll_event {
        events: u32::from(events as u16) | libc::EPOLLONESHOT as u32,
        u64: number,
    };
    // SAFETY: the only pointer is to the local variable `event`.
    unsafe { direct!(SYS_epoll_ctl(poller, operation, fd, &raw mut event)) == 0 }
}

/// Returns whether the calling thread could be waiting for a signalfd: the process has created one,
/// and the thread has blocked signals. A signalfd shows the signals of the process that polls it,
/// so the simulator cannot watch it for the thread.
fn may_await_signalfd() -> bool {
    // SAFETY: all zeros is a valid `sigset_t`, and `pthread_sigmask` only writes that local set.
    // The set's first word contains all of the kernel's signals.
    HAS_SIGNALFD.load(Relaxed)
        && unsafe {
            let mut blocked: sigset_t = std::mem::zeroed();
            libc::pthread_sigmask(libc::SIG_BLOCK, std::ptr::null(), &mut blocked);
            (&raw const blocked).cast::<u64>().read() != 0
        }
}

/// Records that the process is about to create a signalfd. Returns `None`, so that the original is
/// called.
pub(crate) fn expect_signalfd<R>() -> Option<R> {
    HAS_SIGNALFD.store(true, Relaxed);
    None
}

interpose! {
    missing fail(libc::ENOSYS);

    fn signalfd(fd: c_int, set: *const sigset_t, flags: c_int) -> c_int {
        expect_signalfd()
    }
}
