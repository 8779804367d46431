//! With `quorate run --debug`, holds a new program before its `main`, so that a debugger can attach to it.

use quorate_preload_protocol::programs::DEBUG_SOCKET;

use crate::processes::environment::{run_dir, variable};
use crate::scheduling::wait::{kernel_poll, readable};
use crate::sockets::node_socket;
use crate::support::fd::close;

/// Yama lets only a process's ancestors trace it, unless the process says otherwise. A child does not inherit that.
pub(crate) fn allow_tracing() {
    if variable(DEBUG_SOCKET).is_some() && run_dir().is_some() {
        // SAFETY: no pointers. The call fails without Yama.
        unsafe { libc::prctl(libc::PR_SET_PTRACER, libc::PR_SET_PTRACER_ANY, 0, 0, 0) };
    }
}

/// Returns when the run has attached its debugger, or has passed this process over.
pub(crate) fn await_attach() {
    let (Some(name), Some(dir)) = (variable(DEBUG_SOCKET), run_dir()) else {
        return;
    };
    allow_tracing();
    // SAFETY: no pointers.
    let socket = unsafe { libc::socket(libc::AF_UNIX, libc::SOCK_STREAM | libc::SOCK_CLOEXEC, 0) };
    if node_socket::connect(socket, dir, false, name.to_bytes()) == 0 {
        kernel_poll(&mut [readable(socket)], None, None);
    }
    close(socket);
}
