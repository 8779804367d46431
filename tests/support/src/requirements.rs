//! Requirements of a test.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::compile::update;
use crate::namespace::NodeSpace;
use crate::source_root;

/// Programs, files and privileges that a test requires.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Requirements {
    programs: BTreeSet<String>,
    files: BTreeSet<PathBuf>,
    namespaces: bool,
    user_namespaces: bool,
    root: bool,
    /// What `make` brings up to date before the test.
    targets: BTreeSet<&'static str>,
    pub(crate) is_long: bool,
}

impl Requirements {
    /// No requirements.
    pub fn none() -> Self {
        Self::default()
    }

    /// Reads requirements from words that spaces separate.
    ///
    /// | word | requires |
    /// |---|---|
    /// | `cluster` | root, corosync and a compiler, for a [`Cluster`](crate::Cluster) |
    /// | `root` | root |
    /// | `user-namespaces` | that an ordinary user may create namespaces |
    /// | `dropin` | our client libraries, which are built again if their sources have changed |
    /// | `build` | likewise libquorate and the optimized command |
    /// | `long` | the long form; the short form leaves the test out |
    /// | `NAME.h` | a header in `/usr/include` |
    /// | a path with a slash | a file; a relative path starts at the top of the source tree |
    /// | any other word | a program |
    pub fn of(words: &str) -> Self {
        Self::none().and(words)
    }

    /// Adds more words of [`Self::of`].
    pub fn and(self, words: &str) -> Self {
        words.split_whitespace().fold(self, Self::with_word)
    }

    fn with_word(mut self, word: &str) -> Self {
        match word {
            "cluster" => {
                self.namespaces = true;
                return self.and("corosync ip unshare cc corosync/votequorum.h");
            }
            "root" => self.root = true,
            "user-namespaces" => return self.user_namespaces(),
            "dropin" => _ = self.targets.insert("dropin"),
            "build" => return self.ours(),
            "long" => self.is_long = true,
            _ if word.ends_with(".h") => return self.file(Path::new("/usr/include").join(word)),
            _ if word.contains('/') => return self.file(source_root().join(word)),
            _ => return self.programs(&[word]),
        }
        self
    }

    /// Requires that an ordinary user may create namespaces.
    pub fn user_namespaces(mut self) -> Self {
        self.user_namespaces = true;
        self.programs(&["ip", "setpriv", "unshare"])
    }

    /// Requires programs.
    pub fn programs(mut self, names: &[&str]) -> Self {
        self.programs.extend(names.iter().map(|&name| name.into()));
        self
    }

    /// Requires a file.
    pub fn file(mut self, path: impl Into<PathBuf>) -> Self {
        self.files.insert(path.into());
        self
    }

    /// Requires the libraries that `make` builds.
    pub fn ours(mut self) -> Self {
        self.targets.insert("libraries");
        self
    }

    /// Checks all requirements, and builds the required libraries.
    ///
    /// # Errors
    ///
    /// What is missing.
    pub fn check(&self) -> Result<(), String> {
        let mut missing: Vec<String> = Vec::new();
        for program in &self.programs {
            if find_program(program).is_none() {
                missing.push(format!("no program `{program}`"));
            }
        }
        for file in &self.files {
            if !file.exists() {
                missing.push(format!("no file {}", file.display()));
            }
        }
        if self.namespaces && missing.is_empty() {
            missing.extend(namespaces().err());
        }
        if self.user_namespaces && missing.is_empty() && !has_user_namespaces() {
            missing.push("the kernel refuses namespaces to ordinary users".into());
        }
        if self.root && !nix::unistd::Uid::effective().is_root() {
            missing.push("not root".into());
        }
        if missing.is_empty() {
            self.targets.iter().copied().for_each(update);
            Ok(())
        } else {
            Err(missing.join("; "))
        }
    }
}

fn has_user_namespaces() -> bool {
    static ANSWER: OnceLock<bool> = OnceLock::new();
    *ANSWER.get_or_init(|| {
        let mut unshare = crate::command::as_nobody("unshare");
        let output = unshare.args(["-rmnpf", "--mount-proc", "true"]).output();
        output.is_ok_and(|output| output.status.success())
    })
}

/// Whether the process can create namespaces and veth pairs. Tried once.
fn namespaces() -> Result<(), String> {
    static ANSWER: OnceLock<Result<(), String>> = OnceLock::new();
    ANSWER
        .get_or_init(|| {
            if !nix::unistd::geteuid().is_root() {
                return Err("not root".into());
            }
            let space = std::sync::Arc::new(NodeSpace::new()?);
            let output = space
                .network_command("sh")
                .args(["-ec", "ip link add name v0 type veth peer name v1"])
                .output()
                .map_err(|why| why.to_string())?;
            if output.status.success() {
                Ok(())
            } else {
                let why = String::from_utf8_lossy(&output.stderr);
                Err(format!("no veth: {}", why.trim()))
            }
        })
        .clone()
}

/// Finds a program in `PATH` or the system's directories.
#[must_use]
pub fn find_program(name: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path)
        .chain(["/usr/sbin", "/sbin", "/usr/bin", "/bin"].map(PathBuf::from))
        .map(|directory| directory.join(name))
        .find(|candidate| candidate.is_file())
}
