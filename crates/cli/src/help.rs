//! Wraps the texts that follow the options in `--help` to the width of the terminal.
//!
//! clap wraps each overlong line separately. In a text that already has line breaks, that leaves
//! half lines, and destroys the columns of tables. This module therefore first joins the lines into
//! paragraphs, table rows and examples, and then wraps each of these in a suitable way. For a width
//! of 20:
//!
//! ```text
//! Table:                              Table:
//!    1  one two three four               1  one two three
//!       five                     ->         four five
//! Examples:                           Examples:
//!   run --check 'a b c d e'             run --check \
//!                                           'a b c d e'
//! ```

use clap::Command;

/// A hint that ends the short help of `quorate run` and `quorate search`, which lists only the
/// options that the guides use.
pub(crate) const MORE: &str = "--help lists all options, the exit statuses and examples.";

/// A part of a help text that is wrapped as a whole: a paragraph, a table row, or an example.
struct Item {
    /// The start of the item's first line, which is not wrapped: its indentation and, in a table
    /// row, the first column.
    label: String,
    text: String,
    /// Whether the item is a shell command or shell comment below the heading "Examples:".
    is_example: bool,
}

/// Returns the command with all its help texts wrapped to the width of the terminal.
pub(crate) fn fitted(command: Command) -> Command {
    fit(command, crate::output::width())
}

fn fit(mut command: Command, width: usize) -> Command {
    for subcommand in command.get_subcommands_mut() {
        *subcommand = fit(std::mem::take(subcommand), width);
    }
    if let Some(text) = command.get_after_help().map(ToString::to_string) {
        command = command.after_help(reflow(&text, width));
    }
    if let Some(text) = command.get_after_long_help().map(ToString::to_string) {
        command = command.after_long_help(reflow(&text, width));
    }
    command.term_width(width)
}

/// Wraps a help text to `width` columns, and keeps its tables aligned and its examples executable.
fn reflow(text: &str, width: usize) -> String {
    let mut lines = Vec::new();
    for item in items(text) {
        // `indent` begins each continuation line, and `end` ends each line that is continued.
        let (indent, end) = if !item.is_example {
            (" ".repeat(item.label.len()), "")
        } else if item.text.starts_with('#') {
            (format!("{}# ", item.label), "")
        } else {
            (format!("{}    ", item.label), " \\")
        };
        let mut line = item.label;
        for (at, word) in words(&item.text, item.is_example).enumerate() {
            // Begin a new line if the word does not fit. The first word always stays beside the
            // label.
            if at > 0 && line.chars().count() + 1 + word.chars().count() + end.len() > width {
                lines.push(std::mem::replace(&mut line, indent.clone()) + end);
            } else if at > 0 {
                line.push(' ');
            }
            line.push_str(word);
        }
        lines.push(line);
    }
    lines.join("\n")
}

/// Splits a help text into items. A line continues the previous item if it starts in the same
/// column as that item's text.
fn items(text: &str) -> Vec<Item> {
    let (mut items, mut is_example) = (Vec::<Item>::new(), false);
    for line in text.lines() {
        let indent = line.len() - line.trim_start().len();
        // The examples end at the next line that is not indented.
        is_example &= indent > 0 || line.is_empty();
        // Outside of examples, two spaces separate the columns of a table row.
        let gap = line[indent..].split_once("  ").filter(|_| !is_example);
        let start = gap.map_or(indent, |(_, rest)| line.len() - rest.trim_start().len());
        let (label, text) = line.split_at(start);
        let may_continue = gap.is_none() && !is_example && !text.is_empty();
        match items.last_mut() {
            Some(last) if may_continue && last.label.len() == indent && !last.text.is_empty() => {
                last.text += &format!(" {text}");
            }
            _ => items.push(Item {
                label: label.to_owned(),
                text: text.to_owned(),
                is_example,
            }),
        }
        is_example |= line == "Examples:";
    }
    items
}

/// Splits a text at the spaces where a line may break. In a shell command, quoted text is one word.
fn words(text: &str, is_example: bool) -> impl Iterator<Item = &str> {
    let mut quote = None;
    let has_quotes = is_example && !text.starts_with('#');
    // The closure sees each character in turn, and keeps the quote that is open in `quote`.
    let words = text.split(move |c| {
        match quote {
            None if has_quotes && matches!(c, '\'' | '"') => quote = Some(c),
            Some(open) if open == c => quote = None,
            _ => {}
        }
        c == ' ' && quote.is_none()
    });
    words.filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reflow_keeps_columns_and_commands() {
        let text = "One two three four five\nsix.\n\nTable:\n   1  one two three four\n      five\n  22  six\n\n\
                    Examples:\n  run --check 'a b c d e' --more\n  stop";
        let expected = "One two three four\nfive six.\n\nTable:\n   1  one two three\n      four five\n  22  six\n\n\
                        Examples:\n  run --check \\\n      'a b c d e' \\\n      --more\n  stop";
        assert_eq!(reflow(text, 20), expected);
    }
}
