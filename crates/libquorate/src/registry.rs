//! The registry of clusters that this process or its parent before a fork has started.
//!
//! A lock-free list whose entries are never freed, so that stale pointers are recognized, and forked
//! children cannot inherit a held lock. It costs a few hundred bytes for each cluster.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::ptr;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::time::{Duration, Instant};

use libc::c_short;
use quorate_control_protocol::{CONNECT_INTERVAL, Client, ClientError, Summary};
use quorate_ffi::Step;
use quorate_scenario::message::{Reply, Request};

use crate::error::Error;
use crate::types::quorate_t;
use crate::waiting::{self, Wait};

static FIRST: AtomicPtr<ServedCluster> = AtomicPtr::new(ptr::null_mut());

#[derive(Debug)]
pub(crate) struct ServedCluster {
    directory: PathBuf,
    stopped: AtomicBool,
    next: *const ServedCluster,
}

/// Adds a cluster to the list.
pub(crate) fn add(directory: &Path) -> *mut quorate_t {
    let cluster = Box::leak(Box::new(ServedCluster {
        directory: directory.to_path_buf(),
        stopped: AtomicBool::new(false),
        next: ptr::null(),
    }));
    let mut first = FIRST.load(Ordering::Acquire);
    loop {
        cluster.next = first;
        let (ok, fail) = (Ordering::AcqRel, Ordering::Acquire);
        match FIRST.compare_exchange(first, cluster, ok, fail) {
            Ok(_) => return ptr::from_mut(cluster).cast(),
            Err(other) => first = other,
        }
    }
}

/// Finds the cluster of a pointer, which is compared and not dereferenced.
pub(crate) fn find(pointer: *const quorate_t) -> Result<&'static ServedCluster, Error> {
    let mut next = FIRST.load(Ordering::Acquire).cast_const();
    // SAFETY: entries are never freed, and only their atomic flag changes.
    while let Some(cluster) = unsafe { next.as_ref() } {
        if ptr::eq(next.cast(), pointer) {
            let stopped = cluster.stopped.load(Ordering::Acquire);
            return if stopped {
                Err(Error::handle())
            } else {
                Ok(cluster)
            };
        }
        next = cluster.next;
    }
    Err(Error::handle())
}

impl ServedCluster {
    /// The directory of a node; `None` if there is no such node.
    pub(crate) fn run_dir(&self, node: u32) -> Result<Option<PathBuf>, Error> {
        self.connect(|_| Ok(()), |client| Ok(Some(client.run_dir(node))))
    }

    /// Carries out a request.
    pub(crate) fn ask(&self, request: &Request) -> Result<Reply, Error> {
        self.connect(|client| client.start(request), Client::advance)
    }

    /// Runs a scenario step.
    pub(crate) fn change(&self, step: &str) -> Result<(), Error> {
        let (step, files) = (step.to_owned(), BTreeMap::new());
        self.ask(&Request::Change { step, files })?;
        Ok(())
    }

    /// Stops the cluster, and returns its verdict when all its files are removed.
    pub(crate) fn stop(&self) -> Result<Summary, Error> {
        self.connect(
            |client| client.start(&Request::Stop),
            Client::advance_judged_stop,
        )
    }

    /// Connects for one call, begins it with `start`, and repeats `advance` until it is done. None of this
    /// blocks: the cluster's process may be stopped.
    fn connect<T>(
        &self,
        start: impl FnOnce(&mut Client) -> Result<(), ClientError>,
        advance: impl FnOnce(&mut Client) -> Result<Option<T>, ClientError>,
    ) -> Result<T, Error> {
        let limit = timeout()?;
        let begun = (Instant::now(), None);
        waiting::complete(
            begun,
            |(begun, connection): &mut (Instant, Option<Client>)| {
                let client = match connection {
                    Some(client) => client,
                    None => match Client::try_connect(&self.directory, limit)? {
                        Some(mut client) => {
                            start(&mut client)?;
                            connection.insert(client)
                        }
                        None => {
                            return match limit.filter(|limit| begun.elapsed() >= *limit) {
                                Some(limit) => Err(ClientError::Timeout(limit).into()),
                                None => Ok(Step::Wait(Wait::elapsed(CONNECT_INTERVAL))),
                            };
                        }
                    },
                };
                Ok(match advance(client)? {
                    Some(done) => Step::Done(done),
                    None => {
                        let events = client.awaits().bits() as c_short;
                        Step::Wait(Wait::until(client, events, client.time_left()))
                    }
                })
            },
        )
    }

    /// Invalidates the pointer.
    pub(crate) fn retire(&self) -> Result<(), Error> {
        if self.stopped.swap(true, Ordering::AcqRel) {
            return Err(Error::handle());
        }
        Ok(())
    }
}

/// The timeout for replies, as for libvotequorum. quorate-client would add packages to the library.
fn timeout() -> Result<Option<Duration>, Error> {
    const VARIABLE: &str = "QUORATE_TIMEOUT_MS";
    let text = std::env::var_os(VARIABLE).unwrap_or_default();
    let text = text.to_string_lossy();
    let number = match text.trim() {
        "" => Ok(0),
        number => number.parse(),
    };
    match number {
        Ok(0) => Ok(None),
        Ok(ms) => Ok(Some(Duration::from_millis(ms))),
        Err(_) => Err(Error::invalid(format!(
            "{VARIABLE}: expected a number of milliseconds, found {text:?}"
        ))),
    }
}
