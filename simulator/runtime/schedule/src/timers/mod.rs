//! Serves the timers of programs in virtual time.
//!
//! [`quorate_clock::timers`] describes the protocol. Times are virtual nanoseconds.

mod table;
mod timer;

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::sync::Arc;

use quorate_clock::timers::{Action, Notification, Reply, Request, TimerId};
use quorate_random::Rng;
use rustix::event::epoll::{self, CreateFlags};
use rustix::net::{RecvFlags, SendFlags, recv, send};

use crate::descriptors::{pending, watch};
use crate::process;
use table::{Name, Table, name};
use timer::{Date, Timer};

/// The timers of all programs, and their connections.
#[derive(Debug)]
pub(crate) struct Timers {
    /// Polls `watched`.
    poller: OwnedFd,
    /// By serial number, which is never reused.
    watched: BTreeMap<u64, Watched>,
    last: u64,
    /// The pidfds of the processes that have had a timer with a signal.
    processes: BTreeMap<u32, Arc<OwnedFd>>,
    table: Table,
}

#[derive(Clone, Debug)]
struct Watched {
    fd: Arc<OwnedFd>,
    process: u32,
    role: Role,
}

/// What it means that a descriptor is readable.
#[derive(Clone, Copy, Debug)]
enum Role {
    /// The timerfd was closed.
    Descriptor(Name),
    /// `exec` has succeeded or failed.
    Exec,
    /// The process has exited.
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

    /// Readable when [`Self::remove_ended`] has something to do.
    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// Removes timers that were closed, or whose process has exited or runs another program.
    pub(crate) fn remove_ended(&mut self) -> io::Result<()> {
        for watched in pending(&self.poller)? {
            self.handle(watched);
        }
        Ok(())
    }

    /// Performs the request that a process has sent on a connection, and sends the reply.
    pub(crate) fn answer(
        &mut self,
        connection: OwnedFd,
        process: u32,
        request: Request,
        now: u64,
    ) -> io::Result<()> {
        // Ids of processes and timers are reused.
        self.remove_ended()?;
        let (connection, Request(id, action)) = (Arc::new(connection), request);
        let name = name(process, id);
        match action {
            Action::Create { notification, .. } => {
                self.create(&connection, process, id, notification)
            }
            _ if id == TimerId::Alarm && !self.table.contains(name) => {
                let signal = libc::SIGALRM as u32;
                self.create(
                    &connection,
                    process,
                    id,
                    Notification {
                        signal,
                        ..Notification::default()
                    },
                )
            }
            _ => None,
        };
        let Some(reply) = self.table.update(name, |timer| perform(timer, action, now)) else {
            return Ok(());
        };
        match (id, action) {
            (TimerId::Descriptor(_), Action::Create { .. }) => {
                self.watch(&connection, process, Role::Descriptor(name))?
            }
            (_, Action::Exec) => self.watch(&connection, process, Role::Exec)?,
            (_, Action::Delete) => drop(self.table.remove(name)),
            // A timer with the same signal may have waited for this one.
            (_, Action::Received) => drop(self.table.refresh(now)),
            _ => {}
        }
        let _ = send(&connection, &reply.to_bytes(), SendFlags::NOSIGNAL);
        Ok(())
    }

    /// Continues the timers whose expirations were received, which nothing announces. Must be called after programs have
    /// run, before time advances. Returns whether there were any.
    pub(crate) fn refresh(&mut self, now: u64) -> bool {
        self.table.refresh(now)
    }

    /// Moves the timers that are set to a date of this node, which has advanced by some nanoseconds.
    pub(crate) fn step_date(&mut self, node: u32, by: i64, now: u64) {
        for name in self.table.dated(node) {
            self.table.update(name, |timer| timer.step_date(by, now));
        }
    }

    /// The earliest deadline.
    pub(crate) fn next_deadline(&self) -> Option<u64> {
        self.table.next_deadline()
    }

    /// Expires a timer with the earliest deadline, of which `rng` chooses one. Returns its process.
    pub(crate) fn expire_next(&mut self, now: u64, rng: Option<&mut Rng>) -> Option<u32> {
        let chosen = rng.map_or(0, |rng| rng.below(self.table.earliest().count()));
        let name = self.table.earliest().nth(chosen)?;
        self.table.update(name, |timer| {
            timer.expire(now);
            timer.process
        })
    }

    /// The processes whose timers are running, some of them repeatedly.
    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        self.table.processes()
    }

    /// The number of a process's POSIX timers.
    pub(crate) fn posix_timers(&self, process: u32) -> usize {
        self.table.of(process, TimerId::Posix(0)).count()
    }

    fn watch(&mut self, fd: &Arc<OwnedFd>, process: u32, role: Role) -> io::Result<()> {
        self.last += 1;
        watch(&self.poller, fd, self.last)?;
        let fd = Arc::clone(fd);
        self.watched
            .insert(self.last, Watched { fd, process, role });
        Ok(())
    }

    fn handle(&mut self, serial: u64) {
        let Some(Watched { fd, process, role }) = self.watched.get(&serial).cloned() else {
            return;
        };
        let is_message = matches!(recv(&fd, &mut [0], RecvFlags::DONTWAIT), Ok((1.., _)));
        match role {
            Role::Descriptor(_) if is_message => return,
            Role::Descriptor(name) => drop(self.table.remove(name)),
            Role::Exec if is_message => {}
            Role::Exec => self.table.remove_of(process, TimerId::Posix(0)),
            Role::Process => {
                self.table.remove_of(process, TimerId::Alarm);
                self.processes.remove(&process);
            }
        }
        // A child that is being started may have a copy of the descriptor.
        let _ = epoll::delete(&self.poller, &fd);
        self.watched.remove(&serial);
    }

    /// `None` if the process or the thread has exited.
    fn create(
        &mut self,
        connection: &Arc<OwnedFd>,
        process: u32,
        id: TimerId,
        mut notification: Notification,
    ) -> Option<()> {
        if notification.thread != 0 {
            notification.thread = process::thread_with_own_id(process, notification.thread)?;
        }
        let target = match id {
            TimerId::Descriptor(_) => Arc::clone(connection),
            _ => self.pidfd(process)?,
        };
        self.last += 1;
        let timer = Timer::new(id, process, self.last, target, notification);
        self.table.insert(name(process, id), timer);
        Some(())
    }

    fn pidfd(&mut self, process: u32) -> Option<Arc<OwnedFd>> {
        if !self.processes.contains_key(&process) {
            let fd = Arc::new(process::exit_descriptor(process as i32).ok()?);
            self.watch(&fd, process, Role::Process).ok()?;
            self.processes.insert(process, fd);
        }
        self.processes.get(&process).cloned()
    }
}

fn perform(timer: &mut Timer, action: Action, now: u64) -> Reply {
    timer.refresh(now);
    let before = timer.reply(now);
    match action {
        Action::Create { is_date, .. } => timer.is_date = is_date,
        Action::Set {
            deadline,
            date_deadline,
            interval,
            node,
            cancels,
        } => {
            let deadline = if timer.is_date {
                date_deadline
            } else {
                deadline
            };
            timer.date = (timer.is_date && node != 0).then_some(Date { node, cancels });
            timer.set(now, deadline, interval);
        }
        Action::Received => return timer.acknowledge(now),
        Action::Get | Action::Delete | Action::Exec => {}
    }
    before
}
