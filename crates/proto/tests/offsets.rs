//! Fields have the offsets of corosync's structures, which `crates/proto/README.md` lists.

use quorate_proto::votequorum::RingId;
use quorate_proto::{cfg, cmap, cpg, quorum, votequorum};
use zerocopy::{Immutable, IntoBytes};

const RING: RingId = RingId { nodeid: 3, seq: 77 };

/// Checks the 32-bit integers at these offsets.
fn check(message: &(impl IntoBytes + Immutable + ?Sized), fields: &[(usize, u32)]) {
    let bytes = message.as_bytes();
    for (at, value) in fields {
        assert_eq!(bytes[*at..at + 4], value.to_ne_bytes(), "at {at}");
    }
}

fn text(four: &[u8; 4]) -> u32 {
    u32::from_ne_bytes(*four)
}

#[test]
fn request_fields_have_documented_offsets() {
    let name = &b"name"[..];
    let named = text(b"name");
    {
        use votequorum::*;
        check(&SetVotes::new(5, 6), &[(16, 5), (20, 6)]);
        check(&TrackStart::new(5, 6), &[(16, 5), (24, 6)]);
        check(&Register::new(name), &[(16, named)]);
        let update = Update::new(name, b"new!");
        check(&update, &[(16, named), (271, text(b"new!"))]);
        let poll = Poll::new(name, 1, RING);
        check(&poll, &[(16, named), (272, 1), (280, 3), (288, 77)]);
        check(&MasterWins::new(name, 1), &[(16, named), (272, 1)]);
        let mut buffer = [0; SetExtraInfo::MAX_LEN];
        let info = SetExtraInfo::encode(name, &mut buffer).unwrap();
        check(info, &[(8, 28), (16, 4), (20, named)]);
    }
    {
        use cmap::*;
        let set = Set::message(name, 11, b"text");
        let fields = [(16, 4), (24, named), (280, 4), (288, 11)];
        check(&set[..], &fields);
        check(&set[..], &[(296, text(b"text"))]);
        check(&Get::new(name, 5), &[(24, named), (280, 5)]);
        check(&AdjustInt::new(name, 5), &[(24, named), (280, 5)]);
        let track = TrackAdd::new(name, 5, 6);
        check(&track, &[(24, named), (280, 5), (288, 6)]);
    }
    {
        use cfg::*;
        let kill = KillNode::new(7, name);
        assert_eq!(kill.as_bytes()[24..26], 5_u16.to_ne_bytes());
        check(&kill, &[(16, 7), (26, named)]);
        check(&NodeStatusGet::new(7, 1), &[(16, 7), (24, 1)]);
    }
    {
        use cpg::*;
        let join = Join::new(name, 5, 6);
        check(&join, &[(16, 4), (24, named), (152, 5), (160, 6)]);
        check(&IterInit::new(name, 2), &[(24, named), (152, 2)]);
        let mcast = Mcast::message(2, name);
        check(&mcast[..], &[(24, 2), (32, 4), (40, named)]);
        let partial = PartialMcast::message(2, 99, 1, name);
        let fields = [(24, 2), (32, 99), (40, 4), (48, 1), (56, named)];
        check(&partial[..], &fields);
    }
}

#[test]
fn event_fields_have_documented_offsets() {
    let members = &[11, 12, 13][..];
    let (joined, left) = (&[13][..], &[14, 15][..]);
    let notification = quorum::Event::Notification {
        quorate: true,
        ring_seq: 77,
        members: &mut [11, 12, 13],
    };
    let fields = [(24, 1), (32, 77), (40, 3), (44, 11), (52, 13)];
    check(&notification.encode()[..], &fields);
    let quorum = quorum::Event::Quorum {
        quorate: true,
        ring: RING,
        members,
    };
    let fields = [(24, 1), (32, 3), (40, 77), (48, 3), (52, 11)];
    check(&quorum.encode()[..], &fields);
    let list = quorum::Event::NodeList {
        ring: RING,
        members,
        joined,
        left,
    };
    let fields = [(24, 3), (32, 77), (40, 3), (48, 1), (56, 2), (60, 11)];
    check(&list.encode()[..], &fields);
    check(&list.encode()[..], &[(72, 13), (76, 14), (80, 15)]);

    let value = |value_type, bytes| cmap::Value { value_type, bytes };
    let change = cmap::Event {
        cookie: 99,
        name: b"name",
        change: 2,
        new: value(11, b"new!"),
        old: value(12, b"old"),
    };
    let bytes = change.encode();
    check(&bytes[..], &[(24, 99), (40, text(b"name")), (296, 2)]);
    let fields = [(304, 11), (312, 12), (320, 4), (328, 3)];
    check(&bytes[..], &fields);
    check(&bytes[..], &[(336, text(b"new!"))]);

    let group = &b"name"[..];
    let all = [1, 2, 3].map(|node| cpg::Address::new(node, 10 + node, 4));
    let change = cpg::Event::Confchg {
        group,
        members: &all,
        left: &all[1..],
        joined: &all[..1],
    };
    let fields = [(24, 4), (32, text(b"name")), (160, 3), (168, 1), (176, 2)];
    check(&change.encode()[..], &fields);
    let fields = [(184, 1), (192, 11), (200, 4), (256, 2), (304, 1)];
    check(&change.encode()[..], &fields);
    let fragment = cpg::Event::PartialDeliver {
        group,
        total: 99,
        nodeid: 5,
        pid: 6,
        kind: 1,
        data: b"data",
    };
    let fields = [(160, 99), (168, 4), (176, 5), (184, 6), (192, 1)];
    check(&fragment.encode()[..], &fields);
    let message = cpg::Event::Deliver {
        group,
        nodeid: 5,
        pid: 6,
        data: b"data",
    };
    let fields = [(160, 4), (168, 5), (176, 6), (184, text(b"data"))];
    check(&message.encode()[..], &fields);
    let ring = cpg::Event::TotemConfchg {
        ring: RING,
        nodes: members,
    };
    check(&ring.encode()[..], &[(24, 3), (32, 77), (40, 3), (44, 11)]);
}

#[test]
fn reply_fields_have_documented_offsets() {
    let value = cmap::GetReply::message(11, b"text", 4);
    check(&value[..], &[(24, 4), (32, 11), (40, text(b"text"))]);
    let link = cfg::LinkStatus {
        name: b"name",
        status: b"OK..",
    };
    let links = cfg::RingStatusReply::message(&[link, link]);
    let (name, status) = (text(b"name"), text(b"OK.."));
    let fields = [(24, 2), (32, name), (160, name)];
    check(&links[..], &fields);
    check(&links[..], &[(2080, status), (2592, status)]);
    let addresses = cfg::NodeAddrsReply::message(Ok((2, &[[1; 16]])));
    check(&addresses[..], &[(24, 2), (28, 1), (32, 0x0101_0101)]);
    let members = cpg::MembershipReply::message(&[cpg::Address::new(1, 10, 0)]);
    check(&members[..], &[(24, 1), (32, 1), (40, 10)]);
}
