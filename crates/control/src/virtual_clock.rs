//! Shows programs the virtual time, and wakes them at their deadlines.
//!
//! [`quorate_clock`] describes the files and their protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_clock::{ClockPage, NEVER, PAGE, Request, RequestKind, SOCKET};
use quorate_random::Rng;
use rustix::event::epoll::{self, CreateFlags, Event, EventData, EventFlags};
use rustix::io::Errno;
use rustix::net::sockopt::socket_peercred;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, accept_with,
    bind, listen, recv, send, socket_with,
};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use rustix::time::{ClockId, clock_gettime};

use crate::idle_detector::Registered;
use crate::process;

/// Waits that the kernel keeps until they are accepted.
const BACKLOG: i32 = 4096;

/// `CLOCK_MONOTONIC` at the start of a seeded run.
const SEEDED_UPTIME: Duration = Duration::from_secs(1000);

/// The number of busy waits, of a millisecond each, after which a program is reported.
const BUSY_WAITS: u32 = 1000;

/// Identifies a wait; never reused. 0 is the listening socket.
type WaitId = u64;

/// The position of a wait: its deadline, then what does not depend on the order of arrival.
type Position = (u64, u32, u32, WaitId);

/// The clock that programs see, and the waits and timers that they have registered.
#[derive(Debug)]
pub(crate) struct VirtualClock {
    page: File,
    time: Duration,
    listener: OwnedFd,
    /// Polls the listener and all waits.
    poller: OwnedFd,
    waits: BTreeMap<WaitId, Wait>,
    /// Waits whose deadline has not been reached.
    order: BTreeSet<Position>,
    /// Chooses among equal deadlines in a seeded run.
    rng: Option<Rng>,
    /// The value of [`ClockPage::batches`].
    batches: u64,
    last: WaitId,
    /// The number of busy waits of each process.
    busy_waits: BTreeMap<u32, u32>,
    /// What programs have done, if that is recorded.
    pub(crate) activities: Option<Vec<Activity>>,
}

/// What a program did, to explain why two runs differ.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Activity {
    /// The virtual time.
    pub at: Duration,
    /// The name of the program.
    pub program: String,
    /// The end of a wait that it began; `None` if it connected to corosync for the first time.
    pub waits_until: Option<Duration>,
}

/// A wait or a timer.
#[derive(Debug)]
struct Wait {
    /// The connection to the program, or the process of a timer that sends a signal. Readable when it has ended.
    fd: OwnedFd,
    process: u32,
    /// Present when the program has sent it.
    request: Option<Request>,
}

impl Wait {
    fn position(&self, id: WaitId) -> Option<Position> {
        let request = self.request.filter(|request| request.deadline != NEVER)?;
        let age = process::start_order(self.process);
        Some((request.deadline, age, request.thread, id))
    }
}

