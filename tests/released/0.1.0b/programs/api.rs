//! Uses all of quorate-client, in a test cluster. programs/raw.rs has the part for C libraries.

use std::os::fd::{AsFd, AsRawFd};
use std::time::Duration;

use quorate_client::{
    CPG_ATOMIC_MAX, Cfg, Cmap, Cpg, CsError, EXTRA_INFO_MAX, Endpoint, Error, IpcError, KEY_MAX, NAME_LEN,
    NodeId, NodeState, Options, OptionsError, Quorum, ReplyError, RingId, TrackFlags, VALUE_MAX, Value,
    VoteQuorum, Wait, cfg, cmap, cpg, quorum, votequorum,
};
use quorate_control::{
    Client, ClientError, ClusterName, ClusterNameError, Connection, DriverError, ErrorKind, NodeStatus, Pace,
    Reply, Request, SOCKET, Status, TestCluster, base,
};
use quorate_sim::scenario::Scenario;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn settle(cluster: &mut Client) -> Outcome {
    let reply = cluster.ask(&Request::Advance { us: 100_000 })?;
    assert!(matches!(reply, Reply::Done { time_us: 1.., happened: true }));
    Ok(())
}

fn use_votequorum(options: &Options, cluster: &mut Client) -> Outcome {
    use votequorum::{Event, Info, InfoFlags};
    let session = VoteQuorum::connect(options)?;
    let info = Info {
        node: NodeId(1),
        state: NodeState::Member,
        votes: 1,
        expected_votes: 3,
        highest_expected: 3,
        total_votes: 3,
        quorum: 2,
        flags: InfoFlags::QUORATE,
        qdevice_votes: 0,
        qdevice_name: String::new(),
    };
    assert_eq!(session.info(0)?, info);
    let options = InfoFlags::TWO_NODE | InfoFlags::WAIT_FOR_ALL | InfoFlags::LAST_MAN_STANDING;
    assert_eq!((options | InfoFlags::AUTO_TIE_BREAKER | InfoFlags::ALLOW_DOWNSCALE).0, 61);
    let error = session.info(NodeId(9)).unwrap_err();
    assert!(matches!(error, Error::Reply(ReplyError::Rejected(CsError::CS_ERR_NOT_EXIST))));
    session.track(TrackFlags::CHANGES)?;
    let mut current = RingId::default();
    for event in session.events().take(2) {
        match event? {
            Event::NodeList { ring: RingId { node, seq }, members } => {
                assert_eq!(members, NODES);
                current = RingId { node, seq };
            }
            Event::Quorum { quorate, nodes } => assert!(quorate && nodes.contains(&(NodeId(1), NodeState::Member))),
            Event::ExpectedVotes(_) | Event::ExtraInfo { node: _, info: _ } => panic!("nothing changed"),
        }
    }
    session.track_stop()?;
    session.set_expected_votes(4)?;
    session.set_votes(2, 2)?;
    session.qdevice_register("one")?;
    settle(cluster)?;
    session.qdevice_master_wins("one", false)?;
    session.qdevice_poll("one", true, current)?;
    session.set_qdevice_extra_info(b"abc")?;
    settle(cluster)?;
    assert_eq!(session.qdevice_extra_info(1)?, b"abc");
    assert_eq!((InfoFlags::QDEVICE_ALIVE | InfoFlags::QDEVICE_CAST_VOTE).0, 384);
    let flags = session.info(1)?.flags;
    assert!(flags.contains(InfoFlags::QDEVICE_REGISTERED | InfoFlags::QDEVICE_HAS_EXTRA_INFO));
    assert!(!flags.contains(InfoFlags::QDEVICE_MASTER_WINS));
    session.qdevice_update("one", b"one")?;
    session.qdevice_unregister("one")?;
    assert!(matches!(session.qdevice_register([b'x'; NAME_LEN]), Err(Error::Argument(_))));
    assert!(session.set_qdevice_extra_info(&[0; EXTRA_INFO_MAX + 1]).is_err());
    assert_eq!(session.as_fd().as_raw_fd(), session.as_raw_fd());
    session.close();
    assert!(matches!(session.info(0), Err(Error::Ipc(IpcError::Closed))));
    Ok(())
}

