//! A model of the kernel's futex: comparing the word and sleeping are one atomic step. All words share one
//! queue, so that sleepers can wake spuriously.

use loom::sync::{Condvar, Mutex};

loom::lazy_static! {
    static ref QUEUE: (Mutex<()>, Condvar) = (Mutex::new(()), Condvar::new());
}

/// Sleeps if `unchanged`, until it is woken.
pub(crate) fn wait(unchanged: impl Fn() -> bool) {
    let lock = QUEUE.0.lock().unwrap();
    if unchanged() {
        drop(QUEUE.1.wait(lock).unwrap());
    }
}

pub(crate) fn wake() {
    let _lock = QUEUE.0.lock().unwrap();
    QUEUE.1.notify_all();
}
