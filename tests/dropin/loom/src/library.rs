//! Models of the handle table and of per-process state after fork.

use crate::error::Failure;
use crate::handles::{Handles, try_box};
use crate::per_process::PerProcess;
use crate::process;
use loom::cell::UnsafeCell;
use loom::sync::Arc;
use loom::sync::atomic::{AtomicUsize, Ordering};
use loom::thread;
use std::assert_matches;

/// A value that detects use after drop and concurrent mutation.
struct Session {
    state: UnsafeCell<bool>,
    drops: Arc<AtomicUsize>,
}

impl Session {
    fn new(drops: &Arc<AtomicUsize>) -> Self {
        Self {
            state: UnsafeCell::new(true),
            drops: Arc::clone(drops),
        }
    }

    fn is_used(&self) {
        // SAFETY: the value is only read while a reference exists, which loom checks.
        assert!(self.state.with(|state| unsafe { *state }));
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // SAFETY: this is the last reference, which loom checks.
        self.state.with_mut(|state| unsafe { *state = false });
        self.drops.fetch_add(1, Ordering::Relaxed);
    }
}

pub(crate) fn leaked<T>(value: T) -> &'static T {
    Box::leak(Box::new(value))
}

#[test]
fn concurrent_remove_succeeds_once() {
    loom::model(|| {
        let drops = Arc::new(AtomicUsize::new(0));
        let handles = leaked(Handles::new());
        let session = try_box(Session::new(&drops)).unwrap();
        let handle = handles.insert(session).unwrap();
        let reader = thread::spawn(move || match handles.get(handle) {
            Ok(session) => session.is_used(),
            Err(failure) => assert_matches!(failure, Failure::BadHandle),
        });
        let remover = thread::spawn(move || handles.remove(handle).is_ok());
        let mine = handles.remove(handle).is_ok();
        assert!(mine != remover.join().unwrap(), "one of them");
        reader.join().unwrap();
        assert_eq!(drops.load(Ordering::Relaxed), 1);
        assert!(handles.get(handle).is_err());
    });
}

#[test]
fn concurrent_inserts_return_different_handles() {
    loom::model(|| {
        let handles = leaked(Handles::<usize>::new());
        let give = move |n| handles.insert(try_box(n).unwrap()).unwrap();
        let other = thread::spawn(move || give(1));
        let (mine, other) = (give(2), other.join().unwrap());
        assert_ne!(mine, other);
        assert_eq!(
            (*handles.get(mine).unwrap(), *handles.get(other).unwrap()),
            (2, 1)
        );
        for handle in [mine, other] {
            drop(handles.remove(handle).unwrap());
        }
    });
}

#[test]
fn context_is_never_that_of_next_handle_in_slot() {
    loom::model(|| {
        let handles = leaked(Handles::<u8>::new());
        let open = |context: u8| {
            process::RANDOM.set(context);
            let handle = handles.insert(try_box(0).unwrap()).unwrap();
            let context = std::ptr::without_provenance_mut(context.into());
            handles.get(handle).unwrap().set_context(context);
            handle
        };
        let first = open(1);
        let reader = thread::spawn(move || handles.context(first).map(|context| context.addr()));
        drop(handles.remove(first));
        open(2);
        assert_matches!(reader.join().unwrap(), None | Some(1));
    });
}

/// Two threads of a forked child use the library for the first time.
#[test]
fn threads_of_forked_child_share_new_state() {
    loom::model(|| {
        process::GENERATION.set(1);
        let state = leaked(PerProcess::new(AtomicUsize::new(1), || AtomicUsize::new(0)));
        state.get().unwrap();
        process::GENERATION.set(2);
        let other = thread::spawn(move || {
            state.get().unwrap().fetch_add(10, Ordering::Relaxed);
        });
        state.get().unwrap().fetch_add(20, Ordering::Relaxed);
        other.join().unwrap();
        assert_eq!(state.get().unwrap().load(Ordering::Relaxed), 30);
    });
}
