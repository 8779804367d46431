//! What a search leaves behind: the scenario that it has found, and its report.

use std::ffi::OsString;
use std::time::Duration;

use quorate_scenario::{Check, Report, Scenario};

use super::arguments::{Arguments, Plan};
use super::explore::Found;
use crate::files::write;
use crate::output;
use crate::values::timeout_text;

/// Writes the files. `runs` have ended, and `summary` says what they covered.
pub(super) fn write_results(
    (arguments, plan): (&Arguments, &Plan),
    (runs, summary): (u64, &str),
    found: Option<&Found>,
) -> Result<(), String> {
    let scenario = found.map(|found| scenario(arguments, plan, found));
    if let Some(file) = &arguments.junit {
        let failed = found.map(|found| &found.failed);
        let failure = failed.map(|failed| failed.first().to_owned());
        let check = Check::new(
            format!("none of {runs} runs fails"),
            Duration::ZERO,
            failure,
        );
        let output = failed.map_or(String::new(), |failed| {
            format!("{}{}", failed.output, failed.check_output)
        });
        let report = Report {
            name: "quorate search".to_owned(),
            seed: plan.seed,
            checks: vec![check],
            output: format!(
                "{}\n{output}{summary}",
                scenario.as_deref().unwrap_or_default()
            ),
        };
        write(file, &crate::report::junit(&report))?;
    }
    match (scenario, &arguments.output) {
        (None, _) => Ok(()),
        (Some(scenario), Some(file)) => write(file, &scenario),
        (Some(scenario), None) => output::print(scenario),
    }
}

/// The scenario that reproduces a failure, with the command line for it.
fn scenario(arguments: &Arguments, plan: &Plan, found: &Found) -> String {
    let timeout = format!(" --timeout {}", timeout_text(arguments.timeout));
    let words: Vec<_> = plan.program.iter().map(quoted).collect();
    let program = format!(" --stop-at-end{timeout} {}", words.join(" "));
    let (simulated, real) = match words.is_empty() {
        true if found.failed.hung => (timeout, String::new()),
        true => (String::new(), String::new()),
        false => (
            format!(" --pace idle{program}"),
            format!(" --stop-at-end {}", words.join(" ")),
        ),
    };
    let (run, text) = ("#   quorate run --scenario FILE", found.history.to_toml());
    let read = |name: &str| quorate_sim::input::bytes(name.as_ref());
    let allows_real =
        Scenario::parse("", &text, &read).is_ok_and(|scenario| scenario.simulated_only().is_none());
    let commands = match (arguments.real.real, allows_real) {
        (true, _) => format!(
            "{run} {}{real}",
            Vec::from_iter(arguments.real.run_options().iter().map(quoted)).join(" ")
        ),
        (false, true) => {
            format!("{run}{simulated}\n#\n# To try it on real daemons:\n#\n{run} --real{real}")
        }
        (false, false) => format!("{run}{simulated}"),
    };
    format!(
        "# {}.\n#\n{commands}\n\n{text}",
        quorate_sim::escape(found.failed.first())
    )
}

/// A word for a shell, in one line of a comment: what that cannot hold is in the notation `$'\xNN'`.
fn quoted(word: &OsString) -> String {
    let plain = word
        .to_str()
        .filter(|text| !text.contains('\t') && quorate_sim::escape(text) == *text);
    match plain.and_then(|text| shlex::try_quote(text).ok()) {
        Some(text) => text.into_owned(),
        None => format!("$'{}'", word.as_encoded_bytes().escape_ascii()),
    }
}
