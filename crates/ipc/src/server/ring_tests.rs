//! Tests the server's ends of the rings against the client's ends, and against corrupted files.

use super::ring::{Consumer, Producer};
use super::testing::private_dir;
use crate::client::file_ring::FileRing;
use crate::client::mmap_ring::MmapRing;
use crate::client::shm::Ring;
use crate::endpoint::Daemon;
use crate::error::Error;
use crate::ring::{COMMITTED, COUNT, WAITERS, consume, data_len, next, produce};
use crate::sys::{Pause, RecvBuf};
use proptest::prelude::*;
use std::assert_matches;
use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const MAX: usize = 4000;

/// A temporary directory for the files of one ring.
struct RingDir(PathBuf);

impl RingDir {
    fn new() -> Self {
        static DIRS: AtomicUsize = AtomicUsize::new(0);
        let n = DIRS.fetch_add(1, Ordering::Relaxed);
        Self(private_dir(&format!("ring-{n}")))
    }

    fn base(&self) -> PathBuf {
        self.0.join("ring")
    }

    fn file(&self, suffix: &str) -> File {
        let path = self.0.join(format!("ring{suffix}"));
        OpenOptions::new()
            .read(true)
            .write(true)
            .open(path)
            .unwrap()
    }

    fn client<R: Ring>(&self) -> R {
        let (header, data) = (self.file("-header"), self.file("-data"));
        R::attach(header, data, MAX, Daemon::System).unwrap()
    }
}

