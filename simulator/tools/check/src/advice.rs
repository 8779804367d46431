//! Advice that follows from the simulated failures.

use quorate_conf::{Advice, ClusterConfig, Review, quorum_config};
use quorate_timeline::text::plural;

use crate::failures::{Case, Failures, SimulatedFailure, simulate_failures};
use crate::table::{Effect, name, seconds};

/// The watchdog timeout of Proxmox's HA manager, in milliseconds.
const PROXMOX: u64 = 60_000;
/// sbd's default.
const SBD: u64 = 5000;

/// The options that make a side without a majority quorate, in the order of suspicion.
const MINORITY_KEYS: [&str; 5] = [
    "quorum.auto_tie_breaker",
    "quorum.last_man_standing",
    "quorum.wait_for_all",
    "quorum.expected_votes",
    "quorum.device.model",
];

/// Advice on these keys already explains why the loss of one node stops a cluster.
const LACKING_KEYS: [&str; 4] = [
    "quorum.two_node",
    "quorum.expected_votes",
    "quorum.device.net.host",
    "quorum.device.net.force_ip_version",
];

/// Fixes are simulated in clusters of at most this size, and this number of them.
const FOLLOWED: usize = 8;

/// What resets a node that stalls.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Watchdog {
    /// In milliseconds, if the user has stated it.
    pub(crate) timeout: Option<u64>,
    /// Proxmox has its own, and no sbd.
    pub(crate) is_proxmox: bool,
}

pub(crate) fn add(
    review: &mut Review,
    config: &ClusterConfig,
    failures: &Failures,
    stated: Watchdog,
) {
    let found = simulated(config, failures, stated);
    found
        .iter()
        .for_each(|advice| review.advise(advice.clone()));
    let stall = longest_stall(failures);
    if stated.timeout.is_none()
        && !stated.is_proxmox
        && is_near(stall, SBD)
        && !is_near(stall, PROXMOX)
    {
        let reason = stalls(stall, "sbd's default", SBD);
        let change = "if the nodes run sbd, state its timeout with --watchdog";
        review.note(Advice::new("totem.token", reason, change));
    }
    let fixes = review
        .advice
        .iter_mut()
        .filter(|advice| !advice.fix.is_empty());
    for advice in fixes
        .take(FOLLOWED)
        .filter(|_| config.nodes().len() <= FOLLOWED)
    {
        let Ok(fixed) = config.fixed(advice) else {
            continue;
        };
        let Ok(after) = simulate_failures(&fixed, &[]) else {
            continue;
        };
        let new = simulated(&fixed, &after, stated)
            .into_iter()
            .filter(|new| !found.contains(new));
        advice
            .brings
            .extend(new.map(|new| format!("{}: {}", new.key, new.reason)));
        advice.brings.extend(fewer_losses(failures, &after));
    }
}

/// Says so if a change lowers the number of nodes that may fail.
fn fewer_losses(before: &Failures, after: &Failures) -> Option<String> {
    let limit = |failures: &Failures| {
        Some(
            failures
                .survives
                .as_ref()?
                .one_after_another
                .as_ref()?
                .nodes,
        )
    };
    let (before, after) = (limit(before)?, limit(after)?);
    (after < before).then(|| {
        format!(
            "the cluster survives the loss of {}, not of {before}",
            plural(after, "node")
        )
    })
}

