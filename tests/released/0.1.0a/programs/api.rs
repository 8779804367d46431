//! Uses all of quorate-client, in a test cluster.

use std::os::fd::AsFd;
use std::sync::mpsc;
use std::time::Duration;

use quorate_client::{
    Cmap, CmapBuffer, Cpg, CpgAddress, CpgBuffer, CpgEvent, EXTRA_INFO_MAX, Endpoint, Error, Event,
    EventBuffer, Info, IpcError, KeyChange, NAME_LEN, Node, Options, OptionsError, Quorum,
    QuorumBuffer, QuorumEvent, ReplyError, RingId, Signal, Value, VoteQuorum, Wait, process, wait,
};
use quorate_client::ExtraInfo;
use quorate_control::{
    Client, ClientError, Connected, ErrorKind, LiveError, Name, NameError, NodeStatus, Pace, Reply,
    Request, SOCKET, Served, Status, base, served,
};
use quorate_sim::scenario::Scenario;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

fn settle(cluster: &mut Client) -> Outcome {
    let reply = cluster.ask(&Request::Wait { limit_ms: 600_000 })?;
    assert!(matches!(reply, Reply::Done { .. }));
    Ok(())
}

fn votequorum(options: &Options, cluster: &mut Client) -> Outcome {
    let session = VoteQuorum::connect(options)?;
    let info: Info = session.info(0)?;
    assert_eq!((info.total_votes, info.quorum), (3, 2));
    assert_eq!(info.nodeid, 1);
    assert_eq!(session.with_info(2, |info| info.nodeid)?, 2);
    assert!(matches!(session.info(9), Err(Error::Reply(ReplyError::Rejected(_)))));
    session.track_start(7, 2)?;
    let (mut buffer, mut current) = (EventBuffer::new(), None);
    while current.is_none() {
        match session.next_event(&mut buffer, true)? {
            Some(Event::NodeList { context, ring, members }) => {
                assert_eq!((context, &*members), (7, &[1, 2, 3][..]));
                current = Some(RingId { nodeid: ring.nodeid, seq: ring.seq });
            }
            Some(Event::Quorum { nodes, .. }) => assert!(nodes.contains(&Node { nodeid: 1, state: 1 })),
            Some(Event::ExpectedVotes { .. } | Event::ExtraInfo { .. }) => panic!("nothing changed"),
            None => {
                let signal: Signal = session.poll(None)?;
                session.examine(signal)?;
            }
        }
    }
    session.track_stop()?;
    session.set_expected_votes(4)?;
    session.set_votes(2, 2)?;
    session.qdevice_register(b"one")?;
    settle(cluster)?;
    session.qdevice_master_wins(b"one", 0)?;
    session.qdevice_poll(b"one", 1, current.ok_or("no ring")?)?;
    session.set_qdevice_extra_info(b"abc")?;
    cluster.ask(&Request::Advance { us: 100_000 })?;
    let mut extra = ExtraInfo::new();
    session.qdevice_extra_info(1, &mut extra)?;
    assert_eq!(extra.bytes(), b"abc");
    session.qdevice_update(b"one", b"one")?;
    session.qdevice_unregister(b"one")?;
    assert!(matches!(session.qdevice_register(&[b'x'; NAME_LEN]), Err(Error::Argument(_))));
    assert!(session.set_qdevice_extra_info(&[0; EXTRA_INFO_MAX + 1]).is_err());
    assert!(wait::has_room(session.descriptors()[1])?);
    wait::readable([session.fd()], Some(Duration::ZERO))?;
    session.close();
    assert!(matches!(session.info(0), Err(Error::Ipc(IpcError::Closed))));
    Ok(())
}

fn quorum(options: &Options) -> Outcome {
    let session = Quorum::connect(options)?;
    assert!(session.quorate()?);
    session.track_start(1)?;
    let mut buffer = QuorumBuffer::new();
    loop {
        match session.next_event(&mut buffer, true)? {
            Some(QuorumEvent::Quorum { quorate, members, .. }) => {
                assert!(quorate && members == [1, 2, 3]);
                return Ok(());
            }
            Some(QuorumEvent::NodeList { .. } | QuorumEvent::Notification { .. }) => {}
            None => drop(session.examine(session.poll(None)?)?),
        }
    }
}

