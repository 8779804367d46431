//! Derives advice from the simulated failures of a cluster.
//!
//! `quorate-conf` advises on what the file alone reveals. The simulation reveals three more
//! weaknesses: a split that leaves both sides quorate, a node whose loss stops the cluster, and a
//! *stall* (a time in which corosync delivers no messages) so long that a watchdog may reset
//! healthy nodes.
//!
//! A recommended change can bring a weakness of its own. So this module also simulates the cluster
//! with each change, and adds the new weaknesses to the advice. All times are in milliseconds.

use quorate_conf::{Advice, ClusterConfig, Review, quorum_config};
use quorate_timeline::text::plural;

use crate::failures::{Case, Failures, SimulatedFailure, simulate_failures};
use crate::split_brain;
use crate::table::{name, seconds};

/// The watchdog timeout of Proxmox's HA manager.
const PROXMOX_TIMEOUT: u64 = 60_000;
/// The default watchdog timeout of sbd, the fencing daemon of Pacemaker.
const SBD_TIMEOUT: u64 = 5000;

/// The default of `totem.token`.
const DEFAULT_TOKEN: u32 = 3000;
/// The default of `totem.token_coefficient`.
const DEFAULT_COEFFICIENT: u32 = 650;
/// The default of `quorum.device.timeout`.
const DEFAULT_DEVICE_TIMEOUT: u32 = 10_000;

/// The keys of corosync.conf that, if set wrongly, make the loss of a single node stop the cluster.
/// If the report already has advice on one of them, it omits its general warning about such a node.
const MISSING_VOTES_KEYS: [&str; 4] = [
    "quorum.two_node",
    "quorum.expected_votes",
    "quorum.device.net.host",
    "quorum.device.net.force_ip_version",
];

/// The most nodes for which recommended changes are checked for side effects. Larger clusters get
/// no such warnings.
const MAX_NODES_FOR_FIXES: usize = 8;
/// How many recommended changes are checked for side effects. Each takes a further simulation of
/// all failures.
const MAX_FIXES: usize = 8;

/// What is known about the watchdog, which resets a node if corosync stalls for too long.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Watchdog {
    /// The timeout that the user has passed with `--watchdog`.
    pub(crate) timeout: Option<u64>,
    /// Whether the cluster seems to run Proxmox, which has its own watchdog and does not use sbd.
    pub(crate) is_proxmox: bool,
}

/// Adds advice on the weaknesses that the simulated `failures` reveal. Then simulates the changes
/// that the advice in `review` recommends, and records the weaknesses that each change would bring.
pub(crate) fn add(
    review: &mut Review,
    config: &ClusterConfig,
    failures: &Failures,
    watchdog: Watchdog,
) {
    let found = weaknesses(config, failures, watchdog);
    for advice in &found {
        review.advise(advice.clone());
    }
    review.advice.sort_by_key(|advice| !advice.split_brain);
    // A stall that endangers only sbd's short default is just a note, because the file does not say
    // whether the nodes run sbd.
    let stall = longest_stall(failures);
    if watchdog.timeout.is_none()
        && !watchdog.is_proxmox
        && is_near(stall, SBD_TIMEOUT)
        && !is_near(stall, PROXMOX_TIMEOUT)
    {
        let reason = stall_reason(stall, "sbd's default", SBD_TIMEOUT);
        let change = "if the nodes run sbd, state its timeout with --watchdog";
        review.note(Advice::new("totem.token", reason, change));
    }
    if config.nodes().len() > MAX_NODES_FOR_FIXES {
        return;
    }
    let all = review.advice.iter_mut();
    for advice in all.filter(|advice| !advice.fix.is_empty()).take(MAX_FIXES) {
        let Ok(fixed) = config.fixed(advice) else {
            continue;
        };
        let Ok(after) = simulate_failures(&fixed, &[]) else {
            continue;
        };
        let mut new = weaknesses(&fixed, &after, watchdog);
        new.retain(|new| {
            !found
                .iter()
                .any(|old| (&old.key, &old.reason) == (&new.key, &new.reason))
        });
        let new = new.iter().map(|new| format!("{}: {}", new.key, new.reason));
        advice.brings.extend(new);
        advice.brings.extend(fewer_losses(failures, &after));
    }
}

