//! Every public item of quorate-test, and what quorate-client and quorate-control have gained.

use quorate_client::raw::{CpgJoining, Link};
use quorate_client::{Cmap, Cpg, Quorum, RingId, VoteQuorum};
use quorate_control::Request;
use quorate_test::{Builder, ClientError, Cluster, Error, ErrorKind, Node, NodeStatus, Program, QNETD};
use quorate_test::{Refusal, Result, Signal, Status, client};
use std::path::PathBuf;
use std::process::{ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

#[expect(dead_code, reason = "that it compiles is the test")]
fn signatures<L: Link>(votes: VoteQuorum<L>, quorum: Quorum, cmap: Cmap<L>, cpg: Cpg<L>, ring: RingId) -> Result {
    let _: bool = quorum.has_node_lists()?;
    votes.try_qdevice_poll(b"name", 1_u32, ring)?;
    votes.try_qdevice_master_wins(b"name", 1_u32)?;
    cmap.try_set_bytes(b"key", 1_u8, b"value")?;
    cpg.try_join(&CpgJoining::default(), b"group", 0_u32, b"")?;
    cpg.try_leave(b"group")?;
    let _ = [
        Request::Attach { node: 1, process: 1 },
        Request::AdvanceUntil { us: 1, exit: Some(1) },
        Request::FollowRealTime,
    ];
    let _ = |error: client::Error| Error::Session(error);
    Err(Error::Io(std::io::Error::other("text")))
}

fn nodes() -> Result {
    let cluster = Cluster::start(Builder::nodes(3).seed(7))?;
    let settled = |result: Result| result.and_then(|()| cluster.wait_idle());
    let node: Node<'_> = cluster.node(1);
    settled(cluster.partition(&[&[1], &[2, 3]]))?;
    assert!(!node.is_quorate()?);
    cluster.heal()?;
    cluster.wait_until(|| node.is_quorate().is_ok_and(|is_quorate| is_quorate))?;
    settled(cluster.cut(&[1], &[2, 3], true))?;
    settled(cluster.heal())?;
    cluster.kill(&[3])?;
    assert!(cluster.step()?);
    let refused = cluster.kill(&[3]);
    assert!(matches!(refused, Err(Error::Control(ClientError::Refused(Refusal { kind: ErrorKind::State, .. })))));
    settled(cluster.ring_seq(3, 96))?;
    settled(cluster.up(&[3]))?;
    settled(cluster.restart(&[3]))?;
    settled(cluster.pause(&[3]))?;
    settled(cluster.resume(&[3]))?;
    settled(cluster.link_down(3, 0))?;
    settled(cluster.link_up(3, 0))?;
    settled(cluster.leave(&[3]))?;
    settled(cluster.power_off(&[2]))?;
    assert!(cluster.node(2).status()?.powered_off);
    settled(cluster.power_on(&[2, 3]))?;
    settled(cluster.set_votes(1, 2))?;
    settled(cluster.set_expected(1, 5))?;
    settled(cluster.flow_control(&[1], SECOND))?;
    cluster.set_key(1, "test.key", Some("text"))?;
    cluster.r#do("set_key = { node = 1, key = 'test.key', delete = true }")?;
    let (status, one): (Status, NodeStatus) = (cluster.status()?, node.status()?);
    assert_eq!((status.seed, one.total_votes, one.expected_votes), (7, 4, 5));

    let before = cluster.time()?;
    cluster.advance(SECOND)?;
    assert_eq!(cluster.time()?, before + SECOND);
    assert!(matches!(cluster.wait_until_within(SECOND, || false), Err(Error::Timeout(SECOND))));
    assert!(matches!(cluster.node(4).status(), Err(Error::UnknownNode(4))));
    assert!(matches!(Cluster::start(Builder::config("missing.conf")), Err(Error::Setup(_))));
    Ok(())
}

fn quorum_device() -> Result {
    let cluster = Cluster::start(Builder::scenario("scenarios/fault.toml"))?;
    let settled = |result: Result| result.and_then(|()| cluster.wait_idle());
    settled(cluster.partition(&[&[1], &[2, QNETD]]))?;
    assert!(cluster.node(2).is_quorate()?);
    settled(cluster.heal())?;
    settled(cluster.qnetd_down())?;
    settled(cluster.qnetd_up())?;
    settled(cluster.heuristics(1, false))?;
    settled(cluster.own_config(1, "scenarios/qnetd.conf"))?;
    settled(cluster.reload("scenarios/qnetd.conf"))?;
    settled(cluster.qdevice_vote(1, true))?;
    settled(cluster.qdevice_master_wins(1, false))?;
    settled(cluster.qdevice_stop(1))?;
    settled(cluster.qdevice_unregister(2))?;
    cluster.fault_on("busy")?;
    cluster.fault_off("busy")
}

fn programs() -> Result {
    let cluster = Cluster::start(3)?;
    let node = cluster.node(2);
    let mut listener: Program<'_> = node.spawn(&mut Command::new("./listener"))?;
    cluster.wait_connected(2, 1)?;
    let _: (&Option<ChildStdin>, &Option<ChildStdout>, &Option<ChildStderr>) =
        (&listener.stdin, &listener.stdout, &listener.stderr);
    assert!(listener.id() > 1 && listener.try_wait()?.is_none() && listener.wait_timeout(SECOND)?.is_none());
    for signal in [Signal::Stop, Signal::Cont, Signal::Term, Signal::Kill] {
        listener.signal(signal)?;
    }
    let status: ExitStatus = listener.wait()?;
    assert!(!status.success());

    let output = node.run(Command::new("printenv").arg("QUORATE_RUN_DIR"))?;
    let directory: PathBuf = node.run_dir()?;
    assert_eq!(output.stdout, format!("{}\n", directory.display()).as_bytes());
    assert!(client::Quorum::connect(&node.options()?)?.quorate()?);
    Ok(())
}

fn main() -> Result {
    nodes()?;
    quorum_device()?;
    programs()
}
