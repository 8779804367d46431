//! The command `quorate`. This file parses the command line and calls the subcommand.
//!
//! Most subcommands have a module of their own name; `ctl`, `exec` and `env` are in `control`.
//! These modules read arguments and files, call the crates of the simulator, and print the results.
//! The modules `*_arguments` contain the options that several subcommands share. All printing except
//! clap's goes through `output`, and `exit` defines the exit statuses.
//!
//! Three subcommands are hidden, because only Quorate itself starts them: `launch` supervises one
//! program of a run, `sweep` removes the directory of a cluster whose command was killed, and
//! `agent` talks to the corosync of a real node.

#![forbid(unsafe_code)]
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod agent;
mod check;
mod cluster_arguments;
mod completions;
mod confinement;
mod control;
mod corosync_client;
mod exit;
mod export;
mod fence;
mod files;
mod find_overrides;
mod json;
mod locks;
mod output;
mod page;
mod preloaded;
mod program_arguments;
mod property_arguments;
mod real_daemons;
mod record;
mod run;
mod search;
mod serve;
mod status;
mod tap_junit;
mod timeline;
mod value_parsers;
mod watch;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, Parser, Subcommand};
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::signal::{SigSet, SigmaskHow};
use quorate_programs::{launch, signals, sweep};
use std::process::ExitCode;

use exit::{CommandError, Exit};

// clap wraps each line of a help text by itself. So in all subcommands a paragraph is one line, and
// tables and examples have at most 72 columns.
const HELP: &str = "\
Examples:
  quorate run --nodes 3 -- quorate status
  quorate search --nodes 3 -- ./my_daemon
  quorate check --other-machine corosync.conf
  # Write the libraries to sdk, and take a compiled program through a
  # scenario:
  quorate export sdk
  LD_PRELOAD=$PWD/sdk/lib/libquorate_preload.so \\
      QUORATE_SCENARIO=failover.toml QUORATE_OPTIONS=--stop-at-end \\
      ./my_daemon";

/// Ends the short help of `run` and `search`, which lists only the options that the guides use.
const MORE_HELP: &str = "--help lists all options, the exit statuses and examples.";

/// Test programs in simulated corosync clusters, and observe real ones.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, after_help = HELP, max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Run(run::Arguments),
    Search(search::Arguments),
    Check(check::Arguments),
    Export(export::Arguments),
    Record(record::Arguments),
    Serve(serve::Arguments),
    Exec(control::Exec),
    Env(control::Env),
    Ctl(control::Ctl),
    Fence(fence::Arguments),
    Status(status::Arguments),
    Watch(watch::Arguments),
    Timeline(timeline::Arguments),
    Completions(completions::Arguments),
    #[command(hide = true)]
    Sweep,
    #[command(hide = true)]
    Agent(agent::Arguments),
}

/// The stack size, in bytes, of the thread to which the command moves if `RLIMIT_STACK` is below a
/// quarter of this size.
const STACK_SIZE: usize = 8 << 20;

fn main() -> ExitCode {
    let limit = getrlimit(Resource::RLIMIT_STACK);
    let result = if limit.is_ok_and(|(soft, _)| soft < STACK_SIZE as u64 / 4) {
        run_with_large_stack()
    } else {
        run_command()
    };
    let failed = |error: CommandError| {
        output::report(output::describe(&error.cause));
        error.exit
    };
    result.unwrap_or_else(failed).into()
}

/// Runs the command in a new thread with a large stack, because a program may start the command
/// with a small `RLIMIT_STACK`. The main thread blocks all signals, so only the new thread receives
/// them.
fn run_with_large_stack() -> Result<Exit, CommandError> {
    let blocked = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK);
    let thread = std::thread::Builder::new()
        .stack_size(STACK_SIZE)
        .spawn(move || {
            // Give the new thread the original signal mask. Setting a mask that was set before
            // cannot fail.
            let _ = blocked.map(|before| before.thread_set_mask());
            run_command()
        });
    let ended = thread.map_err(CommandError::internal)?.join();
    // A panic of the thread has already printed its message.
    ended.unwrap_or(Ok(Exit::Internal))
}

/// Starts one program, and returns the program's exit status.
fn run_launch(arguments: &launch::Launch) -> Result<Exit, CommandError> {
    if arguments.options.confine {
        confinement::Confinement::default().apply();
    }
    let status = launch::launch(arguments, &output::Terminal)
        .map_err(|error| CommandError::not_executed(&arguments.words[0], error))?;
    Ok(Exit::Program(status))
}

/// Prints the help, the version or the usage error with which clap has ended the parsing.
fn print_help_or_error(error: &clap::Error) -> Exit {
    if !error.use_stderr() {
        // The "error" is the text of `--help` or `--version`.
        let _ = error.print();
        return Exit::Success;
    }
    output::eprint(error.render());
    let takes_programs = ["run", "search", "exec"].map(Some);
    let verb = std::env::args().nth(1);
    if error.kind() == ErrorKind::UnknownArgument && takes_programs.contains(&verb.as_deref()) {
        output::eprint("\nA program and its arguments follow '--'.");
    }
    Exit::Usage
}

fn run_command() -> Result<Exit, CommandError> {
    let words = || std::env::args_os().skip(1);
    // Every program of a run starts through `launch`. That subcommand has its own parser, because
    // describing all other subcommands to clap takes time.
    if words().next().is_some_and(|verb| verb == launch::LAUNCH) {
        return run_launch(&launch::Launch::parse_from(words()));
    }
    // Neither the ignored signals nor the children that this process has inherited may affect a
    // cluster.
    let ignores_interrupt = signals::reset_ignored();
    quorate_schedule::process::disown_children();
    preloaded::consume_variables()?;
    let arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        Err(error) => return Ok(print_help_or_error(&error)),
    };
    match arguments.command {
        Command::Run(arguments) => run::run(arguments),
        Command::Search(arguments) => search::run(arguments),
        Command::Sweep => sweep::sweep()
            .map(|()| Exit::Success)
            .map_err(CommandError::internal),
        Command::Agent(arguments) => agent::run(&arguments),
        Command::Check(arguments) => check::run(&arguments),
        Command::Record(arguments) => record::run(&arguments).map_err(Into::into),
        Command::Serve(arguments) => serve::run(&arguments),
        Command::Exec(arguments) => control::exec(&arguments, ignores_interrupt),
        Command::Env(arguments) => control::env(&arguments),
        Command::Ctl(arguments) => control::ctl(&arguments),
        Command::Fence(arguments) => fence::run(&arguments),
        Command::Watch(arguments) => watch::run(&arguments).map_err(Into::into),
        Command::Status(arguments) => status::run(&arguments).map_err(Into::into),
        Command::Completions(arguments) => {
            completions::run(&arguments, &Arguments::command()).map_err(Into::into)
        }
        Command::Export(arguments) => export::run(&arguments),
        Command::Timeline(arguments) => timeline::run(&arguments),
    }
}
