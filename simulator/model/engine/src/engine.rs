//! The state machine: its state, its start, and the dispatch of inputs.

use std::collections::BTreeMap;

use thiserror::Error;

use crate::apply_config::ConfigSource;
use crate::compat::Compat;
use crate::config::{ConfigError, ConfigWarning, QuorumConfig};
use crate::downscale::Downscale;
use crate::effect::{Effect, KeyValue, LogLevel, LogLine, Timer};
use crate::ids::{NodeId, RingId};
use crate::input::Input;
use crate::last_man_standing::LastManStanding;
use crate::message::Message;
use crate::node::Node;
use crate::node_table::NodeTable;
use crate::notifications::Tracker;
use crate::qdevice::Qdevice;
use crate::quorum::QuorumChange;
use crate::sync::{Membership, SyncState};
use crate::tie_breaker::{NodeIdRange, TieBreaker};
use crate::wait_for_all::WaitForAll;

/// votequorum on one node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Engine {
    pub(crate) compat: Compat,
    pub(crate) config: QuorumConfig,
    pub(crate) nodes: NodeTable,
    pub(crate) quorum: u32,
    pub(crate) quorate: bool,
    pub(crate) two_node: bool,
    pub(crate) wait_for_all: WaitForAll,
    pub(crate) last_man_standing: LastManStanding,
    pub(crate) tie_breaker: TieBreaker,
    /// The tie breaker as read at startup, which every reload restores.
    pub(crate) configured_tie_breaker: TieBreaker,
    pub(crate) last_majority: Option<NodeIdRange>,
    pub(crate) downscale: Downscale,
    pub(crate) qdevice: Qdevice,
    pub(crate) membership: Membership,
    pub(crate) sync: SyncState,
    pub(crate) trackers: Vec<Tracker>,
    multicast_possible: bool,
    keys: BTreeMap<&'static str, KeyValue>,
    pub(crate) effects: Vec<Effect>,
}

/// corosync does not start with this configuration.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{error}")]
pub struct StartError {
    /// The cause.
    #[source]
    pub error: ConfigError,
    /// The lines logged before the error.
    pub log: Vec<LogLine>,
}

impl Engine {
    /// Starts votequorum on a node that has not joined a ring yet.
    ///
    /// `restored_barrier` is the value of the last [`Effect::PersistBarrier`] of an earlier run on
    /// this node, or 0.
    ///
    /// # Errors
    ///
    /// If corosync would not start with this configuration.
    pub fn start(
        node: NodeId,
        config: QuorumConfig,
        compat: Compat,
        restored_barrier: u32,
    ) -> Result<(Engine, Vec<Effect>), StartError> {
        let mut engine = Engine {
            compat,
            config: QuorumConfig::default(),
            nodes: NodeTable::new(node),
            quorum: 0,
            quorate: false,
            two_node: false,
            wait_for_all: WaitForAll::default(),
            last_man_standing: LastManStanding::default(),
            tie_breaker: TieBreaker::Off,
            configured_tie_breaker: TieBreaker::Off,
            last_majority: None,
            downscale: Downscale::default(),
            qdevice: Qdevice::default(),
            membership: Membership::default(),
            sync: SyncState::default(),
            trackers: Vec::new(),
            multicast_possible: true,
            keys: BTreeMap::new(),
            effects: Vec::new(),
        };
        engine.set_key("this_node_id", KeyValue::U32(node.0));
        let applied = if node == NodeId::QDEVICE {
            Err(ConfigError::NodeIdZero)
        } else {
            engine.apply_config(&config, ConfigSource::Startup { restored_barrier })
        };
        if let Err(error) = applied {
            let lines = engine
                .effects
                .into_iter()
                .filter_map(|effect| match effect {
                    Effect::Log(line) => Some(line),
                    _ => None,
                });
            return Err(StartError {
                error,
                log: lines.collect(),
            });
        }
        engine.config = config;
        engine.recalculate(QuorumChange::RaiseOnly);
        engine.multicast_local_info();
        let effects = std::mem::take(&mut engine.effects);
        Ok((engine, effects))
    }

    /// Handles one input and returns its effects.
    pub fn handle(&mut self, input: Input) -> Vec<Effect> {
        match input {
            Input::SyncInit { ring, members } => self.sync_init(ring, members),
            Input::SyncProcess => self.sync_process(),
            Input::SyncActivate => self.sync_activate(),
            // The next synchronization overwrites what this one changed.
            Input::SyncAbort => {}
            Input::Deliver { from, message } => self.deliver(from, &message),
            Input::Request { client, request } => self.request(client, request),
            Input::Disconnect { client } => self.disconnect(client),
            Input::TimerExpired(Timer::LastManStanding) => self.last_man_standing_expired(),
            Input::TimerExpired(Timer::Qdevice) => self.qdevice_expired(),
            Input::Reload(config) => self.reload(*config),
            Input::CancelWaitForAll => self.cancel_wait_for_all(),
            Input::Leave => self.leave(),
            Input::MulticastPossible(possible) => self.multicast_possible = possible,
        }
        std::mem::take(&mut self.effects)
    }

    /// Handles messages as [`Input::Deliver`] does, up to the first one that has effects. In a
    /// large ring most have none.
    pub fn deliver_until_effect<'a>(
        &mut self,
        messages: impl IntoIterator<Item = (NodeId, &'a Message)>,
    ) -> Vec<Effect> {
        for (from, message) in messages {
            self.deliver(from, message);
            if !self.effects.is_empty() {
                break;
            }
        }
        std::mem::take(&mut self.effects)
    }

    /// The local node.
    #[must_use]
    pub fn node_id(&self) -> NodeId {
        self.nodes.local.id
    }

    /// Whether this node considers its partition quorate.
    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// The ring of the last membership change.
    #[must_use]
    pub fn ring(&self) -> RingId {
        self.membership.ring
    }

    /// The members of that ring.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        &self.membership.members
    }

    /// Whether a synchronization is in progress.
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        self.sync.in_progress
    }

    /// The record of the local node.
    #[must_use]
    pub fn local_node(&self) -> &Node {
        &self.nodes.local
    }

    /// The records of all known nodes: the others ascending, the local node last.
    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter()
    }

    /// The values of the cmap keys `runtime.votequorum.*`.
    #[must_use]
    pub fn runtime_keys(&self) -> &BTreeMap<&'static str, KeyValue> {
        &self.keys
    }

    pub(crate) fn multicast(&mut self, message: Message) -> bool {
        if self.multicast_possible {
            self.effects.push(Effect::Multicast(message));
        }
        self.multicast_possible
    }

    /// cmap does not notify if the value is unchanged.
    pub(crate) fn set_key(&mut self, name: &'static str, value: KeyValue) {
        if self.keys.insert(name, value) != Some(value) {
            self.effects.push(Effect::SetRuntimeKey { name, value });
        }
    }

    pub(crate) fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.effects.push(Effect::Log(LogLine {
            level,
            text: text.into(),
        }));
    }

    pub(crate) fn warn(&mut self, warning: ConfigWarning) {
        self.log(warning.level(), warning.to_string());
    }
}
