//! `QUORATE_PHASE_FILE`: the phase of the run, and when it began by the date of the reader's node.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use quorate_run::Driver;
use quorate_scenario::NodeId;

#[derive(Debug, Default)]
pub(crate) struct PhaseFiles {
    /// The name of the phase, and its beginning in microseconds since 1970. A served cluster has none.
    phase: Option<(&'static str, i64)>,
    /// What the file of each node says.
    written: BTreeMap<NodeId, (&'static str, i64)>,
}

impl PhaseFiles {
    pub(crate) fn begin(&mut self, driver: &Driver<'_>, name: &'static str) -> io::Result<()> {
        let since = driver.date().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.phase = Some((name, since.as_micros() as i64));
        self.update(driver)
    }

    /// The file of a node, if the cluster has phases.
    pub(crate) fn add(&mut self, driver: &Driver<'_>, node: NodeId) -> io::Result<Option<PathBuf>> {
        self.written.entry(node).or_default();
        self.update(driver)?;
        Ok(self.phase.map(|_| path(driver, node)))
    }

    /// Follows the phase and the steps of dates. A reader sees a whole line at any moment.
    pub(crate) fn update(&mut self, driver: &Driver<'_>) -> io::Result<()> {
        let Some((name, since)) = self.phase else {
            return Ok(());
        };
        for (&node, written) in &mut self.written {
            let since = since.saturating_add(driver.skew(node)).max(0);
            if std::mem::replace(written, (name, since)) != (name, since) {
                let new = driver.directory().join("phase.new");
                std::fs::write(
                    &new,
                    format!("{name} {}.{:06}\n", since / 1_000_000, since % 1_000_000),
                )?;
                std::fs::rename(new, path(driver, node))?;
            }
        }
        Ok(())
    }
}

fn path(driver: &Driver<'_>, node: NodeId) -> PathBuf {
    driver.directory().join(format!("phase{node}"))
}
