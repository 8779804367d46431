//! Asks a cluster of three nodes through corosync's C libraries and through `quorate-client`, and compares all answers.
//! Prints the common answers.

use std::fmt::Debug;
use std::sync::Mutex;
use std::thread;

use quorate_client::cfg::{Event, ShutdownFlags};
use quorate_client::cpg::{Event as CpgEvent, Member};
use quorate_client::{
    Cfg, Cmap, Cpg, CsError, Error, NodeId, NodeState, Options, Quorum, ReplyError, TrackFlags,
    Value, VoteQuorum, quorum, votequorum,
};
use rust_corosync as c;

/// What the callbacks of the C libraries have received.
static EVENTS: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn received(event: String) {
    EVENTS.lock().expect("no callback panics").push(event);
}

/// Both bindings name errors as corosync does, but write the names differently.
fn same<T: Debug>(call: &str, original: c::Result<T>, ours: Result<T, Error>) {
    let plain = |name: String| name.replace('_', "").to_lowercase();
    let name = ours.as_ref().err().map(|error| error.code().to_string());
    let original = original.map_err(|error| plain(format!("{error:?}")));
    let ours = ours.map_err(|error| plain(error.code().to_string()));
    assert_eq!(format!("{original:?}"), format!("{ours:?}"), "{call}");
    println!("{call} = {}", name.unwrap_or_else(|| format!("{ours:?}")));
}

fn same_events(what: &str, ours: Vec<String>) {
    let original = std::mem::take(&mut *EVENTS.lock().expect("no callback panics"));
    assert_eq!(original, ours, "{what}");
    assert!(!ours.is_empty(), "{what}");
    println!("{what}: {}", ours.join("; "));
}

fn theirs(nodes: &[c::NodeId]) -> Vec<u32> {
    nodes.iter().map(|node| u32::from(*node)).collect()
}

fn numbers(nodes: &[NodeId]) -> Vec<u32> {
    nodes.iter().map(|node| node.0).collect()
}

fn use_votequorum(options: &Options) -> Result<(), Error> {
    use c::votequorum as vq;
    let callbacks = vq::Callbacks {
        quorum_notification_fn: Some(|_, _, quorate, nodes| {
            received(format!("quorate {quorate} {nodes:?}"));
        }),
        nodelist_notification_fn: Some(|_, _, ring, nodes| {
            received(format!(
                "ring {}.{:x} {:?}",
                ring.nodeid,
                ring.seq,
                theirs(&nodes)
            ));
        }),
        expectedvotes_notification_fn: None,
    };
    let original = vq::initialize(&callbacks).expect("corosync runs");
    let ours = VoteQuorum::connect(options)?;
    let info = |node: u32| {
        same(
            &format!("getinfo {node}"),
            vq::get_info(&original, node.into()).map(|info| {
                let votes = (
                    info.node_votes,
                    info.node_expected_votes,
                    info.highest_expected,
                );
                let node = (u32::from(info.node_id), format!("{:?}", info.node_state));
                let device = (info.qdevice_votes, info.qdevice_name);
                (node, votes, info.quorum, info.flags.bits(), device)
            }),
            ours.info(node).map(|info| {
                let votes = (info.votes, info.expected_votes, info.highest_expected);
                let node = (info.node.0, format!("{:?}", info.state));
                let device = (info.qdevice_votes, info.qdevice_name);
                (node, votes, info.quorum, info.flags.0, device)
            }),
        );
    };
    [0, 1, 3, 99].into_iter().for_each(info);
    same("trackstop", vq::trackstop(&original), ours.track_stop());
    let votes = (
        vq::set_votes(&original, 99.into(), 1),
        ours.set_votes(99, 1),
    );
    same("setvotes 99", votes.0, votes.1);
    same(
        "setexpected 1",
        vq::set_expected(&original, 1),
        ours.set_expected_votes(1),
    );
    for name in ["device", "other"] {
        let registered = vq::qdevice_register(&original, name);
        same("qdevice_register", registered, ours.qdevice_register(name));
    }
    info(0);
    same(
        "qdevice_master_wins",
        vq::qdevice_master_wins(&original, "device", true),
        ours.qdevice_master_wins("device", true),
    );
    info(0);
    vq::qdevice_unregister(&original, "device").expect("it is registered");
    let again = vq::qdevice_unregister(&original, "device");
    same(
        "qdevice_unregister",
        again,
        ours.qdevice_unregister("device"),
    );

    vq::trackstart(&original, 0, c::TrackFlags::Changes).expect("it can be tracked");
    vq::dispatch(&original, c::DispatchFlags::All).expect("it runs");
    ours.track(TrackFlags::CHANGES)?;
    let text = |event| {
        Ok(match event? {
            votequorum::Event::NodeList { ring, members } => {
                format!("ring {ring} {:?}", numbers(&members))
            }
            votequorum::Event::Quorum { quorate, nodes } => {
                let node = |(node, state): (NodeId, NodeState)| {
                    format!("nodeid: {node}, state: {state:?}")
                };
                let nodes: Vec<String> = nodes.into_iter().map(node).collect();
                format!("quorate {quorate} [{}]", nodes.join(", "))
            }
            other => panic!("{other:?}"),
        })
    };
    same_events(
        "votequorum",
        ours.queued_events()
            .map(text)
            .collect::<Result<_, Error>>()?,
    );
    Ok(())
}

