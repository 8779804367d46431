//! The settings by which corosync can give quorum to a side without a majority, and the advice on
//! each.

use quorate_conf::{Advice, ClusterConfig, quorum_config};
use quorate_proto::votequorum::{
    VOTEQUORUM_INFO_ALLOW_DOWNSCALE, VOTEQUORUM_INFO_AUTO_TIE_BREAKER,
    VOTEQUORUM_INFO_LAST_MAN_STANDING, VOTEQUORUM_INFO_TWONODE,
};

use crate::failures::{Baseline, tie_break_order};

/// The highest quorum that corosync 3.1 can store, because it uses 8 bits.
const QUORUM_MAX: u64 = 255;

const TIE_BREAKER_NODE: &str = "quorum.auto_tie_breaker_node";
const ALGORITHM: &str = "quorum.device.net.algorithm";
const EXPECTED: &str = "quorum.expected_votes";
const MAJORITY: &str = "remove it, so that quorum always requires a majority";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Suspect {
    TwoNode,
    /// `first` is the node that decides the first tie.
    TieBreaker {
        first: u32,
    },
    LastManStanding,
    Downscale,
    LowExpectedVotes(u32),
    DeviceWithLms,
    /// The votes of this key bring quorum above [`QUORUM_MAX`].
    Overflow(&'static str),
}

/// Returns the suspects that are in effect. Corosync ignores many keys beside others.
pub(super) fn find(config: &ClusterConfig, baseline: &Baseline<'_>) -> Vec<Suspect> {
    let Some(info) = baseline.node_info() else {
        return Vec::new();
    };
    let first = tie_break_order(baseline).0.first().copied().unwrap_or(1);
    let options = [
        (VOTEQUORUM_INFO_TWONODE, Suspect::TwoNode),
        (
            VOTEQUORUM_INFO_AUTO_TIE_BREAKER,
            Suspect::TieBreaker { first },
        ),
        (VOTEQUORUM_INFO_LAST_MAN_STANDING, Suspect::LastManStanding),
        (VOTEQUORUM_INFO_ALLOW_DOWNSCALE, Suspect::Downscale),
    ];
    let in_effect = options
        .into_iter()
        .filter(|(flag, _)| info.flags & flag != 0);
    let mut suspects = Vec::from_iter(in_effect.map(|(_, suspect)| suspect));

    let algorithm = config.keys().str(ALGORITHM).unwrap_or_default();
    if config.device().is_some() && algorithm.ends_with("lms") {
        suspects.push(Suspect::DeviceWithLms);
    }
    let sum = config.sum_of_votes();
    let all = sum + u64::from(info.qdevice_votes);
    let expected = config.expected_votes_in_effect();
    if let Some(votes) = expected.filter(|votes| u64::from(*votes) < all) {
        suspects.push(Suspect::LowExpectedVotes(votes));
    }
    // Quorum can follow from each of these totals. Blame the key of the first that overflows.
    let totals = [
        (sum, "nodelist.node.quorum_votes"),
        (all, "quorum.device.votes"),
        (expected.unwrap_or(0).into(), EXPECTED),
    ];
    let overflow = totals
        .into_iter()
        .find(|(votes, _)| votes / 2 + 1 > QUORUM_MAX);
    suspects.extend(overflow.map(|(_, key)| Suspect::Overflow(key)));
    suspects
}

impl Suspect {
    /// Returns the key or section without which the file lacks this setting.
    pub(super) fn setting(self) -> &'static str {
        match self {
            Self::TwoNode => "quorum.two_node",
            Self::TieBreaker { .. } => "quorum.auto_tie_breaker",
            Self::LastManStanding => "quorum.last_man_standing",
            Self::Downscale => "quorum.allow_downscale",
            Self::LowExpectedVotes(_) => EXPECTED,
            Self::DeviceWithLms => "quorum.device",
            Self::Overflow(key) => key,
        }
    }

    /// `is_safe` tells whether a changed file has no split brain.
    pub(super) fn advice(
        self,
        config: &ClusterConfig,
        is_safe: impl Fn(&ClusterConfig) -> bool,
    ) -> Advice {
        let key = self.setting();
        match self {
            Self::TwoNode => on_two_node(config, key),
            Self::TieBreaker { first } => {
                let reason = "two sides can each win a tie, and are then both quorate";
                let change = format!(
                    "set {TIE_BREAKER_NODE} to the single id {first}, and restart the nodes"
                );
                let fixed_node = Advice::new(key, reason, change).sets(TIE_BREAKER_NODE, first);
                if config.fixed(&fixed_node).is_ok_and(|fixed| is_safe(&fixed)) {
                    return fixed_node;
                }
                Advice::removal(key, reason, MAJORITY).removes(TIE_BREAKER_NODE)
            }
            Self::LastManStanding => {
                let reason = "it lowers quorum as nodes leave, and the nodes that have left can \
                              then be quorate beside the rest";
                Advice::removal(key, reason, MAJORITY).removes("quorum.last_man_standing_window")
            }
            Self::Downscale => {
                let reason = "a node that restarts while others are stopped adopts a lower quorum, \
                              and can then be quorate beside a majority";
                if config.keys().u32(EXPECTED).is_none() {
                    return Advice::removal(key, reason, MAJORITY);
                }
                let change = format!("remove it, and {EXPECTED}, which would then take effect");
                Advice::removal(key, reason, change).removes(EXPECTED)
            }
            Self::LowExpectedVotes(votes) => {
                let mut reason = "lower than the sum of the votes: nodes that start in two \
                                  separate parts are quorate in both"
                    .to_owned();
                if 2 * u64::from(votes) <= config.sum_of_votes() {
                    reason += &format!(
                        ", and libncssdk takes neither corosync-quorumtool -e {votes} nor its alert for an override"
                    );
                }
                let change = "remove it; corosync adds up the votes of the node list";
                Advice::removal(key, reason, change)
            }
            Self::DeviceWithLms => on_lms(config),
            Self::Overflow(_) => {
                let reason = "corosync 3.1 keeps quorum in 8 bits: above 255 it starts again from \
                              0, and several parts are quorate at once";
                let change = "remove it, or lower the votes until their sum is below 510";
                Advice::removal(key, reason, change)
            }
        }
    }
}

fn on_two_node(config: &ClusterConfig, key: &str) -> Advice {
    let nodes = config.nodes().len();
    if nodes > 2 {
        let reason = format!(
            "the cluster has {nodes} nodes, and with this key any 1 or 2 of them are quorate \
             beside the others"
        );
        return Advice::removal(key, reason, MAJORITY);
    }
    let reason = "when the nodes lose each other both are quorate, and only fencing keeps them \
                  from running the same services";
    let advice = Advice::new(key, reason, "replace it by a quorum device or a third node");
    config
        .adding_device(advice.clone().removes(key))
        .unwrap_or(advice)
}

fn on_lms(config: &ClusterConfig) -> Advice {
    let reason = "with lms, a side can keep the device's votes while another side gets them too";
    let mut listed = quorum_config(config.keys()).nodelist.into_iter();
    let has_single_votes = listed.all(|node| node.quorum_votes.unwrap_or(1) == 1);
    if has_single_votes && config.nodes().len().is_multiple_of(2) {
        let change = "set it to ffsplit, with quorum.device.votes: 1";
        let advice = Advice::new(ALGORITHM, reason, change);
        return advice
            .sets(ALGORITHM, "ffsplit")
            .sets("quorum.device.votes", 1);
    }
    let change = "remove quorum.device, so that quorum always requires a majority";
    Advice::new(ALGORITHM, reason, change).removes("quorum.device")
}
