//! Fits the texts after the options of `--help` to the terminal.
//!
//! clap breaks each line that is too long by itself. That leaves half lines in text that has line breaks already, and loses the columns of tables.

use clap::Command;

/// Ends the `-h` of a subcommand that shows only the options which the guides use.
pub(crate) const MORE: &str = "--help lists all options, the exit statuses and examples.";

/// A paragraph, a row of a table, or an example.
struct Item {
    /// The indentation, and the first column of a row.
    label: String,
    text: String,
    is_example: bool,
}

/// The command with all help texts in the terminal's width.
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

fn reflow(text: &str, width: usize) -> String {
    let mut lines = Vec::new();
    for item in items(text) {
        let (indent, end) = if !item.is_example {
            (" ".repeat(item.label.len()), "")
        } else if item.text.starts_with('#') {
            (format!("{}# ", item.label), "")
        } else {
            (format!("{}    ", item.label), " \\")
        };
        let mut line = item.label;
        for (at, word) in words(&item.text, item.is_example).enumerate() {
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

/// Joins each line with those that continue it: they start in the column of its text.
fn items(text: &str) -> Vec<Item> {
    let (mut items, mut is_example) = (Vec::<Item>::new(), false);
    for line in text.lines() {
        let indent = line.len() - line.trim_start().len();
        is_example &= indent > 0 || line.is_empty();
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

/// In an example, quoted text is one word.
fn words(text: &str, is_example: bool) -> impl Iterator<Item = &str> {
    let mut quote = None;
    let has_quotes = is_example && !text.starts_with('#');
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
