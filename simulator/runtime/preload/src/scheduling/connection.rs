//! Each thread's connection to the simulation, from its first wait to its end.

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, AtomicU64, AtomicUsize};

use libc::c_int;
use quorate_preload_protocol::waits::{FunctionName, WaitKind, WaitReply, WaitRequest};
use quorate_preload_protocol::{NEVER, SOCKET};

use crate::descriptors::awaited::AwaitedFds;
use crate::descriptors::private::PrivateFd;
use crate::processes::{broker, environment};
use crate::scheduling::poller::Poller;
use crate::scheduling::turns;
use crate::sockets::node_socket;
use crate::support::fd::close;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::errno;
use crate::support::kernel::{direct, yield_processor};
use crate::time::clock::{Clock, kernel_now};

/// What other threads of the process know of a thread.
pub(crate) struct ThreadSlot {
    is_taken: AtomicBool,
    socket: PrivateFd,
    /// The number by which the thread is polling its socket, or 0.
    polled: AtomicI32,
    pub(crate) poller: Poller,
    pub(crate) awaited: AwaitedFds,
    /// The object for which it is [parked](crate::locking::parking), or 0, and the order of arrival.
    pub(crate) address: AtomicUsize,
    pub(crate) ticket: AtomicU64,
    /// The read-write lock that it waits to write, or 0.
    pub(crate) wanted_lock: AtomicUsize,
}

/// Further threads wait in real time.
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

/// The number of slots that have ever been taken.
static USED: AtomicUsize = AtomicUsize::new(0);

/// One more than the key whose destructor frees a thread's slot; 0 before it is needed.
static KEY: AtomicU32 = AtomicU32::new(0);

thread_local! {
    static OWN: Cell<Option<&'static ThreadSlot>> = const { Cell::new(None) };
    /// The process that has connected, and the thread's id for requests. The child of a `vfork` shares them.
    static PROCESS_ID: Cell<c_int> = const { Cell::new(0) };
    static THREAD_ID: Cell<u32> = const { Cell::new(0) };
}

/// The slots that may be taken.
pub(crate) fn slots() -> &'static [ThreadSlot] {
    SLOTS.get(..USED.load(SeqCst)).unwrap_or(&SLOTS)
}

