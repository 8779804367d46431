//! A corosync.conf in the course of an edit: the old file, the new file, or an intermediate file.

use quorate_conf::ClusterConfig;

use super::config_text::ConfigText;
use super::settings::CONFIG_VERSION;
use crate::question::SourceFile;

/// A valid corosync.conf, as editable text and as a parsed configuration.
#[derive(Clone, Debug)]
pub(super) struct ConfigFile {
    /// The file's name in the steps that are printed for the user.
    pub(super) name: String,
    /// The file's name in the directory of `--scenarios`, by which scenarios refer to it.
    pub(super) stored_name: String,
    pub(super) text: ConfigText,
    pub(super) config: ClusterConfig,
}

impl ConfigFile {
    /// Wraps a file that the user has named. `config` must be the result of parsing `source`.
    pub(super) fn of_user(source: &SourceFile, config: &ClusterConfig, stored_name: &str) -> Self {
        Self {
            name: source.name.clone(),
            stored_name: stored_name.to_owned(),
            text: ConfigText::new(&source.text, config),
            config: config.clone(),
        }
    }

    /// Makes the intermediate file number `stage`, counted from 1, on the way from `old` to `new`.
    /// Raises the `config_version` in `text` if both files have a version. Returns `None` if
    /// corosync would refuse the file.
    pub(super) fn of_stage(
        stage: usize,
        mut text: ConfigText,
        old: &Self,
        new: &Self,
    ) -> Option<Self> {
        if let Some((first, last)) = old.version().zip(new.version()) {
            // The version rises with each stage, as far as there is room below the new file's
            // version.
            let version = first
                .saturating_add(stage as u64)
                .min(last.saturating_sub(1));
            text.set(CONFIG_VERSION, version.max(first));
        }
        let name = format!("stage-{stage}.conf");
        let config = ClusterConfig::parse_on(old.config.machine(), &name, text.to_bytes()).ok()?;
        Some(Self {
            stored_name: name.clone(),
            name,
            text,
            config,
        })
    }

    /// Returns the value of `totem.config_version`, if the file has that key.
    pub(super) fn version(&self) -> Option<u64> {
        self.config
            .keys()
            .get(CONFIG_VERSION)?
            .to_string()
            .parse()
            .ok()
    }
}
