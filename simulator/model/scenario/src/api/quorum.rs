//! Lists the functions and callbacks of libquorum, under the names that scenarios use for them.

use quorate_proto::quorum::{Event, request_id as id};

use super::table::{Api, Argument, EventParts};

pub(super) const API: Api = Api {
    initialize: "quorum_initialize",
    functions: &[
        ("quorum_getquorate", id::GET_QUORATE),
        ("quorum_trackstart", id::TRACK_START),
        ("quorum_trackstop", id::TRACK_STOP),
        // Right after connecting, old versions of quorum_initialize send the first of these
        // requests, and new versions the second.
        ("quorum_model_initialize", id::GET_TYPE),
        ("quorum_model_initialize", id::MODEL_GET_TYPE),
    ],
    refusable: &[],
    events: &[
        ("quorum", &["quorate", "members", "ring"]),
        ("nodelist", &["ring", "members", "joined", "left"]),
    ],
    decode_event,
};

fn decode_event(bytes: &[u8]) -> Option<EventParts> {
    Some(match Event::decode(&mut bytes.to_vec()).ok()?? {
        // A client that uses libquorum's model 0 receives no ring id.
        Event::Notification {
            quorate, members, ..
        } => {
            let members = Argument::nodes(members);
            ("quorum", vec![Argument::Flag(quorate), members])
        }
        Event::Quorum {
            quorate,
            ring,
            members,
        } => {
            let (quorate, members) = (Argument::Flag(quorate), Argument::nodes(members));
            ("quorum", vec![quorate, members, Argument::ring(ring)])
        }
        Event::NodeList {
            ring,
            members,
            joined,
            left,
        } => {
            let lists = [members, joined, left].map(Argument::nodes);
            let ring = [Argument::ring(ring)];
            ("nodelist", ring.into_iter().chain(lists).collect())
        }
    })
}
