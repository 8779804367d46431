//! Round trips of all services' messages, with the documented sizes.

use quorate_ipc::header::{RequestHeader, ResponseHeader};
use quorate_proto::CsError;
use quorate_proto::votequorum::{self, Event, Node, RingId};
use quorate_proto::{ReplyError, WordReply, cfg, cmap, cpg, quorum};
use std::assert_matches;
use zerocopy::{FromBytes, FromZeros, IntoBytes};

const RING: RingId = RingId { nodeid: 3, seq: 77 };

fn header(bytes: &[u8]) -> ResponseHeader {
    let (header, _) = ResponseHeader::read_from_prefix(bytes).unwrap();
    assert_eq!(header.size as usize, bytes.len());
    header
}

#[test]
fn votequorum_requests_round_trip() {
    use votequorum::*;
    let name = &b"Qdevice"[..];
    let (old_name, new_name) = (name, &b"other"[..]);
    let cases: Vec<(Vec<u8>, Request<'_>)> = vec![
        (
            GetInfo::new(7).as_bytes().to_vec(),
            Request::GetInfo { nodeid: 7 },
        ),
        (
            SetExpected::new(5).as_bytes().to_vec(),
            Request::SetExpected { expected_votes: 5 },
        ),
        (
            SetVotes::new(9, 2).as_bytes().to_vec(),
            Request::SetVotes {
                nodeid: 2,
                votes: 9,
            },
        ),
        (
            TrackStart::new(u64::MAX, 2).as_bytes().to_vec(),
            Request::TrackStart {
                context: u64::MAX,
                flags: 2,
            },
        ),
        (TrackStop::new().as_bytes().to_vec(), Request::TrackStop),
        (
            Register::new(name).as_bytes().to_vec(),
            Request::Register { name },
        ),
        (
            Unregister::new(name).as_bytes().to_vec(),
            Request::Unregister { name },
        ),
        (
            Update::new(name, b"other").as_bytes().to_vec(),
            Request::Update { old_name, new_name },
        ),
        (
            Poll::new(name, 1, RING).as_bytes().to_vec(),
            Request::Poll {
                name,
                cast_vote: 1,
                ring: RING,
            },
        ),
        (
            MasterWins::new(name, 1).as_bytes().to_vec(),
            Request::MasterWins { name, allow: 1 },
        ),
        (
            GetExtraInfo::new(4).as_bytes().to_vec(),
            Request::GetExtraInfo { nodeid: 4 },
        ),
    ];
    for (bytes, request) in cases {
        assert_eq!(Request::decode(&bytes), Ok(request));
        // A request of any other length is invalid.
        for wrong in [&bytes[..bytes.len() - 1], &[&bytes[..], &[0]].concat()] {
            assert!(Request::decode(wrong).is_err());
        }
    }
}

#[test]
fn votequorum_events_round_trip() {
    let (context, nodeid) = (0x1122_3344_5566_7788, 6);
    let mut nodes = [1, 2, 3].map(|nodeid| Node { nodeid, state: 1 });
    let mut again = nodes;
    let mut members = [1, 2];
    let mut info = *b"extra";
    let mut no_info = [];
    let events = [
        (
            48 + 8 * 3,
            Event::Quorum {
                context,
                quorate: 1,
                nodes: &mut nodes,
            },
        ),
        (
            40,
            Event::ExpectedVotes {
                context,
                expected_votes: 5,
            },
        ),
        (
            56 + 4 * 2,
            Event::NodeList {
                context,
                ring: RING,
                members: &mut members,
            },
        ),
        (
            48 + 5,
            Event::ExtraInfo {
                context,
                nodeid,
                info: &mut info,
            },
        ),
        (
            48,
            Event::ExtraInfo {
                context,
                nodeid,
                info: &mut no_info,
            },
        ),
    ];
    for (size, event) in events {
        let mut bytes = event.encode();
        assert_eq!((bytes.len(), header(&bytes).error), (size, 1));
        assert_eq!(Event::decode(&mut bytes), Ok(Some(event)));
    }
    let quorum = Event::Quorum {
        context,
        quorate: 1,
        nodes: &mut again[..1],
    };
    assert_eq!(quorum.encode(), QUORUM.as_bytes());
}

#[test]
fn votequorum_replies_round_trip() {
    use votequorum::{ExtraInfoReply, InfoReply};
    let mut info = InfoReply::new(CsError::CS_OK);
    info.set_qdevice_name(b"Qdevice");
    assert_eq!(header(info.as_bytes()).id, 1);
    assert_eq!(&info.as_bytes()[60..68], b"Qdevice\0");
    let bytes = ExtraInfoReply::message(b"extra");
    assert_eq!((bytes.len(), header(&bytes).id), (32 + 5, 6));
    let mut reply = ExtraInfoReply::new_zeroed();
    reply.as_mut_bytes()[..bytes.len()].copy_from_slice(&bytes);
    assert_eq!(reply.info(bytes.len()), Some(&b"extra"[..]));
    assert_eq!(
        header(&ExtraInfoReply::refusal(CsError::CS_ERR_NOT_EXIST)).error,
        12
    );
}