impl Drop for RingDir {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Waits once, for at most `limit`, until the ring has a chunk. Then tries to decrement the
/// semaphore, and returns whether that succeeded.
fn wait(ring: &impl Ring, limit: Duration) -> Result<bool, Error> {
    if let Some(until) = ring.start_wait()? {
        Pause::new(until, limit).wait();
        ring.end_wait();
    }
    ring.try_wait()
}

fn message(n: usize, len: usize) -> Vec<u8> {
    (0..len).map(|i| (n * 31 + i) as u8).collect()
}

/// Sends messages of these lengths from the client, and checks that the server receives them.
fn send_to_server<R: Ring>(lens: &[usize]) {
    let dir = RingDir::new();
    let mut server = Consumer::create(&dir.base(), MAX, MAX).unwrap();
    let (client, mut at) = (dir.client::<R>(), 0);
    let mut pending = std::collections::VecDeque::new();
    for (n, len) in lens.iter().enumerate() {
        let message = message(n, *len);
        while let Err(error) = produce(&client, &mut at, &message) {
            assert_matches!(error, Error::FlowControl, "{error}");
            assert_eq!(server.take().unwrap(), pending.pop_front().unwrap());
        }
        pending.push_back(message);
    }
    assert_eq!(server.waiting().unwrap(), pending.len());
    while let Some(message) = pending.pop_front() {
        assert_eq!(server.take().unwrap(), message);
    }
    assert_eq!(server.waiting().unwrap(), 0);
}

/// Sends messages of these lengths from the server, and checks that the client receives them.
fn send_to_client<R: Ring>(lens: &[usize]) {
    let dir = RingDir::new();
    let mut server = Producer::create(&dir.base(), MAX).unwrap();
    let (client, mut at) = (dir.client::<R>(), 0);
    let mut pending = std::collections::VecDeque::new();
    let mut take = |expected: Vec<u8>| {
        let mut buffer = [0; MAX];
        assert!(client.try_wait().unwrap());
        let len = consume(&client, &mut at, MAX, &mut RecvBuf::from(&mut buffer)).unwrap();
        assert_eq!(&buffer[..len], expected);
    };
    for (n, len) in lens.iter().enumerate() {
        let message = message(n, *len);
        while !server.put(&message).unwrap() {
            take(pending.pop_front().expect("an empty ring has room"));
        }
        pending.push_back(message);
        assert!(!server.drained().unwrap());
    }
    pending.into_iter().for_each(&mut take);
    assert!(server.drained().unwrap());
    assert!(!client.try_wait().unwrap());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn server_receives_what_client_sends(lens in prop::collection::vec(0..=MAX, 1..60)) {
        send_to_server::<MmapRing>(&lens);
        send_to_server::<FileRing>(&lens);
    }

    #[test]
    fn client_receives_what_server_sends(lens in prop::collection::vec(0..=MAX, 1..60)) {
        send_to_client::<MmapRing>(&lens);
        send_to_client::<FileRing>(&lens);
    }

    #[test]
    fn random_ring_content_does_not_crash(
        noise in prop::collection::vec((0..8252u64, any::<u32>()), 0..8),
        data in prop::collection::vec((0..4096u64, any::<u32>()), 0..8),
        head in prop::array::uniform2(prop_oneof![Just(0xA1A1_A1A1), 0..5000u32, any::<u32>()]),
        count in prop_oneof![0..4u32, any::<u32>()],
        cut in prop::option::of((any::<bool>(), 0..8252u64)),
    ) {
        let dir = RingDir::new();
        let mut requests = Consumer::create(&dir.base(), MAX, MAX).unwrap();
        let events = RingDir::new();
        let mut producer = Producer::create(&events.base(), MAX).unwrap();
        let [request_ring, event_ring] = [&dir, &events].map(RingDir::client::<FileRing>);
        producer.put(b"before").unwrap();
        for dir in [&dir, &events] {
            let (header, ring) = (dir.file("-header"), dir.file("-data"));
            header.write_all_at(&count.to_ne_bytes(), COUNT as u64).unwrap();
            ring.write_all_at(&head.map(u32::to_ne_bytes).concat(), 0).unwrap();
            for (file, words) in [(&header, &noise), (&ring, &data)] {
                for (at, word) in words {
                    file.write_all_at(&word.to_ne_bytes(), *at).unwrap();
                }
            }
            if let Some((which, len)) = cut {
                (if which { header } else { ring }).set_len(len).unwrap();
            }
        }
        let (mut written, mut read) = (0, 0);
        for _ in 0..10 {
            if let Ok(1..) = requests.waiting()
                && let Ok(request) = requests.take() {
                    prop_assert!(request.len() <= MAX);
                }
            let _ = producer.put(&[1; 1000]);
            let _ = producer.drained();
            let _ = request_ring.status();
            let _ = produce(&request_ring, &mut written, &[1; 1000]);
            if matches!(event_ring.try_wait(), Ok(true))
                && let Ok(len) = consume(&event_ring, &mut read, MAX, &mut RecvBuf::from(&mut [0; MAX])) {
                    prop_assert!(len <= MAX);
                }
            let _ = wait(&event_ring, Duration::ZERO);
            prop_assert!(written < data_len(MAX) / 4 && read < data_len(MAX) / 4);
        }
        for client in [request_ring, event_ring] {
            client.interrupt();
            client.detach();
        }
    }
}

/// The server delays publishing its read index, but must always leave room for the service's
/// largest request, which here is half of the largest message.
#[test]
fn read_index_is_published_before_ring_is_full() {
    const LARGEST: usize = MAX / 2;
    let dir = RingDir::new();
    let mut server = Consumer::create(&dir.base(), MAX, LARGEST).unwrap();
    let (client, mut at) = (dir.client::<FileRing>(), 0);
    let mut exchange = |request: &[u8]| {
        produce(&client, &mut at, request).unwrap();
        assert_eq!(server.waiting().unwrap(), 1);
        assert_eq!(server.take().unwrap(), request);
        assert_eq!(server.waiting().unwrap(), 0);
        let mut count = [0; 4];
        let header = dir.file("-header");
        header.read_exact_at(&mut count, COUNT as u64).unwrap();
        u32::from_ne_bytes(count)
    };
    for n in 0..3 * 16 {
        assert_eq!(exchange(b"x"), (n + 1) % 16);
    }
    let mut lags = (0..40).map(|_| exchange(&[7; LARGEST]) as usize);
    assert!(lags.all(|lag| (lag + 1) * LARGEST < data_len(MAX)));
}

/// The client overwrites a request that the server has read, but has not yet published as read.
#[test]
fn requests_that_exceed_ring_together_do_not_crash() {
    let dir = RingDir::new();
    let mut server = Consumer::create(&dir.base(), MAX, 8).unwrap();
    let header = [MAX as u32, COMMITTED].map(u32::to_ne_bytes).concat();
    let mut at = 0;
    for _ in 0..3 {
        dir.file("-data")
            .write_all_at(&header, at as u64 * 4)
            .unwrap();
        assert_eq!(server.take().unwrap().len(), MAX);
        at = next(at, MAX, data_len(MAX) / 4);
    }
}

#[test]
fn truncated_semaphore_returns_error() {
    let dir = RingDir::new();
    let mut producer = Producer::create(&dir.base(), MAX).unwrap();
    dir.file("-header").set_len(4096).unwrap();
    // The page with the indexes is still there; only the futex operation fails.
    let error = producer.put(b"x").unwrap_err();
    assert_matches!(error, Error::Protocol(_), "{error}");
}

fn is_woken<R: Ring + Sync>() {
    let dir = RingDir::new();
    let mut producer = Producer::create(&dir.base(), MAX).unwrap();
    let client = dir.client::<R>();
    std::thread::scope(|scope| {
        let waiter = scope.spawn(|| {
            let start = std::time::Instant::now();
            while !wait(&client, Duration::from_secs(10)).unwrap() {}
            start.elapsed()
        });
        std::thread::sleep(Duration::from_millis(50));
        producer.put(b"x").unwrap();
        assert!(waiter.join().unwrap() < Duration::from_secs(5));
    });
}

#[test]
fn blocked_client_is_woken() {
    is_woken::<MmapRing>();
    is_woken::<FileRing>();
}

/// glibc's sem_post wakes only if the semaphore counts a waiter.
#[test]
fn file_ring_client_counts_as_waiter() {
    let dir = RingDir::new();
    let _producer = Producer::create(&dir.base(), MAX).unwrap();
    let client = dir.client::<FileRing>();
    let waiters = || {
        let mut word = [0; 4];
        let header = dir.file("-header");
        header.read_exact_at(&mut word, WAITERS as u64).unwrap();
        u32::from_ne_bytes(word)
    };
    assert_eq!(waiters(), 0);
    for _ in 0..2 {
        assert!(!wait(&client, Duration::from_millis(1)).unwrap());
        assert_eq!(waiters(), 1);
    }
    client.detach();
    assert_eq!(waiters(), 0);
}

/// Truncating the files while a client uses them causes errors, not SIGBUS.
#[test]
fn file_ring_client_survives_truncation() {
    for (suffix, pages) in [("-header", 0..=2), ("-data", 0..=0)] {
        for page in pages {
            let dir = RingDir::new();
            let mut producer = Producer::create(&dir.base(), MAX).unwrap();
            let (client, mut at) = (dir.client::<FileRing>(), 0);
            producer.put(b"x").unwrap();
            dir.file(suffix).set_len(page * 4096).unwrap();
            let taken = wait(&client, Duration::ZERO)
                .and_then(|_| consume(&client, &mut at, MAX, &mut RecvBuf::from(&mut [0; MAX])));
            let error = taken.unwrap_err();
            assert_matches!(error, Error::Protocol(_), "{suffix} {page}: {error}");
            assert_eq!(at, 0);
        }
    }
}

#[test]
fn file_sizes_match_libqb_client() {
    let dir = RingDir::new();
    Consumer::create(&dir.base(), MAX, MAX).unwrap();
    assert_eq!(dir.file("-header").metadata().unwrap().len(), 8252);
    let data = dir.file("-data").metadata().unwrap().len();
    assert_eq!(data, data_len(MAX) as u64);
    let mut image = [0; 8252];
    dir.file("-header").read_exact_at(&mut image, 0).unwrap();
    let word = |at: usize| u32::from_ne_bytes(image[at..at + 4].try_into().unwrap());
    assert_eq!([word(0), word(4), word(8)], [0, 0, data as u32 / 4]);
    assert_eq!(
        [word(8204), word(8208), word(8212), word(8216)],
        [1, 0, 0, 0x80]
    );
    let path = dir.0.join("ring-data");
    let path = path.to_str().unwrap().as_bytes();
    assert_eq!(&image[4108..4108 + path.len()], path);
    assert_eq!(image[4108 + path.len()], 0);
}
