//! `quorate completions`: completion scripts for shells.

use clap::Command;
use clap_complete::Shell;

use crate::exit::Exit;
use crate::output;

/// Print the completion script for a shell.
///
/// The packages and `make install` set completion up. Otherwise, for bash: eval "$(quorate completions bash)"
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// The shell
    #[arg(value_enum)]
    shell: Shell,
}

pub(crate) fn run(arguments: &Arguments, command: &Command) -> anyhow::Result<Exit> {
    // clap_complete would also offer the hidden subcommands, so give it a command without them.
    let shown = command.get_subcommands().filter(|one| !one.is_hide_set());
    let mut command = Command::new("quorate")
        .version(env!("CARGO_PKG_VERSION"))
        .subcommands(shown);
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut command, "quorate", &mut script);
    output::print_bytes(&script)?;
    Ok(Exit::Success)
}
