//! Lists the functions and callbacks of libcmap, under the names that scenarios use for them.

use quorate_proto::cmap::{Event, request_id as id, track};

use super::table::{Api, Argument, EventParts};

pub(super) const API: Api = Api {
    initialize: "cmap_initialize",
    functions: &[
        ("cmap_set", id::SET),
        ("cmap_delete", id::DELETE),
        ("cmap_get", id::GET),
        // cmap_dec sends this request too.
        ("cmap_inc", id::ADJUST_INT),
        ("cmap_iter_init", id::ITER_INIT),
        ("cmap_iter_next", id::ITER_NEXT),
        ("cmap_iter_finalize", id::ITER_FINALIZE),
        ("cmap_track_add", id::TRACK_ADD),
        ("cmap_track_delete", id::TRACK_DELETE),
        ("cmap_initialize_map", id::SET_CURRENT_MAP),
    ],
    refusable: &[],
    events: &[("notify", &["key", "change"])],
    decode_event,
};

fn decode_event(bytes: &[u8]) -> Option<EventParts> {
    // The first `?` rejects a malformed message, and the second one a message that is no event.
    let Event { name, change, .. } = Event::decode(bytes).ok()??;
    let change = match change {
        track::DELETE => "deleted",
        track::MODIFY => "modified",
        _ => "added",
    };
    let key = Argument::text(name);
    Some(("notify", vec![key, Argument::Text(change.to_owned())]))
}