fn cmap(options: &Options) -> Outcome {
    let session = Cmap::connect(options)?;
    session.track("test.")?;
    session.set("test.number", &Value::U32(5))?;
    session.set("test.text", &Value::Text("abc".into()))?;
    assert_eq!(session.get("test.text")?, Some(Value::Text("abc".into())));
    assert_eq!(session.keys("test.")?.len(), 2);
    session.delete("test.text")?;
    assert_eq!(session.get("test.text")?, None);
    while session.wait(None)? != Wait::Ready {}
    let change = session.next_change(&mut CmapBuffer::new(), false)?;
    let (key, value) = ("test.number".to_owned(), Some(Value::U32(5)));
    assert_eq!(change, Some(KeyChange { key, value }));
    session.poll(Some(Duration::ZERO))?;
    Ok(())
}

fn cpg(options: &Options, cluster: &mut Client) -> Outcome {
    let mut session = Cpg::connect(options, 1024)?;
    session.rename(77);
    assert_eq!(session.local_nodeid()?, 1);
    session.join(b"group")?;
    settle(cluster)?;
    session.multicast(b"text")?;
    let mut buffer: CpgBuffer = session.buffer();
    loop {
        match session.next_event(&mut buffer, true)? {
            Some(CpgEvent::Confchg { members, .. }) => {
                let [member]: &[CpgAddress; 1] = members.try_into()?;
                assert_eq!((member.nodeid.get(), member.pid.get()), (1, 77));
            }
            Some(CpgEvent::Deliver { data, .. }) => break assert_eq!(data, b"text"),
            Some(_) => {}
            None => settle(cluster)?,
        }
    }
    session.poll(Some(Duration::ZERO))?;
    Ok(session.leave(b"group")?)
}

fn helpers() -> Outcome {
    let error: OptionsError = Options::asked_for(None, Some("soon".as_ref())).unwrap_err();
    assert!(error.to_string().contains("QUORATE_TIMEOUT_MS"));
    assert!(matches!(Endpoint::asked_for(Some("/run/a".into())), Endpoint::RunDir(_)));
    assert_eq!(Options::from_environment()?.endpoint, Endpoint::from_environment());
    let wakeup = wait::Wakeup::new()?;
    wakeup.wake();
    assert_eq!(wait::readable([wakeup.as_fd()], None)?, [true]);
    wakeup.clear();
    let (sender, receiver) = mpsc::channel();
    let code = move || sender.send(process::this_thread()).unwrap();
    process::start_thread(c"released", 1 << 20, process::Signals::AsHere, code)?;
    assert_ne!(receiver.recv()?, process::this_thread());
    assert_ne!(process::random::<16>(), process::random::<16>());
    assert_eq!(process::generation(), process::generation());
    Ok(())
}

fn main() -> Outcome {
    assert_eq!("".parse::<Name>(), Err(NameError));
    let scenario = Scenario::parse("test", "cluster.nodes = 3", &|name| Err(name.to_owned()))?;
    let name: Name = format!("released-api-{}", std::process::id()).parse()?;
    let started: Result<Served, LiveError> = Served::start(&name, scenario, Pace::Manual);
    let test_cluster = started?;
    assert!(served().contains(test_cluster.name()));
    assert!(name.directory().starts_with(base()) && name.directory().join(SOCKET).exists());
    assert!(name.directory().to_string_lossy().ends_with(&name.in_directory()));
    let mut cluster = test_cluster.client()?;
    let run_dir = cluster.run_dir(1).ok_or("no node 1")?;
    assert_eq!(Client::of_node(&run_dir)?.directory(), name.directory());
    Client::connect_within(&name.directory(), None)?;
    Client::connect(&name.directory())?;
    Client::find(&name)?;
    let options = Options { endpoint: Endpoint::RunDir(run_dir), timeout: None };

    let _program = Quorum::connect(&options)?;
    cluster.change("partition = [[1], [2, 3]]")?;
    settle(&mut cluster)?;
    let status: Status = cluster.status(0)?;
    let quorate: Vec<bool> = status.nodes.iter().map(|node: &NodeStatus| node.quorate).collect();
    assert_eq!(quorate, [false, true, true]);
    let connections: &[Connected] = &status.connected;
    assert!(status.quiet && connections.iter().any(|connection| connection.service == "quorum"));
    let refused = cluster.change("kill = 4");
    assert!(matches!(refused, Err(ClientError::Refused(refusal)) if refusal.kind == ErrorKind::Invalid));
    cluster.stop()?;
    drop(test_cluster);

    // Some calls return only when time passes.
    let scenario = Scenario::parse("test", "cluster.nodes = 3", &|name| Err(name.to_owned()))?;
    let test_cluster = Served::start(&name, scenario, Pace::Real(1.0))?;
    let mut cluster = test_cluster.client()?;
    helpers()?;
    quorum(&options)?;
    cmap(&options)?;
    cpg(&options, &mut cluster)?;
    votequorum(&options, &mut cluster)
}
