//! Holds the state of a node's running corosync, which is lost when the process ends.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::{ClientId, Engine, Input, Timer};

use super::cpg::CpgService;
use super::output::OutputKind;

/// The services, clients and timers of one corosync process. A node that is down has the default
/// value.
#[derive(Clone, Debug, Default)]
pub(super) struct CorosyncProcess {
    /// The node's votequorum, or `None` while the node is down.
    pub(super) engine: Option<Engine>,
    pub(super) cpg: Option<CpgService>,
    /// Whether this corosync has moved on from the first ring that it formed after its start. It
    /// compares its `totem.config_version` with the other members' only then.
    pub(super) has_had_ring: bool,
    /// A new ring's node list for libquorum's clients. It is prepared when the ring forms, but as
    /// in corosync it is sent only once cpg has synchronized.
    pub(super) node_list: Option<OutputKind>,
    /// Whether votequorum's phase of a synchronization has begun, and this node has yet to
    /// multicast the `Barrier` which says that it has sent all its state. The barrier is late if
    /// votequorum first waits for its quorum device.
    pub(super) owes_barrier: bool,
    /// The `totem.config_version` that this node has last multicast.
    pub(super) sent_config_version: u64,
    /// The highest `totem.config_version` that any member has multicast in the current ring.
    pub(super) highest_config_version: u64,
    pub(super) has_compared_config_versions: bool,
    /// The connected clients of votequorum.
    pub(super) clients: BTreeSet<ClientId>,
    /// The client that has sent the last `votequorum_qdevice_poll`.
    pub(super) polling_client: Option<ClientId>,
    /// The client that is the simulated quorum device.
    pub(super) device_client: Option<ClientId>,
    /// The running timers of votequorum, indexed by [`timer_slot`]. Each entry is the number in the
    /// event at which that timer expires, or `None` if it is not running. An event with another
    /// number is outdated.
    pub(super) timers: [Option<u64>; 2],
    /// The numbers of the running timers of services other than votequorum.
    pub(super) service_timers: BTreeSet<u64>,
    /// What accumulates while the process is paused (SIGSTOP), or `None` if it is not paused.
    pub(super) paused: Option<Deferred>,
    /// The end time and the length of each pause of this process that exceeded 80% of the token
    /// timeout. corosync reports these pauses as `stats.schedmiss`.
    pub(super) scheduling_misses: Vec<(Duration, Duration)>,
    /// During a clean stop, the number of the `Event::Stop` at which this corosync will exit. An
    /// event with another number was meant for an earlier process on this node.
    pub(super) stopping: Option<u64>,
}

/// The inputs and expired timers that accumulate while a node is paused, and that the node handles
/// when it is resumed.
#[derive(Clone, Debug, Default)]
pub(super) struct Deferred {
    /// When the pause began.
    pub(super) since: Duration,
    pub(super) inputs: Vec<Input>,
    pub(super) service_timers: Vec<u64>,
}

pub(super) fn timer_slot(timer: Timer) -> usize {
    match timer {
        Timer::LastManStanding => 0,
        Timer::Qdevice => 1,
    }
}

impl CorosyncProcess {
    /// Returns whether a timeout is going to change this corosync without further input. That is so
    /// in three cases: it is shutting down, its quorum device has disconnected and has yet to time
    /// out, or a service other than votequorum has a running timer. The timers of a paused corosync
    /// do not count.
    pub(super) fn awaits_timeout(&self) -> bool {
        let polls = self
            .polling_client
            .is_some_and(|client| self.clients.contains(&client));
        self.stopping.is_some()
            || (self.awaits(Timer::Qdevice) && !polls)
            || (self.paused.is_none() && !self.service_timers.is_empty())
    }

    /// Returns whether votequorum's `timer` is going to expire by itself: it is running, and the
    /// process is not paused.
    pub(super) fn awaits(&self, timer: Timer) -> bool {
        self.paused.is_none() && self.timers[timer_slot(timer)].is_some()
    }
}
