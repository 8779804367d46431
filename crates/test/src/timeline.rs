//! Collects a cluster's events, and draws them as the timeline that a failed test shows.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_scenario::log::Record;
use quorate_timeline::Builder;
use quorate_timeline::terminal::{Style, draw};

use crate::connection::lock;

/// Collects the events of a test's cluster to print them as a chart when the test ends. The
/// cluster's thread adds the events, and the test's thread draws them. If they exceed a size limit,
/// only an error is kept.
#[derive(Clone, Debug)]
pub(crate) struct Timeline(Arc<Mutex<Result<Builder, quorate_timeline::TooLarge>>>);

impl Timeline {
    pub(crate) fn new() -> Self {
        let builder = Builder::new(Duration::ZERO..=Duration::MAX);
        Self(Arc::new(Mutex::new(Ok(builder))))
    }

    /// Adds an event. If that makes the timeline too large, discards the timeline and keeps the
    /// error instead.
    pub(crate) fn add(&self, record: &Record) {
        let mut builder = lock(&self.0);
        if let Ok(Err(limit)) = builder.as_mut().map(|builder| builder.add(record)) {
            *builder = Err(limit);
        }
    }

    /// Draws the events so far as text under this title, or says why there is no timeline. Events
    /// that are added later are ignored.
    pub(crate) fn finish(&self, title: &str) -> String {
        let style = Style {
            width: 100,
            ascii: true,
            color: false,
        };
        // The cluster's thread may add more events. Leave it a builder for an empty range of time.
        let finished = Builder::new(Duration::ZERO..=Duration::ZERO);
        match std::mem::replace(&mut *lock(&self.0), Ok(finished)) {
            Ok(builder) => draw(&builder.finish(title), style).as_str().to_owned(),
            Err(limit) => format!("{title}: {limit}\n"),
        }
    }
}
