//! Programs that print events while a cluster changes.

use std::fs;
use std::path::{Path, PathBuf};

use crate::wait::LIMIT;
use crate::{Library, Load, Node, Process, wait_until};

/// A running program.
#[derive(Debug)]
pub struct Watcher {
    name: String,
    library: Library,
    process: Process,
    stdout: PathBuf,
    stderr: PathBuf,
}

impl Watcher {
    /// Starts a program that reports its library in the first line of its standard error.
    ///
    /// # Panics
    ///
    /// If it does not start.
    #[must_use]
    pub fn start(
        node: &Node,
        program: &Path,
        arguments: &[&str],
        library: Library,
        load: Load,
    ) -> Self {
        let how = arguments.join("-");
        let name = format!("node {}, {how}, {library:?}, {load:?}", node.id());
        let file = |kind| {
            node.directory()
                .join(format!("watch-{how}-{library:?}-{load:?}.{kind}"))
        };
        let (stdout, stderr) = (file("out"), file("err"));
        let mut command = node.command(program).with_args(arguments);
        library.apply(&mut command, load);
        command.write_to(&stdout, &stderr);
        Self {
            name,
            library,
            process: command.spawn().expect("the program starts"),
            stdout,
            stderr,
        }
    }

    /// Calls `start`, which starts watchers on this node, until all of them begin in the same ring.
    /// On a busy machine, daemons lose the token although no test has touched them, and a watcher
    /// that starts afterwards cannot print the ring that the others began with.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn start_in_same_ring<T>(node: &Node, start: impl Fn() -> T) -> T {
        wait_until("the watchers to begin in the same ring", || {
            let before = node.state()?.ring;
            let watchers = start();
            match node.state()?.ring {
                after if after == before => Ok(watchers),
                after => Err(format!("the ring changed from {before:?} to {after:?}")),
            }
        })
    }

    /// What it is, for messages.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    fn text(&self) -> String {
        fs::read_to_string(&self.stdout).expect("text")
    }

    /// Waits until the program has printed this text.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn wait_printed(&self, part: &str) {
        wait_until(&format!("{}: {part}", self.name), || {
            let text = self.text();
            if text.contains(part) {
                Ok(())
            } else {
                Err(text)
            }
        });
    }

    /// Waits for the end of the program, which must succeed.
    ///
    /// # Panics
    ///
    /// If it fails, or after a timeout.
    pub fn wait_end(&mut self) {
        let status = self.process.wait_for(LIMIT);
        assert!(
            status.is_ok_and(|status| status.success()),
            "{}: {}",
            self.name,
            self.text()
        );
    }

    /// Kills the program and returns its output.
    ///
    /// # Panics
    ///
    /// If it ran with another library.
    #[must_use]
    pub fn finish(self) -> String {
        let text = self.text();
        let stderr = fs::read_to_string(&self.stderr).expect("text");
        let _ = self.library.check_first_line(&stderr);
        text
    }
}