/// Returns a warning if a change makes the cluster tolerate fewer node failures, one after another.
/// `before` and `after` are the results without and with the change.
fn fewer_losses(before: &Failures, after: &Failures) -> Option<String> {
    let limit = |failures: &Failures| {
        let survives = failures.survives.as_ref()?;
        Some(survives.one_after_another.as_ref()?.nodes)
    };
    let (before, after) = (limit(before)?, limit(after)?);
    (after < before).then(|| {
        format!(
            "the cluster survives the loss of {}, not of {before}",
            plural(after, "node")
        )
    })
}

/// Returns advice on the weaknesses that the advice of `quorate-conf` does not already explain.
fn weaknesses(config: &ClusterConfig, failures: &Failures, watchdog: Watchdog) -> Vec<Advice> {
    let known = config.advice();
    let mut found = split_brain::advice(config);
    // Blame the loss of one node only if missing votes do not already explain it.
    let lacks_votes = failures.nodes.iter().any(|node| !node.joins)
        || !config.device_refusals().is_empty()
        || known.iter().chain(&found).any(|advice| {
            MISSING_VOTES_KEYS.contains(&&advice.key[..])
                || (advice.key == "quorum.device" && config.nodes().len() == 2)
        });
    if !lacks_votes {
        found.extend(indispensable_node(config, failures));
    }
    let stall = longest_stall(failures);
    let timeout = watchdog.timeout.unwrap_or(PROXMOX_TIMEOUT);
    // A single node has no peer whose failure could stall it.
    if is_near(stall, timeout) && config.nodes().len() > 1 {
        let reason = match watchdog.timeout {
            Some(_) => stall_reason(stall, "the", timeout),
            None if watchdog.is_proxmox => stall_reason(stall, "Proxmox's", timeout),
            None => stall_reason(stall, "Proxmox's", timeout) + " and above sbd's usual ones",
        };
        found.push(shorter_timeouts(
            config,
            reason + ": nodes that are fine may be reset",
            timeout,
        ));
    }
    if let (Some(timeout), false) = (watchdog.timeout, watchdog.is_proxmox) {
        found.extend(sync_timeout_for_sbd(config, timeout));
    }
    found
}

/// Returns advice if the quorum device's `sync_timeout` exceeds the `watchdog` timeout of sbd.
///
/// A node that waits for its device's vote reports nothing, so sbd could reset the node later than
/// the other nodes assume. sbd compares the two timeouts in whole seconds.
fn sync_timeout_for_sbd(config: &ClusterConfig, watchdog: u64) -> Option<Advice> {
    const KEY: &str = "quorum.device.sync_timeout";
    let timeout = u64::from(quorum_config(config.keys()).device?.sync_timeout);
    // Less than a second counts as 0, but the key cannot be 0.
    let highest = (watchdog / 1000 * 1000).max(999);
    let reason = format!(
        "sbd without a disk does not start, or resets a running node, while this timeout, {}, exceeds its watchdog timeout of {}",
        seconds(timeout),
        seconds(watchdog)
    );
    let change =
        format!("set it to at most {highest}, raise SBD_WATCHDOG_TIMEOUT, or give sbd a disk");
    (timeout / 1000 * 1000 > highest).then(|| Advice::new(KEY, reason, change).sets(KEY, highest))
}

fn longest_stall(failures: &Failures) -> u64 {
    failures
        .cases
        .iter()
        .filter_map(|case| case.stall_ms)
        .max()
        .unwrap_or(0)
}

/// Words the warning that a stall comes near or exceeds the watchdog's `timeout`. `whose` is the
/// word before "watchdog timeout", such as `Proxmox's`.
fn stall_reason(stall: u64, whose: &str, timeout: u64) -> String {
    let relation = if stall > timeout { "above" } else { "near" };
    let (stall, timeout) = (seconds(stall), seconds(timeout));
    format!(
        "a failure stalls the cluster for up to {stall}, {relation} {whose} watchdog timeout of {timeout}"
    )
}

