//! Each thread's connection to the simulator, which lasts from the thread's first wait to its exit.
//!
//! Other threads need to reach a thread's state: to wake it from a lock, or to move a descriptor
//! that the program is about to close. The library cannot allocate, so each thread takes a
//! [`ThreadSlot`] in a static table, which holds its socket and what it is waiting for.

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, AtomicU64, AtomicUsize};

use libc::c_int;
use quorate_preload_protocol::version::STAMP;
use quorate_preload_protocol::waits::{FunctionName, WaitKind, WaitReply, WaitRequest};
use quorate_preload_protocol::{NEVER, SOCKET};

use crate::descriptors::awaited::AwaitedFds;
use crate::descriptors::private::PrivateFd;
use crate::processes::{broker, environment};
use crate::scheduling::poller::Poller;
use crate::scheduling::turns;
use crate::sockets::node_socket;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::errno;
use crate::support::fd::close;
use crate::support::kernel::{direct, yield_processor};
use crate::time::clock::{Clock, kernel_now};

pub(crate) struct ThreadSlot {
    is_taken: AtomicBool,
    socket: PrivateFd,
    /// The descriptor number under which the thread is polling its socket right now, or 0. A thread
    /// that moves the socket to another number waits until this changes.
    polled: AtomicI32,
    pub(crate) poller: Poller,
    pub(crate) awaited: AwaitedFds,
    /// The address of the lock, condition variable, semaphore or futex for which the thread is
    /// [parked](crate::locking::parking), or 0.
    pub(crate) address: AtomicUsize,
    /// The thread's place in the queue for `address`. The waiter with the lowest ticket is woken
    /// first.
    pub(crate) ticket: AtomicU64,
    /// The address of the read-write lock that the thread is waiting to lock for writing, or 0.
    pub(crate) wanted_lock: AtomicUsize,
}

/// A slot for each thread of the process. A thread that finds no free slot waits in real time.
static SLOTS: [ThreadSlot; 8192] = [const {
    ThreadSlot {
        is_taken: AtomicBool::new(false),
        socket: PrivateFd::new(),
        polled: AtomicI32::new(0),
        poller: Poller::new(),
        awaited: AwaitedFds::new(),
        address: AtomicUsize::new(0),
        ticket: AtomicU64::new(0),
        wanted_lock: AtomicUsize::new(0),
    }
}; 8192];

/// The number of entries at the start of [`SLOTS`] that have ever been taken, so that a search
/// through all threads can stop there.
static USED: AtomicUsize = AtomicUsize::new(0);

/// The pthread key whose destructor frees a thread's slot, plus 1. The value is 0 until the key is
/// created.
static KEY: AtomicU32 = AtomicU32::new(0);

thread_local! {
    static OWN: Cell<Option<&'static ThreadSlot>> = const { Cell::new(None) };
    /// The process id at the time when this thread connected, or 0. The child of a `vfork` shares
    /// this variable with its parent, and recognizes itself by having another id.
    static PROCESS_ID: Cell<c_int> = const { Cell::new(0) };
    /// The id by which this thread names itself to the simulator: its kernel thread id, or 0 for
    /// the first thread of a process.
    static THREAD_ID: Cell<u32> = const { Cell::new(0) };
}

/// Returns the slots that have ever been taken. Some of them may be free.
pub(crate) fn slots() -> &'static [ThreadSlot] {
    SLOTS.get(..USED.load(SeqCst)).unwrap_or(&SLOTS)
}

