//! Puts into words what a stored find runs with.

use quorate_search::stored::Remark;
use quorate_timeline::text::truncate;

/// The most characters of a command in a remark.
const COMMAND_WIDTH: usize = 100;

/// Says what the command line changes in a single find.
pub(crate) fn show(remarks: &[Remark]) {
    let is_change = |remark: &&Remark| !matches!(remark, Remark::Kept { .. });
    for remark in remarks.iter().filter(is_change) {
        crate::output::report(format_args!("the find runs {}", text(remark)));
    }
}

/// Completes the sentence "it ran".
pub(crate) fn text(remark: &Remark) -> String {
    let short = |command: &str| truncate(&command.replace('\n', " "), COMMAND_WIDTH);
    match remark {
        Remark::Replaced { stored, present } | Remark::Rewritten { stored, present } => {
            format!("with '{}' in place of '{}'", short(present), short(stored))
        }
        Remark::Kept { kind, command } => format!("with its stored {kind} '{}'", short(command)),
        Remark::SameTool(command) => format!(
            "with '{}' although your command uses the same tool; to retire it, replace or delete it in the find's scenario.toml",
            short(command)
        ),
        Remark::Added(command) => format!("with '{}' in addition", short(command)),
        Remark::Unused(reason) => format!("without the program after --, because {reason}"),
        Remark::Present(part) => format!("with the present {part}"),
        Remark::Stored(part) => format!("with the stored {part}"),
        Remark::OtherPrograms(names) => format!(
            "as stored, because it is a find of other programs ({})",
            names.join(", ")
        ),
    }
}
