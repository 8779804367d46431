//! Hides a daemon's user from its clients. Unlike a rootless container, this needs no namespace.

use std::mem::offset_of;
use std::panic::resume_unwind;

use nix::libc::{self, BPF_ABS, BPF_JEQ, BPF_JMP, BPF_LD, BPF_RET, BPF_W, sock_filter};

/// Runs `act` in a thread that cannot set `SO_PASSCRED`, nor can its threads and children. Under a
/// seccomp filter, that option is the client's only way to learn the daemon's user.
pub(super) fn without_peer_credentials(act: impl FnOnce() + Send) {
    let filtered = || {
        refuse_passcred();
        act();
    };
    if let Err(panic) = std::thread::scope(|scope| scope.spawn(filtered).join()) {
        resume_unwind(panic);
    }
}

fn refuse_passcred() {
    let instruction = |code: u32, k: u32, jf: u8| sock_filter {
        code: code as u16,
        jt: 0,
        jf,
        k,
    };
    let load = |offset: usize| instruction(BPF_LD | BPF_W | BPF_ABS, offset as u32, 0);
    let skip_unless = |value: u32, skipped: u8| instruction(BPF_JMP | BPF_JEQ, value, skipped);
    let lower_half = if cfg!(target_endian = "big") { 4 } else { 0 };
    let mut filter = [
        load(offset_of!(libc::seccomp_data, nr)),
        skip_unless(libc::SYS_setsockopt as u32, 3),
        load(offset_of!(libc::seccomp_data, args) + 2 * size_of::<u64>() + lower_half),
        skip_unless(libc::SO_PASSCRED as u32, 1),
        instruction(BPF_RET, libc::SECCOMP_RET_ERRNO | libc::EPERM as u32, 0),
        instruction(BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
    ];
    let program = libc::sock_fprog {
        len: filter.len() as u16,
        filter: filter.as_mut_ptr(),
    };
    // SAFETY: the kernel copies the program, which is valid during the call.
    unsafe {
        assert_eq!(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
        assert_eq!(
            libc::prctl(
                libc::PR_SET_SECCOMP,
                libc::SECCOMP_MODE_FILTER,
                &raw const program
            ),
            0
        );
    }
}
