//! Interposes `socket`, to give every TCP socket the option `TCP_NODELAY` in virtual time.
//!
//! The kernel holds back a small TCP segment until the previous segment is acknowledged (Nagle's
//! algorithm), and a peer that does not reply acknowledges only after 40 ms. Meanwhile all programs
//! are blocked, so virtual time would skip to the timeout of the program that waits for the
//! segment. `TCP_NODELAY` prevents that, and accepted sockets inherit the option.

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
        // SAFETY: `socket` takes no pointers.
        let socket = unsafe { socket::original()?(domain, kind, protocol) };
        let (reason, on) = (errno(), 1);
        let (option, size) = (std::ptr::from_ref::<c_int>(&on).cast(), size_of::<c_int>());
        // SAFETY: `option` points to the local `on`, which has `size` bytes. Protocols other than
        // TCP reject the option.
        unsafe { libc::setsockopt(socket, libc::IPPROTO_TCP, libc::TCP_NODELAY, option, size as u32) };
        set_errno(reason);
        Some(socket)
    }
}
