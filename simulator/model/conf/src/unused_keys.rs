//! Keys without effect, and the keys that were probably meant.

use std::collections::BTreeMap;

use crate::advice::Advice;
use crate::known_keys::{all, matters, older};
use crate::parser::{Entry, Parsed};

/// Each key without effect, and whether it was meant to change quorum or timing.
pub(super) fn find(parsed: &Parsed) -> Vec<(Advice, bool)> {
    let mut found = Vec::new();
    let mut seen: BTreeMap<(&str, usize), &Entry> = BTreeMap::new();
    let known = Vec::from_iter(all());
    for entry in &parsed.entries {
        let before = seen.insert((&entry.path, entry.instance), entry);
        let finding = match (matters(&entry.path), before) {
            (None, _) => Some(at(entry, unknown(entry, &known))),
            (Some(matters), Some(before)) => Some(repeated(before, entry, matters)),
            (Some(_), None) => overruled(entry, parsed).map(|finding| at(entry, finding)),
        };
        found.extend(finding);
        if found.len() == crate::MAX_ERRORS * 10 {
            break;
        }
    }
    found
}

fn at(entry: &Entry, (advice, matters): (Advice, bool)) -> (Advice, bool) {
    let line = Some(entry.line);
    (Advice { line, ..advice }, matters)
}

fn repeated(first: &Entry, second: &Entry, matters: bool) -> (Advice, bool) {
    // In the sections inside logging, the first value counts.
    let (lost, kept) = match first.path.starts_with("logging.logg") && first.instance > 0 {
        true => (second, first),
        false => (first, second),
    };
    let reason = format!("given twice; '{}' in line {} counts", kept.value, kept.line);
    let advice = Advice::new(&lost.path, reason, "remove one of them");
    at(lost, (advice, matters && lost.value != kept.value))
}

/// A key that is read, and has no effect in this file.
fn overruled(entry: &Entry, parsed: &Parsed) -> Option<(Advice, bool)> {
    let keys = &parsed.keys;
    let note = |reason, change, matters| Some((Advice::new(&entry.path, reason, change), matters));
    match &entry.path[..] {
        "quorum.votes" if !keys.node_positions().is_empty() => note(
            "ignored beside a node list",
            "nodelist.node.quorum_votes was probably meant",
            entry.value != "1",
        ),
        "quorum.last_man_standing_window"
            if keys.u8("quorum.last_man_standing").unwrap_or(0) == 0 =>
        {
            note(
                "ignored without quorum.last_man_standing",
                "remove it",
                false,
            )
        }
        "totem.secauth" if !matches!(&entry.value[..], "on" | "off") => note(
            "any value but 'on' turns encryption off",
            "write on or off",
            false,
        ),
        "totem.nodeid" => note(
            "deprecated and ignored",
            "nodelist.node.nodeid was probably meant",
            false,
        ),
        path if path.starts_with("quorum.device.") && keys.get("quorum.device.model").is_none() => {
            note(
                "ignored without quorum.device.model",
                "add 'model: net'",
                true,
            )
        }
        _ => None,
    }
}

fn unknown(entry: &Entry, known: &[(String, bool)]) -> (Advice, bool) {
    let path = &entry.path[..];
    let note = |reason: &str, change: String| (Advice::new(path, reason, change), false);
    if let Some(new) = older(path) {
        let change = new.map_or("remove it for corosync 3".to_owned(), |new| {
            format!("corosync 3 has {new}")
        });
        return note(
            "a key of corosync 2 or earlier, which corosync 3 ignores",
            change,
        );
    }
    if path == "totem.ip_dscp" {
        return note(
            "a key of later versions, which corosync 3.1.7 ignores",
            "remove it, or upgrade".into(),
        );
    }
    if matches!(path, "quorum.leaving_timeout" | "quorum.device.master_wins") {
        return (
            Advice::removal(path, "corosync accepts it, and never uses it", "remove it"),
            true,
        );
    }
    let lower = path.to_lowercase();
    let Some(meant) = meant(&lower, known) else {
        let advice = Advice::new(path, "unknown, and ignored", "correct or remove it");
        return (advice, lower.starts_with("quorum."));
    };
    let reason = match name_of(&meant) == name_of(path) {
        _ if lower == meant => "ignored, because keys and sections are in lower case",
        true => "ignored in this section",
        false => "unknown, and ignored",
    };
    let mut advice = Advice::new(path, reason, format!("{meant} was probably meant"));
    let in_cmap = |path: &str| match path.strip_prefix("nodelist.node.") {
        Some(name) if entry.path.starts_with("nodelist.node.") => {
            Some(format!("nodelist.node.{}.{name}", entry.instance))
        }
        Some(_) => None,
        None => (!path.starts_with("totem.interface.")).then(|| path.to_owned()),
    };
    if let (Some(wrong), Some(right)) = (in_cmap(path), in_cmap(&meant)) {
        advice = advice.removes(&wrong).sets(&right, &entry.value);
    }
    (advice, matters(&meant) == Some(true))
}

fn name_of(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// The known key with the most similar name, and of those the one with the most similar section.
fn meant(path: &str, known: &[(String, bool)]) -> Option<String> {
    if matters(path).is_some() {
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
        let is_beside = section == other_section;
        // As `votes` for `quorum_votes`, or `token_timeout` for `token`.
        let is_part = |long: &str, short: &str| {
            long.starts_with(&format!("{short}_")) || long.ends_with(&format!("_{short}"))
        };
        let edits = strsim::osa_distance(name, other);
        let distance = match edits {
            _ if edits <= (other.len() / 4).clamp(1, 3) => edits * 2,
            _ if is_beside && is_part(other, name) => 2,
            _ if is_beside && is_part(name, other) => 7,
            _ => return None,
        };
        let elsewhere = if is_beside { 0 } else { 3 };
        Some((
            distance + elsewhere,
            strsim::osa_distance(section, other_section),
            edits,
        ))
    };
    let ranked = known.iter().filter_map(|(key, _)| Some((rank(key)?, key)));
    ranked
        .min_by_key(|(rank, _)| *rank)
        .map(|(_, key)| key.clone())
}
