//! Tracks the waits that threads announce before they block, and decides the order in which the
//! waits end.
//!
//! In an unseeded run, a wait ends at its deadline or when the thread is woken. In a seeded run,
//! threads run one at a time, in *turns*. A wake-up then only makes the thread ready, and the
//! thread is released some virtual microseconds later. The messages sent during a turn arrive in no
//! deterministic order, so they take effect when the turn is [over](Waits::end_turn).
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

use quorate_preload_protocol::waits::{WaitKind, WaitReply, WaitRequest};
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

/// The sort key that decides which wait ends first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WaitSortKey {
    /// The virtual time at which the wait ends, in nanoseconds.
    due: u64,
    /// Orders waits that end at the same time, independently of the order in which their messages
    /// arrived.
    tie_breaker: u64,
    id: WaitId,
}

/// A thread's wait that has just begun or ended, and for which a seeded run has yet to choose when
/// the thread continues. Older threads sort first, so that the order does not depend on when their
/// messages arrived.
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

/// A thread's state according to the messages that it has sent to the simulation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Announced {
    /// The thread is running, or is blocked in a call that it has not announced.
    Nothing,
    /// The thread has announced a wait, and continues only after a reply from the simulation or a
    /// signal.
    Parked,
    /// The thread has announced a wait from which the kernel may also wake it.
    Watched,
    /// The simulation has ended the thread's wait, but the thread looks for the reply only between
    /// short real timeouts, and has not noticed yet.
    Overdue,
}

/// How far a thread has got with the last wait that it announced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// The thread has left its last wait, and has announced no new one.
    Running,
    /// The thread is in the wait that it has announced.
    Waiting,
    /// The thread's wait is over, but the scheduler has not let the thread run yet.
    Ready,
    /// The simulation has ended the wait, but the thread looks for the reply only between short
    /// real timeouts, and has not noticed yet.
    Overdue,
}

/// The scheduling state of a thread that is connected to the virtual clock.
#[derive(Debug)]
struct Waiter {
    fd: OwnedFd,
    id: ThreadId,
    /// The last wait that the thread announced.
    wait: WaitRequest,
    phase: Phase,
    /// The thread's place in the queue of timed wake-ups; `None` if no time is set for waking it.
    sort_key: Option<WaitSortKey>,
    /// The thread's random number stream in a seeded run, assigned when the thread is first
    /// scheduled.
    stream: Option<Stream>,
    /// The last reply sent to the thread, kept in case the thread asks for it again.
    reply: WaitReply,
    /// The sequence number of the thread's last wait for which a descriptor became ready. The
    /// readiness can be seen before the wait's announcement arrives.
    ready_for: u64,
    /// Whether the thread has ever stopped running without announcing a wait. If so, the scheduler
    /// cannot count on a message when it blocks, and polls `/proc` more often.
    was_silent: bool,
}

