//! What a search tells its caller while it runs.

use crate::campaign::Find;
use crate::explore::Explored;
use crate::found::Found;
use crate::histories::{Generator, History};
use crate::reduce::{Confirmation, Replays};

/// Shows a search to the user. Several threads call it.
pub trait Observer: Sync {
    /// Takes note of an event.
    fn notify(&self, event: Event<'_>);

    /// Begins a series of this number of runs, if the number is known. The series ends when the result is dropped.
    fn begin(&self, runs: Option<u64>) -> Box<dyn Progress>;
}

/// A series of runs. One series can shrink a failure while another explores.
pub trait Progress: Sync {
    /// Takes note that a run has ended.
    fn advance(&self, activity: Activity);
}

/// The purpose of a run.
#[derive(Clone, Copy, Debug)]
pub enum Activity {
    /// It is a random history.
    Exploring,
    /// It tries to shorten a history that has this number of steps.
    Shrinking(usize),
    /// It is one of this number of replays.
    Replaying(usize),
    /// It is one of this number of variants of a stored history.
    Retrying(usize),
}

/// What has happened, roughly in the order of a search.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the variants explain their fields")]
pub enum Event<'a> {
    /// The find of an earlier search has run again.
    Tried(&'a Find),
    /// The program fails even in the history without random steps.
    FailsWithoutSteps(&'a Found),
    /// The random histories begin.
    Exploring,
    /// A history has exceeded the timeout beside other runs, and has passed alone.
    Slow {
        origin: &'a str,
        history: &'a History,
    },
    /// The random histories are over.
    Explored(&'a Explored),
    /// No failure has ended them early.
    Completed(&'a Explored, &'a Generator),
    /// A failure is new, and is about to be shrunk.
    Failed(&'a Found),
    /// The scenario of `--retry` has failed.
    RetryFailed(&'a Found),
    /// A history has gone from one number of steps to another.
    Shrunk { from: usize, to: usize, runs: usize },
    /// The shrunk history has run several times.
    Replayed(Replays),
    /// The shrunk history has been tried on real daemons.
    Confirmed(&'a Confirmation),
    /// The failure that ends the search has its final form.
    Reduced(&'a Found),
    /// A find lacks its log or its picture, for this reason.
    Incomplete(&'a str),
    /// A find has been stored.
    Saved(&'a Find),
    /// The finds of the campaign are now these.
    Changed(&'a [Find]),
}
