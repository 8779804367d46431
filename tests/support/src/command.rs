//! Runs the command `quorate`.

use std::env;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::LazyLock;

use crate::Process;

/// The command under test. `make check` names the optimized one, which is shipped, and several times as fast.
pub fn executable() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        env::var("QUORATE_UNDER_TEST").unwrap_or_else(|_| {
            // Cargo builds the command only for the tests of the command's own package.
            if env::var("CARGO_PKG_NAME").is_ok_and(|name| name == "quorate-suites") {
                crate::compile::update("debug-programs");
            }
            let command = crate::compile::profile_directory().join("quorate");
            command.display().to_string()
        })
    });
    &PATH
}

/// The user id of nobody: simulated clusters require no privileges.
const NOBODY: &str = "65534";

/// The settings of the real private clusters that programs can see.
const CONFIG: &str = "totem {\nversion: 2\ncluster_name: quorate\ntransport: knet\ntoken: 1000\n\
    token_coefficient: 0\ncrypto_cipher: none\ncrypto_hash: none\n}\n";

/// Writes the configuration of a private cluster.
pub fn config(parent: &impl AsRef<Path>, nodes: usize) -> PathBuf {
    config_with(parent, nodes, "")
}

/// Like [`config`], with additional lines in the section `quorum`.
pub fn config_with(parent: &impl AsRef<Path>, nodes: usize, quorum: &str) -> PathBuf {
    config_of(parent, &Vec::from_iter((1..).take(nodes)), quorum)
}

/// Like [`config_with`], with the ids of the nodes.
pub fn config_of(parent: &impl AsRef<Path>, nodes: &[u32], quorum: &str) -> PathBuf {
    let node =
        |n: &u32| format!("node {{\nname: node{n}\nnodeid: {n}\nring0_addr: 10.77.0.{n}\n}}\n");
    let list: String = nodes.iter().map(node).collect();
    let file = parent.as_ref().join("corosync.conf");
    let quorum = format!("quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n");
    fs::write(&file, format!("{CONFIG}{quorum}nodelist {{\n{list}}}\n"))
        .expect("it can be written");
    file
}

/// Runs a program in a simulated cluster as nobody.
pub fn simulated<S: AsRef<OsStr>>(config: &Path, program: &[S]) -> Output {
    let arguments = ["--quiet", "--config"].map(OsStr::new);
    let end = [config.as_os_str(), OsStr::new("--")];
    let program = program.iter().map(AsRef::as_ref);
    unprivileged(
        &arguments
            .into_iter()
            .chain(end)
            .chain(program)
            .collect::<Vec<_>>(),
    )
}

/// Runs `quorate run`, as nobody if the test runs as root.
pub fn unprivileged<S: AsRef<OsStr>>(arguments: &[S]) -> Output {
    finish(spawn(as_nobody(executable()).arg("run").args(arguments)))
}

/// A command that runs as nobody if the test runs as root.
pub fn as_nobody(program: impl AsRef<OsStr>) -> Command {
    let own = fs::metadata("/proc/self").expect("it is there");
    match own.uid() == 0 {
        true => {
            let mut command = Command::new("setpriv");
            command
                .args(["--reuid", NOBODY, "--regid", NOBODY, "--clear-groups"])
                .arg(program.as_ref());
            command
        }
        false => Command::new(program.as_ref()),
    }
}

/// Runs `quorate run`.
pub fn quorate<S: AsRef<OsStr>>(arguments: &[S]) -> Output {
    finish(start(arguments))
}

/// Runs a command of `quorate`.
pub fn quorate_command<S: AsRef<OsStr>>(command: &str, arguments: &[S]) -> Output {
    finish(spawn(
        Command::new(executable()).arg(command).args(arguments),
    ))
}

/// Starts `quorate run`.
pub fn start<S: AsRef<OsStr>>(arguments: &[S]) -> Child {
    spawn(Command::new(executable()).arg("run").args(arguments))
}

/// Starts a command without input, and captures its output.
pub fn spawn(command: &mut Command) -> Child {
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command.spawn().expect("quorate starts")
}

/// Waits for the end of a command that [`spawn`] started.
pub fn finish(child: Child) -> Output {
    Process::new(child).output()
}

/// The standard output of a run, which must have succeeded.
pub fn printed(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{}\n{text}\n{errors}",
        output.status
    );
    text
}

/// The standard error of a run.
pub fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}
