//! Decides when two finds are the same.
//!
//! A known find explains a new failure if all of this holds:
//!
//! 1. Their first failures are [alike](Failure::is_like). For example, the same invariant fails, or
//!    the same program ends with the same signal.
//! 2. If they are crashes, they happen at the same place in the program.
//! 3. Their *signatures* are equal: the first twelve words of the message, with the words that
//!    contain digits masked. The message is the first line of a failed command, the end of a Python
//!    traceback, or the last line of a program.
//! 4. Unless they are crashes, the new history has all
//!    [effects](crate::histories::History::effects) that the shrunk history of the find needs. An
//!    effect is a kind of damage, such as a change of the membership or lost writes.
//!
//! Once eight finds agree in the first two points, the first of them explains all further ones.
//!
//! A stored find is compared only if it still fails, and then by the failure and the signature that
//! it has shown in this search.

use std::collections::BTreeSet;

use quorate_scenario::Failure;

use crate::failed_run::FailedRun;

/// The most finds for one kind of failure and place of a crash. Further failures count as
/// repetitions of the first. Without a limit, a command that prints other words in every run would
/// look like a new bug each time.
const MAX_VARIANTS: usize = 8;

/// The most words in the name of a find's directory, before the hash.
const NAME_WORDS: usize = 5;

#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) failure: Failure,
    pub(crate) signature: String,
    pub(crate) crash_site: Option<String>,
    /// The effects of the history, such as `lost_member`.
    pub(crate) effects: BTreeSet<String>,
}

impl Identity {
    pub(crate) fn of(found: &FailedRun) -> Self {
        let effects = found.history.effects();
        Self {
            failure: found.failure.clone(),
            signature: found.signature(),
            crash_site: found.crash_site(),
            effects: effects.into_iter().map(str::to_owned).collect(),
        }
    }

    /// Returns the value that `known` pairs with the first find that explains this failure.
    pub(crate) fn explained_by<T>(&self, known: impl Iterator<Item = (Self, T)>) -> Option<T> {
        // The filter applies rules 1 and 2 of the header, and `explains` applies rules 3 and 4.
        let mut variants = Vec::from_iter(known.filter(|(other, _)| {
            other.failure.is_like(&self.failure) && other.crash_site == self.crash_site
        }));
        let explains = |(other, _): &(Self, T)| {
            other.signature == self.signature
                && (self.crash_site.is_some() || other.effects.is_subset(&self.effects))
        };
        let fallback = (variants.len() >= MAX_VARIANTS).then_some(0);
        let index = variants.iter().position(explains).or(fallback)?;
        Some(variants.swap_remove(index).1)
    }

    /// Returns the name of the find's directory: a few words from the failure, and a hash of its
    /// identity. Searches that find the same bug choose the same name, so their results can be
    /// merged by copying directories.
    pub(crate) fn name(&self) -> String {
        let failure = self.failure.to_string();
        let mut parts = vec![&failure, &self.signature];
        match &self.crash_site {
            Some(site) => parts.push(site),
            None => parts.extend(&self.effects),
        }
        // End each part with a zero byte, so that the boundaries affect the hash too.
        let bytes = parts.into_iter().flat_map(|text| text.bytes().chain([0]));
        let hash = hash(bytes);
        // Take the words from the place of the crash or the message, or else from the kind of
        // failure.
        let detail = self.crash_site.as_deref().unwrap_or(&self.signature);
        let text = match (&self.failure, detail) {
            (Failure::Program { name, end }, "") => format!("{name} {end}"),
            (Failure::ExitStatus { found, .. }, "") => format!("exit status {found}"),
            (_, "") => failure,
            (Failure::Program { name, .. } | Failure::Property { key: name, .. }, _) => {
                format!("{name} {detail}")
            }
            _ => detail.to_owned(),
        };
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
        let words = words
            .filter(|word| (1..=20).contains(&word.len()))
            .take(NAME_WORDS);
        let words: String = words.map(|word| word.to_lowercase() + "-").collect();
        format!("{words}{hash:08x}")
    }
}

/// Computes FNV-1a, a hash that is the same on every machine and in every release.
pub(crate) fn hash(bytes: impl Iterator<Item = u8>) -> u32 {
    bytes.fold(0x811c_9dc5, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    })
}
