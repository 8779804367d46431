//! Writes each node's `QUORATE_PHASE_FILE`, from which a property's command can read the phase of
//! the run.
//!
//! The file has one line, such as `progress 1700000042.500000`: the name of the phase, and the date
//! at which the phase began. Each node has its own file, because `clock_step` can change the date
//! of a node.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use quorate_event_loop::Testbed;
use quorate_scenario::NodeId;

#[derive(Debug, Default)]
pub(crate) struct PhaseFiles {
    /// The name of the run's phase, and its beginning in microseconds since 1970. A served cluster
    /// has no phases.
    phase: Option<(&'static str, i64)>,
    /// The phase and the time that were last written to each node's file.
    written: BTreeMap<NodeId, (&'static str, i64)>,
}

impl PhaseFiles {
    /// Records that the run has reached the phase `name`, which is `steps`, `progress` or
    /// `eventually`, and writes that to the file of each node.
    pub(crate) fn begin(&mut self, testbed: &Testbed<'_>, name: &'static str) -> io::Result<()> {
        let since = testbed
            .date()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        self.phase = Some((name, since.as_micros() as i64));
        self.update(testbed)
    }

    /// Creates a node's file, and returns the path for `QUORATE_PHASE_FILE`. Returns `None` in a
    /// served cluster, which has no phases.
    pub(crate) fn add(
        &mut self,
        testbed: &Testbed<'_>,
        node: NodeId,
    ) -> io::Result<Option<PathBuf>> {
        // The empty entry differs from every phase, so `update` writes the file.
        self.written.entry(node).or_default();
        self.update(testbed)?;
        Ok(self.phase.map(|_| path(testbed, node)))
    }

    /// Rewrites the phase files that are out of date, because a new phase has begun or `clock_step`
    /// has shifted a node's date. Each file is replaced atomically.
    pub(crate) fn update(&mut self, testbed: &Testbed<'_>) -> io::Result<()> {
        let Some((name, since)) = self.phase else {
            return Ok(());
        };
        for (&node, written) in &mut self.written {
            let since = since.saturating_add(testbed.state.skew(node)).max(0);
            // Remember the new content, and write the file only if the old content differs.
            if std::mem::replace(written, (name, since)) != (name, since) {
                let new = testbed.directory().join("phase.new");
                std::fs::write(
                    &new,
                    format!("{name} {}.{:06}\n", since / 1_000_000, since % 1_000_000),
                )?;
                std::fs::rename(new, path(testbed, node))?;
            }
        }
        Ok(())
    }
}

fn path(testbed: &Testbed<'_>, node: NodeId) -> PathBuf {
    testbed.directory().join(format!("phase{node}"))
}
