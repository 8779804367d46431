//! Tracks the waits that threads announce before they block, and decides the order in which the
//! waits end.
//!
//! In an unseeded run, a wait ends at its deadline or when the thread is woken. In a *seeded* run,
//! threads take turns. A wake-up then only makes the thread *ready*, and the thread is released
//! some virtual microseconds later. The messages sent during a turn arrive in no deterministic
//! order, so they take effect when the turn is [over](Waits::end_turn).
//!
//! To *announce* a wait is to send the simulation its kind and its deadline, and to *release* a
//! thread is to send the reply that lets it continue. In a seeded run, a wait that ends early goes
//! like this:
//!
//! ```text
//! what happens                           Phase     the thread is listed in
//! the thread announces a wait            Waiting   changed
//! its turn ends                          Waiting   order, at its deadline if it has one
//! another thread wakes it                Ready     ready and changed as well
//! that thread's turn ends                Ready     ready, and order, 1 to 50 µs from now
//! time gets there, and it is released    Running   holder
//! ```

mod release;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::time::Duration;

use quorate_preload_protocol::waits::{WaitKind, WaitReply, WaitRequest, descriptor_bit};
use quorate_preload_protocol::{NEVER, NO_TURNS};
use rustix::net::{SendFlags, send};

use crate::descriptors::Descriptors;
use crate::dirty_set::DirtySet;
use crate::findings::{Activity, ActivityKind};
use crate::ids::{ThreadId, WaitId};
use crate::page::Page;
use crate::process::{self, start_order};
use crate::turns::{Origin, Seeded, Stream, TurnPlan, Turns};

/// The number of busy waits after which the user is warned about a program. A busy wait is a
/// virtual millisecond of sleep imposed on a thread that polls in a loop.
const BUSY_WAITS: u32 = 1000;

/// An entry of `Waits::order`. The first entry is the next thread to release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WaitSortKey {
    /// The virtual time at which to release the thread, in nanoseconds.
    due: u64,
    /// Orders waits that end at the same time, independently of the order in which their messages
    /// arrived.
    tie_breaker: u64,
    id: WaitId,
}

/// An entry of `Waits::changed`. Older threads sort first, so that the order does not depend on
/// when their messages arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ChangedWait {
    start_order: u32,
    id: WaitId,
}

impl ChangedWait {
    fn new(thread: u32, id: WaitId) -> Self {
        Self {
            start_order: start_order(thread),
            id,
        }
    }
}

/// A thread's state according to its messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Announced {
    /// The thread is running, or is blocked without an announcement.
    Nothing,
    /// The thread continues only after its release or a signal.
    Parked,
    /// The thread is in a call from which the kernel may also wake it, such as `poll`.
    Watched,
    /// The thread has been released from a *sliced* wait, but has not noticed yet. It repeats its
    /// blocking call with short real timeouts, and looks for the reply only in between.
    Overdue,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// The thread has left its last wait, and has announced no new one.
    Running,
    /// The thread has announced a wait, which is not over yet.
    Waiting,
    /// The wait is over, and the thread waits for its turn.
    Ready,
    /// The thread has been released from a sliced wait, but has not noticed yet. See
    /// `Announced::Overdue`.
    Overdue,
}

/// The scheduling state of a thread that is connected to the virtual clock.
#[derive(Debug)]
struct Waiter {
    fd: OwnedFd,
    id: ThreadId,
    /// The last wait that the thread has announced.
    wait: WaitRequest,
    phase: Phase,
    /// The thread's entry in `Waits::order`, if it has one.
    sort_key: Option<WaitSortKey>,
    /// The thread's random generator in a seeded run. It is created when the thread is first
    /// admitted.
    stream: Option<Stream>,
    /// The last reply sent to the thread, kept in case the thread asks for it again.
    reply: WaitReply,
    /// The sequence number of the thread's latest wait for which a descriptor has become ready. The
    /// simulation may see the descriptor before the announcement arrives, and then ends that wait
    /// at once.
    ready_for: u64,
    /// Whether a turn of the thread has ever ended without an announcement. If so, the scheduler
    /// cannot count on one, and polls `/proc` more often.
    was_silent: bool,
}

