//! Does the same as examples/watcher.c: prints the members of the local node's partition and its quorum
//! state whenever they change, and reconnects after corosync has restarted.
//!
//! ```text
//! cargo run --bin watcher
//! ```
//!
//! The optional argument is the number of connection attempts after which it exits.

use std::thread::sleep;
use std::time::Duration;

use quorate_client::{CsError::*, Error, Options, TrackFlags, VoteQuorum, votequorum::Event};

/// Prints events until the connection is lost.
fn watch(options: &Options) -> Result<(), Error> {
    let votequorum = VoteQuorum::connect(options)?;
    votequorum.track(TrackFlags::CHANGES)?;
    for event in votequorum.events() {
        match event? {
            Event::NodeList { ring, members } => {
                let members: String = members.iter().map(|node| format!(" {node}")).collect();
                println!("members:{members}  (ring {ring})");
            }
            Event::Quorum { quorate, .. } => {
                let info = votequorum.info(0)?;
                let word = if quorate { "QUORATE" } else { "NOT QUORATE" };
                println!(
                    "{word}: {} of {} votes, {} needed",
                    info.total_votes, info.highest_expected, info.quorum
                );
            }
            _ => {}
        }
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = Options::from_environment()?;
    let attempts = std::env::args()
        .nth(1)
        .map(|text| text.parse())
        .transpose()?;
    for _ in 0..attempts.unwrap_or(u64::MAX) {
        match watch(&options) {
            // It is not running, or still starting.
            Err(error)
                if matches!(
                    error.code(),
                    CS_ERR_LIBRARY | CS_ERR_TRY_AGAIN | CS_ERR_NOT_EXIST
                ) =>
            {
                println!("no corosync ({error})");
            }
            result => result?,
        }
        sleep(Duration::from_secs(1));
    }
    Ok(())
}
