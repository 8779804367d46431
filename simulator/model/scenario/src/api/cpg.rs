//! Lists the functions and callbacks of libcpg, under the names that scenarios use for them.

use quorate_proto::cpg::{Address, Event, request_id as id};

use super::table::{Api, Argument, EventParts};

/// The name of the function that multicasts a message to a group. Faults treat it specially,
/// because it is the only function whose request corosync does not reply to.
pub(crate) const MCAST: &str = "cpg_mcast_joined";

pub(super) const API: Api = Api {
    initialize: "cpg_initialize",
    functions: &[
        ("cpg_join", id::JOIN),
        ("cpg_leave", id::LEAVE),
        (MCAST, id::MCAST),
        // libcpg sends this request for each fragment of a long message.
        (MCAST, id::PARTIAL_MCAST),
        ("cpg_membership_get", id::MEMBERSHIP),
        ("cpg_local_get", id::LOCAL_GET),
        ("cpg_iteration_initialize", id::ITER_INIT),
        ("cpg_iteration_next", id::ITER_NEXT),
        ("cpg_iteration_finalize", id::ITER_FINALIZE),
        ("cpg_finalize", id::FINALIZE),
    ],
    refusable: &[
        id::JOIN,
        id::LEAVE,
        id::MCAST,
        id::PARTIAL_MCAST,
        id::FINALIZE,
    ],
    events: &[
        ("confchg", &["group", "members", "joined", "left"]),
        ("deliver", &["group", "from", "message"]),
        ("totem_confchg", &["ring", "members"]),
    ],
    decode_event,
};

fn decode_event(bytes: &[u8]) -> Option<EventParts> {
    // cpg lists processes, but only their node ids are kept, because scenarios cannot know pids.
    let ids = |list: &[Address]| {
        Argument::Nodes(list.iter().map(|address| address.nodeid.get()).collect())
    };
    // The first `?` rejects a malformed message, and the second one a message that is no event. A
    // fragment of a long message is described as a delivery too.
    Some(match Event::decode(bytes).ok()?? {
        Event::Confchg {
            group,
            members,
            left,
            joined,
        } => {
            let group = Argument::text(group);
            ("confchg", vec![group, ids(members), ids(joined), ids(left)])
        }
        Event::Deliver {
            group,
            nodeid,
            data,
            ..
        }
        | Event::PartialDeliver {
            group,
            nodeid,
            data,
            ..
        } => {
            let (group, from) = (Argument::text(group), Argument::number(nodeid));
            ("deliver", vec![group, from, Argument::message(data)])
        }
        Event::TotemConfchg { ring, nodes } => {
            let members = Argument::nodes(nodes);
            ("totem_confchg", vec![Argument::ring(ring), members])
        }
    })
}
