//! Parses the arguments `--debug` and `--debugger`, which attach a debugger to a program of a run.

use anyhow::{Context as _, anyhow};
use quorate_engine::NodeId;
use quorate_programs::{Debugging, Spec};
use quorate_scenario::NodeNames;
use quorate_schedule::process;

use crate::{output, value_parsers};

#[derive(Debug, clap::Args)]
pub(super) struct DebugArguments {
    /// Attach gdb to a node's program at its start, or at a virtual time
    ///
    /// The cluster waits at a breakpoint, and --timeout does not count. NODE:NAME selects one of several programs, or
    /// the process with this executable.
    #[arg(long, value_name = "NODE[@TIME]", conflicts_with_all = ["real", "check_determinism"], help_heading = "Debugging")]
    debug: Option<String>,
    /// The debugger and its options [default: gdb]
    ///
    /// Quorate appends '-p PID', or replaces {} with the process id.
    #[arg(
        long,
        value_name = "COMMAND",
        requires = "debug",
        help_heading = "Debugging"
    )]
    debugger: Option<String>,
}

impl DebugArguments {
    /// Parses `--debug NODE[:NAME][@TIME]`, and checks it against the programs of the run. Returns
    /// `None` without that option.
    pub(super) fn debugging(
        &self,
        names: &NodeNames,
        programs: &[Spec],
    ) -> anyhow::Result<Option<Debugging>> {
        let Some(text) = &self.debug else {
            return Ok(None);
        };
        let (target, time) = text.rsplit_once('@').unwrap_or((text, "0"));
        // A colon separates the program's name, unless the whole text names a node, as an IPv6
        // address can.
        let (node, name) = match target.rsplit_once(':') {
            Some((node, name)) if !name.is_empty() && names.node(target).is_err() => {
                (node, Some(name.to_owned()))
            }
            _ => (target, None),
        };
        let command = self.debugger.as_deref().unwrap_or("gdb");
        let debugging = Debugging {
            node: NodeId(
                names
                    .node(node)
                    .map_err(|error| anyhow!("--debug {error}"))?,
            ),
            name,
            at: value_parsers::moment(time).with_context(|| format!("--debug {text}"))?,
            command: shlex::split(command)
                .with_context(|| format!("--debugger {command}: a quote is not closed"))?,
        };
        debugging.validate(programs)?;
        Ok(Some(debugging))
    }
}

/// Recommends `--debug` if gdb or lldb is attached to this command. The program runs in another
/// process, so such a debugger would never hit the program's breakpoints.
pub(super) fn advise_if_debugged(node: NodeId) {
    let own = std::process::id();
    let tracer = process::tracer(own, own).map_or_default(process::name);
    if tracer.contains("gdb") || tracer.contains("lldb") {
        output::warn(format_args!(
            "{tracer} is debugging quorate, and not your program; start the test without {tracer}, \
             and add '--debug {node}' to QUORATE_OPTIONS or to 'quorate run'"
        ));
    }
}