/// The announced waits of all threads, and the queues that decide when each thread continues.
#[derive(Debug)]
pub(crate) struct Waits {
    waiters: BTreeMap<WaitId, Waiter>,
    by_thread: BTreeMap<ThreadId, WaitId>,
    /// The threads that are to be released at a virtual time, earliest first.
    order: BTreeSet<WaitSortKey>,
    /// Draws the delays and stalls of a seeded run; `None` in an unseeded run.
    turns: Option<Turns>,
    /// In a seeded run, the threads that have just blocked or been woken, and have not been
    /// *admitted* yet, that is, given a virtual time at which to continue.
    changed: BTreeSet<ChangedWait>,
    ready: BTreeSet<WaitId>,
    /// The ready threads that are released before virtual time advances at all, such as those of a
    /// command that checks an expectation or a property.
    urgent: VecDeque<WaitId>,
    /// The threads that can learn that their wait is over only by [retrying](WaitKind::Retrying) a
    /// call, as on a shared semaphore. The value says whether another attempt is due, because
    /// something has happened since the last.
    retrying: BTreeMap<WaitId, bool>,
    /// The debuggers and tracers within the run. Each attempt of a traced thread wakes its tracer,
    /// which must not make the other `retrying` threads try again, or they would never stop.
    pub(crate) tracers: BTreeSet<u32>,
    /// The thread whose turn it is.
    holder: Option<ThreadId>,
    /// The threads that are blocked in a real call such as `poll`. The kernel can wake them without
    /// the simulation, so their state must be read from `/proc`.
    polling: BTreeMap<WaitId, ThreadId>,
    pub(crate) descriptors: Descriptors,
    /// The processes that may have run since the threads were last examined.
    pub(crate) dirty: DirtySet,
    /// The number of busy waits of each process.
    busy_waits: BTreeMap<u32, u32>,
    /// The processes in which two threads have sent on one libcpg handle at once. The value is the
    /// process's node and name, or `None` once reported.
    concurrent: BTreeMap<u32, Option<String>>,
    /// The node and name of a process that has [run out of turn](WaitKind::RanOutOfTurn), until the
    /// user is warned.
    pub(crate) out_of_turn: Option<String>,
    /// The log of what programs have done, for comparing two runs; `None` while logging is off.
    pub(crate) activities: Option<Vec<Activity>>,
}

impl Waits {
    pub(crate) fn new(seeded: Option<Seeded>) -> io::Result<Self> {
        Ok(Self {
            waiters: BTreeMap::new(),
            by_thread: BTreeMap::new(),
            order: BTreeSet::new(),
            turns: seeded.map(Turns::new),
            changed: BTreeSet::new(),
            ready: BTreeSet::new(),
            urgent: VecDeque::new(),
            retrying: BTreeMap::new(),
            tracers: BTreeSet::new(),
            holder: None,
            polling: BTreeMap::new(),
            descriptors: Descriptors::new()?,
            dirty: DirtySet::default(),
            busy_waits: BTreeMap::new(),
            concurrent: BTreeMap::new(),
            out_of_turn: None,
            activities: None,
        })
    }

    pub(crate) fn fd(&self, id: WaitId) -> Option<&OwnedFd> {
        Some(&self.waiters.get(&id)?.fd)
    }

    pub(crate) fn process(&self, id: WaitId) -> Option<u32> {
        Some(self.waiters.get(&id)?.id.process)
    }

