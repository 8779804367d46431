//! Applies votequorum's configuration at startup and at a reload.
//!
//! Several options exclude each other. At startup, most conflicts are errors. A running daemon must
//! go on, so a reload mostly disables the quorum device instead, and logs the conflict. A reload
//! also changes only the votes, `two_node` and the quorum device: all other options keep their
//! values from startup.
//!
//! The options are applied one after another, and an error undoes nothing. The order of the steps
//! therefore decides which error is reported, and what a failed reload has already changed.

use crate::config::{ConfigError, ConfigWarning, DeviceConfig, NodelistVotes, QuorumConfig};
use crate::downscale::Downscale;
use crate::effect::{KeyValue, LogLevel};
use crate::engine::Engine;
use crate::last_man_standing::LastManStanding;
use crate::message::Reconfigure;
use crate::tie_breaker::TieBreaker;
use quorate_proto::CsError;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ConfigSource {
    Startup,
    Reload,
}

impl Engine {
    /// Applies a changed configuration at runtime, and multicasts the resulting votes so that all
    /// members recalculate quorum.
    pub(crate) fn reload(&mut self, config: QuorumConfig) {
        let old_votes = self.nodes.local.votes;
        let old_expected = self.nodes.local.expected_votes;
        if let Err(error) = self.apply_config(&config, ConfigSource::Reload) {
            self.log(LogLevel::Critical, error.to_string());
            self.log(LogLevel::Critical, "keeping the previous votes");
        }
        self.config = config;
        self.multicast_local_info();
        self.multicast_qdevice_votes();
        let node = self.nodes.local.id;
        let votes = self.nodes.local.votes;
        if votes != old_votes {
            self.reconfigure_or_log(Reconfigure::NodeVotes { node, votes });
        }
        let expected = self.nodes.local.expected_votes;
        if expected != old_expected {
            self.reconfigure_or_log(Reconfigure::ExpectedVotes(expected));
        }
    }

    /// Ends `wait_for_all`'s wait for absent nodes on all members, after an administrator has set
    /// the cmap key `quorum.cancel_wait_for_all`.
    ///
    /// The configuration is first applied again. corosync does so too, because it resets that key
    /// to 0, and a changed key triggers a reload.
    pub(crate) fn cancel_wait_for_all(&mut self) {
        self.reload(self.config.clone());
        self.reconfigure_or_log(Reconfigure::CancelWaitForAll {
            node: self.nodes.local.id,
        });
    }

    /// Multicasts a change that no client has requested. A failure to send is logged, because there
    /// is no client to tell.
    fn reconfigure_or_log(&mut self, change: Reconfigure) {
        if self.reconfigure(change) != CsError::CS_OK {
            self.log(
                LogLevel::Error,
                format!("could not be multicast: {change:?}"),
            );
        }
    }

    pub(crate) fn apply_config(
        &mut self,
        config: &QuorumConfig,
        source: ConfigSource,
    ) -> Result<(), ConfigError> {
        if source == ConfigSource::Reload {
            // An odd sum of votes may have disabled the tie breaker, and the sum may have changed
            // since.
            self.set_tie_breaker(self.configured_tie_breaker.clone());
        }
        // `listed` sums up the node list's votes, and is `None` if the list lacks the local node.
        let listed = config.nodelist_votes(self.nodes.local.id);
        let device = config.configured_device();
        if let Some(device) = device {
            self.qdevice.timeout = device.timeout;
            self.qdevice.sync_timeout = device.sync_timeout;
            self.set_qdevice_enabled(true);
        }
        self.two_node = config.two_node;
        if listed.is_none() && config.explicit_expected_votes().is_none() {
            return Err(ConfigError::NoExpectedVotes);
        }
        if self.two_node && device.is_some() {
            self.resolve_two_node_with_device(source)?;
        }
        if source == ConfigSource::Startup {
            self.apply_startup_options(config);
        }
        if self.wait_for_all.follows_two_node {
            self.wait_for_all.on = self.two_node;
        }
        self.check_tie_breaker(listed)?;
        if let Some(device) = device {
            for error in self.device_conflicts(config, listed, device) {
                self.disable_device(error, source)?;
            }
        }
        self.apply_votes(config, listed, device);
        self.reset_wait_for_all(source);
        Ok(())
    }