fn use_quorum(options: &Options) -> Result<(), Error> {
    use c::quorum as q;
    let model = q::ModelData::ModelV1(q::Model1Data {
        flags: q::Model1Flags::None,
        quorum_notification_fn: Some(|_, quorate, ring, nodes| {
            let ring = format!("{}.{:x}", ring.nodeid, ring.seq);
            received(format!(
                "quorate {quorate} ring {ring} {:?}",
                theirs(&nodes)
            ));
        }),
        nodelist_notification_fn: Some(|_, ring, nodes, joined, left| {
            let ring = format!("{}.{:x}", ring.nodeid, ring.seq);
            let lists = [nodes, joined, left].map(|list| theirs(&list));
            received(format!("ring {ring} {lists:?}"));
        }),
    });
    let (original, _) = q::initialize(&model, 0).expect("corosync runs");
    let ours = Quorum::connect(options)?;
    same("getquorate", q::getquorate(&original), ours.quorate());
    q::trackstart(&original, c::TrackFlags::Changes).expect("it can be tracked");
    q::dispatch(&original, c::DispatchFlags::All).expect("it runs");
    ours.track(TrackFlags::CHANGES)?;
    let text = |event| {
        Ok(match event? {
            quorum::Event::Quorum {
                quorate,
                ring,
                members,
            } => {
                format!("quorate {quorate} ring {ring} {:?}", numbers(&members))
            }
            quorum::Event::NodeList {
                ring,
                members,
                joined,
                left,
            } => {
                let lists = [members, joined, left].map(|list| numbers(&list));
                format!("ring {ring} {lists:?}")
            }
        })
    };
    same_events(
        "quorum",
        ours.queued_events()
            .map(text)
            .collect::<Result<_, Error>>()?,
    );
    let again = q::trackstart(&original, c::TrackFlags::Changes);
    same("trackstart", again, ours.track(TrackFlags::CHANGES));
    Ok(())
}

/// The text that `rust-corosync` writes for a value.
fn value_text(value: &Value) -> String {
    let kind = match value {
        Value::I8(_) => "Int8",
        Value::U8(_) => "UInt8",
        Value::I16(_) => "Int16",
        Value::U16(_) => "UInt16",
        Value::I32(_) => "Int32",
        Value::U32(_) => "UInt32",
        Value::I64(_) => "Int64",
        Value::U64(_) => "UInt64",
        Value::F32(_) => "Float",
        Value::F64(_) => "Double",
        Value::Text(_) => "String",
        Value::Binary(bytes) => return format!("{bytes:?} (Binary)"),
        Value::Other(..) => "Other",
    };
    format!("{value} ({kind})")
}

