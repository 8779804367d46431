//! Implements the programs' alarms, POSIX timers and timerfds in virtual time, in place of the
//! kernel.
//!
//! [`quorate_preload_protocol::timers`] describes the protocol. Times are virtual nanoseconds.
//!
//! The kernel deletes a timer when its timerfd is closed, or its process exits or, for a POSIX
//! timer, calls `exec`. To do the same, the simulation *watches* a descriptor that becomes readable
//! at each of these events: the socket that stands in for the timerfd, a pidfd, or a connection
//! that `exec` closes.

mod table;
mod timer;

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::sync::Arc;

use quorate_preload_protocol::timers::{
    Notification, TimerAction, TimerId, TimerReply, TimerRequest,
};
use quorate_random::Rng;
use rustix::event::epoll::{self, CreateFlags};
use rustix::net::{RecvFlags, SendFlags, recv, send};

use crate::descriptors::{pending, watch};
use crate::process;
use table::{Table, TimerKey, key};
use timer::{Date, Timer};

#[derive(Debug)]
pub(crate) struct Timers {
    /// An epoll instance with the descriptors of `watched`, which reports when a program closes a
    /// timerfd, calls `exec` or exits.
    poller: OwnedFd,
    /// The descriptors that show when to remove timers, keyed by a serial number that is never
    /// reused.
    watched: BTreeMap<u64, Watched>,
    /// The last serial number given to a timer or to an entry of `watched`.
    last: u64,
    /// The pidfds of the processes that have created an alarm or a POSIX timer.
    processes: BTreeMap<u32, Arc<OwnedFd>>,
    table: Table,
}

#[derive(Clone, Debug)]
struct Watched {
    fd: Arc<OwnedFd>,
    process: u32,
    role: Role,
}

/// What it means when a watched descriptor becomes readable.
#[derive(Clone, Copy, Debug)]
enum Role {
    /// The socket stands in for this timerfd. End of file means that the program has closed the
    /// timerfd.
    Descriptor(TimerKey),
    /// The watched socket belongs to a process that is calling `exec`. End of file means success,
    /// which deletes the process's POSIX timers. A message means that the `exec` has failed.
    Exec,
    /// The watched descriptor is a pidfd. It becomes readable when the process exits, and the
    /// process's alarm and POSIX timers are then deleted.
    Process,
}

