//! Keeps the list of clusters that this process has started, and sends requests to them.
//!
//! A test may pass any pointer as a `quorate_t`, such as that of a cluster that it has stopped. It
//! may also fork while another thread is in this library, so the child could inherit a lock that
//! nobody will release.
//!
//! The registry is therefore a lock-free linked list whose entries are never freed, and a
//! `quorate_t` pointer is the address of an entry. No address is reused, so a stale pointer is
//! always recognized. The price is a few hundred bytes for each cluster. A forked child inherits
//! the list, and can use its parent's clusters.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::ptr;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::time::{Duration, Instant};

use libc::c_short;
use quorate_control_protocol::{CONNECT_INTERVAL, Client, ClientError, Summary, crash};
use quorate_ffi::Step;
use quorate_scenario::message::{Reply, Request};

use crate::error::Error;
use crate::resumable::advance_or_suspend;
use crate::types::quorate_t;
use crate::waiting::Wait;

/// The head of the list of clusters, which is the cluster that was started last.
static FIRST: AtomicPtr<ServedCluster> = AtomicPtr::new(ptr::null_mut());

/// The registry's entry for a cluster that runs in a `quorate serve` process.
#[derive(Debug)]
pub(crate) struct ServedCluster {
    /// The cluster's directory, which contains its control socket.
    directory: PathBuf,
    /// Whether `quorate_stop` has ended the cluster, so that its pointer is no longer valid.
    stopped: AtomicBool,
    /// The cluster that was started before this one, or null at the end of the list.
    next: *const ServedCluster,
}

/// Registers the cluster in `directory`, and returns the pointer by which C refers to it.
pub(crate) fn add(directory: &Path) -> *mut quorate_t {
    let cluster = Box::leak(Box::new(ServedCluster {
        directory: directory.to_path_buf(),
        stopped: AtomicBool::new(false),
        next: ptr::null(),
    }));
    let mut first = FIRST.load(Ordering::Acquire);
    loop {
        cluster.next = first;
        match FIRST.compare_exchange(first, cluster, Ordering::AcqRel, Ordering::Acquire) {
            Ok(_) => return ptr::from_mut(cluster).cast(),
            Err(other) => first = other,
        }
    }
}

/// Returns the cluster that a pointer from C denotes. Fails if the pointer is unknown or the
/// cluster was stopped. The pointer is only compared, so any value is safe.
pub(crate) fn find(pointer: *const quorate_t) -> Result<&'static ServedCluster, Error> {
    let mut next = FIRST.load(Ordering::Acquire).cast_const();
    // SAFETY: `next` is null or points to an entry. Entries are never freed, and once an entry is
    // in the list, only its atomic flag changes.
    while let Some(cluster) = unsafe { next.as_ref() } {
        if ptr::eq(next.cast(), pointer) && !cluster.stopped.load(Ordering::Acquire) {
            return Ok(cluster);
        }
        next = cluster.next;
    }
    Err(Error::handle())
}

impl ServedCluster {
    /// Returns the directory with a node's sockets, or `None` if the cluster has no such node.
    /// Sends no request, but connects, and so fails if the cluster has ended.
    pub(crate) fn run_dir(&self, node: u32) -> Result<Option<PathBuf>, Error> {
        self.exchange(|_| Ok(()), |client| Ok(Some(client.run_dir(node))))
    }

    /// Sends a request to the cluster, and returns the reply. Returns [`Error::Pending`] while the
    /// reply is outstanding.
    pub(crate) fn ask(&self, request: &Request) -> Result<Reply, Error> {
        self.exchange(|client| client.start(request), Client::advance)
    }

    /// Makes the cluster run an operation that is written as a scenario's step, such as `kill = 3`.
    pub(crate) fn run_step(&self, step: &str) -> Result<(), Error> {
        let step = step.to_owned();
        let files = BTreeMap::new();
        self.ask(&Request::Change { step, files }).map(drop)
    }

    /// Stops the cluster. Returns the cluster's failures and warnings, once it has removed all its
    /// files.
    pub(crate) fn stop(&self) -> Result<Summary, Error> {
        self.exchange(
            |client| client.start(&Request::Stop),
            Client::advance_judged_stop,
        )
    }

    /// Performs one request on a new connection to the cluster. `start` begins the request, and
    /// `advance` is called after each wait until it returns a result.
    ///
    /// This function never blocks, because the cluster's process may be suspended. It returns
    /// [`Error::Pending`] instead, and continues when the C function runs again.
    fn exchange<T>(
        &self,
        start: impl FnOnce(&mut Client) -> Result<(), ClientError>,
        advance: impl FnOnce(&mut Client) -> Result<Option<T>, ClientError>,
    ) -> Result<T, Error> {
        let limit = timeout()?;
        // These two values survive the waits: when the call began, and its connection.
        let initial: (Instant, Option<Client>) = (Instant::now(), None);
        advance_or_suspend(initial, |(began, connection)| {
            // Connect and begin the request, unless an earlier run of this closure has done so.
            if connection.is_none() {
                *connection = Client::try_connect(&self.directory, limit)?;
                connection.as_mut().map(start).transpose()?;
            }
            let Some(client) = connection else {
                // The server's backlog is full. Try again later, unless the timeout has expired.
                return match limit {
                    Some(limit) if began.elapsed() >= limit => {
                        Err(ClientError::Timeout(limit).into())
                    }
                    _ => Ok(Step::Wait(Wait::sleep(CONNECT_INTERVAL))),
                };
            };
            if let Some(result) = advance(client)? {
                return Ok(Step::Done(result));
            }
            let events = client.awaits().bits() as c_short;
            Ok(Step::Wait(Wait::until(client, events, client.time_left())))
        })
    }

    /// Marks the cluster as stopped, so that [`find`] rejects its pointer. Fails if another call
    /// has already done so.
    pub(crate) fn mark_stopped(&self) -> Result<(), Error> {
        if self.stopped.swap(true, Ordering::AcqRel) {
            return Err(Error::handle());
        }
        crash::forget(&self.directory);
        Ok(())
    }
}

/// Returns the timeout for the cluster's replies from `QUORATE_TIMEOUT_MS`, or `None` if that
/// variable is unset, empty or 0.
///
/// quorate-client parses the same variable for libvotequorum. It is not used here, because it would
/// add dependencies to libquorate.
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
