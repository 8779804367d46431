//! Pairs a history with the verdict of a run in which it has failed, and extracts from that verdict
//! what a search compares and shows.

use quorate_scenario::{Check, FailedProgram, Failure, ProgramEnd, Scenario, Schedule, Verdict};
use quorate_timeline::{ListedStep, Synopsis};

use crate::command;
use crate::histories::History;
use crate::signature::{message, signature};

/// The number of last lines of output that an error about a run quotes.
const LAST_LINES: usize = 20;

/// The exit statuses of a shell for a command that it cannot execute or find.
const NOT_EXECUTED: [i32; 2] = [126, 127];

#[derive(Clone, Debug)]
pub struct FailedRun {
    pub history: History,
    pub verdict: Verdict,
    /// The failure that the search reports, such as a crash or a failed invariant, and that
    /// shrinking must preserve. It is normally the run's first failure, but a shrunk history may
    /// fail in another way before it.
    pub failure: Failure,
    /// Tells the user which run has discovered the failure, as in `run 3 (seed 1003)`.
    pub origin: String,
    /// Whether the failure is known to need stalls or slow children, because the history has passed
    /// without them.
    pub(crate) needs_delays: bool,
}

impl FailedRun {
    /// Pairs a history with its verdict, or returns `None` if the run has passed.
    pub(crate) fn of(history: &History, verdict: &Verdict, origin: &str) -> Option<Self> {
        Some(Self {
            failure: failure_of(verdict.failures_by_cause().first()?, history)?,
            history: history.clone(),
            verdict: verdict.clone(),
            origin: origin.to_owned(),
            needs_delays: false,
        })
    }

    /// Returns the run of another `history`, with this run's origin, if its `verdict` contains a
    /// failure like this run's.
    pub(crate) fn recurrence(&self, history: &History, verdict: Verdict) -> Option<Self> {
        let mut failures = verdict
            .failures_by_cause()
            .into_iter()
            .filter_map(|check| failure_of(check, history));
        let failure = failures.find(|failure| failure.is_like(&self.failure))?;
        Some(Self {
            history: history.clone(),
            verdict,
            failure,
            origin: self.origin.clone(),
            needs_delays: self.needs_delays,
        })
    }

    fn first_failed_check(&self) -> &Check {
        self.verdict.failures_by_cause()[0]
    }

    /// Returns the details (last line, backtrace) of the failed program, if its exit is the first
    /// failure of the run.
    fn program_at_fault(&self) -> Option<&FailedProgram> {
        match self.first_failed_check().cause {
            Some(Failure::Program { .. } | Failure::ExitStatus { .. }) => {
                self.verdict.failed_program.as_ref()
            }
            _ => None,
        }
    }

    /// Returns whether the run has waited for a timeout in real time, as it does for a program that
    /// ignores SIGTERM. Each repetition of such a run waits for the timeout again.
    pub(crate) fn hangs(&self) -> bool {
        self.verdict.has_timed_out()
            || self
                .program_at_fault()
                .is_some_and(|it| it.has_outlasted_stop)
    }

    /// Returns the message of the failed program or command, without the words that differ from run
    /// to run, such as process ids. The search compares these texts to recognize the same bug.
    pub(crate) fn signature(&self) -> String {
        signature(self.failed_output())
    }

    fn failed_output(&self) -> &str {
        match (self.program_at_fault(), &self.first_failed_check().command) {
            (Some(program), _) => &program.last_line,
            (None, Some(command)) => &command.output,
            (None, None) => "",
        }
    }

    /// Returns whether this run has failed with the message of `known`, and with any crash at the
    /// same place.
    pub(crate) fn has_symptom_of(&self, known: &Self) -> bool {
        self.signature() == known.signature() && self.crash_site() == known.crash_site()
    }

    /// Returns the failure and the first line of its message.
    pub(crate) fn headline(&self) -> String {
        match message(self.failed_output()).lines().next() {
            Some(line) => format!("{}: {}", self.failure, line.trim()),
            None => self.failure.to_string(),
        }
    }

