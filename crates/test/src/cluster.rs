//! A cluster's life, state and time.

use std::time::Duration;

use quorate_control::{Request, Status};

use crate::builder::Builder;
use crate::connection::Connection;
use crate::error::{Error, Result};
use crate::node::Node;
use crate::timeline::Timeline;

/// The real time that programs get to connect or to become idle.
const LIMIT_MS: u64 = 60_000;

/// The virtual time between two tests of a condition.
const INTERVAL: Duration = Duration::from_millis(100);

/// A simulated cluster, served by a thread of the test.
///
/// Virtual time passes in [`advance`](Self::advance), in the methods that wait, and while a [`Program`](crate::Program) is awaited.
/// An operation returns at once: the nodes notice it when time passes.
///
/// Dropping the cluster ends its programs, first by SIGTERM, and removes its files. It prints the seed and the timeline, which `cargo test` shows if
/// the test has failed.
///
/// # Panics
///
/// When it is dropped, if an expectation of its scenario did not hold or a quorum invariant was violated; and if a
/// program has crashed or has a sanitizer's report, unless the test has seen it fail.
#[derive(Debug)]
pub struct Cluster {
    pub(crate) connection: Connection,
    timeline: Timeline,
}

impl Cluster {
    /// Starts this number of nodes, or what a [`Builder`] describes. When it returns, the nodes have formed a ring.
    pub fn start(description: impl Into<Builder>) -> Result<Self> {
        let timeline = Timeline::new();
        let connection = Connection::open(description.into().serve(timeline.clone())?)?;
        Ok(Self {
            connection,
            timeline,
        })
    }

    /// The node with this id.
    #[must_use]
    pub fn node(&self, id: u32) -> Node<'_> {
        Node::new(&self.connection, id)
    }

    /// The state of all nodes, the connections of programs, and the last events.
    pub fn status(&self) -> Result<Status> {
        self.connection.status()
    }

    /// Virtual time since the cluster was created.
    pub fn time(&self) -> Result<Duration> {
        Ok(Duration::from_micros(self.status()?.time_us))
    }

    /// Advances virtual time by at most a day. Programs handle each event and timeout on the way.
    pub fn advance(&self, time: Duration) -> Result {
        self.connection.advance(time, None).map(drop)
    }

    /// Advances to the next scheduled event; false if there is none.
    pub fn step(&self) -> Result<bool> {
        self.connection.happened(&Request::Step)
    }

    /// Advances until the nodes have noticed all changes and programs are idle. The events for the test's sessions have then been sent.
    pub fn wait_idle(&self) -> Result {
        let limit_ms = LIMIT_MS;
        self.connection.ask(&Request::Wait { limit_ms }).map(drop)
    }

    /// Waits until programs have this many connections to a node, then as [`Self::wait_idle`].
    pub fn wait_connected(&self, node: u32, connections: u32) -> Result {
        let request = Request::WaitConnected {
            node,
            connections,
            limit_ms: LIMIT_MS,
        };
        self.connection.ask(&request).map(drop)
    }

    /// Advances until a condition holds, for at most 60 s of virtual time.
    pub fn wait_until(&self, condition: impl FnMut() -> bool) -> Result {
        self.wait_until_within(Duration::from_secs(60), condition)
    }

    /// As [`Self::wait_until`], with another timeout.
    pub fn wait_until_within(
        &self,
        timeout: Duration,
        mut condition: impl FnMut() -> bool,
    ) -> Result {
        let end = self.time()?.saturating_add(timeout);
        self.advance(Duration::ZERO)?;
        while !condition() {
            let left = end.saturating_sub(self.time()?);
            if left.as_micros() == 0 {
                return Err(Error::Timeout(timeout));
            }
            self.advance(left.min(INTERVAL))?;
        }
        Ok(())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let Ok(status) = self.status() else {
            return;
        };
        // A test that returns an error does not panic.
        let title = format!("cluster {}, seed {}", status.name, status.seed);
        eprint!("{}", self.timeline.finish(&title));
        let failures = self.connection.stop();
        if std::thread::panicking() {
            // A crash is the likely cause of the assertion that has failed.
            failures.iter().for_each(|failure| eprintln!("{failure}"));
        } else {
            assert!(failures.is_empty(), "{}", failures.join("\n"));
        }
    }
}
