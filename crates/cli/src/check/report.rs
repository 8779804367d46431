//! Formats the result of `quorate check` as text for 80 columns.
//!
//! The report has these parts, in this order: whether corosync accepts the file, the steps of an
//! edit for `--from`, a summary of the cluster, advice and notes, and a table of the simulated
//! failures.

use quorate_check::{
    Assessment, COROSYNC, EditVerdict, Effect, Procedure, ReloadEffect, Sign, Statement, seconds,
};
use quorate_conf::{Advice, escape};
use quorate_timeline::text::{Text, plural, wrap};

const WIDTH: usize = 80;
/// The maximum number of items in each list of errors, changes, advice or notes. The rest is only
/// counted.
const SHOWN: usize = 20;
/// The widths of the four columns in the table of failures, without the spaces between them.
const COLUMNS: [usize; 4] = [35, 19, 16, 6];

/// The ANSI code for green.
const GOOD: &str = "32";
/// The ANSI code for yellow.
const WARNING: &str = "33";
/// The ANSI code for bold red.
const BAD: &str = "1;31";
/// The ANSI code for bold.
const TITLE: &str = "1";

fn color(effect: Effect) -> &'static str {
    match effect {
        Effect::None => GOOD,
        Effect::Part => WARNING,
        Effect::Stop | Effect::SplitBrain => BAD,
    }
}

struct Report {
    text: Text,
    has_colors: bool,
}

impl Report {
    /// Appends one line. Each of its `parts` is an ANSI color code, or an empty string for no
    /// color, and a piece of text.
    fn line(&mut self, parts: &[(&str, String)]) {
        let parts = parts.iter().map(|(color, part)| {
            let color = if self.has_colors { *color } else { "" };
            (color, part.clone())
        });
        self.text.colored_line(&parts.collect::<Vec<_>>());
    }

    /// Appends a list item: a colored mark such as `!` or `1.`, and text that is wrapped with a
    /// hanging indent.
    fn item(&mut self, color: &str, mark: &str, text: &str) {
        let mut mark = format!("  {mark} ");
        let indent = " ".repeat(mark.chars().count());
        // Keep an option on the line of its command, by hiding the space before the option as a
        // NUL. The escaped text contains no other NUL.
        for line in wrap(&escape(text).replace(" -", "\0-"), WIDTH - indent.len()) {
            let line = line.replace('\0', " ");
            self.line(&[
                // Only the first line shows the mark. Later lines get spaces instead.
                (color, std::mem::replace(&mut mark, indent.clone())),
                ("", line),
            ]);
        }
    }

    fn title(&mut self, title: &str) {
        self.line(&[]);
        self.line(&[(TITLE, title.to_owned())]);
    }
}

pub(super) fn report(verdict: &Assessment, has_colors: bool) -> Text {
    let mut report = Report {
        text: Text::default(),
        has_colors,
    };
    report.errors(verdict);
    if let Some(edit) = &verdict.edit {
        report.edit(edit);
    }
    // Describe the cluster. A file that is refused can still have a summary, which then holds for
    // corosync 2.
    if !verdict.summary.is_empty() {
        let name = verdict.cluster_name.as_deref().unwrap_or("without a name");
        let version = if verdict.valid {
            ""
        } else {
            ", if it runs on corosync 2"
        };
        report.title(&format!("Cluster {}{version}", escape(name)));
    }
    report.statements(&verdict.summary);
    report.advice("Advice", (WARNING, "!"), &verdict.advice);
    report.advice("Notes", ("", "-"), &verdict.notes);
    // The table has a row for each kind of failure: who keeps quorum, who runs without it, and for
    // how long corosync delivers no messages.
    if !verdict.rows.is_empty() {
        report.line(&[]);
        report.table_line(TITLE, ["Failure", "Quorate", "Without quorum", "Stall"]);
    }
    for row in &verdict.rows {
        let inquorate = match row.effect {
            Effect::SplitBrain => "SPLIT BRAIN",
            _ => &row.inquorate,
        };
        let stall = row.stall_ms.map_or("?".to_owned(), seconds);
        report.table_line(
            color(row.effect),
            [&row.failure, &row.quorate, inquorate, &stall],
        );
    }
    report.text
}

impl Report {
    /// Appends a list item for each statement about the cluster, such as which failures it
    /// survives. A mark shows whether the statement is good or bad news.
    fn statements(&mut self, statements: &[Statement]) {
        for statement in statements {
            let (color, mark) = match statement.sign {
                Sign::Fact => ("", " "),
                Sign::Survives => (GOOD, "+"),
                Sign::Weakness => (BAD, "!"),
                Sign::Depends | Sign::NotSimulated => (WARNING, "?"),
            };
            self.item(color, mark, &statement.text);
        }
    }