    /// Resolves the conflict between `two_node` and a configured quorum device. If a device is
    /// already registered, `two_node` is disabled. Otherwise a start fails, and a reload disables
    /// the device.
    fn resolve_two_node_with_device(&mut self, source: ConfigSource) -> Result<(), ConfigError> {
        let error = ConfigError::TwoNodeWithDevice;
        if self.is_qdevice_registered() {
            self.two_node = false;
            self.log(
                LogLevel::Critical,
                format!("{error} (two_node is disabled because a device is registered)"),
            );
            return Ok(());
        }
        self.disable_device(error, source)
    }

    /// Handles an error in the configuration of the quorum device. At startup, returns the error.
    /// At a reload, logs the error and disables the device.
    fn disable_device(
        &mut self,
        error: ConfigError,
        source: ConfigSource,
    ) -> Result<(), ConfigError> {
        if source != ConfigSource::Reload {
            return Err(error);
        }
        self.log(
            LogLevel::Critical,
            format!("{error} (the quorum device is disabled)"),
        );
        self.set_qdevice_enabled(false);
        Ok(())
    }

    /// Applies the options that a reload cannot change: `wait_for_all`, `last_man_standing`,
    /// `auto_tie_breaker`, `allow_downscale` and `expected_votes_tracking`.
    fn apply_startup_options(&mut self, config: &QuorumConfig) {
        self.wait_for_all.on = config.wait_for_all.unwrap_or(false);
        self.wait_for_all.follows_two_node = config.wait_for_all.is_none();
        self.last_man_standing = LastManStanding {
            on: config.last_man_standing,
            window_ms: config.last_man_standing_window,
            timer_armed: false,
        };
        let tie_breaker = self.read_tie_breaker(config);
        if config.auto_tie_breaker {
            self.set_tie_breaker(tie_breaker.clone());
        }
        self.configured_tie_breaker = tie_breaker;
        self.downscale = Downscale {
            allowed: config.allow_downscale,
            tracking: config.expected_votes_tracking || config.allow_downscale,
            ..Downscale::default()
        };
        if self.downscale.tracking {
            self.set_tracking_barrier(0);
        }
    }

    fn read_tie_breaker(&mut self, config: &QuorumConfig) -> TieBreaker {
        match (
            config.auto_tie_breaker,
            config.auto_tie_breaker_node.as_deref(),
        ) {
            (false, None) => TieBreaker::Off,
            (false, Some(_)) => {
                self.warn(ConfigWarning::TieBreakerNodeUnused);
                TieBreaker::Off
            }
            (true, None) => TieBreaker::Lowest,
            (true, Some(text)) => TieBreaker::parse(text).unwrap_or_else(|| {
                self.warn(ConfigWarning::TieBreakerNodeInvalid);
                TieBreaker::Off
            }),
        }
    }

    /// Turns off `two_node` if it conflicts with the tie breaker, and the tie breaker if it is
    /// unsafe.
    ///
    /// The tie breaker is unsafe if the node list's votes (`listed`) have an odd sum and
    /// `wait_for_all` is off. With `last_man_standing`, that case is an error instead.
    fn check_tie_breaker(&mut self, listed: Option<NodelistVotes>) -> Result<(), ConfigError> {
        if !self.tie_breaker.is_on() {
            return Ok(());
        }
        // The wait_for_all that two_node implies stays on.
        if self.two_node {
            self.two_node = false;
            self.warn(ConfigWarning::TwoNodeOff);
        }
        // Half of an odd sum is rounded down, so a minority with the deciding node counts as a tie.
        // Without wait_for_all, the majority could restart and become quorate beside that minority.
        if listed.is_some_and(|votes| votes.sum % 2 == 1) && !self.wait_for_all.on {
            if self.last_man_standing.on {
                return Err(ConfigError::OddTieBreakerWithLastManStanding);
            }
            self.warn(ConfigWarning::TieBreakerOff);
            self.set_tie_breaker(TieBreaker::Off);
        }
        Ok(())
    }

