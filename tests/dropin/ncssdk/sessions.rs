//! The client sessions that libncssdk uses, with a real daemon.

use std::time::{Duration, Instant};

use quorate_client::raw::{CpgBuffer, CpgEvent, QuorumBuffer, QuorumEvent};
use quorate_client::{CPG_ATOMIC_MAX, CsError};
use quorate_client::{Cmap, Cpg, Error, Options, Quorum, ReplyError, Value};
use quorate_testkit::{Cluster, Requirements, Suite};

/// The argument with which this program runs on a node and uses the sessions.
pub(crate) const ROLE: &str = "--use-the-sessions";

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin");
    for (name, system) in [("shared_memory", ""), ("sockets", "qb_ipc_type: socket")] {
        suite.test_with(name, &needs, move || {
            let cluster = Cluster::on_any_transport().system(system).start();
            let this = std::env::current_exe().expect("a running program has a path");
            let mut command = cluster.node(1).command(this).with_args([ROLE]);
            let output = command.output().expect("this program starts again");
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success(), "{stderr}");
        });
    }
}

/// Runs on a cluster of one node.
pub(crate) fn use_all() {
    let options = Options::from_environment().expect("nothing is set");
    use_cmap(&Cmap::connect(&options).expect("cmap"));
    use_quorum(&Quorum::connect(&options).expect("quorum"));
    use_cpg(&options);
}

fn use_cmap(cmap: &Cmap) {
    assert_eq!(cmap.get("quorate.test.none").expect("an answer"), None);
    for (name, value) in [
        ("u8", Value::U8(7)),
        ("u64", Value::U64(u64::MAX)),
        ("text", Value::from("text")),
        ("bytes", Value::Binary(vec![0, 1, 0, 255])),
    ] {
        let key = format!("quorate.test.{name}");
        cmap.set(&key, value.clone()).expect("the key can be set");
        assert_eq!(cmap.get(&key).expect("an answer"), Some(value));
    }
    let keys = cmap.keys("quorate.test.").expect("a list");
    let names = ["bytes", "text", "u64", "u8"].map(|name| format!("quorate.test.{name}"));
    assert_eq!(keys, names);
    cmap.delete(&names[0]).expect("the key can be deleted");
    assert_eq!(cmap.get(&names[0]).expect("an answer"), None);
    assert_eq!(rejection(cmap.delete(&names[0])), CsError::CS_ERR_NOT_EXIST);
    let node = cmap.get("nodelist.node.0.nodeid").expect("an answer");
    assert_eq!(node, Some(Value::U32(1)));
}

fn use_quorum(quorum: &Quorum) {
    assert!(quorum.quorate().expect("an answer"));
    quorum
        .track(quorate_client::TrackFlags::CHANGES)
        .expect("events");
    let mut buffer = QuorumBuffer::new();
    let (mut rings, mut verdicts) = (0, 0);
    while (rings, verdicts) != (1, 1) {
        match quorum.next_event(&mut buffer).expect("an event") {
            Some(QuorumEvent::NodeList { members, .. }) => {
                assert_eq!(members, [1]);
                rings += 1;
            }
            Some(QuorumEvent::Quorum {
                quorate, members, ..
            }) => {
                assert!(quorate && members == [1]);
                verdicts += 1;
            }
            Some(other) => panic!("{other:?}"),
            None => drop(quorum.wait(LIMIT).expect("more events")),
        }
    }
    quorum.close();
    assert!(quorum.quorate().is_err(), "it is closed");
}

const LIMIT: Option<Duration> = Some(Duration::from_mins(1));

/// The next event; waits for it.
fn next<'a>(cpg: &Cpg, buffer: &'a mut CpgBuffer) -> CpgEvent<'a> {
    let end = Instant::now() + Duration::from_mins(1);
    loop {
        // The buffer of a returned event stays borrowed, so wait first.
        let states = cpg.wait(Some(Duration::from_secs(1))).expect("a daemon");
        if states == quorate_client::Wait::Ready {
            break;
        }
        assert!(Instant::now() < end, "no event came");
    }
    cpg.next_event(buffer)
        .expect("an event")
        .expect("it was announced")
}

fn use_cpg(options: &Options) {
    let cpg = Cpg::connect(options).expect("cpg");
    let mut buffer = CpgBuffer::default();
    assert_eq!(cpg.local_nodeid().expect("an answer").0, 1);
    cpg.join(b"quorate.test").expect("a group can be joined");

    let me = std::process::id();
    let mut joined = false;
    let mut ring = false;
    while !(joined && ring) {
        match next(&cpg, &mut buffer) {
            CpgEvent::Confchg {
                group,
                members,
                joined: new,
                ..
            } => {
                assert_eq!(group, b"quorate.test");
                assert_eq!((members.len(), new.len()), (1, 1));
                assert_eq!((new[0].nodeid.get(), new[0].pid.get()), (1, me));
                joined = true;
            }
            CpgEvent::TotemConfchg { nodes, .. } => {
                assert_eq!(nodes, [1]);
                ring = true;
            }
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(rejection(cpg.join(b"quorate.test")), CsError::CS_ERR_EXIST);
    for message in [
        &b"short"[..],
        &vec![7; CPG_ATOMIC_MAX],
        &vec![8; 3 << 20],
        b"",
    ] {
        cpg.multicast(message).expect("there is room");
        loop {
            match next(&cpg, &mut buffer) {
                CpgEvent::Fragment => {}
                CpgEvent::Deliver(got) => {
                    assert_eq!((got.nodeid, got.pid), (1, me));
                    assert!(got.data == message, "{} bytes", got.data.len());
                    break;
                }
                other => panic!("{other:?}"),
            }
        }
    }
    let members = cpg.with_members(b"quorate.test", <[_]>::len);
    assert_eq!(members.expect("an answer"), 1);
    cpg.leave(b"quorate.test").expect("a group can be left");
    let CpgEvent::Confchg { members, left, .. } = next(&cpg, &mut buffer) else {
        panic!("no change");
    };
    assert_eq!(
        (members.len(), left[0].pid.get(), left[0].reason.get()),
        (0, me, 2)
    );
}

#[track_caller]
fn rejection(result: Result<(), Error>) -> CsError {
    match result {
        Err(Error::Reply(ReplyError::Rejected(number))) => number,
        other => panic!("{other:?}"),
    }
}
