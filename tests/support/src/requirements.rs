//! Requirements of a test.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::library::Library;
use crate::namespace::NodeSpace;

/// Programs, files and privileges that a test requires.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Requirements {
    programs: BTreeSet<String>,
    files: BTreeSet<PathBuf>,
    namespaces: bool,
    user_namespaces: bool,
    root: bool,
    ours: bool,
}

impl Requirements {
    /// No requirements.
    pub fn none() -> Self {
        Self::default()
    }

    /// The requirements of a [`Cluster`](crate::Cluster).
    pub fn cluster() -> Self {
        let mut needs = Self::none()
            .program("corosync")
            .program("ip")
            .program("unshare");
        needs.namespaces = true;
        needs.header("corosync/votequorum.h").program("cc")
    }

    /// Requires that an ordinary user may create namespaces.
    pub fn user_namespaces(mut self) -> Self {
        self.user_namespaces = true;
        self.programs(&["setpriv", "unshare"])
    }

    /// Requires a program.
    pub fn program(mut self, name: &str) -> Self {
        self.programs.insert(name.into());
        self
    }

    /// Requires several programs.
    pub fn programs(self, names: &[&str]) -> Self {
        names.iter().copied().fold(self, Self::program)
    }

    /// Requires a file.
    pub fn file(mut self, path: impl Into<PathBuf>) -> Self {
        self.files.insert(path.into());
        self
    }

    /// Requires a system header.
    pub fn header(self, name: &str) -> Self {
        self.file(Path::new("/usr/include").join(name))
    }

    /// Requires root.
    pub fn root(mut self) -> Self {
        self.root = true;
        self
    }

    /// Requires the libraries that `make` builds.
    pub fn ours(mut self) -> Self {
        self.ours = true;
        self
    }

    /// Checks all requirements.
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
        if self.ours {
            missing.extend(Library::Ours.find().err());
        }
        if missing.is_empty() {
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
