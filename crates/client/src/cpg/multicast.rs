//! Sends messages to a process group: whole, or in fragments if they exceed `CPG_ATOMIC_MAX`. A
//! whole message is one request without a reply. Each fragment is a request that the daemon accepts
//! or rejects by a reply.
//!
//! A fragment is sent only while corosync reads requests. Otherwise the call would block until
//! corosync has formed the next ring, and the change of members would then interrupt the message.
//! Giving up in the middle of a message is safe: receivers discard an unfinished message when the
//! sender's next message begins.

use super::{Cpg, rejected};
use crate::Error;
use crate::options::MAX_MSG_SIZE;
use crate::session::Link;
use quorate_ipc::Error as IpcError;
use quorate_ipc::client::MAX_PARTS;
use quorate_proto::cpg::{Mcast, PartialMcast, fragment_kind, reply_id};
use quorate_proto::{CsError, ReplyError};
use std::time::Duration;

/// The size in bytes of the longest message that is sent whole. A longer message is sent in
/// fragments of this size.
pub const CPG_ATOMIC_MAX: usize = MAX_MSG_SIZE - 1024;

/// The interval between attempts to send a fragment that the daemon does not accept.
const RETRY: Duration = Duration::from_millis(10);

/// The most times that a fragment is sent again. Corosync's library has the same limit.
const MAX_TRIES: u32 = 100;

/// `cpg_guarantee_t`: the order of delivery that a sender requests for a message. Corosync ignores
/// the request, and delivers every message in the same order to all members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guarantee(pub u32);

impl Guarantee {
    /// Messages may arrive in any order.
    pub const UNORDERED: Self = Self(0);
    /// The messages of a sender arrive in order.
    pub const FIFO: Self = Self(1);
    /// All members receive messages in the same order.
    pub const AGREED: Self = Self(2);
    /// Like [`Self::AGREED`], but a message is delivered only when all members have received it.
    pub const SAFE: Self = Self(3);
}

/// The progress of a long message that is being sent in fragments, so that
/// `Cpg::multicast_fragments` can be called again after a wait.
#[derive(Debug, Default)]
pub struct CpgOutgoing {
    /// The encoded request for the current fragment, or empty if it has yet to be built.
    request: Vec<u8>,
    /// Bytes of the message that the daemon has accepted.
    sent: usize,
    /// Failed attempts to send the current fragment.
    tries: u32,
    /// True if the current fragment has passed the check for flow control, and its request has
    /// returned `IpcError::Pending`. Resuming the request must skip that check, because the
    /// fragment may have been sent already and only its reply be missing.
    is_admitted: bool,
}

impl Cpg {
    /// Returns whether [`Self::multicast`] would send a small message without waiting. It would wait
    /// if the daemon is stopped, and the connection's socket has filled up.
    ///
    /// To find out whether the daemon applies flow control, call [`Self::check_flow_control`].
    ///
    /// # Errors
    ///
    /// [`Error::Ipc`]: a system call failed.
    #[doc(alias = "cpg_flow_control_state_get")]
    pub fn has_room(&self) -> Result<bool, Error> {
        Ok(self.session.link.has_room()?)
    }

    /// Sends a message to all members of the group, including this one.
    ///
    /// Pass any slice instead of allocating a zero-copy buffer. The constant [`CPG_ATOMIC_MAX`] is
    /// the length of the longest message that is sent whole.
    ///
    /// # Errors
    ///
    /// [`quorate_ipc::Error::FlowControl`]: nothing was sent, try again.
    ///
    /// A message of more than [`CPG_ATOMIC_MAX`] bytes is sent in fragments, and the daemon gets
    /// about a second to accept each fragment. Such a message can fail as any request (see
    /// [`Error`]), and in these ways:
    ///
    /// * `CS_ERR_TRY_AGAIN` or `FlowControl`: no member receives the message, so try again.
    /// * `CS_ERR_INTERRUPT`: the group's members changed, and no member receives the message.
    /// * `CS_ERR_NOT_EXIST`: the session has not joined a group.
    /// * `CS_ERR_TOO_BIG`: the message is longer than 4 GiB, or with `qb_ipc_type: socket` exceeds
    ///   the socket's buffer.
    #[doc(alias = "cpg_mcast_joined")]
    #[doc(alias = "cpg_zcb_alloc")]
    #[doc(alias = "cpg_zcb_free")]
    #[doc(alias = "cpg_zcb_mcast_joined")]
    // Rustdoc's search does not find this alias if it stands on the re-exported constant.
    #[doc(alias = "cpg_max_atomic_msgsize_get")]
    pub fn multicast(&self, message: &[u8]) -> Result<(), Error> {
        self.multicast_parts(Guarantee::AGREED, std::iter::once(message))
    }
}