#[test]
fn quorum_messages_round_trip() {
    use quorum::*;
    let cases = [
        (GetQuorate::new().as_bytes().to_vec(), Request::GetQuorate),
        (
            TrackStart::new(3).as_bytes().to_vec(),
            Request::TrackStart { flags: 3 },
        ),
        (TrackStop::new().as_bytes().to_vec(), Request::TrackStop),
        (GetType::new().as_bytes().to_vec(), Request::GetType),
        (
            ModelGetType::new(1).as_bytes().to_vec(),
            Request::ModelGetType { model: 1 },
        ),
    ];
    for (bytes, request) in cases {
        assert_eq!(Request::decode(&bytes), Ok(request));
    }
    let (members, joined, left) = (&[1, 2, 3][..], &[3][..], &[4, 5][..]);
    let events = [
        (
            48 + 12,
            Event::Notification {
                quorate: true,
                ring_seq: 9,
                members: &mut [1, 2, 3],
            },
        ),
        (
            56 + 12,
            Event::Quorum {
                quorate: false,
                ring: RING,
                members,
            },
        ),
        (
            64 + 24,
            Event::NodeList {
                ring: RING,
                members,
                joined,
                left,
            },
        ),
    ];
    for (size, event) in events {
        let mut bytes = event.encode();
        assert_eq!(bytes.len(), size);
        header(&bytes);
        assert_eq!(Event::decode(&mut bytes), Ok(Some(event)));
        // The last four bytes are padding.
        assert!(Event::decode(&mut bytes[..size - 4]).is_ok());
        assert!(Event::decode(&mut bytes[..size - 5]).is_err());
    }
    let reply = WordReply::new(reply_id::MODEL_GET_TYPE, CsError::CS_ERR_INVALID_PARAM, 0);
    assert_eq!(header(reply.as_bytes()).error, 7);
    let reply = WordReply::new(reply_id::GET_QUORATE, CsError::CS_OK, 1);
    assert_eq!(reply.value.get(), 1);
    assert_eq!(header(reply.as_bytes()).error, 1);
}

#[test]
fn cmap_messages_round_trip() {
    use cmap::*;
    let name = &b"quorum.votes"[..];
    let value = &b"value"[..];
    let cases = vec![
        (
            Set::message(name, 11, value),
            Request::Set {
                name,
                value_type: 11,
                value,
            },
        ),
        (
            Delete::new(name).as_bytes().to_vec(),
            Request::Delete { name },
        ),
        (
            Get::new(name, 4).as_bytes().to_vec(),
            Request::Get { name, room: 4 },
        ),
        (
            AdjustInt::new(name, -1).as_bytes().to_vec(),
            Request::AdjustInt { name, step: -1 },
        ),
        (
            IterInit::new(b"").as_bytes().to_vec(),
            Request::IterInit { prefix: b"" },
        ),
        (
            IterNext::new(5).as_bytes().to_vec(),
            Request::IterNext { handle: 5 },
        ),
        (
            IterFinalize::new(5).as_bytes().to_vec(),
            Request::IterFinalize { handle: 5 },
        ),
        (
            TrackAdd::new(name, 12, 99).as_bytes().to_vec(),
            Request::TrackAdd {
                name,
                track_type: 12,
                cookie: 99,
            },
        ),
        (
            TrackDelete::new(6).as_bytes().to_vec(),
            Request::TrackDelete { handle: 6 },
        ),
        (
            SetCurrentMap::new(1).as_bytes().to_vec(),
            Request::SetCurrentMap { map: 1 },
        ),
    ];
    for (bytes, request) in cases {
        assert_eq!(Request::decode(&bytes), Ok(request));
        assert!(Request::decode(&bytes[..bytes.len() - 1]).is_err());
    }
    let event = Event {
        cookie: 99,
        name,
        change: 2,
        new: Value {
            value_type: 11,
            bytes: value,
        },
        old: Value::default(),
    };
    let bytes = event.encode();
    assert_eq!(bytes.len(), 336 + 5);
    header(&bytes);
    assert_eq!(Event::decode(&bytes), Ok(Some(event)));
    assert!(Event::decode(&bytes[..340]).is_err());
}

