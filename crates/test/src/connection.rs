//! The control connection that a cluster shares with its nodes and programs.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_control::{Client, Reply, Request, Status, TestCluster};

use crate::error::{Error, Result};
use crate::spawned::Spawned;

#[derive(Debug)]
pub(crate) struct Connection {
    client: Mutex<Client>,
    /// While this connection is open, virtual time follows real time.
    follower: Mutex<Option<Client>>,
    spawned: Mutex<Vec<Spawned>>,
    server: TestCluster,
}

impl Connection {
    pub(crate) fn open(server: TestCluster) -> Result<Self> {
        Ok(Self {
            client: server.client()?.into(),
            follower: None.into(),
            spawned: Mutex::default(),
            server,
        })
    }

    pub(crate) fn ask(&self, request: &Request) -> Result<Reply> {
        Ok(lock(&self.client).ask(request)?)
    }

    /// Whether the reply says that something has happened.
    pub(crate) fn happened(&self, request: &Request) -> Result<bool> {
        let reply = self.ask(request)?;
        Ok(matches!(reply, Reply::Done { happened: true, .. }))
    }

    /// Advances time; returns true as soon as the process `exit` has exited.
    pub(crate) fn advance(&self, time: Duration, exit: Option<u32>) -> Result<bool> {
        let us = time.as_micros().try_into().unwrap_or(u64::MAX);
        self.happened(&Request::AdvanceUntil { us, exit })
    }

    pub(crate) fn status(&self) -> Result<Status> {
        Ok(lock(&self.client).status(0)?)
    }

    pub(crate) fn run_dir(&self, node: u32) -> Result<PathBuf> {
        let run_dir = lock(&self.client).run_dir(node);
        run_dir.ok_or(Error::UnknownNode(node))
    }

    /// The programs whose status the test has not collected.
    pub(crate) fn spawned(&self) -> MutexGuard<'_, Vec<Spawned>> {
        lock(&self.spawned)
    }

    /// Stops the cluster, and returns what fails the test.
    pub(crate) fn stop(&mut self) -> Vec<String> {
        let failures = self.server.stop();
        self.spawned().drain(..).for_each(Spawned::reap);
        failures
    }

    pub(crate) fn follow_real_time(&self) -> Result {
        let mut follower = lock(&self.follower);
        if follower.is_none() {
            let mut client = self.server.client()?;
            client.start(&Request::FollowRealTime)?;
            client.advance()?;
            *follower = Some(client);
        }
        Ok(())
    }
}

/// A panic of the test leaves a client usable.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
