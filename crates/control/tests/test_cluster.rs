//! `TestCluster::stop` reports a step that the cluster cannot take, and a panic of its thread.

use quorate_control::{ClientError, Pace, Request, TestCluster};
use quorate_scenario::Scenario;
use std::assert_matches;

#[test]
fn step_with_command_is_reported_as_failure() {
    let text = "cluster.nodes = 3\nstep = [{ at = '1s', check = 'true' }]";
    let scenario = Scenario::parse("test", text, &|name| Err(name.to_owned())).unwrap();
    let name = format!("command-{}", std::process::id()).parse().unwrap();
    let mut cluster = TestCluster::start(&name, scenario, Pace::Manual).unwrap();
    let advance = Request::Advance { us: 5_000_000 };
    cluster.client().unwrap().ask(&advance).unwrap();
    let failures = cluster.stop();
    assert_matches!(&failures[..], [failure] if failure.contains("commands only run in 'quorate run'"), "{failures:?}");
}

#[test]
fn panic_of_clusters_thread_is_failure() {
    let name = format!("panic-{}", std::process::id()).parse().unwrap();
    let scenario = Scenario::parse("test", "cluster.nodes = 3", &|name| Err(name.to_owned()));
    let (break_log, is_broken) = std::sync::mpsc::channel();
    // The cluster's thread calls this log, which panics once the cluster has started.
    let log = move |_: &_| assert!(is_broken.try_recv().is_err(), "the log is broken");
    let mut cluster =
        TestCluster::start_with_log(&name, scenario.unwrap(), Pace::Manual, log).unwrap();
    break_log.send(()).unwrap();
    // The thread ends before or after its reply.
    let _ = cluster.client().unwrap().change("kill = 3");
    let message = "the cluster has crashed: the log is broken";
    let error = cluster
        .client()
        .and_then(|mut it| it.status(0))
        .unwrap_err()
        .to_string();
    assert!(error.ends_with(message), "{error}");
    assert_eq!(cluster.stop(), [message]);
    assert_matches!(cluster.client(), Err(ClientError::NoSuchCluster(_)));
}
