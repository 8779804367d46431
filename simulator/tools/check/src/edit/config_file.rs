//! A corosync.conf that a procedure installs.

use quorate_conf::ClusterConfig;

use super::config_text::Draft;
use super::settings::CONFIG_VERSION;
use crate::assessment::SourceFile;

#[derive(Clone, Debug)]
pub(super) struct File {
    /// The name that the printed steps use.
    pub(super) name: String,
    /// The name in the directory of `--scenarios`.
    pub(super) stored_name: String,
    pub(super) draft: Draft,
    pub(super) config: ClusterConfig,
}

impl File {
    pub(super) fn of_user(source: &SourceFile, config: &ClusterConfig, stored_name: &str) -> Self {
        Self {
            name: source.name.clone(),
            stored_name: stored_name.to_owned(),
            draft: Draft::new(&source.text, config),
            config: config.clone(),
        }
    }

    /// The file of a stage, counted from 1, on the way from `old` to `new`; `None` if corosync refuses it.
    pub(super) fn of_stage(stage: usize, mut draft: Draft, old: &Self, new: &Self) -> Option<Self> {
        if let Some((first, last)) = old.version().zip(new.version()) {
            // The version rises as far as there is room below the new file's.
            let version = first
                .saturating_add(stage as u64)
                .min(last.saturating_sub(1));
            draft.set(CONFIG_VERSION, version.max(first));
        }
        let name = format!("stage-{stage}.conf");
        let config = ClusterConfig::parse_on(old.config.machine(), &name, draft.text()).ok()?;
        Some(Self {
            stored_name: name.clone(),
            name,
            draft,
            config,
        })
    }

    pub(super) fn version(&self) -> Option<u64> {
        self.config
            .keys()
            .get(CONFIG_VERSION)?
            .to_string()
            .parse()
            .ok()
    }
}