    /// Returns where a program has crashed, if the crash is the first failure of the run.
    pub(crate) fn crash_site(&self) -> Option<String> {
        self.program_at_fault()?.crash_site.clone()
    }

    /// Returns the number of steps that had run at the first failure. Shrinking drops the later
    /// steps at once.
    pub(crate) fn steps_run(&self) -> usize {
        self.program_at_fault()
            .map_or(self.verdict.observations.waits.len(), |program| {
                program.steps_run
            })
    }

    /// Returns the report of a sanitizer about the failed program, or an empty text.
    #[must_use]
    pub fn sanitizer_report(&self) -> &str {
        self.verdict
            .failed_program
            .as_ref()
            .map_or("", |program| &program.sanitizer_report)
    }

    /// Returns the backtrace if the first failure is a crash, and otherwise a sanitizer's report,
    /// if any.
    pub(crate) fn crash_report(&self) -> &str {
        match self.program_at_fault() {
            Some(program) if program.crash_site.is_some() => &program.backtrace,
            _ => self.sanitizer_report(),
        }
    }

    /// Returns the lines that tell the user which programs have failed, followed by warnings that
    /// may explain the failure, such as that a program has done what the simulation cannot model.
    #[must_use]
    pub fn messages(&self) -> Vec<String> {
        self.verdict
            .messages
            .iter()
            .cloned()
            .chain(self.verdict.warnings())
            .collect()
    }

    /// Returns the output of each failed command, and a line for each other failed check that
    /// `messages` does not already explain.
    #[must_use]
    pub fn check_output(&self) -> String {
        // If a program's exit has failed the run, the messages already say so.
        let is_explained = self.verdict.failed_status.is_some() && !self.verdict.has_timed_out();
        let details = |check: &Check| match (&check.command, &check.cause) {
            (Some(command), _) => command.output.clone(),
            (None, None | Some(Failure::Check { .. } | Failure::Misuse { .. })) => String::new(),
            (None, Some(_)) if is_explained => String::new(),
            (None, Some(_)) => format!("{check}\n"),
        };
        self.verdict
            .failures_by_cause()
            .into_iter()
            .map(details)
            .collect()
    }

    /// Returns everything that the run has printed, for `output.txt` and for JUnit.
    #[must_use]
    pub fn full_output(&self) -> String {
        let mut output = self.verdict.output.clone() + &self.check_output();
        output.extend(self.messages().into_iter().map(|line| line + "\n"));
        output
    }

    /// Returns what explains the failure: a sanitizer's report, the exits of programs with a
    /// backtrace, and the output of checks.
    #[must_use]
    pub fn cause(&self) -> String {
        // A program that has failed only after the first failure shows another bug.
        let is_of_program = self.program_at_fault().is_some();
        let mut cause = String::new();
        if is_of_program {
            cause += self.sanitizer_report();
        }
        for message in self.messages() {
            let lines = message
                .lines()
                .take(if is_of_program { usize::MAX } else { 1 });
            cause.extend(lines.flat_map(|line| [line, "\n"]));
        }
        cause + &self.check_output()
    }

    /// Returns an error message if the run has failed only because a command could not be executed,
    /// as after a typo in its path. A program counts only if it fails before the first step.
    ///
    /// Ask this only of the first run of a scenario or of a stored find: a property that has worked
    /// once and then exits with 127 has probably found something.
    pub(crate) fn usage_error(&self) -> Option<String> {
        let result = self.first_failed_check().command.as_ref();
        let (what, status, output) = match &self.failure {
            Failure::Program {
                name,
                end: ProgramEnd::Status(status, _),
            } if self.steps_run() == 0 => (
                format!("the program '{name}'"),
                *status,
                self.verdict.output.clone(),
            ),
            Failure::Property { key, command } => (
                format!("the {key} command '{command}'"),
                result?.status,
                self.check_output(),
            ),
            Failure::Check { name, .. } => (
                format!("the check '{name}'"),
                result?.status,
                self.check_output(),
            ),
            _ => return None,
        };
        let advice = "check its path and permissions";
        (NOT_EXECUTED.contains(&status) || lacks_script(status, &output)).then(|| {
            format!(
                "{what} cannot be executed (exit status {status}); {advice}\n{}",
                last_lines(&output)
            )
        })
    }

