//! Ends a program whose cluster has another version of the protocol than this library.

use quorate_preload_protocol::version::{self, STAMP, Stamp};

use super::own_cluster::exit_with;
use crate::limits::cluster_file::REPORTS;
use crate::support::text::Text;

#[used]
#[unsafe(link_section = ".init_array")]
static CHECK: extern "C" fn() = check;

/// Runs when the library is loaded.
extern "C" fn check() {
    let Some(cluster): Option<Stamp> = REPORTS.head() else {
        return;
    };
    if let Err(mismatch) = version::compare(&STAMP, &cluster) {
        exit_with(&[Text::new(format_args!("{mismatch}")).as_str().as_bytes()]);
    }
}
