//! The checker of extended virtual synchrony accepts corosync's histories and rejects others.

use quorate_cluster::synchrony::{Checker, Error};
use quorate_engine::{NodeId, RingId};

/// Checks what nodes 1, 2 and so on receive after a common ring 8 of nodes 1 to 3. `12:123/12` is
/// ring 12 of nodes 1, 2 and 3, of which 1 and 2 stayed; `2#5` is message 5 of node 2; `stop` is a
/// stop. The verdict is the same whichever node reports first.
fn check(histories: &[&str]) -> Result<(), Error> {
    let histories: Vec<(u32, &str)> = (1..).zip(histories.iter().copied()).collect();
    let verdict = check_in_order(histories.iter());
    assert_eq!(
        verdict.is_ok(),
        check_in_order(histories.iter().rev()).is_ok()
    );
    verdict
}

fn check_in_order<'a>(histories: impl Iterator<Item = &'a (u32, &'a str)>) -> Result<(), Error> {
    let mut checker = Checker::default();
    let nodes = |list: &str| Vec::from_iter(list.chars().map(|id| id.to_digit(10).unwrap()));
    for &(node, history) in histories {
        for word in ["8:123/"].into_iter().chain(history.split_whitespace()) {
            match word.split([':', '/', '#']).collect::<Vec<_>>()[..] {
                [seq, members, stayed] => {
                    let (members, seq) = (nodes(members), seq.parse().unwrap());
                    let ring = RingId {
                        node: NodeId(members[0]),
                        seq,
                    };
                    checker.ring(node, ring, &members, &nodes(stayed))?;
                }
                [sender, number] => {
                    checker.message(node, nodes(sender)[0], number.parse().unwrap())?
                }
                _ => checker.stopped(node),
            }
        }
    }
    Ok(())
}

#[test]
fn histories_of_corosync_are_accepted() {
    for histories in [
        ["1#1 2#1 1#2", "1#1 2#1 1#2", "1#1"],
        // The sender alone receives its last message, and restarts.
        [
            "3#1 12:123/12 3#4",
            "3#1 12:123/12 3#4",
            "3#1 3#2 stop 9:3/ 12:123/3 3#4",
        ],
        // Both sides receive messages that the other does not.
        ["1#1 2#1 12:12/12", "1#1 2#1 12:12/12", "3#1 12:3/3"],
        // One side misses a message, and receives its own later one.
        ["3#1 1#1 12:12/12", "3#1 1#1 12:12/12", "3#1 3#2 12:3/3"],
        ["1#1 3#1 12:12/12", "1#1 3#1 12:12/12", "3#1 12:3/3"],
        // A paused node misses a ring.
        [
            "1#1 12:12/12 1#2 16:123/12 1#3",
            "1#1 12:12/12 1#2 16:123/12 1#3",
            "1#1 16:123/3 1#3",
        ],
    ] {
        assert_eq!(check(&histories), Ok(()), "{histories:?}");
    }
}

#[test]
fn broken_histories_are_rejected_by_their_rule() {
    for (rule, histories) in [
        ("Ring", &["4:12/12"][..]),
        ("Ring", &["12:23/"]),
        ("Ring", &["12:12/12", "12:123/12"]),
        ("Transition", &["12:12/12", "12:12/2"]),
        ("Transition", &["12:12/12", "10:2/2 12:12/12"]),
        ("Transition", &["12:12/12", "stop 12:12/"]),
        ("Transition", &["12:14/14"]),
        ("Atomicity", &["3#1 12:12/12", "12:12/12"]),
        ("Atomicity", &["3#1 12:12/12", "1#1 12:12/12"]),
        ("WrongRing", &["12:12/12 3#1"]),
        ("WrongRing", &["stop 1#1"]),
        ("WrongRing", &["2#1 12:1/1", "12:23/23 2#1"]),
        ("SenderOrder", &["2#1 2#1"]),
        ("SenderOrder", &["2#2 2#1"]),
        ("SenderOrder", &["2#1 2#3"]),
        ("SenderOrder", &["2#1 12:12/12 2#3"]),
        ("TotalOrder", &["1#1 2#1", "2#1 1#1"]),
        ("TotalOrder", &["3#1", "1#1 2#1", "2#1 1#1"]),
    ] {
        let verdict = format!("{:?}", check(histories));
        assert!(
            verdict.starts_with(&format!("Err({rule} ")),
            "{histories:?}: {verdict}"
        );
    }
}

#[test]
fn swapped_messages_are_found_after_a_long_history() {
    let mut checker = Checker::default();
    let ring = RingId {
        node: NodeId(1),
        seq: 8,
    };
    for node in [1, 2] {
        checker.ring(node, ring, &[1, 2], &[]).unwrap();
    }
    for number in 1..=10_000 {
        for (node, sender) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
            checker.message(node, sender, number).unwrap();
        }
    }
    for (node, sender) in [(1, 1), (1, 2), (2, 2)] {
        checker.message(node, sender, 10_001).unwrap();
    }
    let (node, other) = (2, 1);
    assert_eq!(
        checker.message(2, 1, 10_001),
        Err(Error::TotalOrder { node, other, ring })
    );
}