impl ThreadSlot {
    /// Returns the calling thread's slot, and takes a free slot if the thread has none yet. Returns
    /// `None` if no slot is available.
    pub(crate) fn own() -> Option<&'static Self> {
        OWN.get().or_else(|| {
            let at = SLOTS
                .iter()
                .position(|it| !it.is_taken.swap(true, SeqCst))?;
            USED.fetch_max(at + 1, SeqCst);
            let slot = SLOTS.get(at)?;
            OWN.set(Some(slot));
            // SAFETY: `key` returns a key that exists, and the key's destructor does not use the
            // value.
            unsafe { libc::pthread_setspecific(key()?, std::ptr::from_ref(slot).cast()) };
            Some(slot)
        })
    }

    /// Asks the simulator to end the current wait of this slot's thread.
    pub(crate) fn wake(&'static self) {
        if self.socket.get().is_some() {
            Connection(self).tell(WaitKind::Wake, 0);
        }
    }

    /// Returns whether this slot belongs to another thread of the calling process, and so to a
    /// thread with the same descriptor table.
    pub(crate) fn is_of_sibling(&self) -> bool {
        OWN.get().is_none_or(|own| !std::ptr::eq(own, self)) && self.socket.is_of_this_process()
    }

    /// Returns the thread's private descriptors: its socket, its epoll instance, and duplicates of
    /// the descriptors for which it waits. Does not check that they are still open.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = c_int> {
        self.awaited
            .copies()
            .chain([self.socket.number(), self.poller.number()])
    }

    /// Returns whether `fd` is a private descriptor of this slot's thread.
    pub(crate) fn has(&'static self, fd: c_int) -> bool {
        self.socket.has(fd)
            || (self.poller.number() == fd && self.poller.get(Connection(self)).is_some())
            || self.awaited.copies().any(|copy| copy == fd)
    }

    /// Moves or closes `fd` if it is a private descriptor of this slot's thread, so that the
    /// program can put its own file at that number.
    pub(crate) fn vacate(&'static self, fd: c_int) {
        /// The longest real time to wait for the thread to stop polling the old number of its
        /// socket. Only a reply of the simulator wakes the thread, and the simulator may be
        /// stopped.
        const TIMEOUT_NS: u64 = 5_000_000_000;

        if !self.has(fd) || !self.socket.is_of_this_process() {
            return;
        }
        self.awaited.duplicate(|copy| copy == fd);
        // For the wait in progress, the simulator's copy of the epoll instance is enough.
        self.poller.close(Connection(self));
        if self.socket.has(fd) {
            self.socket.renumber();
            // A thread that polls the old number would never wake up. Provoke a reply for a past
            // wait, which makes the thread poll again under the new number.
            Connection(self).tell(WaitKind::Woken, 0);
            let limit = kernel_now(libc::CLOCK_MONOTONIC) + TIMEOUT_NS;
            while self.polled.load(SeqCst) == fd
                && self.is_of_sibling()
                && kernel_now(libc::CLOCK_MONOTONIC) < limit
            {
                yield_processor();
            }
        }
    }

    fn free(&'static self) {
        if self.socket.get().is_some() {
            self.poller.close(Connection(self));
        }
        self.socket.close();
        self.awaited.truncate(0);
        self.polled.store(0, Relaxed);
        self.wanted_lock.store(0, Relaxed);
        self.address.store(0, Relaxed);
        self.is_taken.store(false, SeqCst);
    }
}

/// Returns the pthread key whose destructor frees the slot of an exiting thread, and creates the
/// key on first use.
fn key() -> Option<libc::pthread_key_t> {
    unsafe extern "C" fn at_exit(_: *mut c_void) {
        if let Some(slot) = OWN.take() {
            slot.free();
        }
    }
    let mut key = 0;
    // SAFETY: `key` is a writable local variable, and the destructor lives as long as the process.
    if KEY.load(SeqCst) == 0 && unsafe { libc::pthread_key_create(&mut key, Some(at_exit)) } == 0 {
        KEY.store(key + 1, SeqCst);
    }
    KEY.load(SeqCst).checked_sub(1)
}

/// In the child of a `fork`, frees the slots of the parent's threads and closes their connections.
pub(crate) fn forget_all() {
    slots().iter().for_each(ThreadSlot::free);
    OWN.set(None);
}

/// Returns whether the caller is the child of a `vfork`, which shares the thread-local variables of
/// its parent, and so must not use the parent's connection. Also true for any other thread that has
/// not connected in this process.
pub(crate) fn is_vfork_child() -> bool {
    // SAFETY: `getpid` takes no pointers.
    PROCESS_ID.get() != unsafe { libc::getpid() }
}

