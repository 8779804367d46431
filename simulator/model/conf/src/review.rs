//! Reviews a corosync.conf as a linter does: collects all errors, advice and notes that can be
//! found without simulating the cluster.
//!
//! A file for corosync 2 that corosync 3 rejects is translated first, so that the review can still
//! describe the file's cluster.

use crate::ClusterConfig;
use crate::advice::Advice;
use crate::error::ConfigError;
use crate::machine::Machine;
use crate::parser::{self, Parsed};
use crate::pasted_text::has_trailing_comment;
use crate::{deprecations, unused_keys, upgrade, without_secret_key};

#[derive(Clone, Debug)]
pub struct Review {
    /// The reasons why corosync 3.1.7 does not start with the file. The list is empty for a valid
    /// file.
    pub errors: Vec<ConfigError>,
    /// Whether the file's settings show that it was written for corosync 2.
    pub is_for_corosync_2: bool,
    /// The configuration of the reviewed file, or of its translation for corosync 3 in `upgraded`.
    /// It is `None` if neither is valid.
    pub config: Option<ClusterConfig>,
    /// A translation of the reviewed corosync.conf for corosync 3, with the same nodes, quorum and
    /// timeouts. It is `None` unless the reviewed file works only with corosync 2.
    pub upgraded: Option<String>,
    /// Warnings about settings that corosync accepts but that endanger the cluster.
    pub advice: Vec<Advice>,
    /// Less urgent remarks, mostly on settings that change nothing about quorum or timing.
    pub notes: Vec<Advice>,
    parsed: Parsed,
}

impl Review {
    /// Reviews the text of a corosync.conf for `machine`. Errors refer to the text by the name
    /// `file`.
    #[must_use]
    pub fn of(machine: &Machine, file: &str, text: &[u8]) -> Self {
        let (config, mut errors) = match ClusterConfig::parse_on(machine, file, text) {
            Ok(config) => (Some(config), Vec::new()),
            Err(mut first) => {
                let others = std::mem::take(&mut first.others);
                (None, [vec![first], others].concat())
            }
        };
        let parsed = parser::parse(machine, file, &without_secret_key(text)).unwrap_or_default();
        let is_for_corosync_2 = upgrade::is_for_corosync_2(&parsed, &errors);
        let mut upgraded = None;
        if is_for_corosync_2 && config.is_none() {
            errors.iter_mut().for_each(upgrade::reword);
            upgraded = Some(upgrade::upgraded(&parsed, machine));
        }
        let config =
            config.or_else(|| ClusterConfig::parse_on(machine, file, upgraded.as_ref()?).ok());
        let mut review = Review {
            errors,
            is_for_corosync_2,
            config,
            upgraded,
            advice: Vec::new(),
            notes: Vec::new(),
            parsed,
        };
        review.collect_advice();
        review
    }

    /// Fills `advice` and `notes` with the dangerous, deprecated and unused settings. Unused keys
    /// and comments after a value are reported even if the file is invalid.
    fn collect_advice(&mut self) {
        for unused in unused_keys::find(&self.parsed) {
            if unused.is_serious {
                self.advise(unused.advice);
            } else {
                self.note(unused.advice);
            }
        }
        self.advise_on_trailing_comments();
        let Some(config) = self.config.clone() else {
            return;
        };
        for advice in config.advice() {
            self.advise(advice);
        }
        let notes = deprecations::notes(&config, &self.parsed.keys, &self.parsed.settings);
        for note in config.note_on_expected_votes().into_iter().chain(notes) {
            self.note(note);
        }
    }

    /// Warns about values that end in a comment. corosync accepts any text for many keys and takes
    /// the comment as part of the value, so `secauth: on # encrypt` turns encryption off.
    fn advise_on_trailing_comments(&mut self) {
        let is_reported = |line| self.errors.iter().any(|error| error.line() == Some(line));
        let settings = self.parsed.settings.iter().filter(|setting| {
            setting.value.contains([' ', '\t'])
                && has_trailing_comment(&setting.value)
                && !setting.path.contains(".exec_")
                && !is_reported(setting.line)
        });
        let advice = settings.take(crate::MAX_ERRORS).map(|setting| Advice {
            line: Some(setting.line),
            ..Advice::new(
                &setting.path,
                "corosync takes the remark for a part of the value",
                "a comment needs a line of its own that begins with #",
            )
        });
        self.advice.extend(advice);
    }

    /// Adds a warning, and completes it with the setting's line and with the weaknesses that its
    /// fix would bring.
    pub fn advise(&mut self, mut advice: Advice) {
        advice.line = advice.line.or_else(|| self.parsed.line_of(&advice.key));
        // Trying a fix validates the whole configuration again, so limit how often that happens.
        let tries_fix = !advice.fix.is_empty() && self.advice.len() < crate::MAX_ERRORS;
        match &self.config {
            Some(config) if tries_fix => advice.brings = new_weaknesses(config, &advice),
            _ => {}
        }
        self.advice.push(advice);
    }

    /// Returns a sentence that tells the user how the token timeout of `config` is calculated. A
    /// file for corosync 2 that lacks `totem.token` is a special case. The sentence then names
    /// corosync 2's default as the source, although `config`, the file's translation, sets the key.
    #[must_use]
    pub fn explain_token(&self, config: &ClusterConfig) -> String {
        if self.upgraded.is_some() && self.parsed.keys.get("totem.token").is_none() {
            return config.explain_token_from("corosync 2's default of token");
        }
        config.explain_token()
    }

    /// Adds a note, and completes it with the setting's line.
    pub fn note(&mut self, mut note: Advice) {
        note.line = note.line.or_else(|| self.parsed.line_of(&note.key));
        self.notes.push(note);
    }
}

/// Returns the warnings that `config` gets only after the edit that `advice` suggests. If corosync
/// would refuse the fixed configuration, returns that error.
fn new_weaknesses(config: &ClusterConfig, advice: &Advice) -> Vec<String> {
    let weaknesses = |config: &ClusterConfig| {
        let all = config.advice().into_iter();
        Vec::from_iter(all.map(|advice| format!("{}: {}", advice.key, advice.reason)))
    };
    match config.fixed(advice) {
        Ok(fixed) => {
            let (before, mut after) = (weaknesses(config), weaknesses(&fixed));
            after.retain(|weakness| !before.contains(weakness));
            after
        }
        Err(reason) => vec![format!("corosync refuses the file: {reason}")],
    }
}
