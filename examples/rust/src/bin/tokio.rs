//! Waits for changes of quorum in an asynchronous program, and connects again after corosync has restarted.

use std::time::Duration;

use quorate_client::{CsError::*, Error, Options, Quorum, TrackFlags, quorum::Event};
use tokio::io::unix::AsyncFd;

type AnyError = Box<dyn std::error::Error>;

/// Prints events until the connection is lost.
async fn watch(options: &Options) -> Result<(), AnyError> {
    let quorum = Quorum::connect(options)?;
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

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), AnyError> {
    let options = Options::from_environment()?;
    while let Err(error) = watch(&options).await {
        match error.downcast_ref().map(Error::code) {
            // It is not running, still starting, or busy.
            Some(CS_ERR_LIBRARY | CS_ERR_NOT_EXIST | CS_ERR_TRY_AGAIN) => {}
            _ => return Err(error),
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}
