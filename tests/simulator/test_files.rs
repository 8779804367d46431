//! Runs the files that are tests by themselves. Each runs in a copy of its directory.
//!
//! * `quorate run` runs each `scenarios/*.toml`. By default the run must pass without a warning.
//! * `bash -e` runs each `scripts/*.sh`, with the helpers of `scripts/functions.sh`. If the script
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

use quorate_testkit::{Requirements, Shell, source_root};

/// What `functions.sh` and most scripts use.
const SCRIPTS_NEED: &str = "user-namespaces addr2line cc corosync python3 corosync/quorum.h";

pub(crate) struct TestFile {
    directory: &'static str,
    file: String,
    text: String,
    case: Option<String>,
}

impl TestFile {
    pub(crate) fn all() -> Vec<Self> {
        let mut tests = Vec::new();
        for (directory, extension) in [("scenarios", ".toml"), ("scripts", ".sh")] {
            let path = source_root().join("tests/simulator").join(directory);
            for entry in fs::read_dir(path).expect("the directory exists").flatten() {
                let file = entry.file_name().to_string_lossy().into_owned();
                if file.ends_with(extension) && file != "functions.sh" {
                    let text = fs::read_to_string(entry.path()).expect("a test is text");
                    tests.extend(cases_of(&text).into_iter().map(|case| Self {
                        directory,
                        file: file.clone(),
                        text: text.clone(),
                        case,
                    }));
                }
            }
        }
        tests.sort_by_key(Self::name);
        tests
    }

    pub(crate) fn name(&self) -> String {
        let case = self.case.as_ref().map(|case| format!("/{case}"));
        format!(
            "{}/{}{}",
            self.directory,
            self.file,
            case.unwrap_or_default()
        )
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
        let directory = format!("tests/simulator/{}", self.directory);
        let shell = Shell::with_inputs(&directory, &self.comments("before").join("\n"));
        let status = match self.comments("status")[..] {
            [] => 0,
            [status] => status.parse().expect("`# status:` is followed by a number"),
            _ => panic!("{} has several lines `# status:`", self.file),
        };
        let parts = self.comments("prints");
        if self.is_script() {
            let (source, file) = (source_root(), &self.file);
            let mut script = format!("SOURCE={source:?}; . ./functions.sh; . ./{file}");
            script.extend(self.case.as_ref().map(|case| format!("; case_{case}")));
            shell.expect(&script, status, &parts);
            return;
        }
        let command = format!("quorate run --quiet --scenario {}", self.file);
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
        self.file.ends_with(".sh")
    }

    /// Returns the value of each line `# KEY: VALUE`.
    fn comments(&self, key: &str) -> Vec<&str> {
        let prefix = format!("# {key}:");
        let values = self.text.lines().filter_map(|it| it.strip_prefix(&prefix));
        values.map(str::trim).collect()
    }
}

/// Returns the name of each function `case_NAME` in a script, or one `None` if there is none.
fn cases_of(text: &str) -> Vec<Option<String>> {
    let name = |line: &str| Some(line.strip_prefix("case_")?.split_once("()")?.0.to_owned());
    let cases = Vec::from_iter(text.lines().filter_map(name).map(Some));
    if cases.is_empty() { vec![None] } else { cases }
}
