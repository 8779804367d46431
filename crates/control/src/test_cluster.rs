//! Runs a simulated cluster in a thread of a Rust test.
//!
//! The thread runs the same event loop as `quorate serve`. The test controls the cluster through
//! its control socket, as any other process would.

use std::io::{self, Write as _};
use std::sync::mpsc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use quorate_control_protocol::{Client, ClientError, ClusterName, crash};
use quorate_event_loop::{
    Backend as _, DriverError, EventLoop, Programs, Simulated, Stop, Testbed, findings, judge,
};
use quorate_scenario::log::Record;
use quorate_scenario::{Scenario, Verdict};
use quorate_schedule::Pace;

/// A simulated corosync cluster that runs in a thread of your test. Dropping the value stops the
/// cluster; call [`stop`](Self::stop) instead to learn of its failures.
///
/// A child process connects to a node if the node's directory is in its variable `QUORATE_RUN_DIR`.
/// The test itself passes that directory in `quorate_client::Options`:
///
/// ```
/// use quorate_client::{Endpoint, Options, VoteQuorum};
/// use quorate_control::{ClusterName, Pace, Request, TestCluster};
/// use quorate_sim::scenario::Scenario;
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let scenario = Scenario::parse("test", "cluster.nodes = 3", &|name| Err(name.to_owned()))?;
/// let name: ClusterName = format!("doc-{}", std::process::id()).parse()?;
/// let test_cluster = TestCluster::start(&name, scenario, Pace::Manual)?;
/// let mut cluster = test_cluster.client()?;
/// let run_dir = cluster.run_dir(1).ok_or("no node 1")?;
/// let options = Options { endpoint: Endpoint::RunDir(run_dir), timeout: None, busy_poll: true };
/// let program = VoteQuorum::connect(&options)?;
/// assert_eq!(program.info(0)?.total_votes, 3);
///
/// cluster.change("partition = [[1], [2, 3]]")?;
/// cluster.ask(&Request::Wait { limit_ms: 60_000 })?;
/// assert_eq!(program.info(0)?.total_votes, 1);
/// let quorate: Vec<bool> = cluster.status(0)?.nodes.iter().map(|node| node.quorate).collect();
/// assert_eq!(quorate, [false, true, true]);
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct TestCluster {
    name: ClusterName,
    /// The thread that serves the cluster and returns its failures, or `None` after `stop`.
    thread: Option<JoinHandle<Vec<String>>>,
}

impl TestCluster {
    /// Starts the cluster that a scenario describes, under a name that none of your other clusters
    /// has. `pace` selects how virtual time advances. When this function returns, the nodes are up
    /// and have formed a ring (a common membership).
    ///
    /// # Errors
    ///
    /// Fails if the name is in use, the configuration is contradictory, the scenario has a
    /// `[[program]]`, or the system refuses a resource.
    pub fn start(name: &ClusterName, scenario: Scenario, pace: Pace) -> Result<Self, DriverError> {
        Self::start_with_log(name, scenario, pace, |_| ())
    }

    /// Starts a cluster as [`Self::start`] does, and passes each record of its event log to `log`.
    /// This function is internal to Quorate, because the type `Record` is not stable.
    #[doc(hidden)]
    pub fn start_with_log(
        name: &ClusterName,
        scenario: Scenario,
        pace: Pace,
        log: impl FnMut(&Record) + Send + 'static,
    ) -> Result<Self, DriverError> {
        let (started, result) = mpsc::channel();
        let own_name = name.clone();
        let test_thread = quorate_schedule::process::own_thread();
        let thread = Builder::new().name("quorate".to_owned()).spawn(move || {
            match start_server(own_name, &scenario, pace, log) {
                Ok(mut server) => {
                    // Tell the event loop which thread and process are the test that controls the
                    // cluster.
                    server.set_test_thread(test_thread);
                    server.set_owner(Some(std::process::id()));
                    // Sending cannot fail, because the caller is waiting for this message.
                    let _ = started.send(Ok(()));
                    drop(started);
                    serve_until_stopped(server)
                }
                Err(error) => {
                    drop(started.send(Err(error)));
                    Vec::new()
                }
            }
        })?;
        let ended = |_| Err(io::Error::other("the thread of the cluster ended").into());
        // Wait until the thread reports whether the cluster has started.
        result.recv().unwrap_or_else(ended)?;
        Ok(Self {
            name: name.clone(),
            thread: Some(thread),
        })
    }

