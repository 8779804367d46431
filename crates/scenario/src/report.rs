//! The result of a scenario, as TAP or JUnit XML.

use std::fmt::{self, Write as _};
use std::time::Duration;

use super::CommandResult;
use quorate_conf::{escape, escape_xml};

/// A checked expectation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Check {
    /// The expectation.
    pub name: String,
    /// Its line in the scenario, if it has one.
    pub place: Option<Place>,
    /// The virtual time.
    pub at: Duration,
    /// The difference, or `None` if the expectation held.
    pub failure: Option<String>,
    /// The result of the command, if the check is one.
    pub command: Option<CommandResult>,
    /// What [`Self::summary()`] says, if the failure has details that depend on the history.
    pub summary: Option<String>,
}

/// A line of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Place {
    /// The file's name as given by the user.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// The results of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The scenario's name.
    pub name: String,
    /// The seed that reproduces the run.
    pub seed: u64,
    /// The checks in chronological order.
    pub checks: Vec<Check>,
    /// The last output of the programs, which explains failures.
    pub output: String,
}

impl Check {
    /// A check without a place and a command.
    #[must_use]
    pub fn new(name: impl Into<String>, at: Duration, failure: Option<String>) -> Self {
        Self {
            name: name.into(),
            place: None,
            at,
            failure,
            command: None,
            summary: None,
        }
    }

    /// The failure without time, place and output: the same for the same failure in another history.
    #[must_use]
    pub fn summary(&self) -> String {
        let failure = self.failure.as_deref().unwrap_or_default();
        self.summary
            .clone()
            .unwrap_or_else(|| format!("{}: {failure}", self.name))
    }

    fn title(&self) -> String {
        match &self.place {
            Some(place) => format!("{place}: {}", self.name),
            None => self.name.clone(),
        }
    }
}

/// The check and its failure.
impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.title())?;
        if let Some(found) = &self.failure {
            write!(f, ": {found}")?;
        }
        let output = self
            .command
            .as_ref()
            .map_or("", |command| command.output.trim_end());
        match &self.failure {
            Some(_) if !output.is_empty() => write!(f, "\n{output}"),
            _ => Ok(()),
        }
    }
}

impl Report {
    /// Whether every expectation held.
    #[must_use]
    pub fn is_success(&self) -> bool {
        self.failures().next().is_none()
    }

