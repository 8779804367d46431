//! Two timers side by side, on worker threads that wait by epoll and by futexes.

use std::sync::mpsc;
use std::time::{Duration, Instant};

async fn repeat(start: Instant, name: &str, count: u32, milliseconds: u64) {
    for _ in 0..count {
        tokio::time::sleep(Duration::from_millis(milliseconds)).await;
        println!("{name} {:.1}", start.elapsed().as_secs_f64());
    }
}

fn main() -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let (start, (done, long)) = (Instant::now(), mpsc::channel::<()>());
    runtime.spawn_blocking(move || long.recv_timeout(Duration::from_secs(100)));
    runtime.spawn(repeat(start, "slow", 3, 2300));
    runtime.block_on(repeat(start, "fast", 7, 1000));
    drop(done);
    Ok(())
}
