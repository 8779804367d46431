//! A fake daemon records the requests of the original libraries and of ours, for every function.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::{Arc, Mutex};

use quorate_ipc::Service;
use quorate_proto::CsError::CS_OK;
use quorate_proto::{HandleReply, cfg, cmap, cpg, quorum, status, votequorum};
use quorate_testkit::compare::assert_same;
use quorate_testkit::daemon::{CorrectReplies, FakeDaemon, IpcType, MessageType};
use quorate_testkit::namespace::in_own_network;
use quorate_testkit::{Library, Load, source_root};
use zerocopy::IntoBytes as _;

use super::program;

/// The length and every field of a request. Numbers that each process chooses are left out, and long data is shortened.
fn describe(service: Service, request: &[u8]) -> String {
    let length_at = |at: usize| u16::from_ne_bytes([request[at], request[at + 1]]);
    let fields = match service {
        Service::VoteQuorum => format!("{:?}", votequorum::Request::decode(request).unwrap()),
        Service::Quorum => format!("{:?}", quorum::Request::decode(request).unwrap()),
        Service::Cfg => match cfg::Request::decode(request).unwrap() {
            kill @ cfg::Request::KillNode { .. } => format!("{kill:?} length {}", length_at(24)),
            other => format!("{other:?}"),
        },
        Service::Cmap => {
            let mut decoded = cmap::Request::decode(request).unwrap();
            if let cmap::Request::TrackAdd { cookie, .. } = &mut decoded {
                *cookie = 0;
            }
            match request.len() {
                280.. => format!("{decoded:?} length {}", length_at(16)),
                _ => format!("{decoded:?}"),
            }
        }
        Service::Cpg => {
            let mut decoded = cpg::Request::decode(request).unwrap();
            if let cpg::Request::Join { pid, .. } | cpg::Request::Leave { pid, .. } = &mut decoded {
                *pid = (*pid).min(1);
            }
            format!("{decoded:?}")
        }
    };
    format!("{} {}\n", request.len(), fields.replace("120, ", ""))
}

/// The replies that [`CorrectReplies`] refuses, if the original requires them or further requests depend on them.
fn reply(service: Service, request: &[u8]) -> Option<Vec<u8>> {
    Some(match service {
        Service::Cmap => match cmap::Request::decode(request).ok()? {
            cmap::Request::Get {
                name: b"text",
                room,
            } => cmap::GetReply::message(11, b"text\0", room),
            cmap::Request::SetCurrentMap { .. } => {
                status(cmap::reply_id::SET_CURRENT_MAP, CS_OK).to_vec()
            }
            _ => return None,
        },
        Service::Cfg => match cfg::Request::decode(request).ok()? {
            cfg::Request::RingStatusGet => cfg::RingStatusReply::message(&[]),
            cfg::Request::GetNodeAddrs { .. } => cfg::NodeAddrsReply::message(Ok((2, &[]))),
            _ => return None,
        },
        Service::Cpg => match cpg::Request::decode(request).ok()? {
            cpg::Request::IterInit { .. } => HandleReply::new(cpg::reply_id::ITER_INIT, CS_OK, 77)
                .as_bytes()
                .to_vec(),
            cpg::Request::IterNext { .. } => cpg::NextReply::new(Ok((b"group", 1, 1)))
                .as_bytes()
                .to_vec(),
            cpg::Request::PartialMcast { .. } => {
                status(cpg::reply_id::PARTIAL_MCAST, CS_OK).to_vec()
            }
            _ => return None,
        },
        Service::VoteQuorum | Service::Quorum => return None,
    })
}