    /// Appends the sections for `--from`: each changed key with what a reload would do to it, and
    /// the steps that apply the changes.
    fn edit(&mut self, edit: &EditVerdict) {
        self.title(&format!("Changes from {}", edit.from));
        // A single change that corosync refuses keeps a reload from applying the others.
        let is_refused = edit
            .changes
            .iter()
            .any(|change| change.reload == ReloadEffect::Refused);
        // List each changed key with the effect that a reload has on it.
        for change in edit.changes.iter().take(SHOWN) {
            let (color, mark, effect) = match change.reload {
                ReloadEffect::Applied if is_refused => (
                    WARNING,
                    "!",
                    "a reload applies it only without the refused changes",
                ),
                ReloadEffect::Applied => (GOOD, "+", "a reload applies it"),
                ReloadEffect::Ignored => (WARNING, "!", "a reload ignores it"),
                ReloadEffect::Refused => (BAD, "!", "a reload is refused"),
                ReloadEffect::Unknown => (WARNING, "?", "the effect of a reload is unknown"),
            };
            self.item(color, mark, &format!("{}: {effect}", escape(&change.text)));
        }
        if edit.changes.is_empty() {
            self.item("", " ", "none");
        }
        self.more(edit.changes.len());
        let what = match edit.procedure {
            Procedure::Nothing => "nothing",
            Procedure::Reload => "reload",
            Procedure::Restart => "restart the nodes one at a time",
            Procedure::Stages => "make the edit in stages",
            Procedure::Repair => "repair the cluster first",
            Procedure::Unknown => "unknown",
            Procedure::Stop => "stop the whole cluster",
        };
        self.title(&format!("What to do: {what}"));
        // The warnings that must be read first precede the steps.
        let (precautions, rest) = edit.precautions_and_rest();
        self.statements(&precautions);
        // Only the first line of a step shows its number. Further lines are aligned below it.
        for (number, step) in (1..).zip(&edit.steps) {
            let mut mark = format!("{number}.");
            for line in step.lines() {
                self.item("", &mark, line);
                mark = " ".repeat(mark.len());
            }
        }
        self.statements(&rest);
    }

    /// Appends the line that says whether corosync accepts the file, and then the errors in the
    /// file.
    fn errors(&mut self, verdict: &Assessment) {
        let Assessment { file, errors, .. } = verdict;
        let (color, text) = if verdict.valid {
            (GOOD, format!("valid, corosync {COROSYNC} starts with it"))
        } else {
            let errors = plural(errors.len(), "error");
            (BAD, format!("corosync {COROSYNC} refuses it: {errors}"))
        };
        // A file can be valid and still describe nodes that cannot join the cluster.
        let absent = verdict.failures.iter().flat_map(|failures| &failures.nodes);
        match absent.filter(|node| verdict.valid && !node.joins).count() {
            0 => self.line(&[(color, format!("{file}: {text}"))]),
            nodes => {
                let text = format!(
                    "corosync {COROSYNC} accepts it, but {} cannot join",
                    plural(nodes, "node")
                );
                self.line(&[(BAD, format!("{file}: {text}"))]);
            }
        }
        // List each error as `LINE:COLUMN: REASON`, followed by corosync's own message if it has
        // one.
        for error in errors.iter().take(SHOWN) {
            let place = [error.line, error.column].map(|n| n.unwrap_or(0).to_string());
            self.item(BAD, &format!("{}:", place.join(":")), &error.reason);
            let says = match (error.passes_test, &error.corosync[..]) {
                (_, "") => continue,
                (true, says) => format!("corosync -t accepts it, but the daemon says: {says}"),
                (false, says) => format!("corosync: {says}"),
            };
            self.item("", "   ", &says);
        }
        self.more(errors.len());
        if !verdict.valid && verdict.written_for == 2 {
            self.item(
                WARNING,
                "?",
                "if the file is one of corosync 2, an upgrade requires these changes",
            );
        }
    }

    /// Appends the line "and N more" if a list was cut off after `SHOWN` entries. `items` is the
    /// list's full length.
    fn more(&mut self, items: usize) {
        if items > SHOWN {
            self.item(
                "",
                " ",
                &format!("and {} more; --json has all", items - SHOWN),
            );
        }
    }

    /// Appends a section of advice or notes, unless `items` is empty. Each item is followed by the
    /// drawbacks of taking the advice.
    fn advice(&mut self, title: &str, (color, mark): (&str, &str), items: &[Advice]) {
        if !items.is_empty() {
            self.title(title);
        }
        for advice in items.iter().take(SHOWN) {
            let line = advice.line.map_or_default(|line| format!(" (line {line})"));
            let text = format!("{}{line}: {}; {}", advice.key, advice.reason, advice.change);
            self.item(color, mark, &escape(&text));
            if let Some(history) = &advice.history {
                let condition = if history.is_race {
                    ", with unlucky timing"
                } else {
                    ""
                };
                let text = format!("for example{condition}: {}", history.text);
                self.item("", "   ", &text);
            }
            for weakness in &advice.brings {
                self.item(
                    "",
                    "   ",
                    &escape(&format!("after that change: {weakness}")),
                );
            }
        }
        self.more(items.len());
    }

    /// Appends a row to the table of failures. The row takes as many lines as its longest wrapped
    /// cell.
    fn table_line(&mut self, color: &str, cells: [&str; 4]) {
        // Wrap each cell, and then print one line of every cell at a time until all are used up.
        let mut columns =
            [0, 1, 2, 3].map(|column| wrap(cells[column], COLUMNS[column]).into_iter());
        let mut indent = "";
        loop {
            let line = columns.each_mut().map(Iterator::next);
            if line.iter().all(Option::is_none) {
                break;
            }
            let [failure, quorate, inquorate, stall] = line.map(Option::unwrap_or_default);
            let [first, second, third, fourth] = COLUMNS;
            let left = format!("{:1$}", format!("{indent}{failure}"), first + 2);
            let right = format!("{quorate:second$} {inquorate:third$} {stall:>fourth$}");
            match right.trim_end() {
                "" => self.line(&[("", left.trim_end().to_owned())]),
                right => self.line(&[("", left), (color, right.to_owned())]),
            }
            indent = " ";
        }
    }
}
