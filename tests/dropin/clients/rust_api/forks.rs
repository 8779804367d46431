//! Rust programs that fork. `host_programs` has the same cases for C.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use quorate_client::{Cpg, VoteQuorum};

use super::{GROUP, member, options};

/// Runs `body` in a forked child, which must end in time and without a panic.
pub(super) fn in_child(body: impl FnOnce()) {
    // SAFETY: glibc's malloc and threads work in a forked child, and the child never returns.
    unsafe {
        let child = libc::fork();
        if child == 0 {
            libc::alarm(60);
            libc::_exit(catch_unwind(AssertUnwindSafe(body)).is_err().into());
        }
        let mut status = -1;
        libc::waitpid(child, &mut status, 0);
        assert_eq!(status, 0, "the child's wait status");
    }
}

pub(super) fn close_in_child_ends_its_waits() {
    let votes = VoteQuorum::connect(&options()).unwrap();
    in_child(|| {
        thread::scope(|scope| {
            scope.spawn(|| assert!(votes.events().next().is_none()));
            scope.spawn(|| assert!(votes.wait(None).is_err()));
            // If the threads do not wait yet, the test proves less, but still passes.
            thread::sleep(Duration::from_millis(200));
            votes.close();
        });
    });
    votes.info(0).unwrap();
}

/// The threads hold the session's locks most of the time.
pub(super) fn child_of_sending_thread_is_not_blocked() {
    // Without a group, corosync refuses the first fragment, so the processes can share the session.
    let cpg = Cpg::connect(&options()).unwrap();
    let _other_member = member(1);
    let message = vec![0; 2_000_000];
    let calls: [&(dyn Fn() + Sync); 3] = [
        &|| _ = cpg.multicast(&message),
        &|| _ = cpg.queued_events().count(),
        &|| _ = cpg.leave(GROUP),
    ];
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        for call in calls {
            let is_over = &is_over;
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    call();
                }
            });
        }
        let children = catch_unwind(AssertUnwindSafe(|| {
            for _ in 0..20 {
                in_child(|| calls.iter().for_each(|call| call()));
            }
        }));
        is_over.store(true, Ordering::Relaxed);
        assert!(children.is_ok());
    });
}

/// The process's first connection comes from a thread that has ended when the worker is forked.
pub(super) fn worker_leaves_connection_of_ended_thread_intact() {
    let connect = || VoteQuorum::connect(&options()).unwrap();
    let votes = thread::spawn(connect).join().unwrap();
    in_child(|| votes.close());
    votes.info(0).unwrap();
}
