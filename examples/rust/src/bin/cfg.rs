//! Prints the links of this node and of the others, and refuses to let corosync shut down.

use std::thread;

use quorate_client::cfg::{Event, ShutdownFlags};
use quorate_client::{Cfg, CsError, Options};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = Options::from_environment()?;
    let (cfg, other) = (Cfg::connect(&options)?, Cfg::connect(&options)?);
    println!("node {}: {:?}", cfg.local_nodeid()?, cfg.link_status()?);
    for node in 1..=3 {
        println!(
            "{:?} {:?}",
            cfg.node_addresses(node)?,
            cfg.node_status(node)?
        );
    }
    other.track()?;
    thread::scope(|scope| {
        scope.spawn(|| {
            for event in other.events() {
                if let Ok(Event::Shutdown(_)) = event {
                    // An error means that the vote is over.
                    let _ = other.reply_to_shutdown(false);
                }
            }
        });
        let refused = cfg.try_shutdown(ShutdownFlags::REQUEST);
        other.close();
        match refused {
            Err(error) if error.code() == CsError::CS_ERR_BUSY => println!("corosync stays"),
            result => result?,
        }
        Ok(())
    })
}
