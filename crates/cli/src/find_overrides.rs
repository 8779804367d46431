//! Tells the user how the replay of a find differs from the stored version.
//!
//! When a find runs again, the command line may replace some of its programs and properties, add
//! others, and leave the rest. `quorate-search` describes each such decision by a [`Remark`], and
//! this module puts the remarks into words.

use quorate_search::stored::Remark;
use quorate_timeline::text::truncate;

/// The maximum number of characters with which a command is quoted. A longer command is cut off.
const COMMAND_WIDTH: usize = 100;

/// Prints a line for each change that the command line has made to the programs and properties of a
/// find. This is for a find that is replayed by itself, outside a directory of `--finds`.
pub(crate) fn show(remarks: &[Remark]) {
    let is_change = |remark: &&Remark| !matches!(remark, Remark::Kept { .. });
    for remark in remarks.iter().filter(is_change) {
        crate::output::report(format_args!("the find runs {}", text(remark)));
    }
}

/// Returns a remark as a phrase, such as "with 'a' in place of 'b'". The phrase completes a
/// sentence that begins with "the find runs" or "it ran".
pub(crate) fn text(remark: &Remark) -> String {
    let short = |command: &str| truncate(&command.replace('\n', " "), COMMAND_WIDTH);
    match remark {
        Remark::Replaced { stored, present } => {
            format!("with '{}' in place of '{}'", short(present), short(stored))
        }
        Remark::Kept { kind, command } => format!("with its stored {kind} '{}'", short(command)),
        Remark::Added(command) => format!("with '{}' in addition", short(command)),
        Remark::Present(part) => format!("with the present {part}"),
        Remark::Stored(part) => format!("with the stored {part}"),
        Remark::OtherPrograms(names) => format!(
            "as stored, because it is a find of other programs ({})",
            names.join(", ")
        ),
    }
}
