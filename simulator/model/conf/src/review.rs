//! Everything that can be said about a file without simulating its cluster.

use crate::ClusterConfig;
use crate::advice::Advice;
use crate::error::ConfigError;
use crate::machine::Machine;
use crate::parser::{self, Parsed};
use crate::pasted_text::has_remark;
use crate::{deprecations, unused_keys, upgrade};

/// The errors, advice and notes of a corosync.conf.
#[derive(Clone, Debug)]
pub struct Review {
    /// Why corosync 3.1.7 does not start with the file.
    pub errors: Vec<ConfigError>,
    /// Whether the file is written for corosync 2.
    pub is_for_corosync_2: bool,
    /// The cluster of the file, or of `upgraded`.
    pub config: Option<ClusterConfig>,
    /// For a file that only corosync 2 runs: one for corosync 3 with the same nodes, quorum and timeouts.
    pub upgraded: Option<String>,
    /// Dangerous settings.
    pub advice: Vec<Advice>,
    /// What changes nothing about quorum or timing.
    pub notes: Vec<Advice>,
    parsed: Parsed,
}

impl Review {
    /// Reviews a file; `file` is its name in errors.
    #[must_use]
    pub fn of(machine: &Machine, file: &str, text: &[u8]) -> Self {
        let (config, mut errors) = match ClusterConfig::parse_on(machine, file, text) {
            Ok(config) => (Some(config), Vec::new()),
            Err(mut first) => {
                let others = std::mem::take(&mut first.others);
                (None, [vec![first], others].concat())
            }
        };
        let parsed = parser::parse(machine, file, text).unwrap_or_default();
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
        review.examine();
        review
    }

    fn examine(&mut self) {
        for (advice, matters) in unused_keys::find(&self.parsed) {
            match matters {
                true => self.advise(advice),
                false => self.note(advice),
            }
        }
        self.examine_remarks();
        let Some(config) = self.config.clone() else {
            return;
        };
        config
            .advice()
            .into_iter()
            .for_each(|advice| self.advise(advice));
        let notes = deprecations::notes(&self.parsed.keys, &self.parsed.entries);
        for note in config.note_on_lms().into_iter().chain(notes) {
            self.note(note);
        }
    }

    /// corosync accepts any text for many keys. With a remark, `secauth: on` is off.
    fn examine_remarks(&mut self) {
        let is_reported = |line| self.errors.iter().any(|error| error.line() == Some(line));
        let entries = self.parsed.entries.iter().filter(|entry| {
            let is_free_text = entry.path.contains(".exec_") || entry.path == "totem.key";
            entry.value.contains([' ', '\t'])
                && has_remark(&entry.value)
                && !is_free_text
                && !is_reported(entry.line)
        });
        let advice = entries.take(crate::MAX_ERRORS).map(|entry| Advice {
            line: Some(entry.line),
            ..Advice::new(
                &entry.path,
                "corosync takes the remark for a part of the value",
                "a comment needs a line of its own that begins with #",
            )
        });
        let mut advice = Vec::from_iter(advice);
        self.advice.append(&mut advice);
    }

    /// Adds advice, with its line and with the weaknesses that its fix brings.
    pub fn advise(&mut self, mut advice: Advice) {
        advice.line = advice.line.or_else(|| self.parsed.line_of(&advice.key));
        let is_followed = !advice.fix.is_empty() && self.advice.len() < crate::MAX_ERRORS;
        if let Some(config) = self.config.as_ref().filter(|_| is_followed) {
            advice.brings = brings(config, &advice);
        }
        self.advice.push(advice);
    }

    /// Says how the token timeout of `config` comes about. An upgraded file has the key `token` even
    /// if the user's file lacks it.
    #[must_use]
    pub fn explain_token(&self, config: &ClusterConfig) -> String {
        if self.upgraded.is_some() && self.parsed.keys.get("totem.token").is_none() {
            return config.explain_token_from("corosync 2's default of token");
        }
        config.explain_token()
    }

    /// Adds a note, with its line.
    pub fn note(&mut self, mut note: Advice) {
        note.line = note.line.or_else(|| self.parsed.line_of(&note.key));
        self.notes.push(note);
    }
}

fn brings(config: &ClusterConfig, advice: &Advice) -> Vec<String> {
    let weaknesses = |config: &ClusterConfig| {
        let all = config.advice().into_iter().chain(config.note_on_lms());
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
