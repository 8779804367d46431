//! `quorate exec` and `quorate env`: connect the user's programs to a node of a served cluster.
//!
//! A program belongs to a simulated node if its environment loads the preload library and names the
//! node's directory. `exec` starts a program in such an environment, and inside the node's
//! namespaces if the node has any. `env` only prints the variables, so it can neither enter
//! namespaces nor confine programs.

use std::ffi::OsString;
use std::path::PathBuf;

use anyhow::{Context as _, anyhow};
use quorate_programs::exec::{NodeEntry, has_own_network, is_private, open_namespaces};
use quorate_programs::{NotPreloaded, real};
use quorate_scenario::{CorosyncLibraryUsers, Libraries, NodeNames};
use quorate_spawn::{environment, libraries, preload};

use super::{ClusterSelection, NO_EVENTS, cluster_directory, is_run};
use crate::confinement::{Confinement, warn_about_shell};
use crate::exit::{CommandError, Exit};
use crate::output::{self, Terminal};

/// Run a program on a node of a served cluster.
///
/// Sets QUORATE_RUN_DIR and LD_PRELOAD for the program. Signals are forwarded to it. Processes that it leaves
/// behind are terminated when it ends: start daemons in the foreground.
#[derive(Debug, clap::Args)]
pub(crate) struct Exec {
    #[command(flatten)]
    cluster: ClusterSelection,
    /// The node [default: the first]
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
    #[command(flatten)]
    confinement: Confinement,
    /// 'installed' prefers the system's corosync libraries; 'quorate' always uses Quorate's [default: as in the cluster]
    #[arg(long, value_name = "WHICH")]
    libraries: Option<Libraries>,
    /// Replace this process by the program, under this name; the caller ends what it leaves behind
    #[arg(long, hide = true, value_name = "ARGV0")]
    in_place: Option<OsString>,
    /// The program and its arguments
    #[arg(last = true, required = true, value_name = "PROGRAM")]
    words: Vec<OsString>,
}

/// Print the variables that connect your shell to a node of a served cluster.
///
/// For POSIX shells: eval "$(quorate env 2)"
#[derive(Debug, clap::Args)]
pub(crate) struct Env {
    #[command(flatten)]
    cluster: ClusterSelection,
    /// The node [default: the first]
    #[arg(value_name = "NODE")]
    node: Option<String>,
    /// The same as the argument NODE
    #[arg(long = "node", value_name = "NODE", conflicts_with = "node")]
    option: Option<String>,
    /// Print the directory of the control socket instead
    #[arg(long, hide = true)]
    directory: bool,
    /// Print the variables as a JSON object
    #[arg(long)]
    json: bool,
}

/// Returns the directory that contains a node's sockets. `node` is an id or a name, and defaults to
/// the first node of the cluster.
fn run_dir(cluster: &ClusterSelection, node: Option<&String>) -> Result<PathBuf, CommandError> {
    let mut client = cluster.connect()?;
    let node = match node.map(|word| (word, word.parse())) {
        Some((_, Ok(id))) => id,
        Some((name, Err(_))) => {
            let named = NodeNames::of_status(client.status(NO_EVENTS)?).node(name);
            named.map_err(CommandError::usage)?
        }
        None => client
            .status(NO_EVENTS)?
            .nodes
            .first()
            .map_or(1, |node| node.id),
    };
    client.run_dir(node).ok_or_else(|| {
        let error = anyhow!("node {node} is not in the cluster");
        CommandError::usage(error)
    })
}

