//! The type for a piece of advice on a corosync.conf, and the application of its suggested fix.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::ClusterConfig;
use crate::error::KeyError;

/// A warning about a dangerous setting in corosync.conf, or a note on a harmless setting, with a
/// suggested change.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Advice {
    /// The name of the key that the user should change, such as `quorum.two_node`.
    pub key: String,
    /// The number of the line that has the key, or `None` if the file lacks the key.
    pub line: Option<usize>,
    /// What can go wrong with the current setting, as a sentence for the user.
    pub reason: String,
    /// How to change the file, as a sentence for the user.
    pub change: String,
    /// The suggested edit of corosync.conf, in a form that a program can apply. Maps each key to
    /// its new value, or to `None` to remove that key or section. A key like
    /// `nodelist.node.quorum_votes`, without a node's index, is changed for every node. The map is
    /// empty if the edit needs information that only the user has.
    pub fix: BTreeMap<String, Option<String>>,
    /// The drawbacks of following this advice: weaknesses that the cluster has after the fix, but
    /// not before it.
    pub brings: Vec<String>,
    /// Whether the setting can cause a split brain.
    pub split_brain: bool,
    /// How that split brain comes about, if it has been simulated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<SplitHistory>,
}

/// The failures after which two sides have quorum for good.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct SplitHistory {
    /// The failures in words, with node ids.
    pub text: String,
    /// The failures as operations of a scenario, such as `restart = [1, 2]`.
    pub steps: Vec<String>,
    /// The ids of the nodes that then have quorum, with one list for each side.
    pub quorate: Vec<Vec<u32>>,
    /// Whether that outcome depends on the order of messages, or on a quick restart.
    pub is_race: bool,
    /// The TOML by which a scenario leaves out the nodes and links that the file keeps from working.
    #[serde(skip)]
    pub setup: String,
}

impl Advice {
    /// Creates advice on `key` without a *fix*, which is an edit that a program can apply. `sets`
    /// and `removes` add the fix afterwards.
    pub fn new(key: &str, reason: impl Into<String>, change: impl Into<String>) -> Self {
        Advice {
            key: key.to_owned(),
            reason: reason.into(),
            change: change.into(),
            ..Advice::default()
        }
    }

    /// Extends the fix so that it sets `key` to `value`.
    #[must_use]
    pub fn sets(mut self, key: &str, value: impl ToString) -> Self {
        self.fix.insert(key.to_owned(), Some(value.to_string()));
        self
    }

    /// Extends the fix so that it removes the key or section `key`.
    #[must_use]
    pub fn removes(mut self, key: &str) -> Self {
        self.fix.insert(key.to_owned(), None);
        self
    }

    /// Creates advice on `key` whose fix is to remove that key.
    pub fn removal(key: &str, reason: impl Into<String>, change: impl Into<String>) -> Self {
        Self::new(key, reason, change).removes(key)
    }

    /// Marks the setting as one that can cause a split brain.
    #[must_use]
    pub fn splitting(mut self) -> Self {
        self.split_brain = true;
        self
    }
}

impl ClusterConfig {
    /// Returns a copy of this configuration in which the keys are set and removed as `advice`
    /// suggests.
    ///
    /// # Errors
    ///
    /// Fails if corosync would not start with the changed configuration.
    pub fn fixed(&self, advice: &Advice) -> Result<Self, KeyError> {
        let mut keys = self.keys.clone();
        for (key, value) in &advice.fix {
            // A key of a node without a position stands for that key in every node.
            let names = match key.strip_prefix("nodelist.node.") {
                Some(name) if !name.contains('.') => {
                    let of = |position| format!("nodelist.node.{position}.{name}");
                    keys.node_positions().into_iter().map(of).collect()
                }
                _ => vec![key.clone()],
            };
            for name in names {
                // The name may be a section, so remove everything below it too.
                let prefix = format!("{name}.");
                let inner = keys.below(&prefix).map(|(rest, _)| prefix.clone() + rest);
                for old in Vec::from_iter(inner.chain([name.clone()])) {
                    keys.remove(&old);
                }
                if let Some(text) = value {
                    keys.set_typed(&name, text)?;
                }
            }
        }
        Self::check_startup(&mut keys, &self.machine).map_err(KeyError::from)
    }
}