#[test]
fn cmap_get_reply_has_requested_length() {
    use cmap::GetReply;
    for room in [5, 6, 13, 1000] {
        let bytes = GetReply::message(11, b"value", room);
        assert_eq!(bytes.len() as u64, 40 + room);
        header(&bytes);
        let found = GetReply::decode(&bytes, room).unwrap();
        assert_eq!(found.value, b"value");
    }
    let bytes = GetReply::message(11, b"value", 0);
    let found = GetReply::decode(&bytes, 0).unwrap();
    assert_eq!(
        (bytes.len(), found.value_len, found.value),
        (40, 5, &[][..])
    );
    let too_small = GetReply::message(11, b"value", 4);
    assert_eq!(too_small.len(), 40);
    let refused = Err(ReplyError::Rejected(CsError::CS_ERR_INVALID_PARAM));
    assert_eq!(GetReply::decode(&too_small, 4), refused);
}

#[test]
fn cfg_messages_round_trip() {
    use cfg::*;
    let cases = vec![
        (
            KillNode::new(2, b"why").as_bytes().to_vec(),
            Request::KillNode {
                nodeid: 2,
                reason: b"why",
            },
        ),
        (
            TryShutdown::new(1).as_bytes().to_vec(),
            Request::TryShutdown { flags: 1 },
        ),
        (
            ReplyToShutdown::new(1).as_bytes().to_vec(),
            Request::ReplyToShutdown { response: 1 },
        ),
        (
            GetNodeAddrs::new(3).as_bytes().to_vec(),
            Request::GetNodeAddrs { nodeid: 3 },
        ),
        (
            NodeStatusGet::new(3, 1).as_bytes().to_vec(),
            Request::NodeStatusGet {
                nodeid: 3,
                version: 1,
            },
        ),
        (
            TrackStart::new(2).as_bytes().to_vec(),
            Request::TrackStart { flags: 2 },
        ),
        (LocalGet::new().as_bytes().to_vec(), Request::LocalGet),
        (TrackStop::new().as_bytes().to_vec(), Request::TrackStop),
    ];
    for (bytes, request) in cases {
        assert_eq!(Request::decode(&bytes), Ok(request));
    }
    let links = [
        LinkStatus {
            name: b"0 192.0.2.1",
            status: b"OK",
        },
        LinkStatus {
            name: b"1 192.0.2.2",
            status: b"FAULTY",
        },
    ];
    let bytes = RingStatusReply::message(&links);
    assert_eq!((bytes.len(), header(&bytes).id), (10272, 0));
    let mut decoded = Default::default();
    let decoded = RingStatusReply::decode(&bytes, &mut decoded);
    assert_eq!(decoded, Ok(&links[..]));

    let addresses = [[1; 16], [2; 16]];
    let bytes = NodeAddrsReply::message(Ok((2, &addresses)));
    assert_eq!(bytes.len(), 32 + 2 * 16);
    header(&bytes);
    assert_eq!(NodeAddrsReply::decode(&bytes), Ok((2, &addresses[..])));
    let bytes = NodeAddrsReply::message(Err(CsError::CS_ERR_NOT_EXIST));
    assert_eq!((bytes.len(), header(&bytes).error), (32, 12));

    let mut status = NodeStatus::new_zeroed();
    status.links[0] = Link::new(true, 1397, b"192.0.2.1", b"192.0.2.2");
    let bytes = NodeStatusReply::message(&status);
    assert_eq!((bytes.len(), header(&bytes).id), (4200, 16));
    let reply = NodeStatusReply::read_from_bytes(&bytes).unwrap();
    assert_eq!(reply.status.links[0].destination(), b"192.0.2.2");
    assert_eq!(
        header(&NodeStatusReply::refusal(CsError::CS_ERR_FAILED_OPERATION)).error,
        21
    );

    let event = Event {
        error: CsError::CS_ERR_TIMEOUT,
        flags: 1,
    };
    let bytes = event.encode();
    assert_eq!((bytes.len(), header(&bytes).error), (32, 5));
    assert_eq!(Event::decode(&bytes), Ok(Some(event)));
}

