//! Decides when two finds are the same.
//!
//! A known find explains a new failure if all of this holds:
//!
//! 1. Their first [`Failure`] is equal. For example, the same invariant fails, or the same program ends with the same signal.
//! 2. Their *gist* is equal: the first twelve words of the failed command's or program's first line of text, without the words
//!    that contain digits.
//! 3. The new history has all [effects](crate::histories::History::effects) that the shrunk history of the find needs. An
//!    effect is a kind of damage, such as a change of the membership or lost writes.
//!
//! Once eight finds have the same `Failure`, the first of them explains all further ones.
//!
//! A stored find takes part with the failure and the gist that it has in this search, and only if it still fails.

use std::collections::BTreeSet;

use quorate_scenario::Failure;

use crate::explore::Found;

/// The most finds with one failure; the first of them explains all further variants. A command's output may have words
/// that differ in every run.
const MAX_VARIANTS: usize = 8;

const GIST_WORDS: usize = 12;
const NAME_WORDS: usize = 5;

#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) failure: Failure,
    pub(crate) gist: String,
    pub(crate) effects: BTreeSet<String>,
}

impl Identity {
    pub(crate) fn of(found: &Found) -> Self {
        Self {
            failure: found.failed.first().clone(),
            gist: found.failed.gist.clone(),
            effects: found
                .history
                .effects()
                .into_iter()
                .map(str::to_owned)
                .collect(),
        }
    }

    /// The first of the known finds that explains this failure.
    pub(crate) fn explained_by<T>(&self, known: impl Iterator<Item = (Self, T)>) -> Option<T> {
        let mut variants = Vec::from_iter(known.filter(|(other, _)| other.failure == self.failure));
        let explains = |(other, _): &(Self, T)| {
            other.gist == self.gist && other.effects.is_subset(&self.effects)
        };
        let fallback = (variants.len() >= MAX_VARIANTS).then_some(0);
        let index = variants.iter().position(explains).or(fallback)?;
        Some(variants.swap_remove(index).1)
    }

    /// The name of a find's directory: a few words, and the FNV-1a hash of the identity. Jobs that find the same bug choose
    /// the same name, so their directories merge by copying.
    pub(crate) fn name(&self) -> String {
        let failure = self.failure.to_string();
        let parts = [&failure, &self.gist].into_iter().chain(&self.effects);
        let bytes = parts.flat_map(|text| text.bytes().chain([0]));
        let hash = bytes.fold(0x811c_9dc5_u32, |hash, byte| {
            (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
        });
        let text = match (&self.failure, &self.gist[..]) {
            (Failure::Program { name, end }, "") => format!("{name} {end}"),
            (Failure::ExitStatus { found, .. }, "") => format!("exit status {found}"),
            (_, "") => failure,
            (Failure::Program { name, .. } | Failure::Property { key: name, .. }, gist) => {
                format!("{name} {gist}")
            }
            (_, gist) => gist.to_owned(),
        };
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
        let words = words
            .filter(|word| (1..=20).contains(&word.len()))
            .take(NAME_WORDS);
        let words: String = words.map(|word| word.to_lowercase() + "-").collect();
        format!("{words}{hash:08x}")
    }
}

/// The first line of a text that has a word without digits. Each run of other words becomes `#`.
pub(crate) fn gist(text: &str) -> String {
    let has_digit = |word: &str| word.contains(|letter: char| letter.is_ascii_digit());
    let line = text
        .lines()
        .find(|line| !line.split_whitespace().all(has_digit));
    let words = line.unwrap_or_default().split_whitespace();
    let mut words = Vec::from_iter(words.map(|word| if has_digit(word) { "#" } else { word }));
    words.dedup();
    words[..words.len().min(GIST_WORDS)].join(" ")
}
