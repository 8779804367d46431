//! Runs a find once more to produce its *artifacts*: the event log, the nodes' files and the
//! timelines.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use quorate_scenario::find_files::LOG;
use quorate_scenario::log::LogReader;
use quorate_timeline::{Builder, html, svg};

use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::find::Find;
use crate::find::directory::{self, FILES, PAGE, PICTURE, replace_file};
use crate::find::overview::OVERVIEW_LINK;
use crate::find_text;

/// Runs the history of `found`, and moves its artifacts into the directory of `find`. They are
/// prepared in `campaign`, the directory of `--finds`.
pub(super) fn create(
    cx: Context<'_>,
    campaign: &Path,
    find: &Find,
    found: &FailedRun,
) -> Result<(), SearchError> {
    let task = || format!("{}: the timeline", find.directory.display());
    let draft = directory::create_draft(campaign).with_context(task)?;
    let options = [
        "--log".into(),
        draft.path().join(LOG).into(),
        "--keep".into(),
        draft.path().join(FILES).into(),
    ];
    let verdict = cx
        .runner
        .run_once(&found.history, &options, &|| cx.is_out_of_time())?;
    // Mark the steps at the times of this run, whose log is drawn.
    let mut drawn = found.clone();
    drawn.verdict.observations.step_times = verdict.observations.step_times;
    let replay = find_text::replay_command(cx.options, &find.scenario());
    write_timelines(draft.path(), &drawn, &replay).with_context(task)?;
    let _lock = directory::lock(campaign);
    // Another search may have drawn the same find meanwhile.
    if !directory::has_artifacts(&find.directory) {
        directory::install_artifacts(&draft, &find.directory).with_context(task)?;
    }
    Ok(())
}

/// Draws the HTML and SVG timelines from the event log in the directory `draft`.
fn write_timelines(draft: &Path, found: &FailedRun, replay: &str) -> anyhow::Result<()> {
    let synopsis = &found.synopsis();
    let mut picture = Builder::new(Duration::ZERO..=Duration::MAX);
    let mut page = html::Page::new(Duration::ZERO..=Duration::MAX);
    page.mark_steps(&synopsis.steps);
    for line in LogReader::new(LOG, quorate_conf::input::stream(&draft.join(LOG))?) {
        let record = line?.record;
        page.add(&record);
        picture.add(&record)?;
    }

    let lead = html::Lead {
        synopsis,
        cause: &found.cause(),
        replay,
        overview: OVERVIEW_LINK,
    };
    let page = page.draw(
        &found.failure.to_string(),
        &found.messages().join("\n"),
        Some(lead),
    );
    replace_file(&draft.join(PAGE), page)?;
    replace_file(&draft.join(PICTURE), svg::draw(&picture.finish(LOG)))?;
    Ok(())
}