/// The weaknesses that the file's own advice does not explain.
fn simulated(config: &ClusterConfig, failures: &Failures, watchdog: Watchdog) -> Vec<Advice> {
    let (known, mut found) = (config.advice(), Vec::new());
    let has_two_sides = failures
        .cases
        .iter()
        .any(|case| Effect::of(case) == Effect::SplitBrain);
    if has_two_sides && !known.iter().any(|advice| advice.split_brain) {
        let is_set = |key: &&str| {
            config
                .keys()
                .get(key)
                .is_some_and(|value| value.to_string() != "0")
        };
        let key = MINORITY_KEYS
            .into_iter()
            .find(is_set)
            .unwrap_or("quorum.provider");
        let reason = "with these votes it can leave two sides of a split quorate";
        found.push(Advice::removal(key, reason, "remove it").splitting());
    }
    let lacks_votes = failures.nodes.iter().any(|node| !node.joins)
        || !config.device_refusals().is_empty()
        || known
            .iter()
            .any(|advice| LACKING_KEYS.contains(&&advice.key[..]));
    if !lacks_votes {
        found.extend(indispensable_node(config, failures));
    }
    let (stall, timeout) = (longest_stall(failures), watchdog.timeout.unwrap_or(PROXMOX));
    // A single node has no peer whose failure could stall it.
    if is_near(stall, timeout) && config.nodes().len() > 1 {
        let reason = match watchdog.timeout {
            Some(_) => stalls(stall, "the", timeout),
            None if watchdog.is_proxmox => stalls(stall, "Proxmox's", timeout),
            None => stalls(stall, "Proxmox's", timeout) + " and above sbd's usual ones",
        };
        found.push(shorter_timeouts(
            config,
            reason + ": nodes that are fine may be reset",
            timeout,
        ));
    }
    if let (Some(timeout), false) = (watchdog.timeout, watchdog.is_proxmox) {
        found.extend(rule_of_sbd(config, timeout));
    }
    found
}

/// A node that waits for its device's vote reports nothing, so sbd could reset it later than the others assume. sbd compares
/// whole seconds.
fn rule_of_sbd(config: &ClusterConfig, watchdog: u64) -> Option<Advice> {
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

fn stalls(stall: u64, whose: &str, timeout: u64) -> String {
    let relation = if stall > timeout { "above" } else { "near" };
    let (stall, timeout) = (seconds(stall), seconds(timeout));
    format!(
        "a failure stalls the cluster for up to {stall}, {relation} {whose} watchdog timeout of {timeout}"
    )
}

fn is_near(stall: u64, watchdog: u64) -> bool {
    stall >= watchdog / 4 * 3
}

/// Advice on a node whose loss alone stops the cluster.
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

/// Timeouts with which no stall is longer than 60 % of the watchdog's.
fn shorter_timeouts(config: &ClusterConfig, reason: String, watchdog: u64) -> Advice {
    let longest = watchdog / 5 * 3;
    let timing = config.timing();
    let (mut changes, keys) = (Vec::new(), config.keys());
    if is_near(
        (timing.token + timing.consensus).as_millis() as u64,
        watchdog,
    ) {
        // The consensus timeout is 1.2 times the token timeout.
        let highest = longest / 22 * 10;
        let token = u64::from(
            keys.u32("totem.token")
                .filter(|token| *token > 0)
                .unwrap_or(3000),
        );
        let coefficient = u64::from(keys.u32("totem.token_coefficient").unwrap_or(650));
        let more = config.nodes().len().saturating_sub(2) as u64;
        changes.extend((token > highest).then_some(("totem.token", Some(highest))));
        let lower = highest
            .saturating_sub(token)
            .checked_div(more)
            .filter(|lower| *lower < coefficient);
        changes.extend(lower.map(|lower| ("totem.token_coefficient", Some(lower))));
        changes.extend(
            keys.u32("totem.consensus")
                .map(|_| ("totem.consensus", None)),
        );
    }
    // A device needs up to 1.6 timeouts to give its server up.
    let timeout = u64::from(keys.u32("quorum.device.timeout").unwrap_or(10_000));
    if config.device().is_some() && is_near(timeout * 8 / 5, watchdog) {
        changes.push(("quorum.device.timeout", Some(longest / 8 * 5)));
    }
    let Some((key, _)) = changes.first() else {
        return Advice::new("totem.interface.knet_ping_timeout", reason, "remove it");
    };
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
