//! The types that `quorate.h` declares.

/// A simulated cluster, as an opaque type. No two clusters ever have the same address, so the
/// functions can reject the pointer of a cluster that was stopped.
#[derive(Debug)]
#[expect(dead_code, reason = "opaque type")]
pub struct quorate {
    nothing: [u8; 0],
}
/// A simulated cluster, which quorate_start() creates and quorate_stop() ends.
pub type quorate_t = quorate;

/// The result of a function of libquorate. After an error, quorate_error_text() returns a message.
#[repr(C)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum quorate_error {
    /// Success.
    QUORATE_OK = 0,
    /// An argument is invalid, for example a NULL pointer or an unknown node.
    QUORATE_ERR_INVALID = 1,
    /// The cluster's state does not permit the operation, for example because the node is down, or
    /// votequorum has refused the operation.
    QUORATE_ERR_STATE = 2,
    /// The quorate_t pointer does not denote a cluster, or the cluster was stopped.
    QUORATE_ERR_HANDLE = 3,
    /// The function's time limit expired, or the cluster did not reply within QUORATE_TIMEOUT_MS.
    QUORATE_ERR_TIMEOUT = 4,
    /// The cluster could not be started, its process has ended, or a system call has failed.
    QUORATE_ERR_SYSTEM = 5,
    /// From quorate_stop(): a program is broken, or an expectation has not held.
    QUORATE_ERR_FAILED = 123,
    /// From quorate_stop(): the test has no verdict, because something was not tested.
    QUORATE_ERR_UNTESTED = 125,
}
/// The result of a function of libquorate: QUORATE_OK or an error code.
pub type quorate_error_t = quorate_error;

/// The state of corosync on a node.
#[repr(C)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum quorate_running {
    /// Corosync is not running on the node.
    QUORATE_DOWN = 0,
    /// Corosync is running on the node.
    QUORATE_UP = 1,
    /// Corosync is shutting down cleanly, as after quorate_leave().
    QUORATE_LEAVING = 2,
    /// Corosync is suspended, as after quorate_pause().
    QUORATE_PAUSED = 3,
}
/// The state of corosync on a node: down, up, leaving or paused.
pub type quorate_running_t = quorate_running;

/// The id of a ring, which is one membership of the cluster, as in votequorum_ring_id_t.
#[repr(C)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct quorate_ring_id {
    /// The node that represents the ring, normally the member with the lowest id.
    pub nodeid: u32,
    /// The ring's sequence number, which grows with every membership change.
    pub seq: u64,
}
/// The id of a ring, which is one membership of the cluster.
pub type quorate_ring_id_t = quorate_ring_id;

/// A node's own view of its membership and votes, like the result of votequorum_getinfo() on that
/// node.
#[repr(C)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct quorate_node {
    /// The id of the node that this structure describes.
    pub node_id: u32,
    /// The state of corosync on the node. If corosync is down, the following fields are 0.
    pub running: quorate_running_t,
    /// 1 if the node's partition is quorate, otherwise 0.
    pub is_quorate: u32,
    /// The number of nodes in this node's ring. quorate_get_members() returns their ids.
    pub members: u32,
    /// The id of the ring that the node is a member of.
    pub ring_id: quorate_ring_id_t,
    /// The number of votes that the node has.
    pub node_votes: u32,
    /// The total number of votes that the node expects the whole cluster to have.
    pub node_expected_votes: u32,
    /// The highest expected votes of any member of the node's ring.
    pub highest_expected: u32,
    /// The sum of the votes that are present in the node's partition.
    pub total_votes: u32,
    /// The number of votes that a partition needs to be quorate.
    pub quorum: u32,
    /// A combination of the VOTEQUORUM_INFO_ flags of corosync/votequorum.h.
    pub flags: u32,
}
/// A node's own view of its membership and votes, which quorate_get_node() returns.
pub type quorate_node_t = quorate_node;
