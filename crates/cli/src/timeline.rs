//! `quorate timeline`: draws an event log as text, SVG or HTML.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use quorate_scenario::find_files::LOG;
use quorate_timeline::terminal::{self, Style};
use quorate_timeline::{Builder, Timeline, html, svg};

use crate::exit::{CommandError, Exit};
use crate::output::{Color, print_text};
use crate::{files, value_parsers};

/// Draw the history of a cluster.
///
/// Reads an event log of `quorate run`, `quorate serve` or `quorate record`. Shows when nodes were quorate,
/// not quorate or down, how the network was partitioned, what programs did and received, and which
/// checks held.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    /// The event log, or the directory of a find
    #[arg(value_name = "LOG", value_parser = value_parsers::file_of_find(LOG))]
    log: PathBuf,
    /// Write an SVG file instead of text
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Write a page for a browser instead of text; it opens at the failure, and you can unfold and filter its lines
    #[arg(long, value_name = "FILE", conflicts_with_all = ["svg", "width", "ascii", "color"])]
    html: Option<PathBuf>,
    /// Show only what happened from this time on, as in 90s or 1m30s
    #[arg(long, value_name = "TIME", value_parser = value_parsers::moment)]
    since: Option<Duration>,
    /// Show only what happened up to this time
    #[arg(long, value_name = "TIME", value_parser = value_parsers::moment)]
    until: Option<Duration>,
    /// The width in columns [default: the terminal's, or 80]
    #[arg(long, value_name = "N", conflicts_with = "svg",
          value_parser = clap::value_parser!(u16).range(40..=1000))]
    width: Option<u16>,
    /// Use only ASCII characters [default: by locale]
    #[arg(long, conflicts_with = "svg")]
    ascii: bool,
    /// Use colors; auto: on a terminal, unless NO_COLOR is set
    #[arg(long, value_enum, default_value_t = Color::Auto, conflicts_with = "svg")]
    color: Color,
}

const HELP: &str = "\
Examples:
  quorate run --scenario split-brain.toml --pace idle --log run.jsonl \\
      -- ./my_program
  quorate timeline run.jsonl
  quorate timeline run.jsonl --svg run.svg
  quorate timeline run.jsonl --html run.html";

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    files::validate_outputs(
        &[("--svg", &arguments.svg), ("--html", &arguments.html)],
        std::slice::from_ref(&arguments.log),
    )
    .map_err(CommandError::usage)?;
    match (&arguments.html, &arguments.svg) {
        (Some(file), _) => files::write(file, &arguments.page()?)?,
        (None, Some(file)) => files::write(file, &svg::draw(&arguments.timeline()?))?,
        (None, None) => print_text(&terminal::draw(&arguments.timeline()?, arguments.style()))?,
    }
    Ok(Exit::Success)
}

impl Arguments {
    /// Reads the log into a timeline, which can be drawn as text or SVG.
    fn timeline(&self) -> anyhow::Result<Timeline> {
        let mut builder = Builder::new(self.shown()?);
        files::read_log(&self.log, |line, _| Ok(builder.add(&line.record)?))?;
        Ok(builder.finish(&self.title()))
    }

    /// Reads the log, and returns the HTML page for `--html`.
    fn page(&self) -> anyhow::Result<String> {
        let mut page = html::Page::new(self.shown()?);
        files::read_log(&self.log, |line, _| {
            page.add(&line.record);
            Ok(())
        })?;
        Ok(page.draw(&self.title(), "", None))
    }

    fn title(&self) -> String {
        self.log
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// Returns the period of the log that `--since` and `--until` select.
    fn shown(&self) -> anyhow::Result<RangeInclusive<Duration>> {
        let shown = self.since.unwrap_or_default()..=self.until.unwrap_or(Duration::MAX);
        if shown.is_empty() {
            bail!("--until is earlier than --since");
        }
        Ok(shown)
    }

    /// Returns the style of a timeline that is drawn as text. It follows the terminal and the
    /// locale, unless `--width`, `--ascii` or `--color` is given.
    fn style(&self) -> Style {
        let set = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(set);
        let locale = locale.unwrap_or_default().to_lowercase();
        let columns = terminal_size::terminal_size().map(|(width, _)| width.0);
        Style {
            width: self.width.or(columns).unwrap_or(80).clamp(40, 1000).into(),
            ascii: self.ascii || !(locale.contains("utf-8") || locale.contains("utf8")),
            color: self.color.is_on(),
        }
    }
}
