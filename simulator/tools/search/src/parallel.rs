//! Runs a list of histories on all jobs, with the result that running them in order would give.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use crate::context::Context;
use crate::error::SearchError;
use crate::runner::IsObsolete;

/// Calls `attempt` for each index below `count` on parallel threads, and returns the result that a
/// sequential loop would find first. That is the lowest index that gives a value or an error.
///
/// Once an index has a result, the calls for higher indices are cancelled: the callback passed to
/// them returns true. It also returns true when the time limit of `cx` is over.
pub(crate) fn first<T: Send>(
    cx: Context<'_>,
    count: usize,
    attempt: impl Fn(usize, IsObsolete<'_>) -> Result<Option<T>, SearchError> + Sync,
) -> Result<Option<(usize, T)>, SearchError> {
    // Each worker takes the index `next`. `end` drops to the lowest index that has a result.
    let next = AtomicUsize::new(0);
    let end = AtomicUsize::new(count);
    let work = || loop {
        let index = next.fetch_add(1, SeqCst);
        if index >= end.load(SeqCst) {
            return None;
        }
        let is_obsolete = || index >= end.load(SeqCst) || cx.is_out_of_time();
        if let Some(result) = attempt(index, &is_obsolete).transpose() {
            end.fetch_min(index, SeqCst);
            return Some((index, result));
        }
    };
    let lowest = std::thread::scope(|scope| {
        let workers = Vec::from_iter((0..cx.jobs.min(count)).map(|_| scope.spawn(work)));
        let results = workers
            .into_iter()
            .filter_map(|worker| worker.join().expect("a worker does not panic"));
        results.min_by_key(|(index, _)| *index)
    });
    lowest
        .map(|(index, result)| Ok((index, result?)))
        .transpose()
}
