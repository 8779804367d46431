//! Dates the ring of a private node that is alone, as corosync's file `ringid_N` does.
//!
//! libncssdk compares that date with Pacemaker's last fencing. On a simulated node it looks for the
//! file beside the sockets, and reads only its modification time.

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime};

use quorate_preload_protocol::programs::NAMESPACES;
use quorate_scenario::NodeId;
use quorate_scenario::log::{LogEvent, Record};

/// Returns the node that has formed a ring of its own in this event.
pub(crate) fn lone_node(record: &Record) -> Option<NodeId> {
    match &record.event {
        LogEvent::Ring { members, .. } if members.len() == 1 => Some(NodeId(members[0])),
        _ => None,
    }
}

/// `skew` is the number of microseconds by which the node's date is ahead of `date`.
pub(crate) fn touch(cluster: &Path, node: NodeId, date: SystemTime, skew: i64) -> io::Result<()> {
    let directory = quorate_daemon::run_dir(cluster, node);
    if !directory.join(NAMESPACES).exists() {
        return Ok(());
    }
    let since_1970 = date.duration_since(SystemTime::UNIX_EPOCH);
    let micros = since_1970.unwrap_or_default().as_micros() as u64;
    // The preload library shows programs a whole second as it is, and translates any other time.
    let seconds = Duration::from_secs(micros.saturating_add_signed(skew) / 1_000_000);
    let file = File::create(directory.join(format!("ringid_{node}")))?;
    file.set_modified(SystemTime::UNIX_EPOCH + seconds)
}