    /// The checks that failed.
    pub fn failures(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| check.failure.is_some())
    }

    /// The output that belongs to a check: its command's, or else the programs' if it failed.
    fn output_of<'a>(&'a self, check: &'a Check) -> Option<&'a str> {
        match &check.command {
            Some(command) => Some(&command.output),
            None => (check.failure.is_some() && !self.output.is_empty()).then_some(&self.output),
        }
    }

    /// The report in the Test Anything Protocol, version 13: the `prove` of Debian 12 refuses 14.
    #[must_use]
    pub fn to_tap(&self) -> String {
        let mut tap = format!(
            "TAP version 13\n# {}, seed {}\n1..{}\n",
            one_line(&self.name),
            self.seed,
            self.checks.len()
        );
        for (number, check) in (1..).zip(&self.checks) {
            let title = one_line(&check.title())
                .replace('\\', "\\\\")
                .replace('#', "\\#");
            let not = if check.failure.is_some() { "not " } else { "" };
            // Writing to a String cannot fail.
            let _ = writeln!(tap, "{not}ok {number} - {title}");
            if check.failure.is_none() && check.command.is_none() {
                continue;
            }
            // A JSON string is a YAML string.
            let text = |text: &str| escape(&serde_json::Value::from(text).to_string()).into_owned();
            let _ = writeln!(tap, "  ---");
            if let Some(failure) = &check.failure {
                let _ = writeln!(tap, "  message: {}", text(failure));
            }
            if let Some(CommandResult { status, .. }) = &check.command {
                let _ = writeln!(tap, "  exit_status: {status}");
            }
            if let Some(output) = self.output_of(check) {
                let _ = writeln!(tap, "  output: {}", text(output));
            }
            let _ = writeln!(tap, "  time_us: {}\n  ...", check.at.as_micros());
        }
        tap
    }

    /// The report as a JUnit XML document. The time of a check is the virtual time since the one before.
    #[must_use]
    pub fn to_junit(&self) -> String {
        let name = escape_xml(&self.name);
        let mut xml = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite name=\"{name}\" \
             tests=\"{}\" failures=\"{}\" errors=\"0\" skipped=\"0\">\n    <properties>\n      \
             <property name=\"seed\" value=\"{}\"/>\n    </properties>\n",
            self.checks.len(),
            self.failures().count(),
            self.seed
        );
        let mut now = Duration::ZERO;
        for check in &self.checks {
            let title = escape_xml(&check.title());
            let seconds = check.at.saturating_sub(now).as_secs_f64();
            now = now.max(check.at);
            // Writing to a String cannot fail.
            let _ = write!(
                xml,
                "    <testcase classname=\"{name}\" name=\"{title}\" time=\"{seconds:.6}\""
            );
            if check.failure.is_none() && check.command.is_none() {
                let _ = writeln!(xml, "/>");
                continue;
            }
            let _ = writeln!(xml, ">");
            if let Some(failure) = &check.failure {
                let _ = writeln!(xml, "      <failure message=\"{}\"/>", escape_xml(failure));
            }
            let status = check.command.as_ref();
            let status = status.map(|command| format!("exit status {}\n", command.status));
            if let Some(output) = self.output_of(check) {
                let _ = writeln!(
                    xml,
                    "      <system-out>{}{}</system-out>",
                    status.unwrap_or_default(),
                    escape_xml(output)
                );
            }
            let _ = writeln!(xml, "    </testcase>");
        }
        xml + "  </testsuite>\n</testsuites>\n"
    }
}

fn one_line(text: &str) -> String {
    escape(&text.replace(['\n', '\r'], " ")).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report() -> Report {
        let check = |name: &str, failure: Option<&str>| Check {
            name: name.to_owned(),
            place: Some(Place {
                file: "a #.toml".to_owned(),
                line: 3,
            }),
            at: Duration::from_millis(1500),
            failure: failure.map(str::to_owned),
            command: None,
            summary: None,
        };
        Report {
            name: "a <b>".to_owned(),
            seed: 9,
            checks: vec![
                check("node 1: quorate #1", None),
                check("node 2", Some("\"x\"\n\u{1}")),
            ],
            output: "node 1: a:\n<last>\n".to_owned(),
        }
    }

    #[test]
    fn to_tap_escapes_text() {
        assert_eq!(
            report().to_tap(),
            "TAP version 13\n# a <b>, seed 9\n1..2\nok 1 - a \\#.toml:3: node 1: quorate \\#1\n\
             not ok 2 - a \\#.toml:3: node 2\n  ---\n  message: \"\\\"x\\\"\\n\\u0001\"\n  output: \"node 1: a:\\n<last>\\n\"\n  \
             time_us: 1500000\n  ...\n"
        );
    }

    #[test]
    fn to_junit_escapes_text() {
        let xml = report().to_junit();
        assert!(xml.contains("<testsuite name=\"a &lt;b&gt;\" tests=\"2\" failures=\"1\""));
        assert!(xml.contains("name=\"a #.toml:3: node 1: quorate #1\" time=\"1.500000\"/>\n"));
        assert!(xml.contains("node 2\" time=\"0.000000\">\n"));
        assert!(xml.contains("<failure message=\"&quot;x&quot;&#10;\\u0001\"/>"));
        assert!(xml.contains("<system-out>node 1: a:&#10;&lt;last&gt;&#10;</system-out>"));
        assert!(!report().is_success());
    }
}
