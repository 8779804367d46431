//! Holds the state of a node's running corosync, which is lost when the process ends.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::{ClientId, Engine, Input, Timer};

use super::cpg::CpgService;
use super::output::OutputKind;

/// The state of one node's simulated corosync that is lost when it stops: its services, clients and
/// timers. A node that is down has the default value.
#[derive(Clone, Debug, Default)]
pub(super) struct CorosyncProcess {
    /// The node's votequorum, or `None` while the node is down.
    pub(super) engine: Option<Engine>,
    /// The node's cpg service, or `None` while the node is down.
    pub(super) cpg: Option<CpgService>,
    /// Whether the process has been in another ring before its current ring.
    pub(super) has_had_ring: bool,
    /// The pending report of a new ring's members for libquorum's nodelist callback. It is prepared
    /// when the ring forms, and sent once cpg has synchronized, which is when real corosync sends
    /// it.
    pub(super) node_list: Option<OutputKind>,
    /// Whether votequorum's phase of a new ring's synchronization has begun, and this node has not
    /// yet sent its barrier, the message that ends its part of that phase.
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
    /// The inputs and expired timers that pile up while the process is paused (SIGSTOP), or `None`
    /// if it is not paused.
    pub(super) paused: Option<Deferred>,
    /// The end time and the length of each pause of this process that exceeded 80% of the token
    /// timeout. corosync reports these pauses as `stats.schedmiss`.
    pub(super) scheduling_misses: Vec<(Duration, Duration)>,
    /// While corosync is shutting down cleanly, the number in the `Event::Stop` at which it will
    /// exit, and otherwise `None`. The number tells that event from one that was meant for an
    /// earlier process.
    pub(super) stopping: Option<u64>,
}

/// The inputs and expired timers that accumulate while a node is paused, and that the node handles
/// when it is resumed.
#[derive(Clone, Debug, Default)]
pub(super) struct Deferred {
    /// The time at which the pause began.
    pub(super) since: Duration,
    pub(super) inputs: Vec<Input>,
    pub(super) service_timers: Vec<u64>,
}

/// Returns the index of one of votequorum's timers in [`CorosyncProcess::timers`].
pub(super) fn timer_slot(timer: Timer) -> usize {
    match timer {
        Timer::LastManStanding => 0,
        Timer::Qdevice => 1,
    }
}

impl CorosyncProcess {
    /// Returns whether this corosync will change without further input: it is stopping, or a timer
    /// is running that nothing will restart. That is the timer of a quorum device whose process has
    /// disconnected, or a timer of a service other than votequorum.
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
