//! Lists the functions and callbacks of libcfg, under the names that scenarios use for them.

use quorate_proto::cfg::{Event, request_id as id};

use super::table::{Api, Argument, EventParts};

pub(super) const API: Api = Api {
    initialize: "corosync_cfg_initialize",
    functions: &[
        ("corosync_cfg_ring_status_get", id::RING_STATUS_GET),
        ("corosync_cfg_ring_reenable", id::RING_REENABLE),
        ("corosync_cfg_kill_node", id::KILL_NODE),
        ("corosync_cfg_try_shutdown", id::TRY_SHUTDOWN),
        ("corosync_cfg_replyto_shutdown", id::REPLY_TO_SHUTDOWN),
        ("corosync_cfg_get_node_addrs", id::GET_NODE_ADDRS),
        ("corosync_cfg_local_get", id::LOCAL_GET),
        ("corosync_cfg_reload_config", id::RELOAD_CONFIG),
        ("corosync_cfg_reopen_log_files", id::REOPEN_LOG_FILES),
        ("corosync_cfg_node_status_get", id::NODE_STATUS_GET),
        ("corosync_cfg_trackstart", id::TRACK_START),
        ("corosync_cfg_trackstop", id::TRACK_STOP),
    ],
    refusable: &[
        id::RING_STATUS_GET,
        id::RING_REENABLE,
        id::KILL_NODE,
        id::TRY_SHUTDOWN,
        id::REPLY_TO_SHUTDOWN,
        id::RELOAD_CONFIG,
        id::TRACK_START,
        id::TRACK_STOP,
    ],
    events: &[("shutdown", &["flags"])],
    decode_event,
};

fn decode_event(bytes: &[u8]) -> Option<EventParts> {
    // The first `?` rejects a malformed message, and the second one a message that is no event.
    let Event { flags, .. } = Event::decode(bytes).ok()??;
    Some(("shutdown", vec![Argument::number(flags)]))
}
