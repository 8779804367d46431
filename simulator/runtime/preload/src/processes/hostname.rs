//! Interposes `uname` and `gethostname`, so that they return the node's name. That is
//! `QUORATE_HOSTNAME`, unless a test has set nothing but the node's directory.

use libc::{c_char, c_int, size_t, utsname};

use crate::limits::host_names::Host;
use crate::processes::environment::{self, HOSTNAME};
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::support::text::Text;

/// The length of the longest host name, `HOST_NAME_MAX` of Linux.
const LONGEST: usize = 64;

fn name() -> Option<Text> {
    let cut = |name: &str| Text::new(format_args!("{name:.LONGEST$}"));
    match HOSTNAME.get() {
        Some(name) => name.to_str().ok().map(cut),
        None => Host::find(|it| it.node == environment::node()).map(|own| cut(own.name.as_str())),
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn uname(names: *mut utsname) -> c_int {
        let text = name()?;
        let name = text.as_c_str().to_bytes();
        // SAFETY: the program's arguments are valid for `uname`, and are passed on unchanged.
        let result = unsafe { uname::original()?(names) };
        if result == 0 {
            let padded = std::array::from_fn(|at| name.get(at).map_or(0, |byte| *byte as c_char));
            // SAFETY: the kernel has just written the structure, so `names` is valid.
            unsafe { (*names).nodename = padded };
        }
        Some(result)
    }

    fn gethostname(buffer: *mut c_char, size: size_t) -> c_int {
        let text = name()?;
        let name = text.as_c_str().to_bytes();
        for (at, byte) in name.iter().chain(&[0]).take(size).enumerate() {
            // SAFETY: `at` is less than `size`, the length of the program's buffer.
            unsafe { buffer.add(at).write(*byte as c_char) };
        }
        Some(if name.len() < size { 0 } else { fail(libc::ENAMETOOLONG) })
    }

    /// Replaces `gethostname` in programs that are compiled with `_FORTIFY_SOURCE`.
    ///
    fn __gethostname_chk(buffer: *mut c_char, size: size_t, capacity: size_t) -> c_int {
        // SAFETY: the program's arguments are valid for `gethostname`, and are passed on unchanged.
        (size <= capacity).then(|| unsafe { gethostname(buffer, size) })
    }
}
