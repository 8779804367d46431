//! Reports the calls to corosync that fail without reaching a daemon, so that they still appear in
//! the cluster's log.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};

use quorate_preload_protocol::reports::Fact;

use super::polling;
use super::report::{period, report};
use crate::processes::environment::run_dir;
use crate::support::kernel::direct;

/// The most failed calls that a process reports in one [`period`] of 10 ms, so that a loop cannot
/// fill the log.
const MOST_REPORTS: u32 = 10;

/// Reports that a connection to `service` has found the node's corosync down. Connections of
/// libncssdk's own threads are not reported.
pub(crate) fn no_daemon(service: &str) {
    let mut thread = [0_u8; 16];
    // SAFETY: `PR_GET_NAME` writes at most 16 bytes, the size of `thread`.
    unsafe { direct!(SYS_prctl(libc::PR_GET_NAME, thread.as_mut_ptr())) };
    if !thread.starts_with(b"ncs-") {
        report_unless_frequent(Fact::NoDaemon(service));
    }
}

/// Reports that a client library has refused a multicast with `CS_ERR_TRY_AGAIN`. May sleep after
/// many refusals, so that a retry loop lets virtual time pass.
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
    // A new period begins a new count.
    if PERIOD.swap(now, Relaxed) != now {
        COUNT.store(0, Relaxed);
    }
    if COUNT.fetch_add(1, Relaxed) < MOST_REPORTS {
        report(fact);
    }
}