impl ThreadSlot {
    /// The calling thread's.
    pub(crate) fn own() -> Option<&'static Self> {
        OWN.get().or_else(|| {
            let at = SLOTS
                .iter()
                .position(|it| !it.is_taken.swap(true, SeqCst))?;
            USED.fetch_max(at + 1, SeqCst);
            let slot = SLOTS.get(at)?;
            OWN.set(Some(slot));
            // SAFETY: the key exists, and its destructor does not use the value.
            unsafe { libc::pthread_setspecific(key()?, std::ptr::from_ref(slot).cast()) };
            Some(slot)
        })
    }

    /// Ends the wait of this slot's thread.
    pub(crate) fn wake(&'static self) {
        if self.socket.get().is_some() {
            Connection(self).tell(WaitKind::Wake, 0);
        }
    }

    /// Whether it belongs to another thread with the same descriptors.
    pub(crate) fn is_of_sibling(&self) -> bool {
        OWN.get().is_none_or(|own| !std::ptr::eq(own, self)) && self.socket.is_of_this_process()
    }

    /// The numbers that its private descriptors had when they were opened.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = c_int> {
        self.awaited
            .copies()
            .chain([self.socket.number(), self.poller.number()])
    }

    /// Whether a descriptor is a private one of this slot.
    pub(crate) fn has(&'static self, fd: c_int) -> bool {
        self.socket.has(fd)
            || (self.poller.number() == fd && self.poller.get(Connection(self)).is_some())
            || self.awaited.copies().any(|copy| copy == fd)
    }

    /// Stops using a descriptor, if it is one of this slot's.
    pub(crate) fn vacate(&'static self, fd: c_int) {
        /// The real time for which the simulation may be stopped.
        const TIMEOUT_NS: u64 = 5_000_000_000;

        if !self.has(fd) || !self.socket.is_of_this_process() {
            return;
        }
        self.awaited.duplicate(|copy| copy == fd);
        // For the present wait, the simulation's copy is enough.
        self.poller.close(Connection(self));
        if self.socket.has(fd) {
            self.socket.renumber();
            // A thread that polls the old number would never wake up. The reply for a past wait makes it poll again.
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

fn key() -> Option<libc::pthread_key_t> {
    unsafe extern "C" fn at_exit(_: *mut c_void) {
        if let Some(slot) = OWN.take() {
            slot.free();
        }
    }
    let mut key = 0;
    // SAFETY: a local variable; the destructor lives as long as the process.
    if KEY.load(SeqCst) == 0 && unsafe { libc::pthread_key_create(&mut key, Some(at_exit)) } == 0 {
        KEY.store(key + 1, SeqCst);
    }
    KEY.load(SeqCst).checked_sub(1)
}

/// Closes the connections that the child of a `fork` has inherited.
pub(crate) fn forget_all() {
    slots().iter().for_each(ThreadSlot::free);
    OWN.set(None);
}

/// Whether the calling thread is the child of a `vfork`, and so shares its variables with a thread that has connected.
pub(crate) fn is_vfork_child() -> bool {
    // SAFETY: no arguments.
    PROCESS_ID.get() != unsafe { libc::getpid() }
}

/// A socket that is readable when there is a reply.
#[derive(Clone, Copy)]
pub(crate) struct Connection(&'static ThreadSlot);

impl Connection {
    /// The calling thread's; `None` if it cannot reach the simulation.
    pub(crate) fn own(clock: Clock) -> Option<Self> {
        let slot = ThreadSlot::own().filter(|_| !clock.has_ended())?;
        if slot.socket.get().is_some() && !is_vfork_child() {
            return Some(Self(slot));
        }
        // SAFETY: no arguments.
        let (process, thread) = unsafe { (libc::getpid(), libc::gettid()) };
        PROCESS_ID.set(process);
        THREAD_ID.set(if thread == process { 0 } else { thread as u32 });
        slot.socket.set(open(clock)?);
        Some(Self(slot))
    }

    pub(crate) fn fd(self) -> c_int {
        self.0.socket.number()
    }

    /// Calls a function that blocks until the given descriptor is readable.
    pub(crate) fn poll<R>(self, block: impl FnOnce(c_int) -> R) -> R {
        self.0.polled.store(self.fd(), SeqCst);
        let result = block(self.fd());
        self.0.polled.store(0, SeqCst);
        result
    }

    /// Sends a request. If the simulation has ended, [`Self::receive`] notices that.
    pub(crate) fn send(self, request: WaitRequest) {
        self.send_bytes(&request.to_bytes());
    }

    pub(crate) fn send_bytes(self, bytes: &[u8]) {
        let (start, size) = (bytes.as_ptr(), bytes.len());
        // SAFETY: the buffer has this size.
        let send = || unsafe { direct!(SYS_sendto(self.fd(), start, size, libc::MSG_NOSIGNAL)) };
        while send() < 0 && errno() == libc::EINTR {}
    }

    /// Sends a request that begins no wait.
    pub(crate) fn tell(self, kind: WaitKind, number: u64) {
        self.send(request(kind, number));
    }

    /// The next reply if there is one. An error means that none will come.
    pub(crate) fn receive(self, clock: Clock) -> Result<Option<WaitReply>, ()> {
        let mut bytes = [0; WaitReply::LEN];
        let (start, size) = (bytes.as_mut_ptr(), bytes.len());
        // SAFETY: the buffer is a local variable of this size.
        match unsafe { direct!(SYS_recvfrom(self.fd(), start, size, libc::MSG_DONTWAIT)) } {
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

/// A request of the calling thread.
pub(crate) fn request(kind: WaitKind, number: u64) -> WaitRequest {
    WaitRequest {
        kind,
        is_repeated: false,
        call: FunctionName::new(""),
        date_of: 0,
        thread: THREAD_ID.get(),
        number,
        deadline: NEVER,
    }
}

/// A new socket that is connected to the simulation, unless that has ended.
pub(crate) fn open(clock: Clock) -> Option<c_int> {
    let dir = environment::run_dir().filter(|_| !clock.has_ended())?;
    let connect = || {
        let kind = libc::SOCK_SEQPACKET | libc::SOCK_CLOEXEC;
        // SAFETY: no pointers.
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
