//! However a Rust program ends a session, the group gets the messages that it has sent.

use std::process::Stdio;
use std::time::Duration;
use std::{io, thread};

use quorate_client::cpg::Event;
use quorate_client::{Cpg, CsError, Options};
use quorate_testkit::Node;

use super::{command, forks, member, member_with, options, resource_usage, retry};

/// Runs a program that freezes and resumes its node's daemon by `order`.
pub(super) fn run(node: &Node, name: &str) {
    let mut command = command(node, name);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut program = command.spawn().expect("this program starts again");
    program.run_with_commands(|line| {
        match line {
            "pause" => node.pause(),
            "resume" => node.resume(),
            _ => return false,
        }
        true
    });
}

fn order(line: &str) {
    println!("{line}");
    io::stdin().read_line(&mut String::new()).unwrap();
}

fn delivered_before_leave(observer: &Cpg) -> usize {
    let is_leave = |event: &Event| matches!(event, Event::Confchg { left, .. } if !left.is_empty());
    let events = observer.events().map(Result::unwrap);
    let before_leave = events.take_while(|event| !is_leave(event));
    before_leave
        .filter(|event| matches!(event, Event::Deliver { .. }))
        .count()
}

pub(super) fn dropped_session_delivers_its_messages() {
    const MESSAGES: usize = 100;
    let observer = member(1);
    for number in 2..22 {
        let sender = member(number);
        for _ in 0..MESSAGES {
            retry(|| sender.multicast(b"bye"));
        }
        drop(sender);
        assert_eq!(
            delivered_before_leave(&observer),
            MESSAGES,
            "sender {number}"
        );
    }
}

/// Corosync reads nothing for seconds after a node has failed.
pub(super) fn drop_waits_for_frozen_daemon() {
    let observer = member(1);
    let mut sender = Some(member(2));
    order("pause");
    sender.as_ref().unwrap().multicast(b"unread").unwrap();
    // A worker does not wait for its parent's message. Waiting takes hundreds of short sleeps.
    forks::in_child(|| {
        drop(sender.take());
        assert!(resource_usage().ru_nvcsw < 50, "the worker has waited");
    });
    let dropping = thread::spawn(|| drop(sender));
    thread::sleep(Duration::from_secs(2));
    assert!(!dropping.is_finished());
    order("resume");
    assert_eq!(delivered_before_leave(&observer), 1);
}

pub(super) fn close_ends_waits_and_then_waits_for_frozen_daemon() {
    let observer = member(1);
    let sender = member(2);
    order("pause");
    sender.multicast(b"unread").unwrap();
    thread::scope(|scope| {
        let waits = [
            scope.spawn(|| assert!(sender.events().all(|event| event.is_ok()))),
            scope.spawn(|| assert!(sender.local_nodeid().is_err())),
        ];
        // If the threads do not wait yet, the test proves less, but still passes.
        thread::sleep(Duration::from_millis(200));
        let closing = scope.spawn(|| sender.close());
        waits.into_iter().for_each(|wait| wait.join().unwrap());
        assert!(sender.multicast(b"too late").is_err());
        assert!(!closing.is_finished());
        order("resume");
    });
    assert_eq!(delivered_before_leave(&observer), 1);
}

pub(super) fn every_ending_gives_up_after_timeout() {
    let timeout = Some(Duration::from_secs(2));
    let options = Options {
        timeout,
        ..options()
    };
    let [dropped, closed, finalized] = [1, 2, 3].map(|number| member_with(&options, number));
    order("pause");
    dropped.multicast(b"unread").unwrap();
    closed.multicast(b"unread").unwrap();
    // With rings, these messages leave no room for the request to finalize.
    for bits in (0..20).rev() {
        let message = vec![0; (1 << bits) - 1];
        while finalized.has_room().unwrap() && finalized.multicast(&message).is_ok() {}
    }
    drop(dropped);
    closed.close();
    assert_eq!(
        finalized.finalize().unwrap_err().code(),
        CsError::CS_ERR_TIMEOUT
    );
    order("resume");
}
