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

use quorate_clock::{BROKER, ClockPage, NEVER, PAGE, Request, RequestKind, SOCKET, timers};
use quorate_random::Rng;
use rustix::event::epoll::{self, CreateFlags, Event, EventData, EventFlags};
use rustix::io::Errno;
use rustix::net::sockopt::socket_peercred;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, accept_with,
    bind, listen, recv, send, socket_with,
};
use rustix::time::{ClockId, clock_gettime};

use crate::block_detector::{Registered, SlicedWait};
use crate::threads::Activity;
use crate::timers::Timers;
use crate::{broker, process};

/// Waits that the kernel keeps until they are accepted.
const BACKLOG: i32 = 4096;

/// `CLOCK_MONOTONIC` at the start of a run in lockstep.
const SEEDED_UPTIME: Duration = Duration::from_secs(1000);

/// The number of busy waits, of a millisecond each, after which a program is reported.
const BUSY_WAITS: u32 = 1000;

/// Identifies a connection; never reused.
type WaitId = u64;

/// The other keys of the poller.
const LISTENER: WaitId = 0;
const TIMERS: WaitId = WaitId::MAX;

/// The position of a wait: its deadline, then what does not depend on the order of arrival.
type Position = (u64, u32, u32, WaitId);

/// The clock that programs see, and the waits and timers that they have registered.
#[derive(Debug)]
pub(crate) struct VirtualClock {
    page: File,
    time: Duration,
    listener: OwnedFd,
    /// Polls the listener, the timers and all connections.
    poller: OwnedFd,
    waits: BTreeMap<WaitId, Wait>,
    brokers: BTreeMap<WaitId, OwnedFd>,
    pub(crate) timers: Timers,
    /// Waits whose deadline has not been reached.
    order: BTreeSet<Position>,
    /// Chooses among equal deadlines in lockstep.
    rng: Option<Rng>,
    /// The value of [`ClockPage::batches`].
    batches: u64,
    last: WaitId,
    /// The number of busy waits of each process.
    busy_waits: BTreeMap<u32, u32>,
    /// The processes and deadlines of the waits that [`Self::serve`] is registering.
    new_waits: Vec<(u32, u64)>,
}

/// A wait, or a connection whose first message has not arrived.
#[derive(Debug)]
struct Wait {
    /// The connection to the program. Readable when it has ended.
    fd: OwnedFd,
    process: u32,
    /// Present when the program has sent it.
    request: Option<Request>,
    /// Whether it has been ended, which a thread that waits in slices has yet to notice.
    is_over: bool,
}

impl Wait {
    fn in_slices(&self) -> Option<SlicedWait> {
        let Request { kind, thread, .. } = self.request?;
        let is_over = self.is_over;
        (kind != RequestKind::Wait).then_some(SlicedWait { thread, is_over })
    }

    fn position(&self, id: WaitId) -> Option<Position> {
        let request = self.request.filter(|request| request.deadline != NEVER)?;
        let age = process::start_order(self.process);
        Some((request.deadline, age, request.thread, id))
    }
}

