//! Runs the files that are tests by themselves. Each runs in a copy of its directory.
//!
//! * `quorate run` runs each `scenarios/*.toml`. By default the run must pass without a warning.
//! * `bash -e` runs each `*.test.sh`, beside the files of `tests/support/scripts`. If the script
//!   defines functions `case_NAME`, each is a test of its own, and runs after the rest of the script.
//!
//! Comments at the start of a line say more:
//!
//! | comment | meaning |
//! |---|---|
//! | `# requires: cc corosync/cpg.h` | what the test requires |
//! | `# before: cc service.c -lcpg -o service` | a command that prepares the directory |
//! | `# status: 123` | the expected exit status |
//! | `# prints: TEXT` | a part of the output; there may be several such lines |

use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::{Requirements, Shell, source_root};

const SUITE: &str = "tests/simulator";
const SCRIPT: &str = ".test.sh";

/// What `functions.sh` and most scripts use.
const SCRIPTS_NEED: &str = "user-namespaces addr2line cc corosync python3 corosync/quorum.h";

pub(crate) struct TestFile {
    /// The path below `tests/simulator`.
    path: PathBuf,
    text: String,
    case: Option<String>,
}

impl TestFile {
    /// Returns the tests in a directory of `tests/simulator`, and in those below it.
    pub(crate) fn below(directory: &Path) -> Vec<Self> {
        let mut tests = Vec::new();
        let entries = fs::read_dir(source_root().join(SUITE).join(directory));
        for entry in entries.expect("the directory exists").flatten() {
            let path = directory.join(entry.file_name());
            let is_scenario = directory == Path::new("scenarios") && has_end(&path, ".toml");
            if entry.path().is_dir() {
                tests.extend(Self::below(&path));
            } else if is_scenario || has_end(&path, SCRIPT) {
                let text = fs::read_to_string(entry.path()).expect("a test is text");
                tests.extend(cases_of(&text).into_iter().map(|case| Self {
                    path: path.clone(),
                    text: text.clone(),
                    case,
                }));
            }
        }
        tests.sort_by_key(Self::name);
        tests
    }

    pub(crate) fn name(&self) -> String {
        let mut name = self.path.display().to_string().replace(SCRIPT, "");
        name.extend(self.case.as_ref().map(|case| format!("/{case}")));
        name
    }

    pub(crate) fn needs(&self) -> Requirements {
        let needs = Requirements::of(&self.comments("requires").join(" "));
        if self.is_script() {
            needs.and(SCRIPTS_NEED)
        } else {
            needs
        }
    }

    pub(crate) fn run(&self) {
        let path = self.path.display().to_string();
        let (directory, file) = path.rsplit_once('/').expect("a test is in a directory");
        let directory = format!("{SUITE}/{directory}");
        let shell = Shell::with_inputs(&directory, &self.comments("before").join("\n"));
        let status = match self.comments("status")[..] {
            [] => 0,
            [status] => status.parse().expect("`# status:` is followed by a number"),
            _ => panic!("{path} has several lines `# status:`"),
        };
        let parts = self.comments("prints");
        if self.is_script() {
            let mut script = format!(
                "SOURCE={:?}; cp \"$SOURCE\"/tests/support/scripts/* .; . ./functions.sh; . ./{file}",
                source_root()
            );
            script.extend(self.case.as_ref().map(|case| format!("; case_{case}")));
            shell.expect(&script, status, &parts);
            return;
        }
        let command = format!("quorate run --quiet --scenario {file}");
        let output = shell.expect(&command, status, &parts);
        for warning in output
            .lines()
            .filter(|it| it.starts_with("quorate: warning"))
        {
            let is_expected = parts.iter().any(|part| warning.contains(part));
            assert!(is_expected, "no `# prints:` expects this line: {warning}");
        }
    }

    fn is_script(&self) -> bool {
        has_end(&self.path, SCRIPT)
    }

    /// Returns the value of each line `# KEY: VALUE`.
    fn comments(&self, key: &str) -> Vec<&str> {
        let prefix = format!("# {key}:");
        let values = self.text.lines().filter_map(|it| it.strip_prefix(&prefix));
        values.map(str::trim).collect()
    }
}

fn has_end(path: &Path, end: &str) -> bool {
    path.to_string_lossy().ends_with(end)
}

/// Returns the name of each function `case_NAME` in a script, or one `None` if there is none.
fn cases_of(text: &str) -> Vec<Option<String>> {
    let name = |line: &str| Some(line.strip_prefix("case_")?.split_once("()")?.0.to_owned());
    let cases = Vec::from_iter(text.lines().filter_map(name).map(Some));
    if cases.is_empty() { vec![None] } else { cases }
}
