//! Limits the number of runs at once to `--jobs`, whichever part of the search starts them.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use super::POLL_INTERVAL;
use crate::error::SearchError;

#[derive(Debug)]
pub(super) struct Places {
    free: Mutex<usize>,
    has_freed: Condvar,
}

/// The permission for one run, until it is dropped.
pub(super) struct Place<'a>(&'a Places);

impl Places {
    pub(super) fn new(count: usize) -> Self {
        Self {
            free: Mutex::new(count),
            has_freed: Condvar::new(),
        }
    }

    /// Waits for a free place, or until `ensure_wanted` fails.
    pub(super) fn take(
        &self,
        ensure_wanted: impl Fn() -> Result<(), SearchError>,
    ) -> Result<Place<'_>, SearchError> {
        let mut free = self.free.lock();
        loop {
            ensure_wanted()?;
            if *free > 0 {
                *free -= 1;
                return Ok(Place(self));
            }
            let interval = Duration::from_millis(POLL_INTERVAL.into());
            self.has_freed.wait_for(&mut free, interval);
        }
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        *self.0.free.lock() += 1;
        self.0.has_freed.notify_all();
    }
}
