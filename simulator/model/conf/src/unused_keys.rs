//! Finds the keys of a corosync.conf that have no effect, and suggests the keys that were probably
//! meant.
//!
//! corosync silently accepts unknown keys, so a typo such as `two_nodes: 1` goes unnoticed until a
//! node fails. A key also has no effect if it is repeated, or if the option that it belongs to is
//! off.

use std::collections::BTreeMap;

use crate::advice::Advice;
use crate::known_keys::{self, affects_quorum_or_timing};
use crate::parser::{Parsed, Setting};

/// The search for unused keys ends after this many, and the rest of the file is not examined.
const MAX_UNUSED_KEYS: usize = crate::MAX_ERRORS * 10;

/// A line of corosync.conf that has no effect.
pub(super) struct UnusedKey {
    pub(super) advice: Advice,
    /// Whether the line was meant to change quorum or timing, so that it deserves a warning and not
    /// just a note.
    pub(super) is_serious: bool,
}

pub(super) fn find(parsed: &Parsed) -> Vec<UnusedKey> {
    let mut found = Vec::new();
    let mut seen: BTreeMap<(&str, usize), &Setting> = BTreeMap::new();
    let known = Vec::from_iter(known_keys::all());
    for setting in &parsed.settings {
        let before = seen.insert((&setting.path, setting.instance), setting);
        found.extend(match (affects_quorum_or_timing(&setting.path), before) {
            (None, _) => Some(unknown(setting, &known)),
            (Some(affects), Some(before)) => Some(repeated(before, setting, affects)),
            (Some(_), None) => ignored(setting, parsed),
        });
        if found.len() == MAX_UNUSED_KEYS {
            break;
        }
    }
    found
}

fn unused(setting: &Setting, mut advice: Advice, is_serious: bool) -> UnusedKey {
    advice.line = Some(setting.line);
    UnusedKey { advice, is_serious }
}

/// Reports a key that is set twice, at the line whose value corosync ignores. The report is serious
/// if the values differ and the key affects quorum or timing (`affects_cluster`).
fn repeated(first: &Setting, second: &Setting, affects_cluster: bool) -> UnusedKey {
    // In the sections inside logging, the first value counts. Elsewhere the last value does.
    // The prefix matches both `logger_subsys` and `logging_daemon`.
    let (lost, kept) = if first.path.starts_with("logging.logg") && first.instance > 0 {
        (second, first)
    } else {
        (first, second)
    };
    let reason = format!("given twice; '{}' in line {} counts", kept.value, kept.line);
    let advice = Advice::new(&lost.path, reason, "remove one of them");
    unused(lost, advice, affects_cluster && lost.value != kept.value)
}

/// Reports a known key if corosync ignores it because of its value or of other settings. An example
/// is `quorum.votes` in a file with a node list.
fn ignored(setting: &Setting, parsed: &Parsed) -> Option<UnusedKey> {
    let keys = &parsed.keys;
    let has_last_man_standing = keys.u8("quorum.last_man_standing").unwrap_or(0) != 0;
    let has_device = keys.get("quorum.device.model").is_some();
    // A case is serious if the cluster gets other votes than the user has asked for, or no quorum
    // device.
    let (reason, change, is_serious) = match &setting.path[..] {
        "quorum.votes" if !keys.node_positions().is_empty() => (
            "ignored beside a node list",
            "nodelist.node.quorum_votes was probably meant",
            setting.value != "1",
        ),
        "quorum.last_man_standing_window" if !has_last_man_standing => (
            "ignored without quorum.last_man_standing",
            "remove it",
            false,
        ),
        "totem.secauth" if !matches!(&setting.value[..], "on" | "off") => (
            "any value but 'on' turns encryption off",
            "write on or off",
            false,
        ),
        "totem.nodeid" => (
            "deprecated and ignored",
            "nodelist.node.nodeid was probably meant",
            false,
        ),
        path if path.starts_with("quorum.device.") && !has_device => (
            "ignored without quorum.device.model",
            "add 'model: net'",
            true,
        ),
        _ => return None,
    };
    let advice = Advice::new(&setting.path, reason, change);
    Some(unused(setting, advice, is_serious))
}