    /// Returns the summary that begins the report on this run: the steps, the deliberate delays,
    /// and the programs' last lines of output.
    #[must_use]
    pub fn synopsis(&self) -> Synopsis {
        // Parsing the history cannot fail, because it has already run.
        let scenario = self.history.scenario().unwrap_or_default();
        let times = &self.verdict.observations.step_times;
        let mut steps = ListedStep::list(&scenario.steps, times, self.steps_run());
        for (at, repair) in &self.verdict.repairs {
            if *at <= self.first_failed_check().at {
                steps.push(ListedStep::of_repair(*at, repair));
            }
        }
        Synopsis {
            steps,
            delays: delays(&scenario, if self.needs_delays { "needs" } else { "uses" }),
            last_words: self.verdict.last_words.clone(),
        }
    }
}

/// Returns what has gone wrong in `check`, or `None` if it has not failed. A program that is
/// started through a wrapper such as `sh` gets the name of the real program, which says more.
fn failure_of(check: &Check, history: &History) -> Option<Failure> {
    let mut failure = check.as_failure()?;
    if let Failure::Program { name, .. } | Failure::Misuse { name, .. } = &mut failure
        && let Some(wrapped) = wrapped_name(name, history.base_scenario())
    {
        *name = wrapped;
    }
    Some(failure)
}

/// Returns the file name of the real program, if the scenario's program `name` is only a wrapper:
/// `server` for `env A=1 ./server`. Returns `None` for an ordinary program, and if several programs
/// are called `name`.
fn wrapped_name(name: &str, scenario: &Scenario) -> Option<String> {
    let mut namesakes = scenario.programs.iter().filter(|it| it.name == name);
    let words = match (namesakes.next(), namesakes.next()) {
        (None, _) => &scenario.main.as_ref()?.words,
        (Some(program), None) => &program.words,
        (Some(_), Some(_)) => return None,
    };
    let line = words.join(" ".as_ref());
    command::wrapped_by(name, line.to_str()?).map(str::to_owned)
}

/// Summarizes the steps and delays of a find that has not failed in this search. Without a run, the
/// summary lacks the times of the steps and the programs' last lines.
#[must_use]
pub fn synopsis_of(scenario: &Scenario) -> Synopsis {
    Synopsis {
        steps: ListedStep::list(&scenario.steps, &[], usize::MAX),
        delays: delays(scenario, "uses"),
        last_words: String::new(),
    }
}

/// Returns a sentence for each kind of delay that the scenario has turned on: slow children and
/// stalls. `verb` is "needs" if the scenario is known to pass without the delays, and otherwise
/// "uses".
fn delays(scenario: &Scenario, verb: &str) -> Vec<String> {
    let mut sentences = Vec::new();
    if scenario.has_slow_children {
        sentences.push(format!(
            "This find {verb} a slow child: a process that starts up to 3.2 s late. \
             To rule that out, set slow_children = false in your scenario."
        ));
    }
    if scenario.schedule == Schedule::SeededWithStalls {
        sentences.push(format!(
            "This find {verb} a stall: a thread that is held for up to 80 ms, or a corosync \
             that starts slowly. To rule that out, set stalls = false in your scenario."
        ));
    }
    sentences
}

/// Returns whether an exit status and output show that an interpreter has not found its script.
/// Python, dash, awk and Perl all exit with 2 then.
fn lacks_script(status: i32, output: &str) -> bool {
    let names_script = |line: &str| {
        let mut words = line.split([' ', '\'', '"', ':']);
        words.any(|word| matches!(word.rsplit_once('.'), Some((_, "py" | "sh" | "awk" | "pl"))))
    };
    let mut complaints = output.lines().filter_map(|line| line.split_once(" open "));
    status == 2 && complaints.any(|(_, rest)| rest.contains("No such file") && names_script(rest))
}

pub(crate) fn last_lines(text: &str) -> String {
    let lines = Vec::from_iter(text.lines());
    lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
}