impl Timers {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self {
            poller: epoll::create(CreateFlags::CLOEXEC)?,
            watched: BTreeMap::new(),
            last: 0,
            processes: BTreeMap::new(),
            table: Table::default(),
        })
    }

    /// Returns a descriptor that is readable when [`Self::remove_ended`] may have timers to remove.
    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// Removes the timers that were closed, or whose process has exited or called `exec`.
    pub(crate) fn remove_ended(&mut self) -> io::Result<()> {
        for watched in pending(&self.poller)? {
            self.handle_readable(watched);
        }
        Ok(())
    }

    /// Carries out a process's timer request, such as creating or setting a timer, and sends the
    /// reply.
    pub(crate) fn answer(
        &mut self,
        connection: OwnedFd,
        process: u32,
        request: TimerRequest,
        now: u64,
    ) -> io::Result<()> {
        // Remove stale timers first, because pids and timer ids are reused.
        self.remove_ended()?;
        let connection = Arc::new(connection);
        let TimerRequest(id, action) = request;
        let key = key(process, id);
        // Create the timer if necessary, apply the request to it, and then update what is watched.
        match action {
            TimerAction::Create { notification, .. } => {
                self.create(&connection, process, id, notification)
            }
            // Every process has an alarm, so the alarm is created when it is first used.
            _ if id == TimerId::Alarm && !self.table.contains(key) => {
                let notification = Notification {
                    signal: libc::SIGALRM as u32,
                    ..Notification::default()
                };
                self.create(&connection, process, id, notification)
            }
            _ => None,
        };
        // If the timer does not exist or could not be created, the connection closes unanswered.
        let Some(reply) = self.table.update(key, |timer| perform(timer, action, now)) else {
            return Ok(());
        };
        match (id, action) {
            (TimerId::Descriptor(_), TimerAction::Create { .. }) => {
                self.watch(&connection, process, Role::Descriptor(key))?
            }
            (_, TimerAction::Exec) => self.watch(&connection, process, Role::Exec)?,
            (_, TimerAction::Delete) => {
                self.table.remove(key);
            }
            // Another timer may have been waiting to send the signal that was just received.
            (_, TimerAction::Received) => {
                self.table.refresh(now);
            }
            _ => {}
        }
        // Sending fails if the process has been killed meanwhile.
        let _ = send(&connection, &reply.to_bytes(), SendFlags::NOSIGNAL);
        Ok(())
    }

    /// Restarts the expired periodic timers whose signal the program has received, or whose timerfd
    /// it has read, and returns whether any timer changed. Programs need not announce that, so call
    /// this after they have run and before time advances.
    pub(crate) fn refresh(&mut self, now: u64) -> bool {
        self.table.refresh(now)
    }

    /// Adjusts the timers that are set to a date on this node, after its date has jumped by `by`
    /// nanoseconds.
    pub(crate) fn step_date(&mut self, node: u32, by: i64, now: u64) {
        for key in self.table.dated(node) {
            self.table.update(key, |timer| timer.step_date(by, now));
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<u64> {
        self.table.next_deadline()
    }

    pub(crate) fn deadlines(&self) -> impl Iterator<Item = (u32, u64)> {
        self.table.deadlines()
    }

    /// Expires the timer with the earliest deadline, and returns its owner's pid. `rng` breaks
    /// ties.
    pub(crate) fn expire_next(&mut self, now: u64, rng: Option<&mut Rng>) -> Option<u32> {
        let chosen = rng.map_or(0, |rng| rng.below(self.table.earliest().count()));
        let key = self.table.earliest().nth(chosen)?;
        self.table.update(key, |timer| {
            timer.expire(now);
            timer.process
        })
    }

    /// Returns the pid of each active timer's owner. A process may be listed more than once.
    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        self.table.processes()
    }

    /// Returns how many POSIX timers the simulation keeps for a process.
    pub(crate) fn posix_timers(&self, process: u32) -> usize {
        self.table.of(process, TimerId::Posix(0)).count()
    }

    /// Adds a descriptor to the poller, so that `remove_ended` acts when it becomes readable.
    fn watch(&mut self, fd: &Arc<OwnedFd>, process: u32, role: Role) -> io::Result<()> {
        self.last += 1;
        watch(&self.poller, fd, self.last)?;
        let fd = Arc::clone(fd);
        self.watched
            .insert(self.last, Watched { fd, process, role });
        Ok(())
    }

    /// Deletes the timers whose end a readable descriptor shows. `serial` is its key in `watched`.
    fn handle_readable(&mut self, serial: u64) {
        let Some(Watched { fd, process, role }) = self.watched.get(&serial).cloned() else {
            return;
        };
        // A closed connection reads as empty. A message instead means that the timerfd is still
        // open, or that the `exec` has failed.
        let received = recv(&fd, &mut [0], RecvFlags::DONTWAIT);
        let is_message = matches!(received, Ok((1.., _)));
        match role {
            Role::Descriptor(_) if is_message => return,
            Role::Descriptor(key) => {
                self.table.remove(key);
            }
            Role::Exec if is_message => {}
            // The id is the lowest one to remove, and the alarm sorts before all POSIX timers.
            Role::Exec => self.table.remove_of(process, TimerId::Posix(0)),
            Role::Process => {
                self.table.remove_of(process, TimerId::Alarm);
                self.processes.remove(&process);
            }
        }
        // Remove the descriptor from epoll explicitly: closing is not enough while a newly forked
        // child has a copy.
        let _ = epoll::delete(&self.poller, &fd);
        self.watched.remove(&serial);
    }

    /// Creates a disarmed timer. For a timerfd, `connection` becomes the socket on which
    /// expirations are sent. Returns `None` if the process or thread to notify has exited.
    fn create(
        &mut self,
        connection: &Arc<OwnedFd>,
        process: u32,
        id: TimerId,
        mut notification: Notification,
    ) -> Option<()> {
        // The thread 0 stands for any thread of the process.
        if notification.thread != 0 {
            notification.thread = process::thread_with_own_id(process, notification.thread)?;
        }
        let target = match id {
            TimerId::Descriptor(_) => Arc::clone(connection),
            _ => self.pidfd(process)?,
        };
        self.last += 1;
        let timer = Timer::new(id, process, self.last, target, notification);
        self.table.insert(key(process, id), timer);
        Some(())
    }

    /// Returns a process's pidfd, which is opened and watched at its first use.
    fn pidfd(&mut self, process: u32) -> Option<Arc<OwnedFd>> {
        if !self.processes.contains_key(&process) {
            let fd = Arc::new(process::exit_descriptor(process as i32).ok()?);
            self.watch(&fd, process, Role::Process).ok()?;
            self.processes.insert(process, fd);
        }
        self.processes.get(&process).cloned()
    }
}

/// Applies a program's request to a timer. Returns the timer's state before the request, or the
/// overrun count if the program reports that it has received an expiration.
fn perform(timer: &mut Timer, action: TimerAction, now: u64) -> TimerReply {
    timer.refresh(now);
    let before = timer.reply(now);
    match action {
        TimerAction::Create { is_date, .. } => timer.is_date = is_date,
        TimerAction::Set(expiry) => {
            let deadline = if timer.is_date {
                expiry.date_deadline
            } else {
                expiry.deadline
            };
            timer.date = (timer.is_date && expiry.node != 0).then_some(Date {
                node: expiry.node,
                cancels: expiry.cancel_on_set != 0,
            });
            timer.set(now, deadline, expiry.interval);
        }
        TimerAction::Received => return timer.acknowledge(now),
        TimerAction::Get | TimerAction::Delete | TimerAction::Exec => {}
    }
    before
}