fn use_cmap(options: &Options) -> Result<(), Error> {
    use c::cmap;
    let original = cmap::initialize(cmap::Map::Icmap).expect("corosync runs");
    let ours = Cmap::connect(options)?;
    let get = |key: &str| {
        let value = match ours.get(key) {
            Ok(Some(value)) => Ok(value_text(&value)),
            Ok(None) => Err(ReplyError::Rejected(CsError::CS_ERR_NOT_EXIST).into()),
            Err(error) => Err(error),
        };
        same(
            key,
            cmap::get(&original, key).map(|value| value.to_string()),
            value,
        );
    };
    let values = [
        Value::I8(-8),
        Value::U8(8),
        Value::I16(-16),
        Value::U16(16),
        Value::I32(-32),
        Value::U32(32),
        Value::I64(-64),
        Value::U64(64),
        Value::F32(0.5),
        Value::F64(-0.25),
        Value::from("text"),
        Value::Binary(vec![1, 0, 255]),
    ];
    for (number, value) in values.into_iter().enumerate() {
        ours.set(format!("test.{number:02}"), value)?;
    }
    for (list, start) in [
        ("keys", "test."),
        ("nodelist", "nodelist."),
        ("none", "no.such."),
    ] {
        let keys = cmap::CmapIterStart::new(&original, start).expect("a list");
        let keys = keys.into_iter().map(|entry| entry.key_name().to_owned());
        let keys: Vec<String> = keys.collect();
        same(list, Ok(keys.clone()), ours.keys(start));
        keys.iter().for_each(|key| get(key));
    }
    get("no.such.key");
    same(
        "inc",
        cmap::inc(&original, "test.10"),
        ours.adjust("test.10", 1),
    );
    let read_only = cmap::set_u32(&original, "totem.version", 3);
    same("read-only", read_only, ours.set("totem.version", 3_u32));
    ours.track("test.")?;
    cmap::inc(&original, "test.05").expect("it is a number");
    let change = ours.events().next().expect("a change")?;
    assert_eq!(change.key, "test.05");
    assert_eq!(
        [change.old, change.new],
        [32, 33].map(|number| Some(Value::U32(number)))
    );
    Ok(())
}

fn use_cfg(options: &Options) -> Result<(), Error> {
    use c::cfg;
    let callbacks = cfg::Callbacks {
        corosync_cfg_shutdown_callback_fn: Some(|handle, flags| {
            received(format!("shutdown {flags}"));
            cfg::reply_to_shutdown(handle, cfg::ShutdownReply::No).expect("it was asked");
        }),
    };
    let original = cfg::initialize(&callbacks).expect("corosync runs");
    let ours = Cfg::connect(options)?;
    same(
        "local_get",
        cfg::local_get(&original).map(u32::from),
        ours.local_nodeid().map(|id| id.0),
    );
    for node in [2, 3, 99] {
        let status = cfg::node_status_get(&original, node.into(), cfg::NodeStatusVersion::V1);
        same(
            &format!("node_status_get {node}"),
            status.map(|status| {
                let links = status.link_status.into_iter().filter(|link| link.enabled);
                let links = links.map(|link| (link.connected, link.src_ipaddr, link.dst_ipaddr));
                let versions = (status.onwire_min..=status.onwire_max, status.onwire_ver);
                (
                    u32::from(status.nodeid),
                    status.reachable,
                    versions,
                    Vec::from_iter(links),
                )
            }),
            ours.node_status(node).map(|status| {
                let links = status.links.into_iter();
                let links = links.map(|link| (link.connected, link.source, link.destination));
                let versions = (status.onwire_versions, status.onwire_version);
                (
                    status.node.0,
                    status.reachable,
                    versions,
                    Vec::from_iter(links),
                )
            }),
        );
    }
    println!("{:?} {:?}", ours.node_addresses(2)?, ours.link_status()?);
    let killed = cfg::kill_node(&original, 99.into(), "test");
    same("kill_node 99", killed, ours.kill_node(99, "test"));

    // Each refuses the other's request, and is not late on a busy machine.
    Cmap::connect(options)?.set("cfg.shutdown_timeout", 600_000_u32)?;
    ours.track()?;
    let refused = thread::scope(|scope| {
        scope.spawn(|| {
            let event = ours.events().next().expect("an event").expect("it runs");
            assert_eq!(event, Event::Shutdown(ShutdownFlags::REQUEST));
            ours.reply_to_shutdown(false).expect("it was asked");
        });
        cfg::try_shutdown(&original, cfg::ShutdownFlags::Request)
    });
    ours.track_stop()?;
    cfg::track_start(&original, cfg::TrackFlags::None).expect("it can be tracked");
    let also_refused = thread::scope(|scope| {
        scope.spawn(|| cfg::dispatch(&original, c::DispatchFlags::One).expect("it runs"));
        ours.try_shutdown(ShutdownFlags::REQUEST)
    });
    same("try_shutdown", refused, also_refused);
    same_events("cfg", vec!["shutdown 0".to_owned()]);
    Ok(())
}

