//! All output of the command. Text that programs, files and other machines wrote is escaped here,
//! so clippy denies the print macros everywhere.

use std::fmt::{Display, Write as _};
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;

use anstream::{AutoStream, ColorChoice};
use quorate_conf::escape;
use quorate_programs::{Console, Stream, signals};
use quorate_scenario::log::Record;

/// Lines for a terminal: their colors are the only escape sequences.
#[derive(Debug, Default)]
pub(crate) struct Text(String);

impl Text {
    /// Adds one line; a line break in it is escaped.
    pub(crate) fn line(&mut self, line: impl Display) {
        self.0 += &escape(&line.to_string());
        self.0.push('\n');
    }

    /// Adds text that may have several lines.
    pub(crate) fn lines(&mut self, text: impl Display) {
        text.to_string().lines().for_each(|line| self.line(line));
    }

    /// Adds a line whose parts have colors: SGR codes, or none.
    pub(crate) fn colored_line(&mut self, parts: &[(&str, String)]) {
        for (color, part) in parts {
            let part = escape(part);
            // Writing to a string does not fail.
            let _ = match *color {
                "" => write!(self.0, "{part}"),
                color => write!(self.0, "\x1b[{color}m{part}\x1b[0m"),
            };
        }
        self.0.push('\n');
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// Writes it to standard output.
    pub(crate) fn print(&self) -> Result<(), String> {
        print_bytes(self.0.as_bytes())
    }
}

/// Writes to standard output without escaping. A reader that has gone away is not an error.
pub(crate) fn print_bytes(bytes: &[u8]) -> Result<(), String> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(format!("standard output: {error}"))
        }
        _ => Ok(()),
    }
}

/// When to use colors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Color {
    Auto,
    Always,
    Never,
}

impl Color {
    /// Whether standard output gets colors.
    pub(crate) fn is_on(self) -> bool {
        match self {
            Color::Auto => AutoStream::choice(&io::stdout()) != ColorChoice::Never,
            Color::Always => true,
            Color::Never => false,
        }
    }
}

/// Truncates text to a number of characters.
pub(crate) fn truncate(text: &str, width: usize) -> String {
    if text.chars().count() <= width {
        return text.to_owned();
    }
    let start = text.chars().take(width.saturating_sub(1));
    start.chain(['…']).collect()
}

/// `1 run`, `2 runs`
pub(crate) fn plural(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Breaks text between words into lines of a width.
pub(crate) fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let last = lines.len() - 1;
        let line = &mut lines[last];
        if line.is_empty() {
            line.push_str(&truncate(word, width));
        } else if line.chars().count() + 1 + word.chars().count() <= width {
            line.push(' ');
            line.push_str(word);
        } else {
            lines.push(truncate(word, width));
        }
    }
    lines
}

/// Writes text to standard output.
pub(crate) fn print(text: impl Display) -> Result<(), String> {
    let mut output = Text::default();
    output.lines(text);
    output.print()
}

/// Writes text to standard error. The command continues if that is closed.
pub(crate) fn eprint(text: impl Display) {
    let mut output = Text::default();
    output.lines(text);
    let _ = write_all(io::stderr(), output.0.as_bytes());
}

/// Writes bytes to a standard stream. Fails if its reader does not read after a signal to terminate.
pub(crate) fn write_all(mut stream: impl Write + AsFd, bytes: &[u8]) -> io::Result<()> {
    // So much fits into a pipe that is writable.
    for part in bytes.chunks(PIPE_BUF) {
        signals::wait_writable(stream.as_fd())?;
        stream.write_all(part)?;
        stream.flush()?;
    }
    Ok(())
}

/// The least room of a writable pipe, from pipe(7).
const PIPE_BUF: usize = 4096;

/// Reports an error, a warning or progress on standard error.
pub(crate) fn report(message: impl Display) {
    eprint(format_args!("quorate: {message}"));
}

/// Reports something that does not stop the command.
pub(crate) fn warn(message: impl Display) {
    report(format_args!("warning: {message}"));
}

/// The standard streams of the command, as a cluster's programs see them.
#[derive(Debug)]
pub(crate) struct Terminal;

impl Console for Terminal {
    fn report(&self, message: &str) {
        report(message);
    }

    fn forward(&self, stream: Stream, bytes: &[u8]) -> io::Result<()> {
        match stream {
            Stream::Output => write_all(io::stdout(), bytes),
            Stream::Error => write_all(io::stderr(), bytes),
        }
    }

    fn print(&self, lines: &[Record]) {
        let mut text = Text::default();
        lines.iter().for_each(|line| text.line(line));
        // The run continues if standard output is closed.
        let _ = write_all(io::stdout(), text.as_str().as_bytes());
    }
}

/// `{1 2} {3}`
pub(crate) fn groups(groups: &[Vec<u32>]) -> String {
    let group = |group: &Vec<u32>| format!("{{{}}}", ranges(group));
    groups.iter().map(group).collect::<Vec<_>>().join(" ")
}

/// Ascending ids: `1-3 5 7-9`.
pub(crate) fn ranges(ids: &[u32]) -> String {
    let mut words: Vec<String> = Vec::new();
    let mut rest = ids;
    while let Some(&first) = rest.first() {
        let follows = |(at, id): &(usize, &u32)| u64::from(**id) == u64::from(first) + *at as u64;
        let length = rest.iter().enumerate().take_while(follows).count();
        let last = rest[length - 1];
        words.push(match length {
            1 => first.to_string(),
            2 => format!("{first} {last}"),
            _ => format!("{first}-{last}"),
        });
        rest = &rest[length..];
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_joins_consecutive_ids() {
        for (list, expected) in [
            (&[][..], ""),
            (&[3], "3"),
            (&[1, 2], "1 2"),
            (&[1, 2, 3, 5, 7, 8, 9], "1-3 5 7-9"),
            (
                &[u32::MAX - 2, u32::MAX - 1, u32::MAX],
                "4294967293-4294967295",
            ),
        ] {
            assert_eq!(ranges(list), expected);
        }
        assert_eq!(groups(&[vec![1, 2, 3], vec![9]]), "{1-3} {9}");
    }
}
