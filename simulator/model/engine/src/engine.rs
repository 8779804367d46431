//! Defines [`Engine`], starts it, and dispatches its inputs.
//!
//! The other modules each add the methods for one feature of votequorum. These methods append their
//! outputs to the engine's list of effects, which the public entry points take and return.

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
use crate::node::{Node, NodeFlags};
use crate::node_table::NodeTable;
use crate::notifications::Tracker;
use crate::qdevice::Qdevice;
use crate::quorum::QuorumChange;
use crate::sync::{Membership, SyncState};
use crate::tie_breaker::{NodeIdRange, TieBreaker};
use crate::wait_for_all::WaitForAll;

/// The state machine of votequorum on one node. It turns each [`Input`] into a list of [`Effect`]s.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Engine {
    pub(crate) compat: Compat,
    /// The configuration as it was last read. Options that are in effect have fields of their own,
    /// because a conflict can disable an option and a reload changes only some options.
    pub(crate) config: QuorumConfig,
    pub(crate) nodes: NodeTable,
    /// The number of votes that a partition needs to be quorate.
    pub(crate) quorum: u32,
    pub(crate) quorate: bool,
    pub(crate) two_node: bool,
    pub(crate) wait_for_all: WaitForAll,
    pub(crate) last_man_standing: LastManStanding,
    /// The tie breaker in effect, which is off if it conflicts with other options.
    pub(crate) tie_breaker: TieBreaker,
    /// The rule from `auto_tie_breaker_node` as it was read at startup. Every reload starts from
    /// this value, because a conflict that has turned the tie breaker off may be gone.
    pub(crate) configured_tie_breaker: TieBreaker,
    /// The lowest and highest member at the time when this node last had a majority of the votes,
    /// or `None` if the node has never had a majority.
    pub(crate) last_majority: Option<NodeIdRange>,
    pub(crate) downscale: Downscale,
    pub(crate) qdevice: Qdevice,
    pub(crate) membership: Membership,
    pub(crate) sync: SyncState,
    /// The clients that have subscribed to notifications, with the newest client first.
    pub(crate) trackers: Vec<Tracker>,
    /// Whether votequorum's multicasts succeed. `Input::MulticastPossible(false)` clears it to
    /// simulate a full totem send queue.
    multicast_possible: bool,
    runtime_keys: BTreeMap<&'static str, KeyValue>,
    /// The outputs that the current input has caused so far.
    pub(crate) effects: Vec<Effect>,
}

#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{error}")]
pub struct StartError {
    #[source]
    pub error: ConfigError,
    /// The lines that votequorum logged before it found the mistake.
    pub log: Vec<LogLine>,
}

impl Engine {
    /// Starts votequorum on a node that has not joined a ring yet.
    ///
    /// # Errors
    ///
    /// Fails if corosync would not start with this configuration.
    pub fn start(
        node: NodeId,
        config: QuorumConfig,
        compat: Compat,
    ) -> Result<(Engine, Vec<Effect>), StartError> {
        // Begin inquorate, with all options off and only the local node known.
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
            runtime_keys: BTreeMap::new(),
            effects: Vec::new(),
        };
        engine.set_key("this_node_id", KeyValue::U32(node.0));
        // The id 0 is refused first, because it means the quorum device.
        let applied = if node == NodeId::QDEVICE {
            Err(ConfigError::NodeIdZero)
        } else {
            engine.apply_config(&config, ConfigSource::Startup)
        };
        if let Err(error) = applied {
            // A failed start keeps only its log lines, and discards all other effects.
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
        // Calculate the first quorum from the local node alone, and queue the message with its
        // votes.
        engine.recalculate(QuorumChange::RaiseOnly);
        engine.multicast_local_info();
        let effects = std::mem::take(&mut engine.effects);
        Ok((engine, effects))
    }

    /// Handles one input, and returns the effects that the caller must apply in order.
    pub fn handle(&mut self, input: Input) -> Vec<Effect> {
        match input {
            Input::SyncInit { ring, members } => self.sync_init(ring, members),
            Input::SyncProcess => self.sync_process(),
            Input::SyncActivate => self.sync_activate(),
            // Nothing is undone: the next synchronization overwrites what the aborted one has
            // changed.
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

    /// Handles messages, each with its sender, as [`Input::Deliver`] does. Stops after the first
    /// message that has effects, and leaves the other messages in the iterator. This saves work in
    /// a large ring, where most messages have no effect.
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

    #[must_use]
    pub fn node_id(&self) -> NodeId {
        self.nodes.local.id
    }

    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// Returns the id of the newest ring that this node has joined, even if its synchronization is
    /// not complete.
    #[must_use]
    pub fn ring(&self) -> RingId {
        self.membership.ring
    }

    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        &self.membership.members
    }

    /// Returns whether a membership change is being synchronized, which lasts from
    /// [`Input::SyncInit`] to [`Input::SyncActivate`].
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        self.sync.in_progress
    }

    #[must_use]
    pub fn local_node(&self) -> &Node {
        &self.nodes.local
    }

    /// Returns the records of all known nodes: first the other nodes in the order of their ids, and
    /// then the local node.
    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter()
    }

    /// Returns the values of the cmap keys `runtime.votequorum.NAME`, by NAME.
    #[must_use]
    pub fn runtime_keys(&self) -> &BTreeMap<&'static str, KeyValue> {
        &self.runtime_keys
    }

    /// Asks the caller to send a message to all members of the ring. Returns false, and drops the
    /// message, while `Input::MulticastPossible(false)` simulates a full send queue.
    pub(crate) fn multicast(&mut self, message: Message) -> bool {
        if self.multicast_possible {
            self.effects.push(Effect::Multicast(message));
        }
        self.multicast_possible
    }

    /// Sets or clears flags of the local node, without telling the other nodes.
    pub(crate) fn assign_local_flags(&mut self, flags: NodeFlags, on: bool) {
        self.nodes.local.flags.assign(flags, on);
    }

    /// Sets the cmap key `runtime.votequorum.NAME`. An unchanged value causes no effect, because
    /// cmap does not notify its clients then.
    pub(crate) fn set_key(&mut self, name: &'static str, value: KeyValue) {
        if self.runtime_keys.insert(name, value) != Some(value) {
            self.effects.push(Effect::SetRuntimeKey { name, value });
        }
    }

    /// Like [`Self::set_key`], but causes an effect even if the engine has set this value before.
    pub(crate) fn rewrite_key(&mut self, name: &'static str, value: KeyValue) {
        self.runtime_keys.remove(name);
        self.set_key(name, value);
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
