//! Reads the calling thread's status in `/proc`, to learn about it without calls such as `getpid`.
//!
//! A program's seccomp filter may allow only the system calls that corosync's own libraries make,
//! so this module makes no others. It also allocates no memory.
//!
//! The lines of interest look like this. `NStgid` has the process's id in each nested pid
//! namespace, the innermost last:
//!
//! ```text
//! Tgid:     4711
//! NStgid:   4711  7
//! Seccomp:  0
//! ```

use std::fs::File;
use std::io::Read as _;

/// The first 2 KiB of the status file, or zeros if the file cannot be read.
pub(crate) struct ProcStatus([u8; 2048]);

impl ProcStatus {
    pub(crate) fn read() -> Self {
        let mut text = [0; 2048];
        let _ = File::open("/proc/thread-self/status").and_then(|mut file| file.read(&mut text));
        Self(text)
    }

    /// Returns whether the thread may run under a seccomp filter.
    ///
    /// A filter may kill the process for a system call that corosync's own library does not make,
    /// so precautions that need such a call are skipped under a filter. `rt_sigprocmask` is still
    /// called, as in every program with threads.
    pub(crate) fn may_have_filter(&self) -> bool {
        // Mode 0 means no filter. A missing line counts as a filter, to be safe.
        self.last_number(b"Seccomp:") != Some(0)
    }

    /// Returns the process id as `getpid` would. A seccomp filter may forbid `getpid` itself.
    pub(crate) fn process_id(&self) -> Option<u32> {
        // A long list of groups can push the id in the innermost namespace out of the buffer.
        self.last_number(b"NStgid:").or(self.last_number(b"Tgid:"))
    }

    /// Returns the last number in the line that starts with `field`, unless that line was cut off.
    fn last_number(&self, field: &[u8]) -> Option<u32> {
        let mut lines = self.0.split_inclusive(|byte| *byte == b'\n');
        let line = lines.find(|line| line.starts_with(field) && line.ends_with(b"\n"))?;
        let words = std::str::from_utf8(line).ok()?.split_whitespace();
        words.rev().find_map(|word| word.parse().ok())
    }
}
