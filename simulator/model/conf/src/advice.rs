//! Advice and notes on a file, and what following them leads to.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::ClusterConfig;
use crate::error::KeyError;

/// A dangerous setting, or a note on a harmless one.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Advice {
    /// The key to change.
    pub key: String,
    /// Its line, if the file has it.
    pub line: Option<usize>,
    /// What can happen.
    pub reason: String,
    /// What to do.
    pub change: String,
    /// The change as new values of keys; `None` removes a key or section. A key of `nodelist.node` without a position
    /// is that of every node. Empty if the change requires facts that the file does not have.
    pub fix: BTreeMap<String, Option<String>>,
    /// The weaknesses that the cluster has only after the fix.
    pub brings: Vec<String>,
    /// Whether it explains why two sides of a split are quorate.
    pub split_brain: bool,
}

impl Advice {
    /// Advice without a fix.
    pub fn new(key: &str, reason: impl Into<String>, change: impl Into<String>) -> Self {
        Advice {
            key: key.to_owned(),
            reason: reason.into(),
            change: change.into(),
            ..Advice::default()
        }
    }

    /// The fix sets a key.
    #[must_use]
    pub fn sets(mut self, key: &str, value: impl ToString) -> Self {
        self.fix.insert(key.to_owned(), Some(value.to_string()));
        self
    }

    /// The fix removes a key or section.
    #[must_use]
    pub fn removes(mut self, key: &str) -> Self {
        self.fix.insert(key.to_owned(), None);
        self
    }

    /// Advice whose fix removes its key.
    pub fn removal(key: &str, reason: impl Into<String>, change: impl Into<String>) -> Self {
        Self::new(key, reason, change).removes(key)
    }

    /// It explains why two sides of a split are quorate.
    #[must_use]
    pub fn splitting(mut self) -> Self {
        self.split_brain = true;
        self
    }
}

impl ClusterConfig {
    /// The configuration after the fix of this advice.
    ///
    /// # Errors
    ///
    /// The reason why corosync would not start with it.
    pub fn fixed(&self, advice: &Advice) -> Result<Self, KeyError> {
        let mut keys = self.keys.clone();
        for (key, value) in &advice.fix {
            let names = match key.strip_prefix("nodelist.node.") {
                Some(name) if !name.contains('.') => {
                    let of = |position| format!("nodelist.node.{position}.{name}");
                    keys.node_positions().into_iter().map(of).collect()
                }
                _ => vec![key.clone()],
            };
            for name in names {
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
        Self::start(&mut keys, &self.machine).map_err(KeyError::from)
    }
}
