//! Makes standard output line-buffered where Quorate labels it.
//!
//! The C library buffers output to a pipe until a block is full. Its lines would get a later virtual time, and a program
//! that is killed would lose its last words.

use crate::processes::environment::HOSTNAME;
use crate::sockets::node_socket;

unsafe extern "C" {
    static stdout: *mut libc::FILE;
}

#[used]
#[unsafe(link_section = ".init_array")]
static BUFFER_LINES: extern "C" fn() = buffer_lines;

extern "C" fn buffer_lines() {
    // Labelled programs have a host name, and one pipe for both streams.
    let pipe = HOSTNAME.get().and_then(|_| pipe_of(libc::STDOUT_FILENO));
    if pipe.is_some() && pipe == pipe_of(libc::STDERR_FILENO) {
        // SAFETY: the C library has initialized the stream, and the program has not used it.
        unsafe { libc::setvbuf(stdout, std::ptr::null_mut(), libc::_IOLBF, 0) };
    }
}

fn pipe_of(fd: libc::c_int) -> Option<libc::ino_t> {
    let status = node_socket::status(fd);
    (status.st_mode & libc::S_IFMT == libc::S_IFIFO).then_some(status.st_ino)
}
