//! A program on a node, with a session like the library's.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_ncs::{Address, Machine, Position, View};

use crate::cluster::{CpgEvent, QuorumResult};

#[derive(Debug, Clone)]
pub(crate) enum QuorumEvent {
    Result(QuorumResult),
    /// A ring, the nodes that joined, and the nodes that left.
    NodeList(u64, Vec<u32>),
    Leaving(u32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Lock,
    TryLock,
    Unlock,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Call {
    pub(crate) verb: Verb,
    pub(crate) handle: u32,
    pub(crate) key: u8,
}

/// The program's information about a handle.
#[derive(Debug, Default)]
pub(crate) struct Handle {
    pub(crate) view: Option<View>,
    /// The keys it holds, until it requests their release.
    pub(crate) holds: BTreeSet<u8>,
}

pub(crate) struct Program {
    pub(crate) address: Address,
    pub(crate) machine: Option<Machine>,
    pub(crate) connection: u64,
    /// Whether this connection has joined the group.
    pub(crate) joined: bool,
    pub(crate) cpg: VecDeque<CpgEvent>,
    pub(crate) quorum: VecDeque<QuorumEvent>,
    pub(crate) handles: BTreeMap<u32, Handle>,
    pub(crate) asked: BTreeSet<u32>,
    pub(crate) calls: BTreeMap<u64, Call>,
    /// The machine's position, if it is a member.
    pub(crate) position: Option<Position>,
    /// Whether it registers again in the callback with `Members == 0`.
    pub(crate) registers_again: bool,
}

impl Program {
    pub(crate) fn new(address: Address) -> Self {
        Self {
            address,
            machine: None,
            connection: 0,
            joined: false,
            cpg: VecDeque::new(),
            quorum: VecDeque::new(),
            handles: BTreeMap::new(),
            asked: BTreeSet::new(),
            calls: BTreeMap::new(),
            position: None,
            registers_again: false,
        }
    }

    /// Ends the membership.
    pub(crate) fn end(&mut self) {
        *self = Self {
            connection: self.connection,
            registers_again: self.registers_again,
            ..Self::new(self.address)
        };
    }

    pub(crate) fn ring(&self) -> Option<u64> {
        self.position.map(|position| position.ring)
    }

    pub(crate) fn is_member(&self) -> bool {
        self.machine
            .as_ref()
            .is_some_and(|machine| machine.position().is_some())
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.cpg.is_empty() || !self.quorum.is_empty()
    }
}
