//! Shell scripts that use the command `quorate`, in a directory of their own.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::Scratch;
use crate::command::{errors, executable, finish, spawn};

/// A temporary working directory for bash, with the command under test first in PATH.
#[derive(Debug)]
pub struct Shell(Scratch);

impl AsRef<Path> for Shell {
    fn as_ref(&self) -> &Path {
        self.directory()
    }
}

impl Shell {
    /// An empty directory.
    #[must_use]
    pub fn new(purpose: &str) -> Self {
        Self(Scratch::new(purpose))
    }

    /// A copy of a directory of the source tree, after this script has run in it.
    #[must_use]
    pub fn with_inputs(directory: &str, script: &str) -> Self {
        let shell = Self::new("inputs");
        let inputs = crate::source_root().join(directory);
        shell.expect(
            &format!("cp '{}'/*.* .; {script}", inputs.display()),
            0,
            &[],
        );
        shell
    }

    /// An empty directory in which the user nobody may write too.
    #[must_use]
    pub fn open_to_all(purpose: &str) -> Self {
        let shell = Self::new(purpose);
        fs::set_permissions(&shell, fs::Permissions::from_mode(0o777)).expect("it is ours");
        shell
    }

    /// The path of the directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.0.path()
    }

    /// Runs `quorate` in the directory, with arguments that would need quoting in a script.
    #[must_use]
    pub fn quorate(&self, arguments: &[&str]) -> Output {
        finish(spawn(
            Command::new(executable()).current_dir(self).args(arguments),
        ))
    }

    /// The path of a file in it.
    #[must_use]
    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.0.path().join(name)
    }

    /// Writes a file.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap_or_else(|why| panic!("{name}: {why}"));
    }

    /// Reads a file.
    #[must_use]
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|why| panic!("{name}: {why}"))
    }

    /// Runs a script with bash. The script ends at the first command that fails, also within a pipeline.
    #[must_use]
    pub fn run(&self, script: &str) -> Output {
        let is_unchecked = script
            .split(['\n', ';'])
            .any(|command| command.trim_start().starts_with("! "));
        assert!(
            !is_unchecked,
            "bash -e ignores the status of '! COMMAND'; write 'COMMAND && exit 1':\n{script}"
        );
        let here = Path::new(executable()).parent().unwrap_or(Path::new("."));
        let path = std::env::var("PATH").unwrap_or_default();
        let mut command = Command::new("bash");
        command.args(["-o", "pipefail", "-ec", script, executable()]);
        command.env("PATH", format!("{}:{path}", here.display()));
        // cargo's value would hide which libraries a program finds by itself.
        command.env_remove("LD_LIBRARY_PATH");
        finish(spawn(command.current_dir(self.0.path())))
    }

    /// Runs a script that must exit with this status and print all these parts. Returns both its streams.
    #[track_caller]
    pub fn expect(&self, script: &str, status: i32, parts: &[&str]) -> String {
        let output = self.run(script);
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &errors(&output);
        assert_eq!(output.status.code(), Some(status), "{script}\n{text}");
        for part in parts {
            assert!(text.contains(part), "no {part:?} from {script}\n{text}");
        }
        text
    }
}
