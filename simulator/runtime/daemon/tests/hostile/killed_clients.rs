//! Clients that are killed at any moment.

use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate_ipc::{Endpoint, Service};
use quorate_proto::votequorum;
use quorate_testkit::hostile::good_client::{GoodClient, word};
use quorate_testkit::random::is_long;
use zerocopy::IntoBytes;

use crate::fixture::TestDaemon;

/// corosync sends the late reply to a freed connection. Here it is dropped
/// and the device is unregistered.
#[test]
fn qdevice_register_disconnect_before_reply_unregisters() {
    let daemon = TestDaemon::start_with_stopped_time();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    for _ in 0..100 {
        let mut attacker = daemon.hostile(Service::VoteQuorum);
        attacker.put_request(votequorum::Register::new(b"Qdevice").as_bytes());
        attacker.notify(1);
        drop(attacker);
        good_client.check_replies();
    }
    daemon.wait_for_only(GoodClient::CONNECTIONS);
    daemon.start_time();
    let mut next = daemon.hostile(Service::VoteQuorum);
    let reply = next.ask(votequorum::Register::new(b"Qdevice").as_bytes());
    assert_eq!(word(&reply.unwrap(), 16), 1);
    good_client.check_replies();
}

/// Set in the child process of the next test, to the daemon's directory.
const TALK: &str = "QUORATE_TEST_TALK";

/// Runs in the child: sends all kinds of requests until it is killed.
fn attack_until_killed(run_dir: std::ffi::OsString) {
    let endpoint = Endpoint::RunDir(run_dir.into());
    for round in 0..usize::MAX {
        for (_, attack) in quorate_testkit::hostile::attacks::ALL {
            attack(&endpoint, round);
        }
    }
}

fn attacker(daemon: &TestDaemon) -> Child {
    Command::new(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "killed_clients::client_killed_at_any_moment_leaves_nothing",
        ])
        .env(TALK, daemon.run_dir())
        .stdout(Stdio::null())
        .spawn()
        .unwrap()
}

#[test]
fn client_killed_at_any_moment_leaves_nothing() {
    if let Some(run_dir) = std::env::var_os(TALK) {
        return attack_until_killed(run_dir);
    }
    let daemon = TestDaemon::start();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    for n in (0..40).step_by(if is_long() { 1 } else { 5 }) {
        let mut child = attacker(&daemon);
        // Until it has connected, and then for a different number of requests each time.
        while daemon.connections() == GoodClient::CONNECTIONS {
            good_client.check_replies();
        }
        for _ in 0..n * 3 {
            good_client.check_replies();
        }
        std::thread::sleep(Duration::from_micros(137 * n));
        child.kill().unwrap();
        assert_eq!(child.wait().unwrap().signal(), Some(9));
    }
    daemon.wait_for_only(GoodClient::CONNECTIONS);
    good_client.check_replies();
}
