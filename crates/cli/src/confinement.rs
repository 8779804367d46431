//! Keeps the programs under test away from a real corosync on this machine, or warns that it
//! cannot.
//!
//! The preload library redirects a program's connections to the simulated node. But the library
//! cannot be loaded into static and set-user-ID programs, which would therefore reach the machine's
//! corosync. The kernel's Landlock prevents that, unless the user gives `--no-confine`.
//!
//! `run`, `search` and `exec` confine themselves rather than each program. Their programs thus
//! inherit one common restriction, and can still reach each other. `serve` must reach the sockets
//! of all programs, so it confines each of its programs separately, with
//! `quorate launch --confine`.

use quorate_spawn::confinement::{Sockets, corosync, restrict};

use crate::output;

/// The end of each warning. It names the programs whose connections the preload library cannot
/// redirect.
const ESCAPING: &str = "static and set-user-ID programs, and those of sudo, can reach it";

/// The option of the commands that start programs.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct Confinement {
    /// Let static and set-user-ID programs reach a corosync of this machine; makes sudo work
    #[arg(long, help_heading = "Programs", hide_short_help = true)]
    no_confine: bool,
}

impl Confinement {
    /// Confines this thread and its future children, or warns if that is turned off or impossible.
    /// Does nothing if no corosync runs on this machine.
    pub(crate) fn apply(self) {
        // Landlock blocks only abstract sockets, so corosync stays reachable if its sockets are
        // files.
        let warning = match corosync() {
            None => return,
            Some(_) if self.no_confine => "--no-confine is given",
            Some(sockets) => match (restrict(), sockets) {
                (Ok(()), Sockets::Abstract) => return,
                (_, Sockets::Files) => {
                    "its sockets are in the file system, where programs cannot be confined"
                }
                (Err(_), _) => "the kernel cannot confine programs (Landlock of Linux 6.12)",
            },
        };
        output::report(format_args!(
            "warning: corosync runs on this machine, and {warning}: {ESCAPING}"
        ));
    }
}

/// Warns the user of `quorate env` if a corosync runs on this machine, because the command cannot
/// confine the user's shell.
pub(crate) fn warn_about_shell() {
    if corosync().is_some() {
        output::report(format_args!(
            "warning: corosync runs on this machine, and a shell cannot be confined: {ESCAPING}; 'quorate exec' confines"
        ));
    }
}