/// Returns whether a stall lasts at least three quarters of the `watchdog` timeout, and so risks a
/// reset of the node.
fn is_near(stall: u64, watchdog: u64) -> bool {
    stall >= watchdog / 4 * 3
}

/// Returns advice if the loss of a single node leaves all other nodes without quorum.
fn indispensable_node(config: &ClusterConfig, failures: &Failures) -> Option<Advice> {
    let fatal = |case: &Case| match case.failures[..] {
        [SimulatedFailure::Node(node)] if case.quorate.is_empty() && !case.inquorate.is_empty() => {
            Some(node)
        }
        _ => None,
    };
    let node = name(failures, failures.cases.iter().find_map(fatal)?);
    Some(if failures.nodes.iter().any(|node| node.votes != 1) {
        let reason = format!("without the votes of {node}, the other nodes are not quorate");
        Advice::removal(
            "nodelist.node.quorum_votes",
            reason,
            "give every node one vote",
        )
    } else if config.device().is_some() {
        let reason = format!("too low: the device does not make up for the loss of {node}");
        Advice::new("quorum.device.votes", reason, "set it to 1").sets("quorum.device.votes", 1)
    } else {
        let reason = format!("it only favors one node: the loss of {node} stops the cluster");
        Advice::new(
            "quorum.auto_tie_breaker",
            reason,
            "replace it by a quorum device or a third node",
        )
    })
}

/// Returns advice to shorten the timeouts that cause long stalls, so that no stall takes more than
/// 60 % of the `watchdog` timeout.
fn shorter_timeouts(config: &ClusterConfig, reason: String, watchdog: u64) -> Advice {
    let longest = watchdog / 5 * 3;
    let timing = config.timing();
    let keys = config.keys();
    // Each change is a key with its highest value, or with `None` if the key should be removed.
    let mut changes = Vec::new();
    let membership_stall = (timing.token + timing.consensus).as_millis() as u64;
    if is_near(membership_stall, watchdog) {
        // The stall is the token timeout plus the consensus timeout, which by default is 1.2 times
        // the token timeout.
        let highest = longest / 22 * 10;
        let token = keys.u32("totem.token").filter(|token| *token > 0);
        let token = u64::from(token.unwrap_or(DEFAULT_TOKEN));
        let coefficient = keys.u32("totem.token_coefficient");
        let coefficient = u64::from(coefficient.unwrap_or(DEFAULT_COEFFICIENT));
        let nodes_beyond_two = config.nodes().len().saturating_sub(2) as u64;
        changes.extend((token > highest).then_some(("totem.token", Some(highest))));
        // Each node beyond the second adds the coefficient to the token timeout. Compute the
        // highest coefficient that fits.
        let lower = highest
            .saturating_sub(token)
            .checked_div(nodes_beyond_two)
            .filter(|lower| *lower < coefficient);
        changes.extend(lower.map(|lower| ("totem.token_coefficient", Some(lower))));
        changes.extend(
            keys.u32("totem.consensus")
                .map(|_| ("totem.consensus", None)),
        );
    }
    // A device needs up to 1.6 times its timeout to conclude that its server is lost.
    let timeout = keys.u32("quorum.device.timeout");
    let timeout = u64::from(timeout.unwrap_or(DEFAULT_DEVICE_TIMEOUT));
    if config.device().is_some() && is_near(timeout * 8 / 5, watchdog) {
        changes.push(("quorum.device.timeout", Some(longest / 8 * 5)));
    }
    // If neither the membership nor the device causes the stall, a link's ping timeout does.
    let Some((key, _)) = changes.first() else {
        return Advice::new("totem.interface.knet_ping_timeout", reason, "remove it");
    };
    // The text of the change is filled in below, once all its steps are known.
    let mut advice = Advice::new(key, reason, "");
    let mut steps = Vec::new();
    for (key, value) in changes {
        steps.push(match value {
            None => format!("remove {key}"),
            Some(0) => format!("set {key} to 0"),
            Some(value) => format!("set {key} to at most {value}"),
        });
        advice
            .fix
            .insert(key.to_owned(), value.map(|value| value.to_string()));
    }
    advice.change =
        steps.join(" and ") + "; a shorter pause of a node or the network then counts as a failure";
    advice
}
