//! Translates the times at which the kernel has received packets, as `SO_TIMESTAMP` reports them.

use libc::{msghdr, ssize_t};

use crate::time::ledger::{self, date_of, timespec_at};

/// Replaces the timestamps among the control messages of `message`. Returns `result`, the result of
/// `recvmsg`.
///
/// # Safety
///
/// `message` must be what the kernel has filled in, if `result` is not negative.
pub(super) unsafe fn after_receiving(result: ssize_t, message: *mut msghdr) -> ssize_t {
    // SAFETY: the kernel has written the control messages, and a timestamp has two words unless it
    // was truncated.
    unsafe {
        let first = (result >= 0)
            .then(|| libc::CMSG_FIRSTHDR(message).as_ref())
            .flatten();
        for header in std::iter::successors(first, |it| libc::CMSG_NXTHDR(message, *it).as_ref()) {
            let unit = match (header.cmsg_level, header.cmsg_type) {
                _ if header.cmsg_len < libc::CMSG_LEN(16) as usize => continue,
                (libc::SOL_SOCKET, libc::SCM_TIMESTAMP) => 1000,
                (libc::SOL_SOCKET, libc::SCM_TIMESTAMPNS) => 1,
                _ => continue,
            };
            let stamp = libc::CMSG_DATA(header).cast::<[i64; 2]>();
            let [seconds, rest] = stamp.read_unaligned();
            if let Some(date) = ledger::estimate(date_of(seconds, rest * unit)).map(timespec_at) {
                stamp.write_unaligned([date.tv_sec, date.tv_nsec / unit]);
            }
        }
    }
    result
}
