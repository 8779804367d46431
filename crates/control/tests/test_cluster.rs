//! What `TestCluster` cannot do fails the test.

use quorate_control::{Pace, Request, TestCluster};
use quorate_scenario::Scenario;

#[test]
fn step_with_command_is_reported_as_failure() {
    let text = "cluster.nodes = 3\nstep = [{ at = '1s', check = 'true' }]";
    let scenario = Scenario::parse("test", text, &|name| Err(name.to_owned())).unwrap();
    let name = format!("command-{}", std::process::id()).parse().unwrap();
    let mut cluster = TestCluster::start(&name, scenario, Pace::Manual).unwrap();
    let advance = Request::Advance { us: 5_000_000 };
    cluster.client().unwrap().ask(&advance).unwrap();
    let failures = cluster.stop();
    assert!(
        matches!(&failures[..], [failure] if failure.contains("commands only run in 'quorate run'")),
        "{failures:?}"
    );
}
