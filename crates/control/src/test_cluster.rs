//! A served cluster in a thread, for tests written in Rust.

use std::io::{self, Write as _};
use std::sync::mpsc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use quorate_control_protocol::{Client, ClientError, ClusterName};
use quorate_event_loop::{
    Backend as _, DriverError, EventLoop, Programs, Simulated, Stop, Testbed, findings, judge,
};
use quorate_scenario::log::Record;
use quorate_scenario::{Scenario, Verdict};
use quorate_schedule::Pace;

/// A simulated cluster for tests written in Rust, served by a thread of the test. Stops when dropped.
///
/// Programs find its nodes through `QUORATE_RUN_DIR`, the test itself through
/// `quorate_client::Options`:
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
    thread: Option<JoinHandle<Vec<String>>>,
}

impl TestCluster {
    /// Starts a cluster and its scenario. When this returns, its nodes are up and have formed a ring.
    ///
    /// # Errors
    ///
    /// If the name is in use, the configuration is contradictory, or the system refuses resources.
    pub fn start(name: &ClusterName, scenario: Scenario, pace: Pace) -> Result<Self, DriverError> {
        Self::start_with_log(name, scenario, pace, |_| ())
    }

    /// As [`Self::start`], and passes all events to `log`. It is internal, since their type is.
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
            match serve(own_name, &scenario, pace, log) {
                Ok(mut server) => {
                    server.set_test_thread(test_thread);
                    server.set_owner(Some(std::process::id()));
                    // The receiver waits for it.
                    let _ = started.send(Ok(()));
                    drop(started);
                    run(server)
                }
                Err(error) => {
                    drop(started.send(Err(error)));
                    Vec::new()
                }
            }
        })?;
        let ended = |_| Err(io::Error::other("the thread of the cluster ended").into());
        result.recv().unwrap_or_else(ended)?;
        Ok(Self {
            name: name.clone(),
            thread: Some(thread),
        })
    }

    /// The cluster's name.
    #[must_use]
    pub fn name(&self) -> &ClusterName {
        &self.name
    }

    /// Connects to the control socket.
    ///
    /// # Errors
    ///
    /// If the cluster was stopped.
    pub fn client(&self) -> Result<Client, ClientError> {
        Client::find(&self.name, None)
    }

    /// Stops the cluster. Returns the crashes of programs, the expectations that did not hold, and what
    /// the machine has lacked.
    pub fn stop(&mut self) -> Vec<String> {
        let Some(thread) = self.thread.take() else {
            return Vec::new();
        };
        // If another client has stopped it, the thread is ending.
        let _ = self.client().and_then(Client::stop);
        thread.join().unwrap_or_default()
    }
}

/// The programs of a test belong to the test, also on a node that loses its power.
struct NoPrograms;

impl Programs for NoPrograms {
    fn collect(&mut self, testbed: &mut Testbed<'_>, _: bool) -> Result<Option<Stop>, DriverError> {
        self.follow(testbed).map(|_| None)
    }

    fn follow(&mut self, testbed: &mut Testbed<'_>) -> Result<Option<Duration>, DriverError> {
        testbed.take_program_actions();
        findings::take_new_processes(testbed);
        findings::take_notices(testbed).into_iter().for_each(print);
        Ok(None)
    }

    fn act(&mut self, testbed: &mut Testbed<'_>, _: bool) -> Result<Option<Duration>, DriverError> {
        if !testbed.player().is_command_due() {
            return Ok(None);
        }
        testbed.force_step().map(|()| Some(Duration::ZERO))
    }
}

/// Serves the cluster until it is stopped. Prints its warnings, and returns its failures.
fn run(mut server: EventLoop<'_>) -> Vec<String> {
    let error = server.run(&mut NoPrograms).err();
    let mut verdict = Verdict::new(server.testbed.state.scenario);
    judge::conclude(&mut verdict, &mut server.testbed, None);
    let summary = server.announce(&verdict);
    for warning in summary.warnings {
        print(format!("warning: {warning}"));
    }
    // The test's harness shows this with the failures.
    eprint!("{}", summary.evidence);
    let error = error.map(|error| error.to_string());
    error.into_iter().chain(summary.failures).collect()
}

/// Unlike `eprintln`, this is not captured by `cargo test`, and so is seen if the test passes.
fn print(message: String) {
    // The test may have closed it.
    let _ = writeln!(io::stderr(), "quorate: {message}");
}

fn serve(
    name: ClusterName,
    scenario: &Scenario,
    pace: Pace,
    mut log: impl FnMut(&Record) + 'static,
) -> Result<EventLoop<'_>, DriverError> {
    if !scenario.programs.is_empty() {
        let reason = "[[program]]: only 'quorate run', 'search' and 'serve' start programs";
        return Err(io::Error::other(format!("{}: {reason}", scenario.file)).into());
    }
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