/// Runs `quorate exec`, and returns the program's exit status. `ignores_interrupt` says whether
/// this command was started with SIGINT ignored.
pub(crate) fn exec(arguments: &Exec, ignores_interrupt: bool) -> Result<Exit, CommandError> {
    let run_dir = run_dir(&arguments.cluster, arguments.node.as_ref())?;
    let cluster = cluster_directory(&run_dir);
    let entry = NodeEntry::new(&run_dir, arguments.libraries)?;
    // Inside a `quorate run`, the run has already confined all its programs together, and itself
    // reports the programs that the preload library could not be loaded into.
    let not_preloaded = (!is_run(cluster)).then(|| {
        // No abstract socket of the machine is reachable from a node's own network namespace.
        if !is_private(&run_dir) && !has_own_network(&run_dir) {
            arguments.confinement.apply();
        }
        NotPreloaded::from_now(cluster)
    });
    // With `--in-place`, the program replaces this process, and has `name` as its `argv[0]`.
    if let Some(name) = &arguments.in_place {
        let status = entry.run_in_place(name, &arguments.words);
        return status
            .map(Exit::Program)
            .map_err(|error| CommandError::not_executed(&arguments.words[0], error));
    }
    // If the user wants Quorate's libraries, warn afterwards of programs that have used corosync's.
    let originals = match arguments
        .libraries
        .unwrap_or_else(|| libraries::chosen(cluster))
    {
        Libraries::Quorate => CorosyncLibraryUsers::record_from_now(cluster).ok(),
        Libraries::Installed => None,
    };
    if ignores_interrupt {
        quorate_programs::signals::ignore_interrupt();
    }
    output::relayed(|| {
        let code = entry.run(&arguments.words, &Terminal);
        originals
            .iter()
            .flat_map(CorosyncLibraryUsers::warnings)
            .for_each(output::warn);
        not_preloaded.iter().for_each(|file| file.report(&Terminal));
        code.map(Exit::Program)
            .map_err(|error| CommandError::new(error, Exit::NotRunnable))
    })
}

pub(crate) fn env(arguments: &Env) -> Result<Exit, CommandError> {
    let node = arguments.node.as_ref().or(arguments.option.as_ref());
    let run_dir = run_dir(&arguments.cluster, node)?;
    if arguments.directory {
        output::print_bytes(cluster_directory(&run_dir).as_os_str().as_encoded_bytes())?;
        return Ok(Exit::Success);
    }
    // Variables are not enough to reach a real node.
    if real::is_real(&run_dir) {
        return Err(CommandError::usage(anyhow!(
            "a running process cannot enter a real node; 'quorate exec' starts one there"
        )));
    }
    // Fail now if the cluster is of another release, or else every program of the shell would.
    arguments.cluster.connect()?.status(NO_EVENTS)?;
    // The shell outlives this command, so the path of the preload library must stay valid.
    let library = preload::lasting_library().map_err(anyhow::Error::from)?;
    let variables = environment::of_node(&run_dir, &library);
    // Warn of what variables cannot do: keep the shell away from this machine's real corosync, and
    // move it into the node's namespaces.
    if !run_dir.parent().is_some_and(is_run) {
        warn_about_shell();
    }
    if !matches!(open_namespaces(&run_dir), Ok(None)) {
        output::report(
            "warning: a shell does not see the private paths of its node; 'quorate exec' does",
        );
    } else if has_own_network(&run_dir) {
        output::report(
            "warning: a shell is outside the network of its node; 'quorate exec' is not",
        );
    }
    // JSON strings must be UTF-8, whereas the shell lines below may contain any bytes.
    if arguments.json {
        let mut object = serde_json::Map::new();
        for (name, value) in variables {
            let text = value
                .to_str()
                .with_context(|| format!("{name}: not UTF-8"))?;
            object.insert(name.to_owned(), text.into());
        }
        output::print_bytes(format!("{:#}\n", serde_json::Value::Object(object)).as_bytes())?;
        return Ok(Exit::Success);
    }
    let mut lines = Vec::new();
    for (name, value) in variables {
        let value = shlex::bytes::try_quote(value.as_encoded_bytes()).context(name)?;
        lines.extend([b"export ", name.as_bytes(), b"=", &value, b"\n"].concat());
    }
    // A shell reads these lines, so control characters in them must not be escaped.
    output::print_bytes(&lines)?;
    Ok(Exit::Success)
}
