//! Clients are served while others attack the daemon.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use quorate_testkit::hostile::attacks::ALL;
use quorate_testkit::hostile::good_client::GoodClient;
use quorate_testkit::random::is_long;

use crate::fixture::TestDaemon;

/// Two attackers at a time, until the good client was served often enough.
#[test]
fn clients_are_served_during_attacks() {
    let daemon = TestDaemon::start();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    for (name, attack) in ALL {
        let (stop, rounds) = (AtomicBool::new(false), AtomicUsize::new(0));
        std::thread::scope(|scope| {
            let attackers = [0, 1].map(|first| {
                let (daemon, stop, rounds) = (&daemon, &stop, &rounds);
                scope.spawn(move || {
                    let mut round = first;
                    while !stop.load(Ordering::Acquire) {
                        attack(&daemon.endpoint(), round);
                        round += 2;
                        rounds.fetch_add(1, Ordering::AcqRel);
                    }
                })
            });
            let mut served = 0;
            let [calls, attacks] = if is_long() { [100, 20] } else { [20, 4] };
            while served < calls || rounds.load(Ordering::Acquire) < attacks {
                good_client.check_replies();
                served += 1;
                assert!(attackers.iter().all(|attacker| !attacker.is_finished()));
            }
            stop.store(true, Ordering::Release);
        });
        println!("{name}: {} rounds", rounds.into_inner());
        daemon.wait_for_only(GoodClient::CONNECTIONS);
    }
    good_client.check_replies();
}
