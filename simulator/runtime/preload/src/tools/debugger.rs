//! With `quorate run --debug`, holds a new program before its `main`, so that a debugger can attach
//! to it.

use quorate_preload_protocol::programs::DEBUG_SOCKET;

use crate::processes::environment::{run_dir, variable};
use crate::scheduling::wait::{kernel_poll, readable};
use crate::sockets::node_socket;
use crate::support::fd::close;

/// Lets any process attach a debugger to this process, if the run is being debugged. The Yama
/// security module otherwise lets only a process's ancestors trace it. A child does not inherit the
/// permission.
pub(crate) fn allow_tracing() {
    if variable(DEBUG_SOCKET).is_some() && run_dir().is_some() {
        // SAFETY: `PR_SET_PTRACER` takes no pointers. Without Yama, the call just fails.
        unsafe { libc::prctl(libc::PR_SET_PTRACER, libc::PR_SET_PTRACER_ANY, 0, 0, 0) };
    }
}

/// If the run is being debugged, blocks until the run has attached its debugger to this process, or
/// has decided not to.
pub(crate) fn await_attach() {
    let (Some(name), Some(dir)) = (variable(DEBUG_SOCKET), run_dir()) else {
        return;
    };
    allow_tracing();
    // SAFETY: `socket` takes no pointers.
    let socket = unsafe { libc::socket(libc::AF_UNIX, libc::SOCK_STREAM | libc::SOCK_CLOEXEC, 0) };
    if node_socket::connect(socket, dir, false, name.to_bytes()) == 0 {
        kernel_poll(&mut [readable(socket)], None, None);
    }
    close(socket);
}
