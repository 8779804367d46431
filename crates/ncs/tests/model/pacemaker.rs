//! What the Pacemakers of two nodes record, as far as libncssdk asks for it.
//!
//! A node is recorded as down after it was fenced or has stopped its Pacemaker, until its Pacemaker
//! starts beside the other node. An administrator's `corosync-quorumtool -e 1` has the same effect.

use quorate_ncs::Standing;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct Pacemaker {
    pub(crate) down: Option<u32>,
}

impl Pacemaker {
    pub(crate) fn standing(self, node: u32) -> Standing {
        match self.down {
            None => Standing::Undecided,
            Some(down) if down == node => Standing::Out,
            Some(_) => Standing::Confirmed,
        }
    }
}