    /// Returns every error that the quorum device causes in this configuration, except for the
    /// conflict with `two_node`.
    fn device_conflicts(
        &self,
        config: &QuorumConfig,
        listed: Option<NodelistVotes>,
        device: &DeviceConfig,
    ) -> Vec<ConfigError> {
        let explicit = config.explicit_expected_votes();
        let unequal = listed.is_some_and(|votes| votes.count != votes.sum);
        let too_high = explicit.zip(device.votes).is_some_and(|(expected, votes)| {
            votes > 0 && i64::from(expected) - i64::from(votes) < 2
        });
        [
            (
                ConfigError::LastManStandingWithDevice,
                self.last_man_standing.on,
            ),
            (ConfigError::TieBreakerWithDevice, self.tie_breaker.is_on()),
            (ConfigError::DownscaleWithDevice, self.downscale.allowed),
            (
                ConfigError::DeviceVotesWithExpectedVotes,
                device.votes.is_none() && explicit.is_some(),
            ),
            (
                ConfigError::DeviceVotesWithUnequalVotes,
                device.votes.is_none() && unequal,
            ),
            (ConfigError::DeviceVotesTooHigh, too_high),
        ]
        .into_iter()
        .filter_map(|(error, conflict)| conflict.then_some(error))
        .collect()
    }

    /// Sets the local node's votes, the quorum device's votes and the expected votes from the
    /// configuration. `listed` sums up the node list, and is `None` if the list lacks the local
    /// node.
    fn apply_votes(
        &mut self,
        config: &QuorumConfig,
        listed: Option<NodelistVotes>,
        device: Option<&DeviceConfig>,
    ) {
        let explicit = config.explicit_expected_votes();
        let configured = device.and_then(|device| device.votes);
        // If neither the device's votes nor the expected votes are configured, and the nodes have
        // one vote each, the device gets one vote less than the nodes together.
        let needs_default = device.is_some() && configured.is_none() && explicit.is_none();
        let default_votes = listed
            .filter(|votes| needs_default && votes.count == votes.sum)
            .map(|votes| votes.sum.saturating_sub(1));
        let local = &mut self.nodes.local;
        local.votes = listed.map_or(config.votes.unwrap_or(1), |votes| votes.local);
        if device.is_none() {
            self.nodes.qdevice.votes = 0;
        } else if let Some(votes) = configured.or(default_votes) {
            self.nodes.qdevice.votes = votes;
        }
        // Only the device's default votes are added to the expected votes here. If its votes are
        // configured, recalculate() raises the expected votes when the present votes exceed them.
        let sum = listed.map(|votes| {
            let device_votes = default_votes.unwrap_or(0);
            votes.sum.wrapping_add(device_votes)
        });
        let expected = self.expected_votes_with_barrier(explicit, sum);
        self.nodes.local.expected_votes = expected;
        self.set_barrier(expected);
        self.set_key("two_node", KeyValue::U8(self.two_node.into()));
    }

    /// Returns the node's expected votes, taking `expected_votes_tracking` into account.
    ///
    /// The configured value is `quorum.expected_votes` (`explicit`), or else the `sum` of the node
    /// list's votes. With tracking, the highest value seen so far (the tracking barrier) replaces
    /// it, although votequorum(5) calls that a minimum. The barrier is 0 after every start, in
    /// which case `sum` replaces `quorum.expected_votes`.
    fn expected_votes_with_barrier(&self, explicit: Option<u32>, sum: Option<u32>) -> u32 {
        let barrier = self.downscale.tracking_barrier;
        if !self.downscale.tracking {
            explicit.or(sum).unwrap_or(0)
        } else if barrier > 0 {
            barrier
        } else {
            sum.unwrap_or(self.nodes.local.expected_votes)
        }
    }

    /// Updates whether the node stays inquorate until all nodes are present, after its
    /// configuration has been applied.
    ///
    /// At startup, that wait begins if `wait_for_all` is on. A reload never begins the wait, but
    /// ends it by turning off `two_node`, if only that option had implied `wait_for_all`.
    fn reset_wait_for_all(&mut self, source: ConfigSource) {
        if self.wait_for_all.on {
            if source != ConfigSource::Reload {
                self.set_wait_for_all_status(true);
            }
        } else if self.wait_for_all.follows_two_node && self.wait_for_all.waiting {
            self.set_wait_for_all_status(false);
        }
    }

    fn set_tie_breaker(&mut self, tie_breaker: TieBreaker) {
        self.set_key("atb_type", KeyValue::U32(tie_breaker.code()));
        self.tie_breaker = tie_breaker;
    }

    fn set_qdevice_enabled(&mut self, enabled: bool) {
        self.qdevice.enabled = enabled;
        self.set_key("qdevice_can_operate", KeyValue::U8(enabled.into()));
    }
}
