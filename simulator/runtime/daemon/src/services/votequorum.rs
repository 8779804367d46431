//! Translates between votequorum's wire protocol and the requests and replies of `quorate-engine`,
//! which implements votequorum's rules.

use quorate_engine as engine;
use quorate_ipc::server::{ConnId, Server};
use quorate_proto::CsError::*;
use quorate_proto::votequorum::{ExtraInfoReply, InfoReply, Request, reply_id};
use quorate_proto::{BadRequest, status};
use zerocopy::IntoBytes;

use engine::{NodeId, Reply};

pub(crate) fn decode(bytes: &[u8]) -> Result<engine::Request, BadRequest> {
    Ok(match Request::decode(bytes)? {
        Request::GetInfo { nodeid } => engine::Request::GetInfo {
            node: NodeId(nodeid),
        },
        Request::SetExpected { expected_votes } => engine::Request::SetExpected { expected_votes },
        Request::SetVotes { nodeid, votes } => engine::Request::SetVotes {
            node: NodeId(nodeid),
            votes,
        },
        // corosync stores the flags in eight bits.
        Request::TrackStart { context, flags } => engine::Request::TrackStart {
            context,
            flags: flags as u8,
        },
        Request::TrackStop => engine::Request::TrackStop,
        Request::Register { name } => engine::Request::QdeviceRegister {
            name: name.to_vec(),
        },
        Request::Unregister { name } => engine::Request::QdeviceUnregister {
            name: name.to_vec(),
        },
        Request::Update { old_name, new_name } => engine::Request::QdeviceUpdate {
            old: old_name.to_vec(),
            new: new_name.to_vec(),
        },
        Request::Poll {
            name,
            cast_vote,
            ring,
        } => engine::Request::QdevicePoll {
            name: name.to_vec(),
            cast_vote: cast_vote != 0,
            ring: engine::RingId {
                node: NodeId(ring.nodeid),
                seq: ring.seq,
            },
        },
        Request::MasterWins { name, allow } => engine::Request::QdeviceMasterWins {
            name: name.to_vec(),
            allow: allow != 0,
        },
        Request::SetExtraInfo { info } => engine::Request::SetExtraInfo {
            data: info.to_vec(),
        },
        Request::GetExtraInfo { nodeid } => engine::Request::GetExtraInfo {
            node: NodeId(nodeid),
        },
    })
}

/// Returns whether a request exists only in votequorum 8.1 and later, as do those that set and get
/// a quorum device's extra information.
pub(crate) fn requires_8_1(request: &engine::Request) -> bool {
    matches!(
        request,
        engine::Request::SetExtraInfo { .. } | engine::Request::GetExtraInfo { .. }
    )
}

/// Returns whether a request to votequorum can make the node multicast a message to the ring.
pub(crate) fn is_multicast(request: &engine::Request) -> bool {
    !matches!(
        request,
        engine::Request::GetInfo { .. }
            | engine::Request::GetExtraInfo { .. }
            | engine::Request::TrackStart { .. }
            | engine::Request::TrackStop
    )
}

pub(crate) fn reply(server: &mut Server, conn: ConnId, reply: Reply) {
    match reply {
        Reply::Status(error) => server.reply(conn, status(reply_id::STATUS, error)),
        Reply::Info(Ok(info)) => server.reply(conn, info_reply(&info).as_bytes()),
        Reply::Info(Err(error)) => server.reply(conn, InfoReply::new(error).as_bytes()),
        Reply::ExtraInfo(Ok(data)) => server.reply(conn, ExtraInfoReply::message(&data)),
        Reply::ExtraInfo(Err(error)) => server.reply(conn, ExtraInfoReply::refusal(error)),
    }
}

fn info_reply(info: &engine::NodeInfo) -> InfoReply {
    let mut reply = InfoReply::new(CS_OK);
    reply.nodeid = info.node.0;
    reply.state = info.state as u32;
    reply.votes = info.votes;
    reply.expected_votes = info.expected_votes;
    reply.highest_expected = info.highest_expected;
    reply.total_votes = info.total_votes;
    reply.quorum = info.quorum;
    reply.flags = info.flags;
    reply.qdevice_votes = info.qdevice_votes;
    reply.set_qdevice_name(&info.qdevice_name);
    reply
}
