//! Defines how a search reports its progress and its results to the command, which prints them.

use crate::confirm::Confirmation;
use crate::failed_run::FailedRun;
use crate::find::Find;
use crate::histories::{Generator, History};
use crate::statistics::{Explored, Replays};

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
    Exploring,
    /// The run tries to shrink a history that has this number of steps.
    Shrinking(usize),
    /// The run is one of this number of replays of a failure.
    Replaying(usize),
    /// The run is one of this number of variants of a find.
    Retrying(usize),
}

/// Something that a search tells the user. The variants are roughly in the order in which they
/// occur.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// A stored find was tried again. Its `status` has the result.
    Tried(&'a Find),
    /// The programs fail in the user's scenario alone, before any random step is added.
    FailsWithoutSteps(&'a FailedRun),
    /// The random histories begin.
    Exploring,
    /// A history has timed out, probably because the machine was busy, and has not failed when it
    /// was repeated.
    Slow {
        origin: &'a str,
        history: &'a History,
    },
    /// The random histories have ended.
    Explored(&'a Explored),
    /// Follows `Explored` if no failure has stopped the search, so that the overall result can be
    /// shown: how many histories have failed, and what was never tried.
    Completed(&'a Explored, &'a Generator),
    /// A run has shown a failure that is not known yet, and will now be shrunk.
    Failed(&'a FailedRun),
    /// The scenario of `--retry` has failed.
    RetryFailed(&'a FailedRun),
    /// Shrinking has reduced a history `from` one number of steps `to` another, in this number of
    /// `runs`.
    Shrunk {
        from: usize,
        to: usize,
        runs: usize,
    },
    /// The shrunk history has been replayed, to see how reliably it fails.
    Replayed(Replays),
    /// The shrunk history has been tried on real daemons.
    Confirmed(&'a Confirmation),
    /// The failure that ends the search has been shrunk and replayed, and can be shown.
    Reduced(&'a FailedRun),
    /// The event log or the timelines of a find could not be created. The text says why.
    Incomplete(&'a str),
    Saved(&'a Find),
    /// The list of finds has changed, so the HTML page that lists them has to be written again.
    Changed(&'a [Find]),
}
