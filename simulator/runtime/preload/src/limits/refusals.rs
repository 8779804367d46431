//! Reports the calls that fail without reaching a daemon, for the log.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};

use quorate_preload_protocol::reports::Fact;

use super::polling;
use super::report::{period, report};
use crate::processes::environment::run_dir;
use crate::support::kernel::direct;

/// A process reports at most this many refusals in each period, so that a loop cannot fill the log.
const MOST_REPORTS: u32 = 10;

/// Reports that the node's corosync is down, unless libncssdk has connected for itself.
pub(crate) fn no_daemon(service: &str) {
    let mut thread = [0_u8; 16];
    // SAFETY: the buffer has the size of a thread's name.
    unsafe { direct!(SYS_prctl(libc::PR_GET_NAME, thread.as_mut_ptr())) };
    if !thread.starts_with(b"ncs-") {
        report_unless_frequent(Fact::NoDaemon(service));
    }
}

/// Reports that a client library has refused a multicast.
pub(crate) fn multicast_refused() {
    if run_dir().is_some() {
        report_unless_frequent(Fact::MulticastRefused);
        polling::charge_refused_multicast();
    }
}

fn report_unless_frequent(fact: Fact<'_>) {
    static PERIOD: AtomicU64 = AtomicU64::new(0);
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let now = period();
    if PERIOD.swap(now, Relaxed) != now {
        COUNT.store(0, Relaxed);
    }
    if COUNT.fetch_add(1, Relaxed) < MOST_REPORTS {
        report(fact);
    }
}
