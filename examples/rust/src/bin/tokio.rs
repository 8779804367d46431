//! Waits for changes of quorum in an asynchronous program.

use quorate_client::{Options, Quorum, TrackFlags, quorum::Event};
use tokio::io::unix::AsyncFd;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let quorum = Quorum::connect(&Options::from_environment()?)?;
    quorum.track(TrackFlags::CHANGES)?;
    // One reports events, the other the end of corosync. They can be the same, which tokio registers only once.
    let [events, end] = quorum.descriptors().map(|fd| fd.try_clone_to_owned());
    // SAFETY: the copies are owned, and stay open until they are dropped.
    let (events, end) = unsafe { (AsyncFd::register(events?)?, AsyncFd::register(end?)?) };
    loop {
        let mut ready = tokio::select! {
            ready = events.readable() => ready?,
            ready = end.readable() => ready?,
        };
        for event in quorum.queued_events() {
            let event = event.inspect_err(|_| println!("quorate: false, no corosync"))?;
            if let Event::Quorum {
                quorate, members, ..
            } = event
            {
                println!("quorate: {quorate}, {} members", members.len());
            }
        }
        ready.clear_ready();
    }
}
