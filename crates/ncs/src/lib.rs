//! Novell's cluster SDK on corosync.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! [`Machine`] has the rules: a pure state machine that turns corosync's events into epoch callbacks,
//! registrations and locks. It has no I/O, no clock and no threads. [`Sdk`] drives it with a corosync
//! daemon. Items marked \[DOC\] follow Novell's guide, items marked \[OURS\] are decisions of this
//! implementation.
//!
//! # Driving a machine
//!
//! * There is one machine per membership of a process, for all its handles. Create it only while the ring
//!   is quorate, and feed it that result and all node addresses first.
//! * Join CPG with the flag for the initial totem configuration change. Feed deliveries, configuration
//!   changes and totem configuration changes ([`Input::Ring`]) in the order of that connection.
//! * Feed every quorum notification as [`Input::NodeList`] or [`Input::Quorum`], in its own order. The order between the two
//!   connections is irrelevant.
//! * Carry out the effects in their order. After [`Effect::Leave`] the machine is done: close the CPG
//!   connection at once. A new registration requires a new machine and a new connection.
//!
//! # Shared and local information
//!
//! All members that stay together receive the same messages, group changes and rings in the same order from
//! CPG. Only these change the shared state. Quorum notifications arrive at different times, so they never
//! change it; they only decide when a machine may continue: a new ring and all later deliveries are applied
//! once this node knows that the ring is quorate. Members wait for different times, then do the same.
//! *Not quorate*, for any ring, ends the membership with `Members == 0`.
//!
//! A ring may break before its quorum result arrives. The result is then inferred from the next ring if all
//! nodes of that one were in the missed ring, as no other nodes can have had quorum meanwhile. Otherwise the
//! membership ends, and the program registers again.
//!
//! # Nodes, epoch, master
//!
//! The nodes in the cluster are those of the totem ring, whether or not programs on them use the SDK. A new
//! ring causes one callback and raises the epoch by the number of nodes that joined or left. A node that
//! failed and came back within one ring change counts twice, if a process of the group ran on it or it has formed
//! a ring of its own meanwhile.
//!
//! A node that announced its leaving is not in the failed mask. The announcement is a message, and may come
//! too late; then the node has failed for all members.
//!
//! The master stays until its node leaves. Then the one with the highest IP address (IPv6 above IPv4) of the
//! nodes that stayed becomes master. Addresses are shared by messages, so that nodes with different
//! configurations elect the same.
//!
//! # New groups
//!
//! corosync keeps nothing about the group when its last process leaves. A new group must continue its epochs
//! nevertheless, also if the first program starts on a node that has never run one. So its first view depends
//! on the ring alone: the epoch is 16 times the ring's sequence number, which is above every earlier epoch, and
//! the node with the highest IP address is master. A record in cmap, which is local, would make the master
//! depend on the node where the program starts.
//!
//! A group that may have missed a quorate ring (its nodes were suspended, for example) continues at the new ring's base
//! value, because another group may have come and gone in it. `continuity.rs` decides that.
//!
//! # Joining
//!
//! A joining process *requests* the state. The oldest member sends it as of the position of the request;
//! the joining process has kept all deliveries since, applies them, and announces that it is *ready*. With
//! the delivery of that message it is a member. It repeats the request when a process leaves, which may have
//! been the oldest member, and discards requests made before a new ring, as it may have been separated from
//! the sender. [`Input::RetryTransfer`] asks another member, in case the oldest is stopped.
//!
//! Without members there is no reply. So after every *view change* (of the group or the ring) each joining
//! process also announces itself. Once all processes of the group have done so, there is no member, and all
//! of them bootstrap a new group at that position. A process has one announcement on its way at most, and
//! *ready* revokes it; otherwise the announcement of a process that has become a member could be counted.
//!
//! An announcement names the ring and is sent only when that is quorate, so nothing is bootstrapped without
//! quorum.
//!
//! # Merges
//!
//! Usually a partition that heals adds only joining processes: the side without quorum has left the group.
//! But corosync may separate and merge nodes before it reports so, and then both sides still have a state.
//! Members therefore stop before a ring with processes of other rings, and announce their states. When all
//! processes have, all know the same branches. The one with the highest epoch wins, then the one on most
//! nodes, then the one with the lowest process; the others leave. Until then no lock is granted, so a
//! stopped process delays a merge until it continues or ends.
//!
//! # What locks promise
//!
//! No two members in the same ring hold the same key. A member that is cut off holds its locks until its own
//! corosync reports that, while others may have been granted them: without leases or fencing this gap is as
//! long as the difference between the failure detections of both sides. A member that is cut off gets no new
//! lock once its node has left the ring. A message ordered just before may reach its own side only; its result
//! ends with `Members == 0`.
//!
//! Waiters are served in the order in which the group received their requests. A handle has one place in a
//! key's queue: a second request is refused with [`Code::BadParameter`], [`Input::TryLock`] with
//! [`Code::TryLockHeld`] and the holder's bit.

#![forbid(unsafe_code)]

mod continuity;
mod locks;
mod machine;
mod session;
mod snapshot;
mod state;
mod types;
mod wire;

pub use continuity::{Votes, marked_instance};
pub use machine::{Config, Effect, Input, Machine, Position, Request};
pub use session::{Callback, Dispatch, Refused, Sdk, Wait};
pub use types::{
    Address, Code, LockCall, MAX_KEY, MAX_LOCK_REQUESTS, MAX_NODES, Reason, UnknownReason, View,
    node_bit,
};
