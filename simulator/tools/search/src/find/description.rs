//! Describes a find in its file `find.json`, and decides whether a new run shows the stored
//! failure.

use std::collections::BTreeSet;

use quorate_scenario::{Failure, Scenario};
use serde::{Deserialize, Serialize};

use crate::failed_run::{FailedRun, synopsis_of};
use crate::find_text::RELEASE;
use crate::identity::Identity;
use crate::signature::signature;
use crate::stored::Remark;

/// The content of `find.json`. It records how the find has failed, so that later searches recognize
/// the same failure, and whether the find has been shrunk and tried on real daemons.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Description {
    version: u32,
    /// The release that has stored the find, such as `quorate 0.1.0`.
    pub release: String,
    pub failure: String,
    /// The signature of the failure: its message, with the words that vary between runs masked.
    pub gist: String,
    /// The function and source line at which the program has crashed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_site: Option<String>,
    /// The effects of the generated steps: coarse labels for what they do to the cluster, such as
    /// `lost_member`. They help to decide whether a new failure is the same bug.
    pub(crate) effects: BTreeSet<String>,
    /// How reliably the find fails, such as `9 of 10 replays failed`. `None` until it has been
    /// shrunk.
    pub replays: Option<String>,
    /// The result of running the find on real daemons, once `--confirm` has done that.
    pub real: Option<String>,
    /// The last lines that programs have printed before the failure.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) last_words: String,
    /// How many steps the find has, and how many of them the user wrote, as opposed to the
    /// generated steps after them. Releases up to 0.1.1 did not write this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) step_counts: Option<StepCounts>,
    /// The keys that the user or a later release has added to `find.json`. They are preserved.
    #[serde(flatten)]
    pub(crate) other_keys: serde_json::Map<String, serde_json::Value>,
}

/// The numbers of tables `[[step]]` in a find, by which a later search separates the user's own
/// steps from the generated steps that follow them.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct StepCounts {
    pub(crate) own: usize,
    /// The number of all steps when the find was stored. If the find now has another number, the
    /// user has edited it, and `own` may be wrong.
    pub(crate) all: usize,
}

impl Description {
    pub(crate) fn of(found: &FailedRun) -> Self {
        let identity = Identity::of(found);
        Self {
            version: 1,
            release: RELEASE.to_owned(),
            failure: identity.failure.to_string(),
            gist: identity.signature,
            crash_site: identity.crash_site,
            effects: identity.effects,
            replays: None,
            real: None,
            last_words: found.verdict.last_words.clone(),
            step_counts: found.history.own_steps().map(|own| StepCounts {
                own,
                all: synopsis_of(&found.history.scenario().unwrap_or_default())
                    .steps
                    .len(),
            }),
            other_keys: serde_json::Map::new(),
        }
    }

    /// Returns a copy in which the failure's text names the present command of the failed property
    /// or check, so that new runs can still match it. `scenario` is the stored scenario, and
    /// `remarks` say which commands the user has changed since.
    pub(crate) fn with_present_commands(&self, scenario: &Scenario, remarks: &[Remark]) -> Self {
        let mut description = self.clone();
        for remark in remarks {
            match remark {
                Remark::Replaced { stored, present }
                    if self.failed_command(scenario) == Some(stored) =>
                {
                    description.failure = self.failure.replace(stored, present);
                }
                _ => {}
            }
        }
        description
    }

    pub(crate) fn is_of_property(&self) -> bool {
        self.failure.ends_with(" does not hold")
    }

    /// Returns the command of the property or check that has failed in the stored find, if the
    /// failure is of that kind.
    pub(crate) fn failed_command<'a>(&self, stored: &'a Scenario) -> Option<&'a str> {
        for (key, properties) in stored.properties.lists() {
            for property in properties {
                let failure = Failure::Property {
                    key: key.to_owned(),
                    command: property.command.clone(),
                };
                if failure.to_string() == self.failure {
                    return Some(&property.command);
                }
            }
        }
        stored
            .commands()
            .find(|command| self.failure.contains(&format!("{command}: it ")))
    }

    /// Returns whether `failed` shows another bug than the find. Release 0.1.0 stored too little to
    /// tell, so for its finds the answer is always false.
    pub(crate) fn excludes(&self, failed: &FailedRun) -> bool {
        self.release != "quorate 0.1.0" && !self.describes(failed)
    }

    /// Returns whether `failed` shows the same bug as the find. The kind of failure, the signature
    /// and the function of any crash must match. The program's path and line numbers may differ.
    pub(crate) fn describes(&self, failed: &FailedRun) -> bool {
        // The stored failure is only a text. For a program, compare just how it ended, which
        // follows ", but it ", because its name may have changed.
        let has_failure = match &failed.failure {
            Failure::Program { end, .. } => {
                signature(&end.to_string())
                    == signature(self.failure.rsplit(", but it ").next().unwrap_or_default())
            }
            Failure::Misuse { misuse, .. } => self.failure.contains(misuse.rule()),
            other => signature(&other.to_string()) == signature(&self.failure),
        };
        // The signature of a crash site keeps the function, and masks words with line numbers.
        let function = |site: &Option<String>| site.as_deref().map(signature);
        let has_site = self.crash_site.is_none()
            || function(&self.crash_site) == function(&failed.crash_site());
        // Release 0.1.0 stored the first line of a Python traceback as the signature, so such a
        // signature matches any message.
        has_failure
            && has_site
            && (self.gist == failed.signature() || self.gist.starts_with("Traceback"))
    }
}
