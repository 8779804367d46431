//! Answers the requests that libcpg sends to a node, with the error codes that corosync returns.

use quorate_engine::ClientId;
use quorate_proto::CsError::{self, *};
use quorate_proto::cpg::{MembershipReply, NextReply, Request, fragment_kind as kind, reply_id};
use quorate_proto::{HandleReply, WordReply, status};
use zerocopy::IntoBytes;

use super::service::{CpgClient, CpgService, JoinState};
use super::{Content, CpgOutbox, PROCESSES_MAX, reason};

/// `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF`, by which a joining client asks to be told the current
/// ring's id and nodes once.
const DELIVER_INITIAL_TOTEM_CONF: u32 = 1;

/// The answer of a node's cpg service to one request of a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CpgReply {
    pub error: CsError,
    /// The encoded reply for the client, or `None` for a multicast, which gets no reply.
    pub message: Option<Vec<u8>>,
}

impl CpgReply {
    /// Returns whether the request has failed only for the moment, so that the client is expected
    /// to repeat it.
    #[must_use]
    pub fn is_retry(&self) -> bool {
        matches!(self.error, CS_ERR_TRY_AGAIN | CS_ERR_BUSY)
    }

    /// Builds a reply that contains only a result. `reply` is the reply's id in cpg's protocol.
    fn status(reply: i32, error: CsError) -> Self {
        Self::with(error, status(reply, error))
    }

    fn with(error: CsError, message: impl Into<Vec<u8>>) -> Self {
        CpgReply {
            error,
            message: Some(message.into()),
        }
    }
}

impl CpgService {
    /// Handles a request of a client, and returns the reply. Returns `None` if cpg does not know
    /// the client.
    pub(crate) fn handle_request(
        &mut self,
        client: ClientId,
        request: &Request<'_>,
        outbox: &mut CpgOutbox,
    ) -> Option<CpgReply> {
        // A stopping corosync has closed the connection, and answers nothing on it.
        if !self.clients.contains_key(&client) {
            return None;
        }
        Some(match *request {
            Request::Join { group, pid, flags } => {
                let error = self.join(client, group, pid, flags, outbox);
                CpgReply::status(reply_id::JOIN, error)
            }
            Request::Leave { group, pid } => {
                let client = self.clients.get_mut(&client)?;
                let error = client.leave(group, pid, outbox);
                CpgReply::status(reply_id::LEAVE, error)
            }
            // A plain multicast is the only request without a reply message.
            Request::Mcast { data, .. } => CpgReply {
                error: self.clients.get(&client)?.multicast(data, outbox),
                message: None,
            },
            Request::PartialMcast {
                total, kind, data, ..
            } => {
                let client = self.clients.get_mut(&client)?;
                let error = client.multicast_fragment(total, kind, data, outbox);
                CpgReply::status(reply_id::PARTIAL_MCAST, error)
            }
            Request::Membership { group } => CpgReply::with(
                CS_OK,
                MembershipReply::message(&self.members_of(group, &[])),
            ),
            Request::LocalGet => {
                let reply = WordReply::new(reply_id::LOCAL_GET, CS_OK, self.id);
                CpgReply::with(CS_OK, reply.as_bytes())
            }
            // Opening an iterator fails only if the connection has too many.
            Request::IterInit { group, kind } => {
                let iterators = &mut self.clients.get_mut(&client)?.iterators;
                let handle = iterators.open(&self.processes, kind, group);
                let error = handle.map_or(CS_ERR_NO_MEMORY, |_| CS_OK);
                let reply = HandleReply::new(reply_id::ITER_INIT, error, handle.unwrap_or(0));
                CpgReply::with(error, reply.as_bytes())
            }
            Request::IterNext { handle } => {
                let next = self.clients.get_mut(&client)?.iterators.next(handle);
                // `CS_ERR_NO_SECTIONS` marks the end of the iteration, and `CS_ERR_LIBRARY` an
                // unknown handle.
                let entry = match &next {
                    Ok(Some((group, node, pid))) => Ok((&group[..], *node, *pid)),
                    Ok(None) => Err(CS_ERR_NO_SECTIONS),
                    Err(()) => Err(CS_ERR_LIBRARY),
                };
                CpgReply::with(
                    entry.err().unwrap_or(CS_OK),
                    NextReply::new(entry).as_bytes(),
                )
            }
            Request::IterFinalize { handle } => {
                let ended = self.clients.get_mut(&client)?.iterators.remove(handle);
                let error = if ended { CS_OK } else { CS_ERR_LIBRARY };
                CpgReply::status(reply_id::ITER_FINALIZE, error)
            }
            // The client gets no more events, but leaves its group only when its connection closes.
            Request::Finalize => {
                self.clients.get_mut(&client)?.finalized = true;
                CpgReply::status(reply_id::FINALIZE, CS_OK)
            }
            Request::ZeroCopy => CpgReply::status(reply_id::ZERO_COPY, CS_ERR_NOT_SUPPORTED),
        })
    }

