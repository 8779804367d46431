//! `socket`: TCP connections do not hold messages back.
//!
//! **Context.** The kernel holds back a small TCP segment until the previous one is acknowledged (Nagle's algorithm),
//! and a peer that does not reply acknowledges after 40 ms. Meanwhile all programs are blocked, so virtual time would
//! skip to the timeout of the program that waits for the segment.
//!
//! **Decision.** In virtual time, TCP sockets have the option `TCP_NODELAY`, which accepted ones inherit.

use libc::c_int;

use crate::support::errno::{errno, fail, set_errno};
use crate::support::interpose::interpose;
use crate::time::clock::Clock;

interpose! {
    missing fail(libc::ENOSYS);

    fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
        let is_tcp = matches!(domain, libc::AF_INET | libc::AF_INET6)
            && kind & !(libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK) == libc::SOCK_STREAM;
        Clock::current().filter(|_| is_tcp)?;
        // SAFETY: the caller's own arguments.
        let socket = unsafe { socket::original()?(domain, kind, protocol) };
        let (reason, on) = (errno(), 1);
        let (option, size) = (std::ptr::from_ref::<c_int>(&on).cast(), size_of::<c_int>());
        // SAFETY: a local variable of this size. Protocols other than TCP refuse the option.
        unsafe { libc::setsockopt(socket, libc::IPPROTO_TCP, libc::TCP_NODELAY, option, size as u32) };
        set_errno(reason);
        Some(socket)
    }
}
