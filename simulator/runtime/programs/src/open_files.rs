//! Raises the open-file limit for the simulator, and restores it for programs.
//!
//! The simulation keeps up to seven descriptors for each thread of a program, and one for each file
//! that can lose writes. So this process takes all that the hard limit allows. Programs get the
//! user's limit back, because they may depend on it.

use std::sync::OnceLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The highest open-file limit to ask for. Some code closes every descriptor up to the limit, and
/// containers have hard limits of a billion.
const MAX_LIMIT: u64 = 1 << 20;

/// The user's soft open-file limit, if [`raise`] has changed the limit.
static ORIGINAL: OnceLock<u64> = OnceLock::new();

/// Raises this process's soft open-file limit as far as the hard limit and [`MAX_LIMIT`] allow.
pub(crate) fn raise() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(MAX_LIMIT).min(MAX_LIMIT);
    if let Some(current) = current.filter(|current| *current < wanted) {
        ORIGINAL.get_or_init(|| current);
        set(wanted);
    }
}

pub(crate) fn original() -> Option<u64> {
    ORIGINAL.get().copied()
}

pub(crate) fn set(soft: u64) {
    let limit = Rlimit {
        current: Some(soft),
        ..getrlimit(Resource::Nofile)
    };
    // If a sandbox refuses the new limit, the run reports a shortage of descriptors when one
    // occurs.
    let _ = setrlimit(Resource::Nofile, limit);
}
