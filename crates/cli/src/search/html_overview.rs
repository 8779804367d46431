//! Writes the *overview*, an HTML page that lists all finds in the directory of `--finds`.
//!
//! The page is rewritten whenever the finds change, so it is useful even if the search is killed.

use std::path::PathBuf;
use std::time::SystemTime;

use quorate_search::{
    Explored, Find, FindStatus, Options, READABLE_FILES, find_text, write_overview,
};
use quorate_timeline::escape_xml as escape;
use quorate_timeline::html::{self, block};
use quorate_timeline::text::plural;

use super::arguments::Arguments;
use super::coverage;
use super::find_status::{self, NOT_SHRUNK};

/// The width of the coverage table, in characters.
const WIDTH: usize = 120;

/// The state of the search at the moment when the overview is written.
pub(super) enum Stage<'a> {
    Running,
    Ended {
        /// The statistics of the histories, such as how many have run and failed, or `None` if the
        /// search has run none.
        explored: Option<&'a Explored>,
        /// The errors and warnings of the search.
        notes: Vec<String>,
    },
}

/// Writes the overview, and returns its path. Without `--finds`, writes nothing and returns `None`.
pub(super) fn write(
    arguments: &Arguments,
    options: &Options,
    finds: &[Find],
    stage: &Stage<'_>,
) -> anyhow::Result<Option<PathBuf>> {
    let directory = arguments.finds.as_deref();
    directory
        .map(|path| write_overview(path, finds, |all| document(options, all, stage)))
        .transpose()
}

/// Returns the whole HTML page, with a section for each find. The finds that still fail come first,
/// and among them the most frequent.
fn document(options: &Options, mut finds: Vec<&Find>, stage: &Stage<'_>) -> String {
    finds.sort_by_key(|find| (!find.fails_search(), std::cmp::Reverse(find.runs)));
    let failing = finds.iter().filter(|find| find.fails_search()).count();
    let title = format!(
        "quorate search: {}, {failing} failing",
        plural(finds.len(), "find")
    );
    let (state, coverage) = describe(stage);
    let body = format!(
        "<h1>{title}</h1>\n<p>Written at {} by {}, with seed {}.</p>\n{state}{}{coverage}",
        humantime::format_rfc3339_seconds(SystemTime::now()),
        find_text::RELEASE,
        options.seed,
        String::from_iter(finds.iter().map(|find| section(options, find)))
    );
    html::document(&title, &body)
}

/// Returns the HTML that goes above and below the list of finds. Above go the search's errors and
/// warnings, or a note that it has not ended. Below goes the coverage table.
fn describe(stage: &Stage<'_>) -> (String, String) {
    let Stage::Ended { explored, notes } = stage else {
        return (
            "<p>The search is still running, or it was killed.</p>\n".to_owned(),
            String::new(),
        );
    };
    let coverage = explored.map(|explored| {
        format!(
            "<section>\n<h2>What the search has covered</h2>\n<p>{} of {} failed.</p>\n{}</section>\n",
            explored.failures,
            plural(explored.runs, "run"),
            block(&coverage::text(explored, WIDTH))
        )
    });
    (block(&notes.join("\n")), coverage.unwrap_or_default())
}

/// Returns the section for one find: its failure, status and steps, the command that replays it,
/// and links to its files.
fn section(options: &Options, find: &Find) -> String {
    let stored = &find.description;
    let class = if find.fails_search() { "fails" } else { "" };
    // Show the failure that this search has seen, or else the stored one. If the find now fails in
    // another way, keep the stored failure as the heading, and name the new one with its cause.
    let (failure, cause) = match find.found() {
        Some(found) if matches!(find.status, FindStatus::FailsOtherwise(_)) => (
            stored.failure.clone(),
            format!("now: {}\n{}", found.failure, found.cause()),
        ),
        Some(found) => (found.failure.to_string(), found.cause()),
        None => (
            stored.failure.clone(),
            stored.crash_site.as_ref().unwrap_or(&stored.gist).clone(),
        ),
    };
    let count = format!("{} of this search", plural(find.runs, "run"));
    let replays = stored.replays.as_deref().unwrap_or(NOT_SHRUNK);
    let confirmation = stored.real.as_deref();
    let confirmation = confirmation.unwrap_or("not tried; --confirm does that");
    let command = escape(&find_text::replay_command(options, &find.scenario()));
    let rows = [
        ("Count", count),
        ("Replays", escape(replays)),
        ("Real daemons", escape(confirmation)),
        ("Replay as stored", format!("<code>{command}</code>")),
        ("Files", links(find)),
    ];
    let rows = rows.map(|(name, html)| format!("<dt>{name}</dt><dd>{html}</dd>\n"));
    format!(
        "<section class=\"{class}\">\n<h2>{}</h2>\n<p>Status: {}</p>\n{}<dl>\n{}</dl>\n</section>\n",
        escape(&failure),
        escape(&find_status::text(find)),
        html::synopsis(&find.synopsis(), &cause, false),
        rows.concat()
    )
}

/// Returns HTML links to the files of a find that are meant for a human reader.
fn links(find: &Find) -> String {
    // Percent-encode the name, because a user may have renamed the directory to anything.
    let name = find
        .directory
        .file_name()
        .unwrap_or_default()
        .as_encoded_bytes();
    let name = String::from_iter(name.iter().map(|&byte| {
        if byte.is_ascii_alphanumeric() || byte == b'-' {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    }));
    let files = READABLE_FILES
        .iter()
        .filter(|file| find.directory.join(file).exists());
    Vec::from_iter(files.map(|file| format!("<a href=\"../{name}/{file}\">{file}</a>"))).join(", ")
}
