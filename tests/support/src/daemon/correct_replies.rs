//! Replies of a correct daemon: one node, always quorate.

use quorate_ipc::Service;
use quorate_proto::CsError::*;
use quorate_proto::votequorum::{ExtraInfoReply, InfoReply, Node, RingId};
use quorate_proto::{HandleReply, WordReply, cmap, cpg, quorum, status, votequorum};
use zerocopy::IntoBytes as _;

use super::fault::MessageType;

const RING: RingId = RingId { nodeid: 1, seq: 4 };

/// State of a client.
#[derive(Debug, Default)]
pub struct CorrectReplies {
    listed: u32,
    member: u32,
    has_model_1: bool,
}

type Messages = Vec<(MessageType, Vec<u8>)>;

impl CorrectReplies {
    /// All messages that a request causes, in order.
    pub fn answer(&mut self, service: Service, request: &[u8]) -> Messages {
        let answer = match service {
            Service::VoteQuorum => Some(votequorum(request)),
            Service::Quorum => Some(quorum(request, &mut self.has_model_1)),
            Service::Cmap => self.cmap(request),
            Service::Cpg => self.cpg(request),
            Service::Cfg => None,
        };
        answer.unwrap_or_else(|| reply(status(0, CS_ERR_NOT_SUPPORTED)))
    }

    fn cmap(&mut self, request: &[u8]) -> Option<Messages> {
        use cmap::{Entry, Event, GetReply, NextReply, Request, Value, reply_id};
        Some(match Request::decode(request).ok()? {
            Request::Get { room, .. } => reply(GetReply::message(6, &7u32.to_ne_bytes(), room)),
            Request::Set { .. } => reply(status(reply_id::SET, CS_OK)),
            Request::Delete { .. } => reply(status(reply_id::DELETE, CS_OK)),
            Request::IterInit { .. } => {
                self.listed = 0;
                reply(HandleReply::new(reply_id::ITER_INIT, CS_OK, 1).as_bytes())
            }
            Request::IterNext { .. } => {
                self.listed += 1;
                let name = format!("key.{}", self.listed);
                let entry = Entry {
                    name: name.as_bytes(),
                    value_len: 4,
                    value_type: 6,
                };
                let next = if self.listed < 4 {
                    Ok(entry)
                } else {
                    Err(CS_ERR_NO_SECTIONS)
                };
                reply(NextReply::new(next).as_bytes())
            }
            Request::IterFinalize { .. } => reply(status(reply_id::ITER_FINALIZE, CS_OK)),
            Request::TrackAdd { .. } => {
                let value = |number: &'static [u8; 4]| Value {
                    value_type: 6,
                    bytes: number,
                };
                let change = Event {
                    cookie: 0,
                    name: b"key",
                    change: 2,
                    new: value(&[7; 4]),
                    old: value(&[6; 4]),
                };
                let added = HandleReply::new(reply_id::TRACK_ADD, CS_OK, 1);
                vec![
                    (MessageType::Event, change.encode()),
                    (MessageType::Reply, added.as_bytes().to_vec()),
                ]
            }
            _ => return None,
        })
    }

    fn cpg(&mut self, request: &[u8]) -> Option<Messages> {
        use cpg::{Address, Event, Request, reply_id};
        Some(match Request::decode(request).ok()? {
            Request::LocalGet => reply(WordReply::new(reply_id::LOCAL_GET, CS_OK, 1).as_bytes()),
            Request::Membership { .. } => reply(cpg::MembershipReply::message(&[])),
            Request::Join { group, pid, .. } => {
                self.member = pid;
                let joined = [Address::new(1, pid, 1)];
                let ring = Event::TotemConfchg {
                    ring: RING,
                    nodes: &[1],
                };
                let change = Event::Confchg {
                    group,
                    members: &joined,
                    left: &[],
                    joined: &joined,
                };
                vec![
                    (MessageType::Event, change.encode()),
                    (MessageType::Event, ring.encode()),
                    (MessageType::Reply, status(reply_id::JOIN, CS_OK).to_vec()),
                ]
            }
            // libncssdk waits for its own leave, which corosync reports to a leaving process too.
            Request::Leave { group, pid } if group.starts_with(b"quorate.probe.") => {
                let change = Event::Confchg {
                    group,
                    members: &[],
                    left: &[Address::new(1, pid, 2)],
                    joined: &[],
                };
                let mut messages = reply(status(reply_id::LEAVE, CS_OK));
                messages.push((MessageType::Event, change.encode()));
                messages
            }
            Request::Leave { .. } => reply(status(reply_id::LEAVE, CS_OK)),
            Request::IterInit { .. } => {
                reply(HandleReply::new(reply_id::ITER_INIT, CS_OK, 1).as_bytes())
            }
            Request::IterNext { .. } => {
                reply(cpg::NextReply::new(Err(CS_ERR_NO_SECTIONS)).as_bytes())
            }
            Request::IterFinalize { .. } => reply(status(reply_id::ITER_FINALIZE, CS_OK)),
            Request::Mcast { data, .. } => {
                let delivery = Event::Deliver {
                    group: b"group",
                    nodeid: 1,
                    pid: self.member,
                    data,
                };
                vec![(MessageType::Event, delivery.encode())]
            }
            Request::Finalize => reply(status(reply_id::FINALIZE, CS_OK)),
            _ => return None,
        })
    }
}

