//! The commands `lock` and `receipt` of `driver.c`, with the Rust API.

use std::io::stdin;
use std::time::{Duration, Instant};

use quorate_client::cpg::Event;
use quorate_client::{Cpg, CsError, Options};

/// The argument with which the benchmark starts itself as this driver.
pub(crate) const ROLE: &str = "--rust-driver";

pub(crate) fn run() {
    let options = Options::from_environment().expect("no variable is set");
    let cpg = Cpg::connect(&options).expect("corosync runs");
    let group = format!("bench {}", std::process::id());
    while cpg.join(&group).is_err() {
        std::thread::sleep(Duration::from_millis(1));
    }
    cpg.events()
        .find(|event| matches!(event, Ok(Event::Confchg { .. })));
    for line in stdin().lines().map_while(Result::ok) {
        let numbers = line.split(' ').filter_map(|word| word.parse().ok());
        match Vec::from_iter(numbers)[..] {
            [bytes, count] => measure_receipt(&cpg, bytes, count),
            _ => lock_memory(),
        }
        println!("end");
    }
}

fn lock_memory() {
    // SAFETY: neither function takes a pointer.
    unsafe {
        libc::mallopt(libc::M_TRIM_THRESHOLD, 128 << 10);
        assert_eq!(libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE), 0);
    }
}

fn measure_receipt(cpg: &Cpg, bytes: usize, count: usize) {
    let message = vec![1; bytes];
    let times = Vec::from_iter((0..count).map(|_| (send(cpg, &message), receive(cpg))));
    for (sending, receiving) in times {
        println!("send {}", sending.as_nanos());
        println!("receipt {}", receiving.as_nanos());
    }
}

fn send(cpg: &Cpg, message: &[u8]) -> Duration {
    let start = Instant::now();
    while let Err(error) = cpg.multicast(message) {
        assert_eq!(error.code(), CsError::CS_ERR_TRY_AGAIN);
        std::thread::sleep(Duration::from_micros(100));
    }
    start.elapsed()
}

fn receive(cpg: &Cpg) -> Duration {
    let mut time = Duration::ZERO;
    loop {
        quorate_client::wait::readable([cpg.fd()], None).expect("poll works");
        let start = Instant::now();
        let is_delivered = matches!(cpg.queued_events().next(), Some(Ok(Event::Deliver { .. })));
        time += start.elapsed();
        if is_delivered {
            return time;
        }
    }
}