impl<L: Link> Cpg<L> {
    /// Sends several slices as one message. Corosync ignores `guarantee`.
    ///
    /// # Errors
    ///
    /// As [`Cpg::multicast`].
    pub fn multicast_parts<'p>(
        &self,
        guarantee: Guarantee,
        parts: impl Iterator<Item = &'p [u8]> + Clone,
    ) -> Result<(), Error> {
        let total: usize = parts.clone().map(<[u8]>::len).sum();
        // Corosync accepts slightly longer requests, but their events do not fit a receiver's buffer.
        if total > CPG_ATOMIC_MAX {
            let mut message = CpgOutgoing::default();
            let send = |_: &mut ()| self.multicast_fragments(&mut message, guarantee, parts);
            return match self.sending.with(send) {
                // A link that does not block would lose the progress, and then repeat a fragment.
                Err(Error::Ipc(IpcError::Pending(_))) => Err(rejected(CsError::CS_ERR_TOO_BIG)),
                sent => sent,
            };
        }
        if let Some(sent) = self.multicast_in_place(guarantee, parts.clone()) {
            return Ok(sent?);
        }
        let mut data = Vec::new();
        gather(&mut data, 0, parts, 0, total)?;
        let header = Mcast::header(guarantee.0, total);
        Ok(self.session.link.send(&[&header, &data])?)
    }

    /// Multicasts `parts` as one message, without first copying them into one buffer. Returns
    /// `None`, and sends nothing, if there are too many parts for that.
    #[inline(always)]
    fn multicast_in_place<'p>(
        &self,
        guarantee: Guarantee,
        parts: impl Iterator<Item = &'p [u8]>,
    ) -> Option<Result<(), IpcError>> {
        let mut request: [&[u8]; MAX_PARTS] = [&[]; MAX_PARTS];
        // Element 0 is left for the header, which needs the total length.
        let mut count = 1;
        let mut len = 0;
        for part in parts {
            *request.get_mut(count)? = part;
            count += 1;
            len += part.len();
        }
        let header = Mcast::header(guarantee.0, len);
        request[0] = &header;
        Some(self.session.link.send(&request[..count]))
    }

    /// Multicasts `parts` as one message of more than [`CPG_ATOMIC_MAX`] bytes, in fragments.
    /// `message` records the progress, so that the call can be repeated after `IpcError::Pending`.
    /// The caller must not send two such messages at once.
    ///
    /// # Errors
    ///
    /// As [`Cpg::multicast`].
    #[doc(hidden)]
    pub fn multicast_fragments<'p>(
        &self,
        message: &mut CpgOutgoing,
        guarantee: Guarantee,
        parts: impl Iterator<Item = &'p [u8]> + Clone,
    ) -> Result<(), Error> {
        let total: usize = parts.clone().map(<[u8]>::len).sum();
        let Ok(total_word) = u32::try_from(total) else {
            return Err(rejected(CsError::CS_ERR_TOO_BIG));
        };
        loop {
            let len = (total - message.sent).min(CPG_ATOMIC_MAX);
            // Build the fragment's request once, and keep it for repeated attempts.
            if message.request.is_empty() {
                let kind = match message.sent {
                    0 => fragment_kind::FIRST,
                    sent if sent + len == total => fragment_kind::LAST,
                    _ => fragment_kind::CONTINUED,
                };
                let fixed = PartialMcast::FIXED_LEN;
                let request = &mut message.request;
                gather(request, fixed, parts.clone(), message.sent, len)?;
                PartialMcast::complete(request, guarantee.0, total_word, kind);
            }
            match self.send_fragment(message) {
                Ok(()) => {
                    message.sent += len;
                    message.tries = 0;
                    message.request.clear();
                    if message.sent == total {
                        return Ok(());
                    }
                    self.session.link.restart(Duration::ZERO)?;
                }
                Err(error) if message.may_retry(&error) => {
                    message.tries += 1;
                    self.session.link.restart(RETRY)?;
                }
                // The members changed during a wait that the program did not ask for.
                Err(error)
                    if message.tries > 0 && is_rejection(&error, CsError::CS_ERR_INTERRUPT) =>
                {
                    *message = CpgOutgoing::default();
                    return Err(rejected(CsError::CS_ERR_TRY_AGAIN));
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Sends the current fragment, which is encoded in `message.request`, and takes the daemon's
    /// reply. After `IpcError::Pending`, the next call resumes the same request. Fails without
    /// sending if the daemon applies flow control.
    fn send_fragment(&self, message: &mut CpgOutgoing) -> Result<(), Error> {
        if !message.is_admitted {
            self.session.link.connection().check_flow_control()?;
        }
        let reply = self
            .session
            .status(&message.request, reply_id::PARTIAL_MCAST);
        message.is_admitted = matches!(reply, Err(Error::Ipc(IpcError::Pending(_))));
        reply
    }
}

impl CpgOutgoing {
    /// Returns whether the current fragment should be sent again after `error`. That is so after
    /// flow control or `CS_ERR_TRY_AGAIN`, up to `MAX_TRIES` times. A first fragment is not
    /// repeated after `CS_ERR_TRY_AGAIN`, because the program loses nothing by starting again.
    fn may_retry(&self, error: &Error) -> bool {
        let is_stopped = matches!(error, Error::Ipc(IpcError::FlowControl));
        let is_rejected = is_rejection(error, CsError::CS_ERR_TRY_AGAIN);
        self.tries < MAX_TRIES && (is_stopped || (is_rejected && self.sent > 0))
    }
}

fn is_rejection(error: &Error, code: CsError) -> bool {
    matches!(error, Error::Reply(ReplyError::Rejected(found)) if *found == code)
}

/// Copies `len` bytes of a message into `request`, behind `fixed` bytes of room for the header. The
/// message consists of `parts`, and the copy starts at its offset `skip`.
fn gather<'p>(
    request: &mut Vec<u8>,
    fixed: usize,
    parts: impl Iterator<Item = &'p [u8]>,
    mut skip: usize,
    mut len: usize,
) -> Result<(), Error> {
    request
        .try_reserve(fixed + len)
        .map_err(|_| IpcError::NoMemory)?;
    request.resize(fixed, 0);
    for part in parts {
        // Cut off what lies before the offset, and what exceeds the length.
        let skipped = skip.min(part.len());
        let part = &part[skipped..];
        let part = &part[..part.len().min(len)];
        request.extend_from_slice(part);
        (skip, len) = (skip - skipped, len - part.len());
        if len == 0 {
            break;
        }
    }
    Ok(())
}