fn use_cpg(options: &Options) -> Result<(), Error> {
    use c::cpg;
    const GROUP: &str = "test";
    let model = cpg::ModelData::ModelV1(cpg::Model1Data {
        flags: cpg::Model1Flags::None,
        deliver_fn: Some(|_, group, node, pid, data, _| {
            received(format!("{group} {node} {pid} {data:?}"));
        }),
        confchg_fn: None,
        totem_confchg_fn: None,
    });
    let original = cpg::initialize(&model, 0).expect("corosync runs");
    let mut ours = Cpg::connect(options)?;
    // A process can join a group only once.
    ours.rename(1);
    cpg::join(&original, GROUP).expect("it can be joined");
    ours.join(GROUP)?;
    for event in ours.events() {
        if let CpgEvent::Confchg { members, .. } = event? {
            if members.len() == 2 {
                break;
            }
        }
    }
    let node = cpg::local_get(&original).map(u32::from);
    same("local_get", node, ours.local_nodeid().map(|node| node.0));
    let members = cpg::membership_get(&original, GROUP).map(|members| {
        let members = members
            .iter()
            .map(|member| (u32::from(member.nodeid), member.pid));
        Vec::from_iter(members)
    });
    let address = |member: &Member| (member.node.0, member.pid);
    let own = ours
        .members(GROUP)
        .map(|members| Vec::from_iter(members.iter().map(address)));
    same("membership_get", members, own);
    let groups = ours.groups()?;
    assert_eq!(groups.iter().filter(|(group, _)| group == GROUP).count(), 2);

    ours.multicast(b"from ours")?;
    let sent = cpg::mcast_joined(&original, cpg::Guarantee::TypeAgreed, b"from the original");
    sent.expect("there is room");
    while EVENTS.lock().expect("no callback panics").len() < 2 {
        cpg::dispatch(&original, c::DispatchFlags::One).expect("it runs");
    }
    let text = |event| match event {
        Ok(CpgEvent::Deliver { group, from, data }) => {
            Some(format!("{group} {} {} {data:?}", from.node, from.pid))
        }
        _ => None,
    };
    same_events("cpg", ours.events().filter_map(text).take(2).collect());
    same("leave", cpg::leave(&original, GROUP), ours.leave(GROUP));
    Ok(())
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = Options::from_environment()?;
    use_votequorum(&options)?;
    use_quorum(&options)?;
    use_cmap(&options)?;
    use_cpg(&options)?;
    use_cfg(&options)?;
    Ok(())
}