impl VirtualClock {
    /// Creates the files in the cluster's directory, whose mode decides who has access. `date` is what programs see
    /// at virtual time 0; by default the present. With a `seed`, programs run in lockstep.
    pub(crate) fn create(
        directory: &Path,
        date: Option<SystemTime>,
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
            time: 0.into(),
            time_again: 0.into(),
            monotonic: nanoseconds(uptime).into(),
            realtime: nanoseconds(date).into(),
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
        epoll::add(
            &poller,
            &listener,
            EventData::new_u64(LISTENER),
            EventFlags::IN,
        )?;
        let timers = Timers::new()?;
        epoll::add(
            &poller,
            timers.fd(),
            EventData::new_u64(TIMERS),
            EventFlags::IN,
        )?;
        Ok(Self {
            page: file,
            time: Duration::ZERO,
            listener,
            poller,
            waits: BTreeMap::new(),
            brokers: BTreeMap::new(),
            timers,
            order: BTreeSet::new(),
            rng: seed.map(|seed| Rng::new(seed ^ u64::from_be_bytes(*b"timeouts"))),
            batches,
            last: 0,
            busy_waits: BTreeMap::new(),
            new_waits: Vec::new(),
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

    /// Begins or ends a batch.
    pub(crate) fn toggle_batch(&mut self) -> io::Result<()> {
        self.batches += 1;
        let offset = std::mem::offset_of!(ClockPage, batches) as u64;
        self.page.write_all_at(&self.batches.to_ne_bytes(), offset)
    }

    /// Accepts new waits, removes those that have ended, and serves timers. Returns whether anything has changed.
    /// `record` receives the new waits.
    pub(crate) fn serve(&mut self, record: Option<&mut Vec<Activity>>) -> io::Result<bool> {
        let has_changed = self.serve_ready()?;
        let new = self.new_waits.drain(..);
        if let Some(record) = record {
            record.extend(new.map(|(process, deadline)| Activity {
                at: self.time,
                program: process::name(process),
                waits_until: Some(Duration::from_nanos(deadline)),
            }));
        }
        Ok(has_changed)
    }

    fn serve_ready(&mut self) -> io::Result<bool> {
        let mut anything = false;
        loop {
            let mut events = [Event {
                flags: EventFlags::empty(),
                data: EventData::new_u64(0),
            }; 32];
            let at_once = rustix::event::Timespec::default();
            let count = match epoll::wait(&self.poller, &mut events[..], Some(&at_once)) {
                Ok(0) => return Ok(self.timers.refresh(nanoseconds(self.time)) || anything),
                Ok(count) => count,
                Err(Errno::INTR) => continue,
                Err(error) => return Err(error.into()),
            };
            anything = true;
            for event in &events[..count] {
                match event.data.u64() {
                    LISTENER => self.accept()?,
                    TIMERS => self.timers.remove_ended()?,
                    id => match self.brokers.get(&id).map(broker::receive) {
                        None => self.receive(id)?,
                        Some(Ok(connection)) => self.adopt(connection)?,
                        Some(Err(Errno::AGAIN | Errno::INTR)) => {}
                        Some(Err(_)) => drop(self.brokers.remove(&id)),
                    },
                }
            }
        }
    }

    fn accept(&mut self) -> io::Result<()> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        match accept_with(&self.listener, flags) {
            Ok(connection) => self.adopt(connection),
            Err(Errno::AGAIN | Errno::INTR | Errno::CONNABORTED) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn adopt(&mut self, connection: OwnedFd) -> io::Result<()> {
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
            is_over: false,
        };
        self.waits.insert(id, wait);
        self.receive(id)
    }

    /// Reads the first message of a connection, or removes a wait that has ended.
    fn receive(&mut self, id: WaitId) -> io::Result<()> {
        let Some(wait) = self.waits.get(&id) else {
            return Ok(());
        };
        // Longer messages are malformed.
        let mut bytes = [0; timers::LEN + 1];
        let message = match recv(&wait.fd, &mut bytes, RecvFlags::empty()) {
            Err(Errno::AGAIN | Errno::INTR) => return Ok(()),
            Ok((count, _)) if wait.request.is_none() => &bytes[..count],
            _ => &[],
        };
        if let Some(request) = Request::from_bytes(message) {
            self.schedule(id, request);
            return Ok(());
        }
        match (self.remove(id), timers::Request::from_bytes(message)) {
            (Some(Wait { fd, process, .. }), Some(request)) => {
                epoll::delete(&self.poller, &fd)?;
                self.timers
                    .answer(fd, process, request, nanoseconds(self.time))?;
            }
            (Some(Wait { fd, .. }), None) if message == BROKER => drop(self.brokers.insert(id, fd)),
            _ => {}
        }
        Ok(())
    }

    fn schedule(&mut self, id: WaitId, request: Request) {
        let Some(wait) = self.waits.get_mut(&id) else {
            return;
        };
        wait.request = Some(request);
        if request.kind == RequestKind::BusyWait {
            *self.busy_waits.entry(wait.process).or_default() += 1;
        }
        self.order.extend(wait.position(id));
        // Whether a wait in slices is registered depends on its real duration.
        if request.kind == RequestKind::Wait {
            self.new_waits.push((wait.process, request.deadline));
        }
    }

    fn remove(&mut self, id: WaitId) -> Option<Wait> {
        let wait = self.waits.remove(&id)?;
        if let Some(position) = wait.position(id) {
            self.order.remove(&position);
        }
        Some(wait)
    }

    /// A process that has waited for a second without blocking.
    pub(crate) fn take_busy_process(&mut self) -> Option<u32> {
        let mut busy = self.busy_waits.iter();
        let (&process, _) = busy.find(|(_, count)| **count >= BUSY_WAITS)?;
        self.busy_waits.remove(&process);
        Some(process)
    }

    /// The earliest deadline of a wait or a timer.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        self.earliest().map(Duration::from_nanos)
    }

    fn earliest(&self) -> Option<u64> {
        let wait = self.order.first().map(|position| position.0);
        wait.into_iter().chain(self.timers.next_deadline()).min()
    }

    /// Ends the first wait or timer whose deadline has been reached. Only one, since two programs that are woken together
    /// would run in any order. Returns its process.
    pub(crate) fn wake_next(&mut self) -> Option<u32> {
        let now = nanoseconds(self.time);
        let first = self.earliest().filter(|first| *first <= now)?;
        // A thread sets its timer before it waits, so that in real time the timer is a little earlier.
        if self.timers.next_deadline() == Some(first) {
            return self.timers.expire_next(now, self.rng.as_mut());
        }
        let mut equal = self.order.iter().take_while(|other| other.0 == first);
        let rng = self.rng.as_mut();
        let chosen = rng.map_or(0, |rng| rng.below(equal.clone().count()));
        let (.., id) = *equal.nth(chosen)?;
        let mut wait = self.remove(id)?;
        // What fails here has ended meanwhile.
        let _ = send(&wait.fd, &[1], SendFlags::NOSIGNAL);
        let process = wait.process;
        if wait.in_slices().is_some() {
            wait.is_over = true;
            self.waits.insert(id, wait);
        }
        Some(process)
    }

    /// The processes with a wait or a timer, and their waits in slices.
    pub(crate) fn processes(&self) -> Registered {
        let mut processes: Registered = self
            .timers
            .processes()
            .map(|process| (process, Vec::new()))
            .collect();
        for wait in self.waits.values() {
            let in_slices = processes.entry(wait.process).or_default();
            in_slices.extend(wait.in_slices());
        }
        processes
    }
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