    /// Returns the process and the time of each release that is planned.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = (u32, u64)> {
        let all = self.order.iter();
        all.filter_map(|key| Some((self.process(key.id)?, key.due)))
    }

    /// Ends the waits whose deadline is a date on this node, after the node's date has jumped. The
    /// threads then recompute their deadlines and wait again.
    pub(crate) fn step_date(&mut self, node: u32) {
        let all = self.waiters.iter();
        let dated =
            all.filter(|(_, waiter)| waiter.phase == Phase::Waiting && waiter.wait.date_of == node);
        for id in Vec::from_iter(dated.map(|(id, _)| *id)) {
            self.end(id);
        }
    }

    /// Registers a thread's new connection, and handles the first request received on it.
    pub(crate) fn add(
        &mut self,
        id: WaitId,
        fd: OwnedFd,
        process: u32,
        first: &WaitRequest,
        page: &Page,
    ) {
        // The request has the thread's id in its own PID namespace, or 0 for the main thread.
        let thread = match first.thread {
            0 => process,
            own => process::thread_with_own_id(process, own).unwrap_or(own),
        };
        // Drop the thread's previous connection, which a child process may still be keeping open.
        if let Some(&old) = self.by_thread.get(&ThreadId { process, thread }) {
            self.remove(old);
        }
        let waiter = Waiter {
            fd,
            id: ThreadId { process, thread },
            // With the number 0, `handle` takes the first request for a new wait.
            wait: WaitRequest {
                number: 0,
                ..*first
            },
            phase: Phase::Running,
            sort_key: None,
            stream: None,
            reply: WaitReply::default(),
            ready_for: 0,
            was_silent: false,
        };
        self.by_thread.insert(waiter.id, id);
        self.waiters.insert(id, waiter);
        self.dirty.threads_changed = true;
        self.handle(id, first, page);
    }

    /// Forgets a thread that has exited or called `exec`.
    pub(crate) fn remove(&mut self, id: WaitId) {
        self.set_phase(id, Phase::Running);
        let Some(Waiter { id: thread, .. }) = self.waiters.remove(&id) else {
            return;
        };
        let process = thread.process;
        self.by_thread.remove(&thread);
        self.descriptors.remove(id);
        self.dirty.processes.insert(process);
        self.dirty.threads_changed = true;
        self.something_happened();
        let is_last = self.threads_of(process).next().is_none();
        if let (Some(turns), true) = (&mut self.turns, is_last) {
            turns.end_process(process);
            self.tracers.remove(&process);
        }
    }

    /// Handles a thread's message, such as the start or the end of a wait.
    pub(crate) fn handle(&mut self, id: WaitId, request: &WaitRequest, page: &Page) {
        let Some(waiter) = self.waiters.get_mut(&id) else {
            return;
        };
        let (process, phase) = (waiter.id.process, waiter.phase);
        self.dirty.processes.insert(process);
        // Each thread numbers its waits, which exposes a late message about an earlier wait.
        let is_new = request.number > waiter.wait.number;
        let is_current = request.number == waiter.wait.number;
        match request.kind {
            // `Wake` comes from another thread of the process, and `Woken` from the waiting thread
            // itself, after the kernel has woken it.
            WaitKind::Wake if phase == Phase::Waiting => self.end(id),
            WaitKind::Woken if is_current && phase == Phase::Waiting => self.end(id),
            WaitKind::Woken if is_current && phase == Phase::Ready => {}
            // A signal handler reported the wake-up before the thread had announced the wait.
            WaitKind::Woken if is_new => {
                let mut wait = *request;
                wait.kind = WaitKind::Turn;
                self.begin(id, &wait, page);
            }
            // The wait has already ended, so repeat the last reply.
            WaitKind::Woken => {
                let mut repeated = waiter.reply;
                repeated.number = request.number;
                reply(&waiter.fd, &repeated);
            }
            WaitKind::Left if is_current => self.set_phase(id, Phase::Running),
            WaitKind::SendsConcurrently => {
                let sender = self.concurrent.entry(process);
                sender.or_insert_with(|| Some(process::title(process)));
            }
            WaitKind::RanOutOfTurn => self.out_of_turn = Some(process::title(process)),
            WaitKind::Silent => waiter.was_silent = true,
            WaitKind::Signals => self.dirty.includes_all = true,
            WaitKind::Wake | WaitKind::Left | WaitKind::Watches => {}
            // All other kinds begin a wait.
            _ if is_new => self.begin(id, request, page),
            _ => {}
        }
    }

    /// Handles a thread's announcement of a wait. In an unseeded run, the wait's deadline is queued
    /// at once. In a seeded run, it is queued when the turn has ended.
    fn begin(&mut self, id: WaitId, wait: &WaitRequest, page: &Page) {
        self.set_phase(id, Phase::Waiting);
        let Some(waiter) = self.waiters.get_mut(&id) else {
            return;
        };
        let ThreadId { process, thread } = waiter.id;
        waiter.wait = *wait;
        let is_ready = waiter.ready_for == wait.number;
        if self.turns.is_some() {
            self.changed.insert(ChangedWait::new(thread, id));
            let is_tracing = wait.kind == WaitKind::Turn && self.tracers.contains(&process);
            if !wait.is_repeated && !is_tracing {
                self.something_happened();
            }
        } else if wait.deadline != NEVER {
            // Among equal deadlines, the older process goes first, and then its older thread.
            let age = u64::from(start_order(process)) << 32 | u64::from(start_order(thread));
            self.place(WaitSortKey {
                due: page.due(wait.deadline),
                tie_breaker: age,
                id,
            });
            if let Some(activities) = self.activities.as_mut().filter(|_| !wait.is_repeated) {
                activities.push(Activity {
                    at: Duration::from_nanos(page.now()),
                    program: process::name(process),
                    kind: ActivityKind::WaitsUntil(Duration::from_nanos(page.due(wait.deadline))),
                });
            }
        }
        // Some waits are over at once: the thread only asks to run, or its descriptor is ready
        // already.
        match wait.kind {
            WaitKind::Turn | WaitKind::Yield | WaitKind::Stall => self.end(id),
            WaitKind::Parked if is_ready => self.end(id),
            WaitKind::Polling => {
                self.polling.insert(id, ThreadId { process, thread });
            }
            WaitKind::Retrying => {
                self.retrying.insert(id, false);
            }
            WaitKind::Busy => *self.busy_waits.entry(process).or_default() += 1,
            _ => {}
        }
    }

    /// Ends a wait before its deadline. An unseeded run releases the thread, and a seeded run only
    /// makes it ready.
    fn end(&mut self, id: WaitId) {
        if self.turns.is_none() {
            return self.send_reply(id, NO_TURNS, TurnPlan::default());
        }
        if let Some(waiter) = self.waiters.get_mut(&id) {
            waiter.phase = Phase::Ready;
            self.ready.insert(id);
            self.retrying.remove(&id);
            self.polling.remove(&id);
            self.changed.insert(ChangedWait::new(waiter.id.thread, id));
        }
    }

    /// Sets a thread's phase, and removes the thread from all queues, which cancels any release
    /// planned for it.
    fn set_phase(&mut self, id: WaitId, phase: Phase) {
        if let Some(waiter) = self.waiters.get_mut(&id) {
            waiter.phase = phase;
            if let Some(sort_key) = waiter.sort_key.take() {
                self.order.remove(&sort_key);
            }
            self.changed.remove(&ChangedWait::new(waiter.id.thread, id));
            self.ready.remove(&id);
            self.urgent.retain(|other| *other != id);
            self.retrying.remove(&id);
            self.polling.remove(&id);
        }
    }

    /// Queues a thread in `order`, unless it is already queued for an earlier time.
    fn place(&mut self, sort_key: WaitSortKey) {
        if let Some(waiter) = self.waiters.get_mut(&sort_key.id) {
            let mut earliest = sort_key;
            if let Some(old) = waiter.sort_key {
                self.order.remove(&old);
                earliest = old.min(sort_key);
            }
            waiter.sort_key = Some(earliest);
            self.order.insert(earliest);
        }
    }

    /// Releases a thread. `turn` is the number of its turn, or `NO_TURNS` in an unseeded run, for a
    /// mere retry of a call, and for a release out of turn. `plan` tells the thread how much CPU
    /// time to add, and at which call to stall.
    fn send_reply(&mut self, id: WaitId, turn: u64, plan: TurnPlan) {
        let kind = self.waiters.get(&id).map(|waiter| waiter.wait.kind);
        let phase = if kind == Some(WaitKind::Sliced) {
            Phase::Overdue
        } else {
            Phase::Running
        };
        self.set_phase(id, phase);
        if let Some(waiter) = self.waiters.get_mut(&id) {
            waiter.reply = WaitReply {
                number: waiter.wait.number,
                turn,
                stall_point: plan.stall_point,
                cpu_time: plan.cpu_time,
            };
            reply(&waiter.fd, &waiter.reply);
        }
    }

    /// Makes another attempt due for all `retrying` threads. Call this whenever the state of the
    /// programs may have changed.
    fn something_happened(&mut self) {
        self.retrying.values_mut().for_each(|is_due| *is_due = true);
    }

    /// Records that any thread may have been woken, for example by a signal, so that all threads
    /// are examined again.
    pub(crate) fn disturb(&mut self) {
        self.dirty.includes_all = true;
        self.something_happened();
    }

    /// Ends the waits of a process's `retrying` threads. Call this when the simulation has sent the
    /// process a message, which is usually what such threads wait for.
    pub(crate) fn answered(&mut self, process: u32) {
        let threads = self.by_thread.range(ThreadId::all_of(process));
        let mut retrying: Vec<WaitId> = threads.map(|(_, id)| *id).collect();
        retrying.retain(|id| self.retrying.contains_key(id));
        for id in retrying {
            self.end(id);
        }
    }

    /// Records that a new process or thread may appear, so that the lists of threads must be read
    /// again. `origin` says who starts it, and seeds its delays and stalls.
    pub(crate) fn expect_process(&mut self, origin: Origin, page: &Page) {
        self.dirty.threads_changed = true;
        if let Some(turns) = &mut self.turns {
            turns.set_origin(origin, page.now());
        }
    }

    /// Records that all check commands have finished, so that woken threads get a delay again.
    pub(crate) fn end_checks(&mut self) {
        self.turns.iter_mut().for_each(Turns::end_checks);
    }

    /// Returns the virtual time at which the next wait ends, in nanoseconds.
    pub(crate) fn next(&self) -> Option<u64> {
        self.order.first().map(|sort_key| sort_key.due)
    }

    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Returns the span of virtual time for which the start of a child process was last delayed
    /// (`slow_children`); `None` in an unseeded run.
    pub(crate) fn slow_start(&self) -> Option<Range<Duration>> {
        let Range { start, end } = self.turns.as_ref()?.slow_start;
        Some(Duration::from_nanos(start)..Duration::from_nanos(end))
    }

    pub(crate) fn holder(&self) -> Option<ThreadId> {
        self.holder
    }

    /// Returns whether the holder is running, and has announced all its waits so far. If so,
    /// `/proc` need not be polled often.
    pub(crate) fn holder_announces(&self) -> bool {
        let holder = self.holder.and_then(|holder| self.waiter_of(holder));
        holder.is_some_and(|holder| holder.phase == Phase::Running && !holder.was_silent)
    }

    /// Returns whether a process has just started: it has a single thread, whose only message so
    /// far has asked for a turn.
    pub(crate) fn awaits_first_turn(&self, process: u32) -> bool {
        let first = self.waiter_of(ThreadId::main_of(process));
        first.is_some_and(|it| it.wait.number == 1 && it.wait.kind == WaitKind::Turn)
            && process::threads(process).len() == 1
    }

    pub(crate) fn polling(&self) -> impl Iterator<Item = ThreadId> {
        self.polling.values().copied()
    }

    /// Returns whether a thread is connected to the virtual clock, and so asks for a turn when a
    /// signal wakes it.
    pub(crate) fn contains(&self, thread: ThreadId) -> bool {
        self.by_thread.contains_key(&thread)
    }

    fn waiter_of(&self, thread: ThreadId) -> Option<&Waiter> {
        self.waiters.get(self.by_thread.get(&thread)?)
    }

    pub(crate) fn announced(&self, thread: ThreadId) -> Announced {
        let Some(waiter) = self.waiter_of(thread) else {
            return Announced::Nothing;
        };
        let kernel_can_wake = matches!(waiter.wait.kind, WaitKind::Polling | WaitKind::Sliced);
        match waiter.phase {
            Phase::Running => Announced::Nothing,
            Phase::Overdue => Announced::Overdue,
            Phase::Waiting if kernel_can_wake => Announced::Watched,
            Phase::Waiting | Phase::Ready => Announced::Parked,
        }
    }

    /// Describes a thread's announced wait for the user, as in `waits in poll until 2.000s`.
    /// Returns `None` if the thread is in no such wait.
    pub(crate) fn describe(&self, thread: ThreadId) -> Option<String> {
        let Waiter { phase, wait, .. } = self.waiter_of(thread)?;
        let call = wait.call.name();
        Some(match phase {
            Phase::Running => return None,
            Phase::Ready if wait.kind == WaitKind::Stall => format!("stalls in {call}"),
            Phase::Ready => format!("waits for its turn after {call}"),
            _ if wait.deadline == NEVER => format!("waits in {call}"),
            _ => format!(
                "waits in {call} until {:.3?}",
                Duration::from_nanos(wait.deadline)
            ),
        })
    }

    /// Returns the threads of a process that are connected to the virtual clock.
    pub(crate) fn threads_of(&self, process: u32) -> impl Iterator<Item = ThreadId> {
        self.by_thread
            .range(ThreadId::all_of(process))
            .map(|(thread, _)| *thread)
    }

    pub(crate) fn awaits_descriptor(&self, process: u32, fd: i32) -> bool {
        let mut waiters = self.threads_of(process).filter_map(|it| self.waiter_of(it));
        waiters
            .any(|it| it.phase == Phase::Waiting && it.wait.descriptors & descriptor_bit(fd) != 0)
    }

    /// Returns the pid of each thread that is in an announced wait, and in a seeded run also of
    /// each running thread that is connected. A process may be listed more than once.
    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        let counts = |waiter: &&Waiter| self.turns.is_some() || waiter.phase != Phase::Running;
        self.waiters
            .values()
            .filter(counts)
            .map(|waiter| waiter.id.process)
    }

    /// Takes the pid of a process that has reached `BUSY_WAITS`, so that the user can be warned.
    /// Counting then starts again for that process.
    pub(crate) fn take_busy_process(&mut self) -> Option<u32> {
        let mut busy = self.busy_waits.iter();
        let (&process, _) = busy.find(|(_, count)| **count >= BUSY_WAITS)?;
        self.busy_waits.remove(&process);
        Some(process)
    }

    /// Takes the node and name of an unreported process in `concurrent`.
    pub(crate) fn take_concurrent_sender(&mut self) -> Option<String> {
        self.concurrent.values_mut().find_map(Option::take)
    }
}

/// Sends a reply to a waiting thread. Errors are ignored, because they mean that the thread has
/// exited.
fn reply(connection: &OwnedFd, reply: &WaitReply) {
    let _ = send(connection, &reply.to_bytes(), SendFlags::NOSIGNAL);
}