impl VirtualClock {
    /// Creates the files in the cluster's directory, whose mode decides who has access. `date` is the wall clock's time
    /// `now`; by default the real one. With a `seed`, programs run in lockstep.
    pub(crate) fn create(
        directory: &Path,
        date: Option<SystemTime>,
        now: Duration,
        seed: Option<u64>,
    ) -> io::Result<Self> {
        let since_1970 = |date: SystemTime| date.duration_since(UNIX_EPOCH).unwrap_or_default();
        let (uptime, today) = (
            clock_gettime(ClockId::Monotonic),
            since_1970(SystemTime::now()),
        );
        let (uptime, today) = match seed {
            // Seconds begin at the same virtual time in every run.
            Some(_) => (SEEDED_UPTIME, Duration::from_secs(today.as_secs())),
            None => (
                Duration::new(uptime.tv_sec as u64, uptime.tv_nsec as u32),
                today,
            ),
        };
        let date = date.map_or(today, since_1970);
        let batches = if seed.is_some() { 2 } else { 0 };
        let page = ClockPage {
            time: nanoseconds(now).into(),
            time_again: nanoseconds(now).into(),
            monotonic: nanoseconds(uptime.saturating_sub(now)).into(),
            realtime: nanoseconds(date.saturating_sub(now)).into(),
            batches: batches.into(),
        };
        // Under its name the file is complete.
        let unfinished = directory.join("clock.new");
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&unfinished)?;
        file.write_all_at(&page.to_bytes(), 0)?;
        file.set_permissions(Permissions::from_mode(0o644))?;
        fs::rename(unfinished, directory.join(PAGE))?;

        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let listener = socket_with(AddressFamily::UNIX, SocketType::SEQPACKET, flags, None)?;
        let handle = File::open(directory)?;
        // The path of a socket must be short.
        let path = format!("/proc/self/fd/{}/{SOCKET}", handle.as_raw_fd());
        bind(&listener, &SocketAddrUnix::new(path)?)?;
        fs::set_permissions(directory.join(SOCKET), Permissions::from_mode(0o666))?;
        listen(&listener, BACKLOG)?;
        let poller = epoll::create(CreateFlags::CLOEXEC)?;
        epoll::add(&poller, &listener, EventData::new_u64(0), EventFlags::IN)?;
        Ok(Self {
            page: file,
            time: now,
            listener,
            poller,
            waits: BTreeMap::new(),
            order: BTreeSet::new(),
            rng: seed.map(|seed| Rng::new(seed ^ u64::from_be_bytes(*b"timeouts"))),
            batches,
            last: 0,
            busy_waits: BTreeMap::new(),
            activities: None,
        })
    }

    /// Readable when [`Self::serve`] has something to do.
    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// Sets the time. The waits that it ends continue to wait until [`Self::wake_next`].
    pub(crate) fn set(&mut self, now: Duration) -> io::Result<()> {
        if now != self.time {
            self.time = now;
            let now = nanoseconds(now).to_ne_bytes();
            self.page.write_all_at(&now, 0)?;
            self.page.write_all_at(&now, size_of::<u64>() as u64)?;
        }
        Ok(())
    }

    /// Calls `send`. A program that it wakes from `poll` and the like continues only afterwards.
    pub(crate) fn in_batch<R>(&mut self, send: impl FnOnce() -> R) -> io::Result<R> {
        let mut count = || {
            self.batches += 1;
            let offset = std::mem::offset_of!(ClockPage, batches) as u64;
            self.page.write_all_at(&self.batches.to_ne_bytes(), offset)
        };
        count()?;
        let result = send();
        count().map(|()| result)
    }

    /// Accepts new waits and removes those that have ended. Returns whether there were any.
    pub(crate) fn serve(&mut self) -> io::Result<bool> {
        let mut anything = false;
        loop {
            let mut events = [Event {
                flags: EventFlags::empty(),
                data: EventData::new_u64(0),
            }; 32];
            let at_once = rustix::event::Timespec::default();
            let count = match epoll::wait(&self.poller, &mut events[..], Some(&at_once)) {
                Ok(0) => return Ok(anything),
                Ok(count) => count,
                Err(Errno::INTR) => continue,
                Err(error) => return Err(error.into()),
            };
            anything = true;
            for event in &events[..count] {
                match event.data.u64() {
                    0 => self.accept()?,
                    id => self.receive(id),
                }
            }
        }
    }

    fn accept(&mut self) -> io::Result<()> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let connection = match accept_with(&self.listener, flags) {
            Ok(connection) => connection,
            Err(Errno::AGAIN | Errno::INTR | Errno::CONNABORTED) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        let process = socket_peercred(&connection)?.pid.as_raw_nonzero().get();
        self.last += 1;
        let id = self.last;
        epoll::add(
            &self.poller,
            &connection,
            EventData::new_u64(id),
            EventFlags::IN,
        )?;
        let wait = Wait {
            fd: connection,
            process: u32::try_from(process).unwrap_or(0),
            request: None,
        };
        self.waits.insert(id, wait);
        self.receive(id);
        Ok(())
    }

    /// Reads the request of a wait, or removes it if it has ended.
    fn receive(&mut self, id: WaitId) {
        let Some(wait) = self.waits.get(&id) else {
            return;
        };
        let kind = wait.request.map(|request| request.kind);
        // Longer messages are malformed.
        let mut bytes = [0; Request::LEN + 1];
        let received = match kind {
            Some(RequestKind::Signal) => None,
            _ => match recv(&wait.fd, &mut bytes, RecvFlags::empty()) {
                Err(Errno::AGAIN | Errno::INTR) => return,
                Err(_) => None,
                Ok((_, count)) => Request::from_bytes(&bytes[..count]),
            },
        };
        let is_valid = |request: &Request| kind.is_none_or(|kind| kind == request.kind);
        match received.filter(is_valid) {
            None => self.remove(id),
            Some(request) if request.kind == RequestKind::Signal => self.set_signal(id, request),
            Some(request) => self.schedule(id, request),
        }
    }

    /// Replaces the request of a wait.
    fn schedule(&mut self, id: WaitId, request: Request) {
        let Some(wait) = self.waits.get_mut(&id) else {
            return;
        };
        if let Some(old) = wait.position(id) {
            self.order.remove(&old);
        }
        wait.request = Some(request);
        if request.kind == RequestKind::BusyWait {
            *self.busy_waits.entry(wait.process).or_default() += 1;
        }
        self.order.extend(wait.position(id));
        // Whether a wait in slices is registered depends on its real duration.
        if let (Some(activities), RequestKind::Wait) = (&mut self.activities, request.kind) {
            activities.push(Activity {
                at: self.time,
                program: process::name(wait.process),
                waits_until: Some(Duration::from_nanos(request.deadline)),
            });
        }
    }

    /// Replaces a process's timer by that of the request which this connection has sent.
    fn set_signal(&mut self, id: WaitId, request: Request) {
        let Some(Wait { process, .. }) = self.waits.remove(&id) else {
            return;
        };
        let is_old = |(_, wait): &(&WaitId, &Wait)| {
            let is_signal =
                |old: Request| old.kind == RequestKind::Signal && old.timer == request.timer;
            wait.process == process && wait.request.is_some_and(is_signal)
        };
        if let Some(old) = self.waits.iter().find(is_old).map(|(id, _)| *id) {
            self.remove(old);
        }
        // A process that has exited has no timers.
        let Some(Ok(fd)) =
            Pid::from_raw(process as i32).map(|pid| pidfd_open(pid, PidfdFlags::empty()))
        else {
            return;
        };
        let watched = epoll::add(&self.poller, &fd, EventData::new_u64(id), EventFlags::IN);
        if watched.is_ok() && request.deadline != NEVER {
            self.waits.insert(
                id,
                Wait {
                    fd,
                    process,
                    request: None,
                },
            );
            self.schedule(id, request);
        }
    }

    fn remove(&mut self, id: WaitId) {
        if let Some(wait) = self.waits.remove(&id) {
            if let Some(position) = wait.position(id) {
                self.order.remove(&position);
            }
        }
    }

    /// A process that has waited for a second without blocking.
    pub(crate) fn take_busy_process(&mut self) -> Option<u32> {
        let mut busy = self.busy_waits.iter();
        let (&process, _) = busy.find(|(_, count)| **count >= BUSY_WAITS)?;
        self.busy_waits.remove(&process);
        Some(process)
    }

    /// The earliest deadline of a wait.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        let (deadline, ..) = self.order.first()?;
        Some(Duration::from_nanos(*deadline))
    }

    /// Ends the first wait whose deadline has been reached. Only one, since two programs that are woken together would
    /// run in any order. Returns its process.
    pub(crate) fn wake_next(&mut self) -> Option<u32> {
        let first = self.order.first()?.0;
        if first > nanoseconds(self.time) {
            return None;
        }
        let mut equal = self.order.iter().take_while(|other| other.0 == first);
        let rng = self.rng.as_mut();
        let chosen = rng.map_or(0, |rng| rng.below(equal.clone().count()));
        let position @ (.., id) = *equal.nth(chosen)?;
        self.order.remove(&position);
        let wait = self.waits.get(&id)?;
        let (process, request) = (wait.process, wait.request?);
        // What fails here has ended meanwhile.
        match request.kind {
            // Until a thread that waits in slices has noticed this, its deadline is unknown.
            RequestKind::Wait | RequestKind::SlicedWait | RequestKind::BusyWait => {
                let _ = send(&wait.fd, &[1], SendFlags::NOSIGNAL);
                self.waits.remove(&id);
            }
            RequestKind::TimerFd => {
                let _ = send(&wait.fd, &1_u64.to_ne_bytes(), SendFlags::NOSIGNAL);
                self.expired(id, request);
            }
            RequestKind::Signal => {
                if let Some(signal) = Signal::from_named_raw(request.signal as i32) {
                    let _ = pidfd_send_signal(&wait.fd, signal);
                }
                self.expired(id, request);
            }
        }
        Some(process)
    }

    /// Schedules the next expiration of a timer.
    fn expired(&mut self, id: WaitId, request: Request) {
        let deadline = match request.interval {
            0 => NEVER,
            interval => request.deadline.saturating_add(interval),
        };
        self.schedule(
            id,
            Request {
                deadline,
                ..request
            },
        );
    }

    /// The processes with a wait, and their threads whose system calls have a timeout nevertheless.
    pub(crate) fn processes(&self) -> Registered {
        let mut processes = Registered::new();
        for wait in self.waits.values() {
            let in_slices = |request: &Request| {
                matches!(
                    request.kind,
                    RequestKind::SlicedWait | RequestKind::BusyWait
                )
            };
            let thread = wait.request.filter(in_slices).map(|request| request.thread);
            processes.entry(wait.process).or_default().extend(thread);
        }
        processes
    }
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