/// Reports a key that corosync 3.1.7 does not read. The advice says that the key belongs to another
/// version of corosync, or suggests a similar name from `known`, the list of valid keys.
fn unknown(setting: &Setting, known: &[String]) -> UnusedKey {
    let path = &setting.path[..];
    let note = |reason, change: &str| unused(setting, Advice::new(path, reason, change), false);
    if known_keys::is_obsolete(path) {
        let reason = "a key of corosync 2 or earlier, which corosync 3 ignores";
        return match known_keys::replacement(path) {
            Some(new) => note(reason, &format!("corosync 3 has {new}")),
            None => note(reason, "remove it for corosync 3"),
        };
    }
    if path == "totem.ip_dscp" {
        let reason = "a key of later versions, which corosync 3.1.7 ignores";
        return note(reason, "remove it, or upgrade");
    }
    if matches!(path, "quorum.leaving_timeout" | "quorum.device.master_wins") {
        let advice = Advice::removal(path, "corosync accepts it, and never uses it", "remove it");
        return unused(setting, advice, true);
    }
    let lower = path.to_lowercase();
    let Some(meant) = most_similar_key(&lower, known) else {
        let advice = Advice::new(path, "unknown, and ignored", "correct or remove it");
        return unused(setting, advice, lower.starts_with("quorum."));
    };
    let reason = if lower == meant {
        "ignored, because keys and sections are in lower case"
    } else if name_of(&meant) == name_of(path) {
        "ignored in this section"
    } else {
        "unknown, and ignored"
    };
    let mut advice = Advice::new(path, reason, format!("{meant} was probably meant"));
    // The fix needs the names in cmap, which include a node's position or a link's number. There is
    // no fix if that number is unknown.
    let in_cmap = |path: &str| match path.strip_prefix("nodelist.node.") {
        Some(name) if setting.path.starts_with("nodelist.node.") => {
            Some(format!("nodelist.node.{}.{name}", setting.instance))
        }
        Some(_) => None,
        None => (!path.starts_with("totem.interface.")).then(|| path.to_owned()),
    };
    if let (Some(wrong), Some(right)) = (in_cmap(path), in_cmap(&meant)) {
        advice = advice.removes(&wrong).sets(&right, &setting.value);
    }
    let is_serious = affects_quorum_or_timing(&meant) == Some(true);
    unused(setting, advice, is_serious)
}

/// Returns a key's name without its sections: `token` for `totem.token`.
fn name_of(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// Returns the known key that a user probably meant by the unknown `path`, or `None` if no key is
/// similar.
///
/// The candidate with the lowest score wins. Among equal scores, the most similar section wins:
///
/// ```text
/// 2 per edit   a typo; long names allow up to three edits   totem.tokn
/// 2            a shortened name, in the right section       nodelist.node.votes
/// 7            an extended name, in the right section       totem.token_timeout
/// plus 3       the known key is in another section          quorum.token
/// ```
fn most_similar_key(path: &str, known: &[String]) -> Option<String> {
    // The caller has put the path in lower case, which may already have made it a known key.
    if affects_quorum_or_timing(path).is_some() {
        return Some(path.to_owned());
    }
    let name = name_of(path);
    let section = &path[..path.len() - name.len()];
    if name.starts_with("exec_") {
        return Some(format!("quorum.device.heuristics.{name}"));
    }
    let rank = |key: &String| {
        let other = name_of(key);
        let other_section = &key[..key.len() - other.len()];
        let same_section = section == other_section;
        // A name can be part of another: `votes` of `quorum_votes`, or `token` of `token_timeout`.
        let is_part = |long: &str, short: &str| {
            long.starts_with(&format!("{short}_")) || long.ends_with(&format!("_{short}"))
        };
        let edits = strsim::osa_distance(name, other);
        let distance = match edits {
            _ if edits <= (other.len() / 4).clamp(1, 3) => edits * 2,
            _ if same_section && is_part(other, name) => 2,
            _ if same_section && is_part(name, other) => 7,
            _ => return None,
        };
        let elsewhere = if same_section { 0 } else { 3 };
        let section_edits = strsim::osa_distance(section, other_section);
        Some((distance + elsewhere, section_edits, edits))
    };
    let ranked = known.iter().filter_map(|key| Some((rank(key)?, key)));
    ranked
        .min_by_key(|(rank, _)| *rank)
        .map(|(_, key)| key.clone())
}