/// The handshakes and requests of a part of `requests.c`, by service.
fn record(library: Library, part: &str) -> String {
    use Service::{Cfg, Cmap, Cpg, Quorum, VoteQuorum};
    let program = program("requests");
    let lines = Arc::new(Mutex::new(BTreeMap::<_, String>::new()));
    let recorded = Arc::clone(&lines);
    in_own_network(|| {
        let services = [VoteQuorum, Quorum, Cmap, Cfg, Cpg];
        let daemon = FakeDaemon::start(
            &services,
            IpcType::SystemRings,
            move |service, mut client| {
                let add = |line: &str| {
                    let mut lines = recorded.lock().unwrap();
                    lines.entry(service.name()).or_default().push_str(line);
                };
                add(&format!(
                    "{} {}\n",
                    service.name(),
                    client.request.max_msg_size
                ));
                client.accept();
                let mut correct = CorrectReplies::default();
                while let Some(request) = client.next_request() {
                    add(&describe(service, &request));
                    let is_reply = |(kind, _): &(MessageType, _)| *kind == MessageType::Reply;
                    let reply = reply(service, &request).or_else(|| {
                        Some(
                            correct
                                .answer(service, &request)
                                .into_iter()
                                .find(is_reply)?
                                .1,
                        )
                    });
                    if let Some(reply) = reply {
                        client.send(MessageType::Reply, &reply);
                    }
                }
            },
        );
        let mut command = Command::new(program);
        daemon.set_run_dir(command.arg(part));
        library.apply(&mut command, Load::Path);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{library:?}: {output:?}");
        let _ = library.check_first_line(&String::from_utf8_lossy(&output.stderr));
    });
    let lines = lines.lock().unwrap();
    lines.values().map(String::as_str).collect()
}

#[quorate_testkit::test("root dropin cc corosync/cpg.h")]
fn every_function_sends_same_requests() {
    let original = record(Library::Original, "same");
    assert!(original.lines().count() > 90, "{original}");
    // The listed differences: a join counts the members, and three services ask for smaller rings.
    let with_count = |line: &str| match line.strip_prefix("168 Join { group: ") {
        Some(rest) => format!(
            "152 Membership {{ group: {}] }}\n{line}\n",
            rest.split(']').next().unwrap()
        ),
        None => format!("{line}\n"),
    };
    let expected = String::from_iter(original.lines().map(with_count))
        .replace("quorum 1048576", "quorum 262144")
        .replace("cfg 1048576", "cfg 262144");
    assert_ne!(expected, original);
    assert_same("requests", &expected, &record(Library::Ours, "same"));
}

/// The entries of "Requests" in docs/differences.md: a part of the program, and what only the original and only ours sends.
#[quorate_testkit::test("root dropin cc corosync/cpg.h")]
fn listed_requests_differ() {
    for (part, of_original, of_ours) in [
        ("first-map", "SetCurrentMap { map: 0 }", "cmap 1048576"),
        ("narrow-statistic", "room: 4 }", "room: 16 }"),
        ("large-buffer", "room: 100000 }", "room: 16385 }"),
        (
            "large-parts",
            "total: 1200000, data: [120], kind: 1",
            "1047608 PartialMcast",
        ),
        ("leave-other", "Leave { group: [98]", "Leave { group: [97]"),
        ("zero-copy", "ZeroCopy", "Mcast"),
    ] {
        let [original, ours] = Library::BOTH.map(|library| record(library, part));
        assert_ne!(original, ours, "{part}");
        assert!(original.contains(of_original), "{part}: {original}");
        assert!(ours.contains(of_ours), "{part}: {ours}");
    }
}

#[quorate_testkit::test]
fn program_calls_every_function() {
    let source = include_str!("requests.c");
    // Not in a release of the original.
    let unreleased = ["votequorum_model_initialize", "qdevice_extra_info"];
    for library in ["votequorum", "quorum", "cmap", "cfg", "cpg"] {
        let map = source_root().join(format!("abi/lib{library}.map"));
        let map = std::fs::read_to_string(map).unwrap();
        let names = map.lines().filter_map(|line| line.trim().strip_suffix(';'));
        let names: Vec<_> = names.filter(|name| name.contains(library)).collect();
        assert!(names.len() >= 10, "{names:?}");
        for name in names {
            let is_unreleased = unreleased.iter().any(|end| name.ends_with(end));
            assert!(
                is_unreleased || source.contains(&format!("\t{name}(")),
                "{name}"
            );
        }
    }
}
