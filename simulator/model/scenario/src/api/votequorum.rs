//! Lists the functions and callbacks of libvotequorum, under the names that scenarios use for them.

use quorate_proto::votequorum::{Event, request_id as id};

use super::table::{Api, Argument, EventParts};

pub(super) const API: Api = Api {
    initialize: "votequorum_initialize",
    functions: &[
        ("votequorum_getinfo", id::GET_INFO),
        ("votequorum_setexpected", id::SET_EXPECTED),
        ("votequorum_setvotes", id::SET_VOTES),
        ("votequorum_trackstart", id::TRACK_START),
        ("votequorum_trackstop", id::TRACK_STOP),
        ("votequorum_qdevice_register", id::REGISTER),
        ("votequorum_qdevice_unregister", id::UNREGISTER),
        ("votequorum_qdevice_update", id::UPDATE),
        ("votequorum_qdevice_poll", id::POLL),
        ("votequorum_qdevice_master_wins", id::MASTER_WINS),
        ("votequorum_set_qdevice_extra_info", id::SET_EXTRA_INFO),
        ("votequorum_get_qdevice_extra_info", id::GET_EXTRA_INFO),
    ],
    refusable: &[id::REGISTER],
    events: &[
        ("quorum", &["quorate", "members", "nodes"]),
        ("nodelist", &["ring", "members"]),
        ("expectedvotes", &["votes"]),
        ("extra_info", &["from", "info"]),
    ],
    decode_event,
};

fn decode_event(bytes: &[u8]) -> Option<EventParts> {
    /// The state of a node that is in the membership: `VOTEQUORUM_NODESTATE_MEMBER`.
    const MEMBER: u32 = 1;
    /// The node id under which votequorum lists the quorum device.
    const QDEVICE: u32 = 0;
    Some(match Event::decode(&mut bytes.to_vec()).ok()?? {
        Event::Quorum { quorate, nodes, .. } => {
            // The event lists all known nodes with their states. A scenario sees two lists:
            // `members`, and `nodes`, which includes the nodes that are not members.
            let ids = |only_members: bool| {
                let nodes = nodes.iter().filter(|node| {
                    node.nodeid != QDEVICE && (!only_members || node.state == MEMBER)
                });
                let mut ids: Vec<_> = nodes.map(|node| node.nodeid).collect();
                ids.sort_unstable();
                Argument::Nodes(ids)
            };
            let quorate = Argument::Flag(quorate != 0);
            ("quorum", vec![quorate, ids(true), ids(false)])
        }
        Event::NodeList { ring, members, .. } => {
            let members = Argument::nodes(members);
            ("nodelist", vec![Argument::ring(ring), members])
        }
        Event::ExpectedVotes { expected_votes, .. } => {
            ("expectedvotes", vec![Argument::number(expected_votes)])
        }
        Event::ExtraInfo { nodeid, info, .. } => {
            let from = Argument::number(nodeid);
            ("extra_info", vec![from, Argument::text(info)])
        }
    })
}