fn use_quorum(options: &Options) -> Outcome {
    let session = Quorum::connect(options)?;
    assert!(session.quorate()?);
    session.track(TrackFlags::CURRENT | TrackFlags::CHANGES_ONLY)?;
    for event in session.events().take(2) {
        match event? {
            quorum::Event::Quorum { quorate, ring, members } => assert!(quorate && ring.seq > 0 && members == NODES),
            quorum::Event::NodeList { ring, members, joined, left } => {
                assert!(ring.node == NodeId(1) && members == NODES && joined.is_empty() && left.is_empty());
            }
        }
    }
    assert_eq!(session.queued_events().count(), 0);
    assert_eq!(session.wait(Some(Duration::ZERO))?, Wait::Nothing);
    Ok(session.track_stop()?)
}

fn use_cmap(options: &Options) -> Outcome {
    let session = Cmap::connect(options)?;
    for value in [
        Value::I8(1), Value::U8(1), Value::I16(1), Value::U16(1), Value::I32(1), Value::U32(1), Value::I64(1),
        Value::U64(1), Value::F32(1.0), Value::F64(1.0), Value::from("1"), Value::Text("1".to_owned()),
    ] {
        session.set("test.key", value.clone())?;
        assert_eq!((value.to_string(), session.get("test.key")?), ("1".to_owned(), Some(value)));
    }
    session.set_bytes("test.key", 12, b"a")?;
    assert_eq!(session.get(b"test.key")?, Some(Value::Binary(b"a".to_vec())));
    assert!(session.set("test.key", Value::Other(12, vec![0; VALUE_MAX + 1])).is_err());
    assert!(session.get([b'x'; KEY_MAX + 1]).is_err());
    session.delete("test.key")?;
    session.track("test.")?;
    session.set("test.key", 5_u32)?;
    let added = cmap::Event { key: "test.key".to_owned(), old: None, new: Some(Value::U32(5)) };
    assert_eq!(session.events().next().transpose()?, Some(added));
    session.adjust("test.key", 1)?;
    assert_eq!(session.keys("test.")?, ["test.key"]);
    let flags = cmap::TrackFlags::ADD | cmap::TrackFlags::MODIFY | cmap::TrackFlags::DELETE;
    session.track_delete(session.track_add("other.", flags | cmap::TrackFlags::PREFIX, 1)?)?;
    let stats = Cmap::connect(options)?;
    stats.select_map(cmap::Map::STATS)?;
    assert!(!stats.keys("stats.")?.is_empty());
    Ok(stats.select_map(cmap::Map::ICMAP)?)
}

fn use_cpg(options: &Options, cluster: &mut Client) -> Outcome {
    use cpg::{Event, Member, Reason};
    let mut session = Cpg::connect(options)?;
    session.rename(77);
    let own = Member { node: session.local_nodeid()?, pid: 77 };
    session.join("group")?;
    settle(cluster)?;
    assert!(session.has_room()? && CPG_ATOMIC_MAX > 4);
    session.multicast(b"text")?;
    settle(cluster)?;
    for event in session.events().take(3) {
        match event? {
            Event::Deliver { group, from, data } => assert!(group == "group" && from == own && data == b"text"),
            Event::Confchg { group, members, left, joined } => {
                assert!(group == "group" && members == [own] && left.is_empty() && joined == [(own, Reason::Join)]);
            }
            Event::TotemConfchg { ring, nodes } => assert!(ring.seq > 0 && nodes == NODES),
        }
    }
    let reasons = [Reason::Leave, Reason::NodeDown, Reason::NodeUp, Reason::ProcessDown, Reason::Unknown(6)];
    assert_eq!([2, 3, 4, 5, 6].map(Reason::from), reasons);
    assert_eq!(session.members("group")?, [own]);
    assert_eq!(session.groups()?, [("group".to_owned(), own)]);
    session.leave("group")?;
    Ok(session.finalize()?)
}