#[test]
fn cpg_messages_round_trip() {
    use cpg::*;
    let group = &b"group\0with nul"[..];
    let data = &b"data"[..];
    let cases = vec![
        (
            Join::new(group, 10, 1).as_bytes().to_vec(),
            Request::Join {
                group,
                pid: 10,
                flags: 1,
            },
        ),
        (
            Leave::new(group, 10).as_bytes().to_vec(),
            Request::Leave { group, pid: 10 },
        ),
        (
            Mcast::message(2, data),
            Request::Mcast { guarantee: 2, data },
        ),
        (
            Membership::new(group).as_bytes().to_vec(),
            Request::Membership { group },
        ),
        (
            IterInit::new(group, 2).as_bytes().to_vec(),
            Request::IterInit { group, kind: 2 },
        ),
        (
            IterNext::new(8).as_bytes().to_vec(),
            Request::IterNext { handle: 8 },
        ),
        (
            IterFinalize::new(8).as_bytes().to_vec(),
            Request::IterFinalize { handle: 8 },
        ),
        (Finalize::new().as_bytes().to_vec(), Request::Finalize),
        (
            RequestHeader::new(10, 16).as_bytes().to_vec(),
            Request::ZeroCopy,
        ),
        (
            PartialMcast::message(2, 100, 1, data),
            Request::PartialMcast {
                guarantee: 2,
                total: 100,
                kind: 1,
                data,
            },
        ),
    ];
    for (bytes, request) in cases {
        assert_eq!(Request::decode(&bytes), Ok(request));
    }
    let one = [Address::new(1, 10, 1)];
    let two = [Address::new(1, 10, 0), Address::new(2, 11, 0)];
    let events = [
        (
            184 + 24 * 3,
            Event::Confchg {
                group,
                members: &two,
                left: &[],
                joined: &one,
            },
        ),
        (
            184 + 4,
            Event::Deliver {
                group,
                nodeid: 1,
                pid: 10,
                data,
            },
        ),
        (
            200 + 4,
            Event::PartialDeliver {
                group,
                total: 100,
                nodeid: 1,
                pid: 10,
                kind: 1,
                data,
            },
        ),
        (
            48 + 8,
            Event::TotemConfchg {
                ring: RING,
                nodes: &[1, 2],
            },
        ),
    ];
    for (size, event) in events {
        let bytes = event.encode();
        assert_eq!(bytes.len(), size);
        header(&bytes);
        assert_eq!(Event::decode(&bytes), Ok(Some(event)));
    }
    let bytes = MembershipReply::message(&two);
    assert_eq!((bytes.len(), header(&bytes).id), (9248, 3));
    assert_eq!(MembershipReply::decode(&bytes), Ok(&two[..]));
    let next = NextReply::new(Ok((group, 1, 10)));
    assert_eq!(next.group.get(), Some(group));
    assert_eq!(
        header(NextReply::new(Err(CsError::CS_ERR_NO_SECTIONS)).as_bytes()).error,
        27
    );
}

/// Captured from corosync 3.1.7, as 32-bit groups.
const NODE_LIST: [u32; 15] = [
    0x05,
    0x55ce,
    0x3c,
    0x7f4d,
    0x01,
    0x55ce,
    0x5566_7788,
    0x1122_3344,
    0x01,
    0,
    0x05,
    0,
    0x01,
    0,
    0x01,
];
const QUORUM: [u32; 14] = [
    0x03,
    0,
    0x38,
    0,
    0x01,
    0,
    0x01,
    0,
    0x5566_7788,
    0x1122_3344,
    0x01,
    0,
    0x01,
    0x01,
];

#[repr(align(8))]
struct Aligned([u8; 64]);

fn message(words: &[u32]) -> Aligned {
    let mut bytes = Aligned([0; 64]);
    bytes.0[..words.len() * 4].copy_from_slice(words.as_bytes());
    bytes
}

#[test]
fn captured_events_decode() {
    let context = 0x1122_3344_5566_7788;
    let mut bytes = message(&NODE_LIST);
    let ring = RingId { nodeid: 1, seq: 5 };
    assert_eq!(
        Event::decode(&mut bytes.0[..60]),
        Ok(Some(Event::NodeList {
            context,
            ring,
            members: &mut [1]
        }))
    );
    let mut bytes = message(&QUORUM);
    let mut nodes = [Node {
        nodeid: 1,
        state: 1,
    }];
    assert_eq!(
        Event::decode(&mut bytes.0[..56]),
        Ok(Some(Event::Quorum {
            context,
            quorate: 1,
            nodes: &mut nodes
        }))
    );
}

#[test]
fn truncated_event_is_malformed() {
    for words in [&NODE_LIST[..], &QUORUM[..]] {
        for len in 0..words.len() * 4 {
            let mut bytes = message(words);
            let result = Event::decode(&mut bytes.0[..len]);
            assert_matches!(result, Err(ReplyError::Malformed(_)), "{len}: {result:?}");
        }
    }
}

#[test]
fn event_count_beyond_message_is_malformed() {
    let mut bytes = message(&QUORUM);
    bytes.0[40..44].copy_from_slice(&u32::MAX.to_ne_bytes());
    assert!(Event::decode(&mut bytes.0[..56]).is_err());
}

#[test]
fn unknown_event_decodes_to_none() {
    let mut bytes = message(&QUORUM);
    bytes.0[..4].copy_from_slice(&99i32.to_ne_bytes());
    assert_eq!(Event::decode(&mut bytes.0[..56]), Ok(None));
}
