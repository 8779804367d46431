//! Verdicts of corosync and of the simulation on a file.

use std::path::Path;
use std::sync::Arc;
use std::{fmt, fs};

use quorate_conf::{ClusterConfig, ConfigError, Machine};
use quorate_testkit::conf_files::{ADDRESSES, HOSTS, write_files};
use quorate_testkit::{NodeSpace, Scratch};

/// The simulation's verdict.
pub(crate) enum Verdict {
    Accepted,
    Refused(ConfigError),
}

impl fmt::Display for Verdict {
    /// corosync's message.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Verdict::Accepted => f.write_str("accepted"),
            Verdict::Refused(error) => f.write_str(&error.corosync),
        }
    }
}

/// Directories are named `@DIR@` in the verdict and in the text.
pub(crate) fn simulated_verdict(directory: &Path, text: &[u8]) -> Verdict {
    let directory = directory.to_str().expect("a scratch directory is UTF-8");
    let text = replace(text, b"@DIR@", directory.as_bytes());
    let machine = Machine::default().with_hosts(HOSTS);
    match ClusterConfig::parse_on(&machine, "corosync.conf", &text) {
        Ok(_) => Verdict::Accepted,
        Err(mut error) => {
            assert!(error.place.is_some(), "no place: {error}");
            error.corosync = error.corosync.replace(directory, "@DIR@");
            Verdict::Refused(error)
        }
    }
}

fn replace(text: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut replaced = Vec::new();
    let mut rest = text;
    while let Some(at) = rest.windows(from.len()).position(|part| part == from) {
        replaced.extend([&rest[..at], to].concat());
        rest = &rest[at + from.len()..];
    }
    replaced.extend(rest);
    replaced
}

/// A machine with the first node's name and addresses.
pub(crate) struct Judge {
    space: Arc<NodeSpace>,
    scratch: Scratch,
}

impl Judge {
    pub(crate) fn new() -> Self {
        let space = Arc::new(NodeSpace::new().expect("root may have namespaces"));
        space.configure_network(ADDRESSES);
        let scratch = Scratch::new("judge");
        write_files(scratch.path());
        let judge = Judge { space, scratch };
        // No name server answers there.
        judge.run("mount --bind $1/hosts /etc/hosts", "");
        judge
    }

    /// `@DIR@`.
    pub(crate) fn directory(&self) -> &Path {
        self.scratch.path()
    }

    /// Runs a shell script with the directory and the host name as arguments, and returns its exit
    /// status and output.
    fn run(&self, script: &str, hostname: &str) -> (Option<i32>, String) {
        let mut command = self.space.command("sh").with_args(["-c", script, "sh"]);
        command.arg(self.scratch.path()).arg(hostname);
        let output = command.output().expect("sh runs");
        let text = [output.stdout, output.stderr].concat();
        (
            output.status.code(),
            String::from_utf8_lossy(&text).into_owned(),
        )
    }

    /// Compares the verdicts. Returns the simulation's rule, empty if it accepts the file, and the
    /// difference.
    pub(crate) fn compare(&self, text: &[u8], hostname: &str) -> (&'static str, Option<String>) {
        let directory = self.scratch.path();
        let name = directory.to_str().expect("a scratch directory is UTF-8");
        let in_place = replace(text, b"@DIR@", name.as_bytes());
        fs::write(directory.join("corosync.conf"), in_place).expect("a file can be written");
        let test = "hostname $2; exec corosync -t -c $1/corosync.conf";
        let (status, output) = self.run(test, hostname);
        let accepted = status == Some(0);
        let found = simulated_verdict(directory, text);
        let output = output.replace(name, "@DIR@");
        let text = String::from_utf8_lossy(text);
        // In a message that is too long, corosync says only that.
        let says = |output: &str, error: &ConfigError| {
            output.contains(&error.corosync) || output.contains("Can't format parser error message")
        };
        let silent = !output.contains("rror");
        match found {
            Verdict::Accepted if accepted => ("", None),
            Verdict::Refused(error) if !accepted && (silent || says(&output, &error)) => {
                (error.rule, None)
            }
            Verdict::Refused(error) if accepted && error.passes_test() => {
                let output = self.start_daemon();
                let difference = (!says(&output, &error))
                    .then(|| format!("{error}\nbut the daemon:\n{output}\n{text}"));
                (error.rule, difference)
            }
            found => {
                let (rule, found) = match found {
                    Verdict::Accepted => ("", "accepted".to_owned()),
                    Verdict::Refused(error) => (error.rule, error.to_string()),
                };
                let difference = format!("{found}\nbut corosync {status:?}: {output}\n{text}");
                (rule, Some(difference))
            }
        }
    }

    /// Starts the daemon, and returns its output after it ends.
    fn start_daemon(&self) -> String {
        let script = "mkdir -p /run/corosync; timeout 10 corosync -f -c $1/corosync.conf";
        self.run(script, "").1
    }
}
