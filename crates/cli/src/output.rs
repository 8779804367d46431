//! Prints everything that the command writes to standard output and standard error.
//!
//! Much of that text comes from programs, files and other machines, and may contain control
//! characters that a terminal would obey. The functions here escape such characters. So that no
//! other code bypasses them, clippy denies the print macros in the whole crate.

use std::fmt::Display;
use std::io::{self, ErrorKind, Write};

use anstream::{AutoStream, ColorChoice};
use anyhow::Context as _;
use quorate_programs::signals::write_all;
use quorate_programs::{Console, Relay, Stream};
use quorate_scenario::log::Record;
use quorate_timeline::text::Text;

use crate::exit::{CommandError, Exit};

/// Writes bytes to standard output without escaping them. A broken pipe is not an error, because a
/// reader such as `head` may leave early.
pub(crate) fn print_bytes(bytes: &[u8]) -> anyhow::Result<()> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(error).context("standard output")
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
    pub(crate) fn is_on(self) -> bool {
        match self {
            Color::Auto => AutoStream::choice(&io::stdout()) != ColorChoice::Never,
            Color::Always => true,
            Color::Never => false,
        }
    }
}

/// Writes text to standard output, with its control characters escaped.
pub(crate) fn print(text: impl Display) -> anyhow::Result<()> {
    let mut output = Text::default();
    output.lines(text);
    print_text(&output)
}

/// Writes lines to standard output. [`Text`] has already escaped their control characters.
pub(crate) fn print_text(text: &Text) -> anyhow::Result<()> {
    print_bytes(text.as_str().as_bytes())
}

/// Writes text to standard error, with its control characters escaped. The command continues if
/// standard error is closed.
pub(crate) fn eprint(text: impl Display) {
    let mut output = Text::default();
    output.lines(text);
    let _ = write_all(io::stderr(), output.as_str().as_bytes());
}

/// Joins an error and its causes into one message. A cause that the message already quotes is not
/// repeated.
pub(crate) fn describe(error: &anyhow::Error) -> String {
    let mut message = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !message.contains(&cause) {
            message = format!("{message}: {cause}");
        }
    }
    message
}

/// Prints an error, a warning or progress on standard error, with the prefix `quorate: `.
pub(crate) fn report(message: impl Display) {
    eprint(format_args!("quorate: {message}"));
}

/// Prints why a run has failed, on standard error. On a terminal, the first line is red.
pub(crate) fn failure(message: impl Display) {
    let message = format!("quorate: {message}");
    let mut text = Text::default();
    let (first, rest) = message.split_once('\n').unwrap_or((&message, ""));
    let has_color = AutoStream::choice(&io::stderr()) != ColorChoice::Never;
    text.colored_line(&[(if has_color { "1;31" } else { "" }, first.to_owned())]);
    text.lines(rest);
    let _ = write_all(io::stderr(), text.as_str().as_bytes());
}

/// Returns the number of columns at which to wrap text: the width of the terminal or `$COLUMNS`,
/// limited to between 40 and 100 for readability.
pub(crate) fn width() -> usize {
    let terminal = terminal_size::terminal_size().map(|(width, _)| width.0.into());
    let columns = terminal.or_else(|| std::env::var("COLUMNS").ok()?.parse().ok());
    columns.unwrap_or(usize::MAX).clamp(40, 100)
}

pub(crate) fn warn(message: impl Display) {
    report(format_args!("warning: {message}"));
}

/// Calls `run`, which starts the user's programs, and returns its exit status. Meanwhile their
/// standard output goes through a [`Relay`], a pipe that a thread copies to the real standard
/// output. This delays their SIGPIPE if the reader, such as `head`, exits early. If the copying has
/// lost output, a success becomes [`Exit::Internal`].
pub(crate) fn relayed(
    run: impl FnOnce() -> Result<Exit, CommandError>,
) -> Result<Exit, CommandError> {
    let relay = Relay::start().map_err(CommandError::internal)?;
    let exit = run()?;
    let Some(Err(error)) = relay.map(|mut relay| relay.finish()) else {
        return Ok(exit);
    };
    failure(error);
    Ok(if exit.is_success() {
        Exit::Internal
    } else {
        exit
    })
}

/// Prints the programs' output, and messages about the programs, on this command's standard output
/// and standard error. A test cluster calls it through the trait [`Console`].
#[derive(Debug)]
pub(crate) struct Terminal;

impl Console for Terminal {
    fn report(&self, message: &str) {
        // This is the free function above, not this method.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_each_cause_once() {
        let quoting = quorate_control_protocol::ClientError::Connection(io::Error::other("reset"));
        let error = anyhow::Error::new(quoting).context("heal");
        assert_eq!(describe(&error), "heal: connection to the cluster: reset");
    }
}