/// The threads that announce their waits to the virtual clock, and the queues that decide when each
/// of them continues.
#[derive(Debug)]
pub(crate) struct Waits {
    waiters: BTreeMap<WaitId, Waiter>,
    by_thread: BTreeMap<ThreadId, WaitId>,
    /// The queue of the threads that are to be woken at a virtual time, earliest first.
    order: BTreeSet<WaitSortKey>,
    /// The source of the seeded delays and pauses of threads; `None` in an unseeded run.
    turns: Option<Turns>,
    /// The threads that have just blocked or been woken and have yet to be scheduled, oldest thread
    /// first.
    changed: BTreeSet<ChangedWait>,
    /// The threads whose waits are over, and which are waiting for permission to run.
    ready: BTreeSet<WaitId>,
    /// The woken threads that run without a virtual delay, such as the threads of a check command.
    urgent: VecDeque<WaitId>,
    /// The threads that must [retry](WaitKind::Retrying) a call to learn that their wait is over,
    /// each with whether anything has happened since its last attempt.
    retrying: BTreeMap<WaitId, bool>,
    /// The one thread that the seeded schedule currently allows to run.
    holder: Option<ThreadId>,
    /// The waiting threads that poll their descriptors themselves, so that the kernel may wake
    /// them.
    polling: BTreeMap<WaitId, ThreadId>,
    pub(crate) descriptors: Descriptors,
    /// The processes that may have run since the threads were last examined.
    pub(crate) dirty: DirtySet,
    /// How often each process was made to sleep because it polled in a busy loop.
    busy_waits: BTreeMap<u32, u32>,
    /// The processes in which two threads have sent on one libcpg handle at once. The value is the
    /// process's node and name, or `None` once reported.
    concurrent: BTreeMap<u32, Option<String>>,
    /// The node and name of a process that [resumed without permission](WaitKind::RanOutOfTurn)
    /// from the scheduler, until the user is warned.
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
        let Some(Waiter {
            id: thread @ ThreadId { process, .. },
            ..
        }) = self.waiters.remove(&id)
        else {
            return;
        };
        self.by_thread.remove(&thread);
        self.descriptors.remove(id);
        self.dirty.processes.insert(process);
        self.dirty.threads_changed = true;
        self.something_happened();
        let is_last = self.threads_of(process).next().is_none();
        if let Some(turns) = self.turns.as_mut().filter(|_| is_last) {
            turns.end_process(process);
        }
    }

    /// Handles a thread's message to the simulation, such as the start or the end of a wait.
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
            WaitKind::Woken if is_new => self.begin(
                id,
                &WaitRequest {
                    kind: WaitKind::Turn,
                    ..*request
                },
                page,
            ),
            // The wait has already ended, so repeat the last reply.
            WaitKind::Woken => reply(
                &waiter.fd,
                &WaitReply {
                    number: request.number,
                    ..waiter.reply
                },
            ),
            WaitKind::Left if is_current => self.set_phase(id, Phase::Running),
            WaitKind::SendsConcurrently => {
                _ = self
                    .concurrent
                    .entry(process)
                    .or_insert_with(|| Some(process::title(process)))
            }
            WaitKind::RanOutOfTurn => self.out_of_turn = Some(process::title(process)),
            WaitKind::Signals => self.dirty.includes_all = true,
            WaitKind::Wake | WaitKind::Left | WaitKind::Watches => {}
            // All other kinds begin a wait.
            _ if is_new => self.begin(id, request, page),
            _ => {}
        }
    }

    /// Registers a wait that a thread has announced. An unseeded run queues the wait's deadline at
    /// once, and a seeded run does so when the present turn ends.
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
            if !wait.is_repeated {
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
            WaitKind::Polling => _ = self.polling.insert(id, ThreadId { process, thread }),
            WaitKind::Retrying => _ = self.retrying.insert(id, false),
            WaitKind::Busy => *self.busy_waits.entry(process).or_default() += 1,
            _ => {}
        }
    }

    /// Ends a thread's wait before its deadline. In a seeded run, the thread only becomes ready to
    /// run.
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

    /// Sets a thread's scheduling state, and removes the thread from all queues.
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

    /// Queues a thread to be woken at a virtual time, unless it is already queued to wake earlier.
    fn place(&mut self, sort_key: WaitSortKey) {
        if let Some(waiter) = self.waiters.get_mut(&sort_key.id) {
            waiter.sort_key.inspect(|old| _ = self.order.remove(old));
            let first = waiter.sort_key.map_or(sort_key, |old| old.min(sort_key));
            self.order.insert(*waiter.sort_key.insert(first));
        }
    }

    /// Lets a waiting thread continue. `turn` is the number of the turn (its time to run) that
    /// begins, or `NO_TURNS` if none does. `plan` tells the thread its CPU time and where to pause.
    fn send_reply(&mut self, id: WaitId, turn: u64, plan: TurnPlan) {
        let is_in_slice = self
            .waiters
            .get(&id)
            .is_some_and(|it| it.wait.kind == WaitKind::Sliced);
        let phase = if is_in_slice {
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

    /// Records that the state of the programs may have changed. The threads that can learn the end
    /// of their wait only by [retrying](WaitKind::Retrying) a call, as on a shared semaphore, are
    /// then due for another attempt.
    fn something_happened(&mut self) {
        self.retrying.values_mut().for_each(|is_due| *is_due = true);
    }

    /// Records that any thread may have been woken, for example by a signal, so that all threads
    /// are examined again.
    pub(crate) fn disturb(&mut self) {
        self.dirty.includes_all = true;
        self.something_happened();
    }

    /// Ends the waits of a process's threads that are retrying a call, because the simulation has
    /// sent the process a message, which is usually what such threads wait for.
    pub(crate) fn answered(&mut self, process: u32) {
        let threads = self.by_thread.range(ThreadId::all_of(process));
        let retrying = threads
            .map(|(_, id)| *id)
            .filter(|id| self.retrying.contains_key(id));
        Vec::from_iter(retrying)
            .into_iter()
            .for_each(|id| self.end(id));
    }

    /// Records that a new process or thread may appear, and the origin from which its random
    /// choices are derived.
    pub(crate) fn expect_process(&mut self, origin: Origin, page: &Page) {
        self.dirty.threads_changed = true;
        if let Some(turns) = &mut self.turns {
            turns.set_origin(origin, page.now());
        }
    }

    /// Records that all check commands have finished, so that woken threads are delayed again.
    pub(crate) fn end_checks(&mut self) {
        self.turns.iter_mut().for_each(Turns::end_checks);
    }

    /// Returns the virtual time at which the next wait ends, in nanoseconds.
    pub(crate) fn next(&self) -> Option<u64> {
        self.order.first().map(|sort_key| sort_key.due)
    }

    /// Returns whether a woken thread is waiting for the scheduler to let it run.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Returns the span of virtual time for which the start of a child process was last delayed
    /// (`slow_children`); `None` in an unseeded run.
    pub(crate) fn slow_start(&self) -> Option<Range<Duration>> {
        let Range { start, end } = self.turns.as_ref()?.slow_start;
        Some(Duration::from_nanos(start)..Duration::from_nanos(end))
    }

    /// Returns the one thread that the seeded schedule currently allows to run.
    pub(crate) fn holder(&self) -> Option<ThreadId> {
        self.holder
    }

    /// Returns whether the one thread that a seeded run lets run is still running, and has so far
    /// announced each of its waits. It will then most likely send a message when it blocks.
    pub(crate) fn holder_announces(&self) -> bool {
        let holder = self.holder.and_then(|holder| self.waiter_of(holder));
        holder.is_some_and(|holder| holder.phase == Phase::Running && !holder.was_silent)
    }

    /// Returns whether a process is single-threaded, and has so far only asked for permission to
    /// start running.
    pub(crate) fn awaits_first_turn(&self, process: u32) -> bool {
        let first = self.waiter_of(ThreadId::main_of(process));
        first.is_some_and(|it| it.wait.number == 1 && it.wait.kind == WaitKind::Turn)
            && process::threads(process).len() == 1
    }

    /// Returns the waiting threads that poll their descriptors themselves, so that the kernel may
    /// wake them.
    pub(crate) fn polling(&self) -> impl Iterator<Item = ThreadId> {
        self.polling.values().copied()
    }

    /// Returns whether a thread is connected to the virtual clock, and so asks for permission to
    /// run when a signal wakes it.
    pub(crate) fn contains(&self, thread: ThreadId) -> bool {
        self.by_thread.contains_key(&thread)
    }

    fn waiter_of(&self, thread: ThreadId) -> Option<&Waiter> {
        self.waiters.get(self.by_thread.get(&thread)?)
    }

    pub(crate) fn announced(&self, thread: ThreadId) -> Announced {
        match self
            .waiter_of(thread)
            .map(|waiter| (waiter.phase, waiter.wait.kind))
        {
            None | Some((Phase::Running, _)) => Announced::Nothing,
            Some((Phase::Overdue, _)) => Announced::Overdue,
            Some((Phase::Waiting, WaitKind::Polling | WaitKind::Sliced)) => Announced::Watched,
            Some(_) => Announced::Parked,
        }
    }

    /// Describes a thread's announced wait for the user, as in `waits in poll until 2.000s`.
    pub(crate) fn describe(&self, thread: ThreadId) -> Option<String> {
        let Waiter { phase, wait, .. } = self.waiter_of(thread)?;
        let call = wait.call.name();
        Some(match (phase, wait.kind, wait.deadline) {
            (Phase::Running, ..) => return None,
            (Phase::Ready, WaitKind::Stall, _) => format!("stalls in {call}"),
            (Phase::Ready, ..) => format!("waits for its turn after {call}"),
            (.., NEVER) => format!("waits in {call}"),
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

    /// Returns the processes with a waiting thread, or in a seeded run with any connected thread. A
    /// process may be listed more than once.
    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        let counts = |waiter: &&Waiter| self.turns.is_some() || waiter.phase != Phase::Running;
        self.waiters
            .values()
            .filter(counts)
            .map(|waiter| waiter.id.process)
    }

    /// Takes the pid of a process that has busy-polled for a second of virtual time, and resets
    /// that process's count.
    pub(crate) fn take_busy_process(&mut self) -> Option<u32> {
        let mut busy = self.busy_waits.iter();
        let (&process, _) = busy.find(|(_, count)| **count >= BUSY_WAITS)?;
        self.busy_waits.remove(&process);
        Some(process)
    }

    /// Takes the name of a program in which two threads have multicast on one libcpg handle at
    /// once, which can corrupt their messages. Each process is reported once.
    pub(crate) fn take_concurrent_sender(&mut self) -> Option<String> {
        self.concurrent.values_mut().find_map(Option::take)
    }
}

/// Sends a reply to a waiting thread. Errors are ignored, because they mean that the thread has
/// exited.
fn reply(connection: &OwnedFd, reply: &WaitReply) {
    let _ = send(connection, &reply.to_bytes(), SendFlags::NOSIGNAL);
}