    /// Returns the name under which the cluster was started.
    #[must_use]
    pub fn name(&self) -> &ClusterName {
        &self.name
    }

    /// Opens a new connection to the cluster's control socket, through which you change the cluster
    /// and read its state. The client has no timeout of its own.
    ///
    /// # Errors
    ///
    /// Fails if the cluster has been stopped.
    pub fn client(&self) -> Result<Client, ClientError> {
        Client::find(&self.name, None)
    }

    /// Stops the cluster, and returns a message for each failure: a program that has crashed, an
    /// expectation of the scenario that did not hold, or a resource that the machine has run out
    /// of. A second call returns an empty list.
    pub fn stop(&mut self) -> Vec<String> {
        let Some(thread) = self.thread.take() else {
            return Vec::new();
        };
        // The request fails if another client has stopped the cluster. The thread is then ending
        // anyway.
        let _ = self.client().and_then(Client::stop);
        let directory = self.name.directory();
        let failures = thread.join().unwrap_or_else(|_| {
            let message = crash::message(&directory);
            vec![message.unwrap_or("the cluster has crashed".to_owned())]
        });
        crash::forget(&directory);
        failures
    }
}

/// The event loop's `Programs` for a `TestCluster`, which discards all requests to start or signal
/// programs. The test starts its programs itself, and must also restart them after a node has lost
/// power.
struct NoPrograms;

impl Programs for NoPrograms {
    fn collect(&mut self, testbed: &mut Testbed<'_>, _: bool) -> Result<Option<Stop>, DriverError> {
        self.follow(testbed).map(|_| None)
    }

    fn follow(&mut self, testbed: &mut Testbed<'_>) -> Result<Option<Duration>, DriverError> {
        // Discard the requests to start or signal programs, and the list of new processes.
        testbed.take_program_actions();
        findings::take_new_processes(testbed);
        findings::take_notices(testbed).into_iter().for_each(print);
        Ok(None)
    }

    fn act(&mut self, testbed: &mut Testbed<'_>, _: bool) -> Result<Option<Duration>, DriverError> {
        if !testbed.player().is_command_due() {
            return Ok(None);
        }
        // Nothing here runs a step's command. Skip the step, which then counts as a failure.
        testbed.force_step().map(|()| Some(Duration::ZERO))
    }
}

/// Runs the cluster's event loop until the cluster is stopped. Prints the cluster's warnings, and
/// returns the messages of its failures.
fn serve_until_stopped(mut server: EventLoop<'_>) -> Vec<String> {
    let directory = server.testbed.directory().to_owned();
    let error = crash::recording(&directory, || server.run(&mut NoPrograms)).err();
    let mut verdict = Verdict::new(server.testbed.state.scenario);
    judge::conclude(&mut verdict, &mut server.testbed, None);
    let summary = server.announce(&verdict);
    for warning in summary.warnings {
        print(format!("warning: {warning}"));
    }
    // `cargo test` captures these details of crashes, and shows them if the test fails.
    eprint!("{}", summary.evidence);
    let error = error.map(|error| error.to_string());
    error.into_iter().chain(summary.failures).collect()
}

/// Prints a message on standard error. Unlike the output of `eprintln`, the message is not captured
/// by `cargo test`, so the user sees it even if the test passes.
fn print(message: String) {
    // The test may have closed its standard error.
    let _ = writeln!(io::stderr(), "quorate: {message}");
}

/// Starts the simulated nodes of a scenario, and returns the event loop that will serve them and
/// the control socket.
fn start_server(
    name: ClusterName,
    scenario: &Scenario,
    pace: Pace,
    mut log: impl FnMut(&Record) + 'static,
) -> Result<EventLoop<'_>, DriverError> {
    if !scenario.programs.is_empty() {
        let reason = "[[program]]: only 'quorate run', 'search' and 'serve' start programs";
        return Err(io::Error::other(format!("{}: {reason}", scenario.file)).into());
    }
    scenario.ensure_shared_network().map_err(io::Error::other)?;
    let mut nodes = Simulated::new(scenario, Some(&name))?;
    nodes.0.record_client_processes(|process| vec![process]);
    let scheduler = nodes.scheduler(scenario, pace)?;
    let log = Box::new(move |records: &[Record]| {
        records.iter().for_each(&mut log);
        Ok(())
    });
    let testbed = Testbed::start(Box::new(nodes), scheduler, scenario, log)?;
    EventLoop::new(testbed, Some(name))
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        self.stop();
    }
}
