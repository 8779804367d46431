//! The state of a running corosync, which is lost with its process.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::{ClientId, Engine, Input, Timer};

use super::cpg::CpgService;
use super::output::OutputKind;

#[derive(Clone, Debug, Default)]
pub(super) struct CorosyncProcess {
    /// Both are `None` while the node is down.
    pub(super) engine: Option<Engine>,
    pub(super) cpg: Option<CpgService>,
    /// Whether its ring follows another one.
    pub(super) has_had_ring: bool,
    /// What libquorum's nodelist callback is going to report of the new ring.
    pub(super) node_list: Option<OutputKind>,
    /// votequorum's phase has begun, and this node has not finished it.
    pub(super) owes_barrier: bool,
    /// The `totem.config_version` that it has sent last, and the highest one of its ring.
    pub(super) sent_config_version: u64,
    pub(super) highest_config_version: u64,
    pub(super) has_compared_config_versions: bool,
    /// Clients of votequorum.
    pub(super) clients: BTreeSet<ClientId>,
    /// The one that sent the last `votequorum_qdevice_poll`.
    pub(super) polling_client: Option<ClientId>,
    /// The one that is the simulated quorum device.
    pub(super) device_client: Option<ClientId>,
    /// The number of each running timer of votequorum.
    pub(super) timers: [Option<u64>; 2],
    /// Running timers of other services.
    pub(super) service_timers: BTreeSet<u64>,
    pub(super) paused: Option<Deferred>,
    /// The end and the length of its long pauses.
    pub(super) scheduling_misses: Vec<(Duration, Duration)>,
    /// The number of its clean stop.
    pub(super) stopping: Option<u64>,
}

/// What a paused node handles when it is resumed.
#[derive(Clone, Debug, Default)]
pub(super) struct Deferred {
    pub(super) since: Duration,
    pub(super) inputs: Vec<Input>,
    pub(super) service_timers: Vec<u64>,
}

/// The index into [`CorosyncProcess::timers`].
pub(super) fn timer_slot(timer: Timer) -> usize {
    match timer {
        Timer::LastManStanding => 0,
        Timer::Qdevice => 1,
    }
}

impl CorosyncProcess {
    /// Whether it is stopping, or a timeout is running that nothing will restart: that of a quorum
    /// device whose process has disconnected, or that of a service.
    pub(super) fn awaits_timeout(&self) -> bool {
        let polls = self
            .polling_client
            .is_some_and(|client| self.clients.contains(&client));
        self.stopping.is_some()
            || (self.awaits(Timer::Qdevice) && !polls)
            || (self.paused.is_none() && !self.service_timers.is_empty())
    }

    pub(super) fn awaits(&self, timer: Timer) -> bool {
        self.paused.is_none() && self.timers[timer_slot(timer)].is_some()
    }
}
