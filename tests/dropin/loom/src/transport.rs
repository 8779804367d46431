//! Models of the ring of `quorate-ipc` and its semaphore.

use crate::atomic::{AtomicU32, AtomicU64, Ordering};
use crate::error::Error;
use crate::futex;
use crate::memory::Memory;
use crate::ring::{SharedRing, Words, produce};
use crate::semaphore;
use loom::sync::Arc;
use loom::thread;
use std::assert_matches;

/// Runs a model in every order with at most this many preemptions.
fn bounded(switches: usize, model: impl Fn() + Send + Sync + 'static) {
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound = Some(switches);
    builder.check(model);
}

/// Blocks while the semaphore is 0.
fn wait(word: &AtomicU64) {
    let empty = || semaphore::count(word) == 0;
    while empty() {
        if semaphore::start_wait(word) {
            futex::wait(empty);
            semaphore::end_wait(word);
        }
    }
}

/// Decrements the semaphore; blocks while it is 0.
fn take(word: &AtomicU64) {
    while !semaphore::try_take(word) {
        wait(word);
    }
}

fn post(word: &AtomicU64) {
    if semaphore::post(word) {
        futex::wake();
    }
}

#[test]
fn each_post_wakes_one_waiter() {
    bounded(2, || {
        let word = Arc::new(AtomicU64::new(0));
        let waiters = [(); 2].map(|()| {
            let word = Arc::clone(&word);
            thread::spawn(move || take(&word))
        });
        post(&word);
        post(&word);
        for waiter in waiters {
            waiter.join().unwrap();
        }
        assert_eq!(word.load(Ordering::Relaxed), 0);
    });
}

#[test]
fn concurrent_posts_are_all_counted() {
    bounded(3, || {
        let word = Arc::new(AtomicU64::new(0));
        let posters = [(); 2].map(|()| {
            let word = Arc::clone(&word);
            thread::spawn(move || post(&word))
        });
        take(&word);
        take(&word);
        for poster in posters {
            poster.join().unwrap();
        }
        assert!(!semaphore::try_take(&word));
    });
}

/// A ring whose waiters use the model of the futex.
struct Ring(Memory);

impl Words for Ring {
    fn write_index(&self) -> &AtomicU32 {
        self.0.write_index()
    }
    fn read_index(&self) -> &AtomicU32 {
        self.0.read_index()
    }
    fn semaphore(&self) -> &AtomicU64 {
        self.0.semaphore()
    }
    fn words(&self) -> &[AtomicU32] {
        self.0.words()
    }
    fn wake(&self) {
        futex::wake();
    }
}

/// Reads a chunk as the client does: it takes the count after it has copied the chunk.
fn check_next(ring: &Ring, at: &mut usize, expected: &[u8]) {
    wait(ring.semaphore());
    let mut buffer = [0; 8];
    let chunk = ring.read(*at, 8, &mut (&mut buffer).into()).unwrap();
    assert!(semaphore::try_take(ring.semaphore()));
    ring.release(*at, chunk.next).unwrap();
    *at = chunk.next;
    assert_eq!(&buffer[..chunk.len], expected);
}

#[test]
fn consumer_receives_chunks_in_order() {
    bounded(3, || {
        let ring = Arc::new(Ring(Memory::new(16)));
        let producer = thread::spawn({
            let ring = Arc::clone(&ring);
            move || {
                let mut at = 0;
                produce(&*ring, &mut at, b"one").unwrap();
                produce(&*ring, &mut at, b"second").unwrap();
            }
        });
        let mut at = 0;
        check_next(&ring, &mut at, b"one");
        check_next(&ring, &mut at, b"second");
        producer.join().unwrap();
    });
}

/// The producer reuses a chunk's space only after the consumer has copied the chunk.
#[test]
fn chunk_space_is_reused_after_copy() {
    bounded(3, || {
        // Six words hold one chunk. The second one wraps around.
        let ring = Arc::new(Ring(Memory::new(6)));
        let producer = thread::spawn({
            let ring = Arc::clone(&ring);
            move || {
                let mut at = 0;
                for message in [b"one!", b"two!"] {
                    while let Err(error) = produce(&*ring, &mut at, message) {
                        assert_matches!(error, Error::FlowControl);
                        thread::yield_now();
                    }
                }
            }
        });
        let mut at = 0;
        check_next(&ring, &mut at, b"one!");
        check_next(&ring, &mut at, b"two!");
        producer.join().unwrap();
    });
}
