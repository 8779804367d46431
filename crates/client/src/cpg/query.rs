//! Requests the local node's id, the groups and their members.

use super::{Cpg, Member, validate_group};
use crate::Error;
use crate::session::{Link, text};
use quorate_ipc::client::RecvArray;
use quorate_proto::cpg::{
    Address, IterFinalize, IterInit, IterNext, LocalGet, Membership, MembershipReply, NextReply,
    iter_kind, reply_id,
};
use quorate_proto::{CsError, HandleReply, NodeId, ReplyError, WordReply};
use zerocopy::IntoBytes;

/// The most members that [`Cpg::groups`] reads, so that an endless list cannot block the caller.
const MAX_PROCESSES: usize = 1 << 16;

impl<L: Link> Cpg<L> {
    /// Returns the local node's id.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "cpg_local_get")]
    pub fn local_nodeid(&self) -> Result<NodeId, Error> {
        let request = LocalGet::new();
        let reply: WordReply = self.session.call(request.as_bytes(), reply_id::LOCAL_GET)?;
        Ok(reply.value.get().into())
    }

    /// Returns the members of a group, which the session need not have joined. The list is empty if
    /// the group does not exist.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NAME_TOO_LONG`; otherwise as any request: see [`Error`].
    #[doc(alias = "cpg_membership_get")]
    pub fn members(&self, group: impl AsRef<[u8]>) -> Result<Vec<Member>, Error> {
        self.with_members(group.as_ref(), |members| {
            members.iter().map(Member::from).collect()
        })
    }

    /// Returns the members of all groups, with the groups' names.
    ///
    /// This call runs the whole iteration, so you have no handle to advance or free.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "cpg_iteration_initialize")]
    #[doc(alias = "cpg_iteration_next")]
    #[doc(alias = "cpg_iteration_finalize")]
    pub fn groups(&self) -> Result<Vec<(String, Member)>, Error> {
        let iteration = self.iteration_start(iter_kind::ALL, b"")?;
        let mut found = Vec::new();
        let ended = loop {
            match self.iteration_next(iteration) {
                Ok(entry) if found.len() < MAX_PROCESSES => {
                    let member = Member {
                        node: entry.nodeid.into(),
                        pid: entry.pid,
                    };
                    found.push((text(entry.group.get().unwrap_or_default()), member));
                }
                Ok(_) => {
                    let endless = ReplyError::Malformed("a list of groups has no end");
                    return Err(self.session.refused_or_malformed(endless));
                }
                // This is how corosync reports the end of the list.
                Err(error) if error.code() == CsError::CS_ERR_NO_SECTIONS => break Ok(found),
                Err(error) => break Err(error),
            }
        };
        self.iteration_end(iteration)?;
        ended
    }

    /// Asks for a group's members like [`Self::members`], but lends them to `read` instead of
    /// copying them.
    #[doc(hidden)]
    pub fn with_members<T>(
        &self,
        group: &[u8],
        read: impl FnOnce(&[Address]) -> T,
    ) -> Result<T, Error> {
        self.request_members(Membership::new(validate_group(group)?).as_bytes(), read)
    }

    pub(super) fn request_members<T>(
        &self,
        request: &[u8],
        read: impl FnOnce(&[Address]) -> T,
    ) -> Result<T, Error> {
        let mut reply = RecvArray::<{ MembershipReply::LEN }>::new();
        self.session.link.call(request, &mut (&mut reply).into())?;
        match MembershipReply::decode(reply.filled()) {
            Ok(members) => Ok(read(members)),
            Err(error) => Err(self.session.refused_or_malformed(error)),
        }
    }

    /// Starts an iteration over a snapshot of the groups or members, and returns the daemon's handle
    /// for it. `kind` is one of [`quorate_proto::cpg::iter_kind`]. `group` is empty unless that kind
    /// asks for the members of one group.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(hidden)]
    pub fn iteration_start(&self, kind: u32, group: &[u8]) -> Result<u64, Error> {
        let request = IterInit::new(validate_group(group)?, kind);
        let reply: HandleReply = self.session.call(request.as_bytes(), reply_id::ITER_INIT)?;
        Ok(reply.handle)
    }

    /// Returns the next group or member of the iteration whose handle `iteration_start` has
    /// returned. After reporting its end, the iteration starts again.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NO_SECTIONS`: there are no more; otherwise as any request: see [`Error`].
    #[doc(hidden)]
    pub fn iteration_next(&self, iteration: u64) -> Result<NextReply, Error> {
        let request = IterNext::new(iteration);
        self.session.call(request.as_bytes(), reply_id::ITER_NEXT)
    }

    /// Ends an iteration, so that the daemon frees its snapshot.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(hidden)]
    pub fn iteration_end(&self, iteration: u64) -> Result<(), Error> {
        let request = IterFinalize::new(iteration);
        self.session
            .status(request.as_bytes(), reply_id::ITER_FINALIZE)
    }
}