    /// Handles `cpg_join`: checks the request, and multicasts the join. The client becomes a member
    /// only when that message is delivered.
    fn join(
        &mut self,
        client: ClientId,
        group: &[u8],
        pid: u32,
        flags: u32,
        outbox: &mut CpgOutbox,
    ) -> CsError {
        let mut others = self.clients.values().filter(|other| !other.finalized);
        if others.any(|other| other.pid == pid && *other.group == *group) {
            return CS_ERR_EXIST;
        }
        let own = || {
            self.processes
                .iter()
                .filter(|process| process.node == self.id)
        };
        // The process has left through an earlier connection, but that leave has not been
        // delivered.
        if own().any(|process| process.pid == pid && *process.group == *group) {
            return CS_ERR_TRY_AGAIN;
        }
        let joining = |client: &&CpgClient| client.state == JoinState::Joining;
        if own().count() + self.clients.values().filter(joining).count() >= PROCESSES_MAX {
            return CS_ERR_NO_RESOURCES;
        }
        let Some(client) = self.clients.get_mut(&client) else {
            return CS_ERR_LIBRARY;
        };
        match client.state {
            JoinState::Unjoined => {}
            JoinState::Joining | JoinState::Joined => return CS_ERR_EXIST,
            JoinState::Leaving => return CS_ERR_BUSY,
        }
        client.state = JoinState::Joining;
        client.group = group.into();
        client.pid = pid;
        client.initial_ring_requested = flags & DELIVER_INITIAL_TOTEM_CONF != 0;
        outbox.multicast(&client.group, pid, Content::Join);
        CS_OK
    }
}

impl CpgClient {
    /// Handles `cpg_leave`. As in corosync, the leave is for the group that the request names, even
    /// if the client has joined another group.
    fn leave(&mut self, group: &[u8], pid: u32, outbox: &mut CpgOutbox) -> CsError {
        match self.state {
            JoinState::Unjoined | JoinState::Leaving => return CS_ERR_NOT_EXIST,
            JoinState::Joining => return CS_ERR_BUSY,
            JoinState::Joined => {}
        }
        self.state = JoinState::Leaving;
        let reason = reason::LEAVE;
        outbox.multicast(&group.into(), pid, Content::Leave { reason });
        CS_OK
    }

    fn multicast(&self, data: &[u8], outbox: &mut CpgOutbox) -> CsError {
        if !matches!(self.state, JoinState::Joining | JoinState::Joined) {
            return CS_ERR_NOT_EXIST;
        }
        outbox.multicast(&self.group, self.pid, Content::Data(data.to_vec()));
        CS_OK
    }

    /// Multicasts one fragment of a large message. Returns `CS_ERR_INTERRUPT` if the group's
    /// members have changed since the first fragment, because a new member would lack the
    /// beginning.
    fn multicast_fragment(
        &mut self,
        total: u32,
        fragment_kind: u32,
        data: &[u8],
        outbox: &mut CpgOutbox,
    ) -> CsError {
        if fragment_kind == kind::FIRST {
            self.changes_at_first_fragment = self.changes;
        }
        if self.changes_at_first_fragment != self.changes {
            return CS_ERR_INTERRUPT;
        }
        if !matches!(self.state, JoinState::Joining | JoinState::Joined) {
            return CS_ERR_NOT_EXIST;
        }
        if !self.accept_fragment(fragment_kind, total, data.len()) {
            return CS_ERR_INVALID_PARAM;
        }
        let content = Content::Fragment {
            total,
            kind: fragment_kind,
            data: data.to_vec(),
        };
        outbox.multicast(&self.group, self.pid, content);
        CS_OK
    }
}