fn use_cfg(options: &Options) -> Outcome {
    use cfg::{Event, NodeLink, NodeStatus, ShutdownFlags};
    let (session, voter) = (Cfg::connect(options)?, Cfg::connect(options)?);
    assert_eq!((session.local_nodeid()?, session.link_status()?.len()), (NodeId(1), 1));
    let NodeStatus { node, reachable, remote, external, onwire_versions, onwire_version, links } = session.node_status(2)?;
    assert!(node == NodeId(2) && reachable && !remote && !external && onwire_versions.contains(&onwire_version));
    let NodeLink { number, connected, dynamic, mtu, source, destination } = &links[0];
    assert!(*number == 0 && *connected && !dynamic && *mtu > 0 && source != destination);
    assert_eq!(session.node_addresses(2)?[0].to_string(), *destination);
    session.reopen_log_files()?;
    voter.track()?;
    let refused = std::thread::scope(|scope| {
        scope.spawn(|| match voter.events().next().unwrap().unwrap() {
            Event::Shutdown(flags) => voter.reply_to_shutdown(flags != ShutdownFlags::REQUEST).unwrap(),
            Event::ShutdownTimedOut => panic!("the vote timed out"),
        });
        session.try_shutdown(ShutdownFlags::REQUEST)
    });
    assert_eq!(refused.unwrap_err().code(), CsError::CS_ERR_BUSY);
    assert_eq!((ShutdownFlags::REGARDLESS.0, ShutdownFlags::IMMEDIATE.0), (1, 2));
    voter.track_stop()?;
    assert!(session.kill_node(9, "not a member").is_err());
    Ok(session.reload()?)
}

fn main() -> Outcome {
    let error: OptionsError = Options::with_values(None, Some("soon".as_ref()), None).unwrap_err();
    assert!(error.to_string().contains("QUORATE_TIMEOUT_MS"));
    assert_eq!(Options::from_environment()?.endpoint, Endpoint::from_environment());
    assert_eq!("".parse::<ClusterName>(), Err(ClusterNameError));
    let scenario = Scenario::parse("test", "cluster.nodes = 3", &|name| Err(name.to_owned()))?;
    let name: ClusterName = format!("released-api-{}", std::process::id()).parse()?;
    let started: Result<TestCluster, DriverError> = TestCluster::start(&name, scenario, Pace::Manual);
    let test_cluster = started?;
    assert!(ClusterName::all().contains(test_cluster.name()));
    assert!(name.directory().starts_with(base()) && name.directory().join(SOCKET).exists());
    Client::connect(&name.directory(), None)?;
    Client::find(&name, None)?;
    let mut cluster = test_cluster.client()?;
    let run_dir = cluster.run_dir(1).ok_or("no node 1")?;
    assert_eq!(Endpoint::with_run_dir(Some(run_dir.clone().into())), Endpoint::RunDir(run_dir.clone()));
    let options = Options { endpoint: Endpoint::RunDir(run_dir), timeout: None, busy_poll: true };

    let _program = Quorum::connect(&options)?;
    cluster.change("partition = [[1], [2, 3]]")?;
    cluster.ask(&Request::Wait { limit_ms: 600_000 })?;
    let status: Status = cluster.status(0)?;
    let quorate: Vec<bool> = status.nodes.iter().map(|node: &NodeStatus| node.quorate).collect();
    assert_eq!(quorate, [false, true, true]);
    let connections: &[Connection] = &status.connections;
    assert!(status.idle && connections.iter().any(|connection| connection.service == "quorum"));
    let refused = cluster.change("kill = 4");
    assert!(matches!(refused, Err(ClientError::Refused(refusal)) if refusal.kind == ErrorKind::Invalid));
    cluster.stop()?;
    drop(test_cluster);

    // Some calls return only when time passes.
    let scenario = Scenario::load("scenarios/three-nodes.toml".as_ref())?;
    let test_cluster = TestCluster::start(&name, scenario, Pace::Real(1.0))?;
    let mut cluster = test_cluster.client()?;
    use_quorum(&options)?;
    use_cmap(&options)?;
    use_cpg(&options, &mut cluster)?;
    use_votequorum(&options, &mut cluster)?;
    use_cfg(&options)
}