fn reply(bytes: impl AsRef<[u8]>) -> Messages {
    vec![(MessageType::Reply, bytes.as_ref().to_vec())]
}

fn votequorum(request: &[u8]) -> Messages {
    use votequorum::{Event, Request};
    let request = match Request::decode(request) {
        Ok(request) => request,
        Err(bad) => return bad.reply().map_or_default(reply),
    };
    let done = (
        MessageType::Reply,
        status(votequorum::reply_id::STATUS, CS_OK).to_vec(),
    );
    match request {
        Request::GetInfo { .. } => {
            let mut info = InfoReply::new(CS_OK);
            (info.nodeid, info.state, info.votes, info.quorum) = (1, 1, 1, 1);
            info.flags = votequorum::VOTEQUORUM_INFO_QUORATE;
            info.set_qdevice_name(b"device");
            reply(info.as_bytes())
        }
        Request::GetExtraInfo { .. } => reply(ExtraInfoReply::message(b"extra")),
        Request::TrackStart { context, .. } => {
            let events = [
                Event::NodeList {
                    context,
                    ring: RING,
                    members: &mut [1],
                },
                Event::Quorum {
                    context,
                    quorate: 1,
                    nodes: &mut [Node {
                        nodeid: 1,
                        state: 1,
                    }],
                },
                Event::ExpectedVotes {
                    context,
                    expected_votes: 1,
                },
                Event::ExtraInfo {
                    context,
                    nodeid: 1,
                    info: &mut b"extra".to_vec(),
                },
            ]
            .map(|event| (MessageType::Event, event.encode()));
            events.into_iter().chain([done]).collect()
        }
        _ => vec![done],
    }
}

fn quorum(request: &[u8], has_model_1: &mut bool) -> Messages {
    use quorum::{Event, Request, reply_id};
    let Ok(request) = Request::decode(request) else {
        return reply(status(0, CS_ERR_NOT_SUPPORTED));
    };
    match request {
        Request::GetQuorate => reply(WordReply::new(reply_id::GET_QUORATE, CS_OK, 1).as_bytes()),
        Request::GetType => reply(WordReply::new(reply_id::GET_TYPE, CS_OK, 1).as_bytes()),
        Request::ModelGetType { model } => {
            *has_model_1 = model == 1;
            reply(WordReply::new(reply_id::MODEL_GET_TYPE, CS_OK, 1).as_bytes())
        }
        Request::TrackStop => reply(status(reply_id::TRACK_STOP, CS_OK)),
        Request::TrackStart { .. } if !*has_model_1 => {
            let now = Event::Notification {
                quorate: true,
                ring_seq: RING.seq,
                members: &mut [1],
            };
            let done = status(reply_id::TRACK_START, CS_OK).to_vec();
            vec![
                (MessageType::Event, now.encode()),
                (MessageType::Reply, done),
            ]
        }
        Request::TrackStart { .. } => {
            let now = Event::Quorum {
                quorate: true,
                ring: RING,
                members: &[1],
            };
            let list = Event::NodeList {
                ring: RING,
                members: &[1],
                joined: &[1],
                left: &[],
            };
            vec![
                (MessageType::Event, now.encode()),
                (MessageType::Event, list.encode()),
                (
                    MessageType::Reply,
                    status(reply_id::TRACK_START, CS_OK).to_vec(),
                ),
            ]
        }
    }
}