/// A thread's socket to the simulator. The socket is readable when a reply has arrived.
#[derive(Clone, Copy)]
pub(crate) struct Connection(&'static ThreadSlot);

impl Connection {
    /// Returns the calling thread's connection, and opens it if necessary. Returns `None` if the
    /// thread cannot reach the simulator.
    pub(crate) fn own(clock: Clock) -> Option<Self> {
        let slot = ThreadSlot::own().filter(|_| !clock.has_ended())?;
        // The thread is already connected, unless the program has closed the socket.
        if slot.socket.get().is_some() && !is_vfork_child() {
            return Some(Self(slot));
        }
        // SAFETY: `getpid` and `gettid` take no pointers.
        let (process, thread) = unsafe { (libc::getpid(), libc::gettid()) };
        PROCESS_ID.set(process);
        THREAD_ID.set(if thread == process { 0 } else { thread as u32 });
        slot.socket.set(open(clock)?);
        Some(Self(slot))
    }

    pub(crate) fn fd(self) -> c_int {
        self.0.socket.number()
    }

    /// Calls `block` with the socket's descriptor, and meanwhile records that number as being
    /// polled. If the program wants that number, as in `dup2`, the thread that moves the socket
    /// waits for this poll to end.
    pub(crate) fn poll<R>(self, block: impl FnOnce(c_int) -> R) -> R {
        self.0.polled.store(self.fd(), SeqCst);
        let result = block(self.fd());
        self.0.polled.store(0, SeqCst);
        result
    }

    /// Sends `request` to the simulator, and ignores errors. If the simulation has ended,
    /// [`Self::receive`] notices that.
    pub(crate) fn send(self, request: WaitRequest) {
        self.send_bytes(&request.to_bytes());
    }

    pub(crate) fn send_bytes(self, bytes: &[u8]) {
        let (start, size) = (bytes.as_ptr(), bytes.len());
        // SAFETY: `start` and `size` describe the slice `bytes`, which the kernel only reads.
        let send = || unsafe { direct!(SYS_sendto(self.fd(), start, size, libc::MSG_NOSIGNAL)) };
        while send() < 0 && errno() == libc::EINTR {}
    }

    /// Reports an event to the simulator without blocking for a reply. `number` is that of the wait
    /// that the event concerns, or 0.
    pub(crate) fn tell(self, kind: WaitKind, number: u64) {
        self.send(request(kind, number));
    }

    /// Reads the next reply without blocking. Returns `Ok(None)` if none has arrived yet. An error
    /// means that no reply will come, for example because the simulation has ended.
    pub(crate) fn receive(self, clock: Clock) -> Result<Option<WaitReply>, ()> {
        let mut bytes = [0; WaitReply::LEN];
        let (start, size) = (bytes.as_mut_ptr(), bytes.len());
        // SAFETY: `start` and `size` describe the writable local array `bytes`.
        match unsafe { direct!(SYS_recvfrom(self.fd(), start, size, libc::MSG_DONTWAIT)) } {
            // Only the end of the stream or a reset shows that the simulator has gone.
            1.. => Ok(WaitReply::from_bytes(&bytes)),
            -1 if errno() == libc::EAGAIN => Ok(None),
            -1 if errno() != libc::ECONNRESET => Err(()),
            _ => {
                clock.end_simulation();
                Err(())
            }
        }
    }
}

/// Builds the calling thread's request about the wait `number`. A caller that begins a wait fills
/// in the deadline and the function's name.
pub(crate) fn request(kind: WaitKind, number: u64) -> WaitRequest {
    WaitRequest {
        stamp: STAMP,
        kind,
        is_repeated: false,
        call: FunctionName::new(""),
        date_of: 0,
        thread: THREAD_ID.get(),
        number,
        deadline: NEVER,
        descriptors: 0,
    }
}

/// Connects a new socket to the simulator. Returns `None` if that fails, or if the simulation has
/// ended. If the simulator's socket file is out of reach, as after `chroot`, this connects through
/// [`broker`].
pub(crate) fn open(clock: Clock) -> Option<c_int> {
    let dir = environment::run_dir().filter(|_| !clock.has_ended())?;
    let connect = || {
        let kind = libc::SOCK_SEQPACKET | libc::SOCK_CLOEXEC;
        // SAFETY: `socket` takes no pointers.
        let socket = unsafe { direct!(SYS_socket(libc::AF_UNIX, kind)) };
        if socket < 0 {
            return None;
        }
        if node_socket::connect(socket, dir, true, SOCKET.as_bytes()) >= 0
            || broker::connect(socket)
        {
            return Some(socket);
        }
        if errno() == libc::ECONNREFUSED {
            clock.end_simulation();
        }
        close(socket);
        None
    };
    turns::unscheduled(|| without_cancellation(connect))
}
