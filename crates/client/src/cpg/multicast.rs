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
    /// A copy of the current fragment, if it has too many parts for one request.
    gathered: Vec<u8>,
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
        let header = Mcast::header(guarantee.0, total);
        with_request(&header, parts, &mut Vec::new(), |request| {
            Ok(self.session.link.send(request)?)
        })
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
            let kind = match message.sent {
                0 => fragment_kind::FIRST,
                sent if sent + len == total => fragment_kind::LAST,
                _ => fragment_kind::CONTINUED,
            };
            let header = PartialMcast::header(guarantee.0, total_word, kind, len);
            let fragment = window(parts.clone(), message.sent, len);
            let send = |request: &[&[u8]]| self.send_fragment(request, &mut message.is_admitted);
            match with_request(&header, fragment, &mut message.gathered, send) {
                Ok(()) => {
                    message.sent += len;
                    message.tries = 0;
                    message.gathered.clear();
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

    /// Sends a fragment, and takes the daemon's reply. After `IpcError::Pending`, the next call
    /// resumes the same request. Fails without sending if the daemon applies flow control.
    fn send_fragment(&self, request: &[&[u8]], is_admitted: &mut bool) -> Result<(), Error> {
        if !*is_admitted {
            self.session.link.connection().check_flow_control()?;
        }
        let reply = self
            .session
            .status_of_parts(request, reply_id::PARTIAL_MCAST);
        *is_admitted = matches!(reply, Err(Error::Ipc(IpcError::Pending(_))));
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

/// Returns those pieces of a message's `parts` that hold `len` bytes from the offset `skip` on.
fn window<'p>(
    parts: impl Iterator<Item = &'p [u8]> + Clone,
    skip: usize,
    len: usize,
) -> impl Iterator<Item = &'p [u8]> + Clone {
    let pieces = parts.scan((skip, len), |(skip, len), part| {
        let skipped = part.len().min(*skip);
        let piece = &part[skipped..][..(part.len() - skipped).min(*len)];
        let was_complete = *len == 0;
        (*skip, *len) = (*skip - skipped, *len - piece.len());
        (!was_complete).then_some(piece)
    });
    pieces.filter(|piece| !piece.is_empty())
}

/// Calls `send` with `header` and `parts` as the slices of one request. If there are too many parts
/// for that, they are copied into `gathered`, unless an earlier attempt has done so.
#[inline(always)]
fn with_request<'p>(
    header: &[u8],
    parts: impl Iterator<Item = &'p [u8]> + Clone,
    gathered: &mut Vec<u8>,
    send: impl FnOnce(&[&[u8]]) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut request = [header; MAX_PARTS];
    let mut count = 1;
    for part in parts.clone() {
        if count == MAX_PARTS {
            gather(parts, gathered)?;
            (request[1], count) = (gathered, 2);
            break;
        }
        request[count] = part;
        count += 1;
    }
    send(&request[..count])
}

#[cold]
fn gather<'p>(
    parts: impl Iterator<Item = &'p [u8]> + Clone,
    gathered: &mut Vec<u8>,
) -> Result<(), IpcError> {
    if gathered.is_empty() {
        let len = parts.clone().map(<[u8]>::len).sum();
        gathered.try_reserve(len).map_err(|_| IpcError::NoMemory)?;
        parts.for_each(|part| gathered.extend_from_slice(part));
    }
    Ok(())
}
