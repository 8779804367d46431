//! Starts and stops a test's cluster, reports its state, and advances its virtual time.
//!
//! The methods that change the cluster, such as `kill` and `partition`, are in `operations.rs`.

use std::time::Duration;

use quorate_control::{Request, Status};

use crate::builder::Builder;
use crate::connection::Connection;
use crate::error::{Error, Result};
use crate::node::Node;
use crate::timeline::Timeline;

/// The real time that programs get to connect or to become idle before a wait fails.
const REAL_TIMEOUT_MS: u64 = 60_000;

/// The virtual time that [`Cluster::wait_until`] lets pass between two evaluations of its
/// condition.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A simulated corosync cluster that runs in a thread of your test.
///
/// The cluster has its own *virtual time*, so a timeout of minutes takes almost no real time.
/// Virtual time passes in [`advance`](Self::advance), in the methods that wait, and while you wait
/// for a [`Program`](crate::Program) to exit. An operation such as [`kill`](Self::kill) returns at
/// once, and the other nodes notice it only when time passes. So you usually call
/// [`wait_idle`](Self::wait_idle) next.
///
/// Dropping the cluster ends its programs, first by SIGTERM, and removes its files. It also prints
/// the random seed and a timeline of the cluster's events, which `cargo test` shows if the test has
/// failed.
///
/// # Panics
///
/// Dropping the cluster panics, and so fails the test, if a program is broken, an expectation or a
/// quorum invariant did not hold, or something was not tested. THE VERDICT in quorate(1) has the
/// rules, and [`Builder::allow`](crate::Builder::allow) excuses a behaviour.
#[derive(Debug)]
pub struct Cluster {
    pub(crate) connection: Connection,
    timeline: Timeline,
}

impl Cluster {
    /// Starts a cluster from a number of nodes, as in `Cluster::start(3)`, or from a [`Builder`].
    /// When this function returns, the nodes have formed a ring (a common membership).
    pub fn start(description: impl Into<Builder>) -> Result<Self> {
        let timeline = Timeline::new();
        let connection = Connection::open(description.into().serve(timeline.clone())?)?;
        Ok(Self {
            connection,
            timeline,
        })
    }

    /// Returns the node with this id. If the cluster has no such node, the methods of the result
    /// fail with [`Error::UnknownNode`].
    #[must_use]
    pub fn node(&self, id: u32) -> Node<'_> {
        Node::new(&self.connection, id)
    }

    /// Returns the state of all nodes, the connections that programs have to them, and the most
    /// recent events.
    pub fn status(&self) -> Result<Status> {
        self.connection.status()
    }

    /// Returns the virtual time that has passed since the cluster was created.
    pub fn time(&self) -> Result<Duration> {
        Ok(Duration::from_micros(self.status()?.time_us))
    }

    /// Advances virtual time by `time`, which must not exceed a day. Programs handle each event and
    /// each of their timeouts on the way.
    pub fn advance(&self, time: Duration) -> Result {
        self.connection.advance(time, None).map(drop)
    }

    /// Advances virtual time to the cluster's next scheduled event, and runs that event. Returns
    /// false if no event is scheduled.
    pub fn step(&self) -> Result<bool> {
        self.connection.ask_happened(&Request::Step)
    }

    /// Advances virtual time until the nodes have noticed all changes and all programs are idle.
    /// The resulting events have then been sent to the test's own [`client`](crate::client)
    /// sessions.
    ///
    /// Fails if the programs are not idle after 60 s of real time.
    pub fn wait_idle(&self) -> Result {
        let limit_ms = REAL_TIMEOUT_MS;
        self.connection.ask(&Request::Wait { limit_ms }).map(drop)
    }

    /// Waits until programs have at least this many connections to a node, and then waits as
    /// [`Self::wait_idle`] does. The test's own connections are not counted.
    ///
    /// Fails after 60 s of real time.
    pub fn wait_connected(&self, node: u32, connections: u32) -> Result {
        let request = Request::WaitConnected {
            node,
            connections,
            limit_ms: REAL_TIMEOUT_MS,
        };
        self.connection.ask(&request).map(drop)
    }

    /// Advances virtual time until `condition` returns true, and calls it every 100 ms of virtual
    /// time. Fails with [`Error::Timeout`] after 60 s of virtual time.
    pub fn wait_until(&self, condition: impl FnMut() -> bool) -> Result {
        self.wait_until_within(Duration::from_mins(1), condition)
    }

    /// Advances virtual time until `condition` returns true, and calls it every 100 ms of virtual
    /// time. Fails with [`Error::Timeout`] after `timeout` of virtual time.
    pub fn wait_until_within(
        &self,
        timeout: Duration,
        mut condition: impl FnMut() -> bool,
    ) -> Result {
        let end = self.time()?.saturating_add(timeout);
        // Let programs finish their present work before the condition is first evaluated.
        self.advance(Duration::ZERO)?;
        while !condition() {
            let left = end.saturating_sub(self.time()?);
            if left.as_micros() == 0 {
                return Err(Error::Timeout(timeout));
            }
            self.advance(left.min(POLL_INTERVAL))?;
        }
        Ok(())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // A cluster that has ended early has no status, but its failures still count.
        let title = match self.status() {
            Ok(status) => format!("cluster {}, seed {}", status.name, status.seed),
            Err(_) => "a cluster that has ended early".to_owned(),
        };
        // Always print the timeline. A test that fails by returning an error does not panic, so a
        // failure cannot be recognized here.
        eprint!("{}", self.timeline.finish(&title));
        let failures = self.connection.stop();
        if std::thread::panicking() {
            // A second panic would abort the process. Print the failures instead, because a crash
            // is the likely cause of the assertion that has failed.
            failures.iter().for_each(|failure| eprintln!("{failure}"));
        } else {
            assert!(failures.is_empty(), "{}", failures.join("\n"));
        }
    }
}
