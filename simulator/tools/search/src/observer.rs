//! Defines how a search reports its progress and its results to the command, which prints them.

use crate::failed_run::FailedRun;
use crate::find::Find;
use crate::histories::{Generator, History};
use crate::statistics::{Confirmation, Explored, Replays};

/// Shows the progress of a search to the user. Several threads call it at once.
pub trait Observer: Sync {
    fn notify(&self, event: Event<'_>);

    /// Starts a progress display for a series of runs, whose number may be unknown. Dropping the
    /// result ends the display.
    fn begin(&self, runs: Option<u64>) -> Box<dyn Progress>;
}

/// A progress display, such as a line in the terminal, for one series of runs. Several can exist at
/// once, because one failure may be shrunk while random histories keep running.
pub trait Progress: Sync {
    /// Counts one more run as finished.
    fn advance(&self, activity: Activity);
}

/// The purpose of a run, which the progress display names.
#[derive(Clone, Copy, Debug)]
pub enum Activity {
    /// The run tries a random history.
    Exploring,
    /// The run tries to shorten a failing history that has this number of steps.
    Shrinking(usize),
    /// The run is one of this number of replays of a failure.
    Replaying(usize),
    /// The run is one of this number of variants of a stored history.
    Retrying(usize),
}

/// Something that a search tells the user. The variants are roughly in the order in which they
/// occur.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// The find of an earlier search has run again.
    Tried(&'a Find),
    /// The program fails even in the history without random steps.
    FailsWithoutSteps(&'a FailedRun),
    /// The random histories begin.
    Exploring,
    /// A history has exceeded the timeout beside other runs, and has passed alone.
    Slow {
        origin: &'a str,
        history: &'a History,
    },
    /// The random histories are over.
    Explored(&'a Explored),
    /// The random histories have ended without a failure that stops the search.
    Completed(&'a Explored, &'a Generator),
    /// A failure is new, and is about to be shrunk.
    Failed(&'a FailedRun),
    /// The scenario of `--retry` has failed.
    RetryFailed(&'a FailedRun),
    /// Shrinking has reduced a history `from` one number of steps `to` another, in this number of
    /// `runs`.
    Shrunk { from: usize, to: usize, runs: usize },
    /// The shrunk history has been replayed, to see how reliably it fails.
    Replayed(Replays),
    /// The shrunk history has been tried on real daemons.
    Confirmed(&'a Confirmation),
    /// The failure that ends the search has been shrunk and replayed, and can be shown.
    Reduced(&'a FailedRun),
    /// A find lacks its log or its picture, for this reason.
    Incomplete(&'a str),
    /// A find has been stored.
    Saved(&'a Find),
    /// The list of finds has changed, so the overview has to be written again.
    Changed(&'a [Find]),
}
