//! Reassembles messages that arrive in fragments.

use crate::Error;
use quorate_ipc::Error as IpcError;
use quorate_proto::cpg::{Address, fragment_kind};

/// Messages of which fragments have been received.
#[derive(Debug, Default)]
pub struct CpgFragments(Vec<Unfinished>);

#[derive(Debug)]
struct Unfinished {
    nodeid: u32,
    pid: u32,
    total: usize,
    data: Vec<u8>,
}

impl CpgFragments {
    /// None.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a fragment. Returns the message if it is complete. Lengths come from other nodes: a message that does
    /// not have its announced length is dropped.
    pub(super) fn add(
        &mut self,
        (nodeid, pid): (u32, u32),
        total: u32,
        kind: u32,
        fragment: &[u8],
    ) -> Result<Option<Vec<u8>>, Error> {
        let (is_first, total) = (kind == fragment_kind::FIRST, total as usize);
        let of_sender = |message: &Unfinished| (message.nodeid, message.pid) == (nodeid, pid);
        let mut message = match self.0.iter().position(of_sender) {
            Some(at) if !is_first => self.0.swap_remove(at),
            before => {
                // The sender has given up the earlier message.
                before.map(|at| self.0.swap_remove(at));
                let mut data = Vec::new();
                if !is_first {
                    return Ok(None);
                }
                if data.try_reserve_exact(total).is_err() || self.0.try_reserve(1).is_err() {
                    return Err(IpcError::NoMemory.into());
                }
                Unfinished {
                    nodeid,
                    pid,
                    total,
                    data,
                }
            }
        };
        if message.data.len() + fragment.len() > message.total {
            return Ok(None);
        }
        message.data.extend_from_slice(fragment);
        if kind == fragment_kind::LAST {
            let is_whole = message.data.len() == message.total;
            return Ok(is_whole.then_some(message.data));
        }
        self.0.push(message);
        Ok(None)
    }

    /// Drops the unfinished messages of processes that have left the group.
    pub(super) fn forget(&mut self, left: &[Address]) {
        let has_left = |message: &Unfinished| {
            let same = |a: &Address| (a.nodeid.get(), a.pid.get()) == (message.nodeid, message.pid);
            left.iter().any(same)
        };
        self.0.retain(|message| !has_left(message));
    }
}
