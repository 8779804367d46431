//! The test's connection to the control socket of its cluster.
//!
//! A `Cluster`, its `Node`s and its `Program`s all send requests through shared references,
//! possibly from several threads. They therefore share one [`Connection`], whose parts have locks.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_control::{Client, Reply, Request, Status, TestCluster};
use quorate_control_protocol::Note;
use quorate_scenario::Signal;

use crate::error::{Error, Result};
use crate::spawned::Spawned;

/// A test's access to its running cluster. It owns the cluster's thread, a client of the control
/// socket, and the list of the programs that the test has started.
#[derive(Debug)]
pub(crate) struct Connection {
    client: Mutex<Client>,
    /// A second control connection, which [`Self::follow_real_time`] opens. While it is open,
    /// virtual time also advances with real time.
    follower: Mutex<Option<Client>>,
    spawned: Mutex<Vec<Spawned>>,
    /// The programs that the test has tried to end. A wait that follows is no question, so the
    /// cluster must judge them.
    notes: Mutex<Vec<Note>>,
    server: TestCluster,
}

impl Connection {
    pub(crate) fn open(server: TestCluster) -> Result<Self> {
        Ok(Self {
            client: server.client()?.into(),
            follower: None.into(),
            spawned: Mutex::default(),
            notes: Mutex::default(),
            server,
        })
    }

    /// Sends a request to the cluster, and blocks until the reply arrives.
    pub(crate) fn ask(&self, request: &Request) -> Result<Reply> {
        Ok(lock(&self.client).ask(request)?)
    }

    /// Sends a request that advances virtual time, and returns whether the request has reached its
    /// goal. For `Step`, true means that there was a scheduled event to run. For `AdvanceUntil`, it
    /// means that the awaited process has exited.
    pub(crate) fn ask_happened(&self, request: &Request) -> Result<bool> {
        let reply = self.ask(request)?;
        Ok(matches!(reply, Reply::Done { happened: true, .. }))
    }

    /// Advances virtual time by `time`. If `exit` is the id of a program's process, stops as soon
    /// as that process exits, and then returns true.
    pub(crate) fn advance(&self, time: Duration, exit: Option<u32>) -> Result<bool> {
        let us = time.as_micros().try_into().unwrap_or(u64::MAX);
        self.ask_happened(&Request::AdvanceUntil { us, exit })
    }

    pub(crate) fn status(&self) -> Result<Status> {
        Ok(lock(&self.client).status(0)?)
    }

    /// Returns the directory with a node's sockets. Fails if the cluster has no such node.
    pub(crate) fn run_dir(&self, node: u32) -> Result<PathBuf> {
        let run_dir = lock(&self.client).run_dir(node);
        run_dir.ok_or(Error::UnknownNode(node))
    }

    /// Locks the list of the programs that the test has started, and whose exit status it has not
    /// yet collected.
    pub(crate) fn spawned(&self) -> MutexGuard<'_, Vec<Spawned>> {
        lock(&self.spawned)
    }

    /// Sends a signal to each uncollected program that `is_meant`.
    pub(crate) fn signal(&self, signal: Signal, is_meant: impl Fn(&Spawned) -> bool) -> Result {
        for program in self.spawned().iter().filter(|it| is_meant(it)) {
            let process = program.process.as_raw_pid().unsigned_abs();
            let mut notes = lock(&self.notes);
            if matches!(signal, Signal::Term | Signal::Kill)
                && notes.iter().all(|it| it.process != process)
            {
                let is_signalled = program.is_alive();
                notes.push(Note {
                    process,
                    is_signalled,
                    is_unseen: true,
                    ..Note::default()
                });
            }
            program.signal(signal)?;
        }
        Ok(())
    }

    /// Stops the cluster and reaps its programs. Returns a message for each failure that must fail
    /// the test.
    pub(crate) fn stop(&mut self) -> Vec<String> {
        let mut failures = Vec::new();
        if !lock(&self.notes).is_empty() {
            // The request fails only if another client has stopped the cluster.
            let summary = lock(&self.client).judge(&lock(&self.notes));
            let summary = summary.unwrap_or_default();
            eprint!("{}", summary.evidence);
            failures = summary.failures;
        }
        failures.extend(self.server.stop());
        self.spawned().drain(..).for_each(Spawned::reap);
        failures
    }

    /// Makes virtual time advance with real time from now on, in addition to the test's explicit
    /// advances. A test that blocks in a call to a node could otherwise wait for ever.
    pub(crate) fn follow_real_time(&self) -> Result {
        let mut follower = lock(&self.follower);
        if follower.is_none() {
            // The request gets no reply, and lasts until its connection closes. So it needs a
            // connection of its own, and is only sent here.
            let mut client = self.server.client()?;
            client.start(&Request::FollowRealTime)?;
            client.advance()?;
            *follower = Some(client);
        }
        Ok(())
    }
}

/// Locks a mutex even if it is poisoned, so that the cluster can still be queried and stopped after
/// the test has panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
