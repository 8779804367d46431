//! The public items that this release adds to quorate-test and quorate-control.

use quorate_client::NodeId;
use quorate_control::{ClusterName, Pace, Request, TestCluster};
use quorate_sim::scenario::Scenario;
use quorate_test::{Builder, Cluster, Errno, Program, Result, Signal};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

fn operations() -> Result {
    let cluster = Cluster::start(Builder::config("scenarios/qnetd.conf").seed(7))?;
    let directory: PathBuf = cluster.node(1).directory()?;
    let write = || {
        let script = r#"echo text > "$QUORATE_NODE_DIR/file" && sync "$QUORATE_NODE_DIR/file""#;
        cluster.start_program(1, Command::new("sh").args(["-c", script]))?.wait()
    };
    cluster.lose_writes(true)?;
    assert!(write()?.success() && directory.join("file").exists());
    for error in [Errno::NoSpace, Errno::Io] {
        cluster.disk_error(1, error, Duration::from_secs(3600))?;
        assert!(!write()?.success());
    }
    cluster.clock_step(1, -30.0_f64)?;
    cluster.qdevice_hang(1, true)?;
    cluster.qdevice_hang(1, false)?;
    cluster.set_votes_on(1, 2, 1)?;
    // This release refuses packet loss in the simulation. A later release may accept it.
    let _: Result = cluster.packet_loss(1, 1_u8);

    let mut listener: Program<'_> = cluster.start_program(2, &mut Command::new("./listener"))?;
    cluster.signal(2, Signal::Kill)?;
    assert!(!listener.wait()?.success());
    Ok(())
}

fn requests() -> std::result::Result<(), Box<dyn std::error::Error>> {
    let name: ClusterName = std::env::var("NAME")?.parse()?;
    let scenario = Scenario::load(Path::new("scenarios/one-node.toml"))?;
    let mut cluster = TestCluster::start(&name, scenario, Pace::Manual)?;
    let mut client = cluster.client()?;
    let config: Vec<u8> = std::fs::read("scenarios/one-node.conf")?;
    client.ask(&Request::own_config(NodeId(1), "own.conf", config))?;
    client.ask(&Request::Reboot { node: 1 })?;
    let failures: Vec<String> = cluster.stop();
    assert!(failures.is_empty(), "{failures:?}");
    Ok(())
}

fn main() {
    operations().unwrap();
    requests().unwrap();
}
