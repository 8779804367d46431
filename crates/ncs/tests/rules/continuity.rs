//! When a node without a majority keeps its registration. The test `model` requires that only of a majority.

use quorate_ncs::{Input, Standing, Tie};

use super::{Alone, DEVICE, FIRST, PAIR, callback, quorate_ring};

/// A quorate ring: its number, its nodes, and the nodes that come from other rings.
type Ring = (u64, &'static [u32], &'static [u32]);

/// Takes node 1 of a whole cluster from ring 4 through `rings`. Returns the rise of its epoch, unless it was evicted.
fn rise(votes: &[u32], tie: Tie, rings: &[Ring]) -> Option<u32> {
    let mut before: Vec<u32> = (1..).take(votes.len()).collect();
    let mut alone = Alone::in_ring(&before);
    alone.reconfigure(|electorate| {
        electorate.votes = (1..).zip(votes.iter().copied()).collect();
        electorate.total = votes.iter().sum::<u32>().into();
        electorate.tie = tie;
    });
    alone.feed(Input::Register { handle: 7 });
    for &(ring, nodes, joined) in rings {
        let mut left = std::mem::replace(&mut before, nodes.to_vec());
        left.retain(|node| !nodes.contains(node) || joined.contains(node));
        for node in joined {
            *alone.survey.joins.entry(*node).or_default() += 1;
        }
        alone.feed(Input::NodeList { ring, left: &left });
        alone.ring(ring, nodes);
        let standing = Standing::Confirmed;
        alone.feed(Input::Standing { ring, standing });
    }
    alone.machine.view(7).ok().map(|view| view.epoch - FIRST)
}

#[test]
fn survivor_of_two_nodes_continues_through_failure_and_return() {
    let rings: &[Ring] = &[(8, &[1], &[]), (23, &[1, 2], &[2])];
    assert_eq!(rise(&[1, 1], PAIR, rings), Some(2));
    assert_eq!(rise(&[1, 1], DEVICE, rings), Some(2));
}

#[test]
fn quick_restart_of_other_node_evicts_only_if_that_node_may_have_had_quorum() {
    let with_own_ring: &[Ring] = &[(13, &[1, 2], &[2])];
    for (tie, expected) in [
        (Tie::Nobody, Some(2)),
        (PAIR, Some(2)),
        (
            Tie::Fencing {
                waits_for_all: false,
            },
            None,
        ),
        (Tie::Node(1), Some(2)),
        (Tie::Node(2), None),
        (DEVICE, None),
    ] {
        assert_eq!(rise(&[1, 1], tie, with_own_ring), expected, "{tie:?}");
        for without_room in [9, 11] {
            let rings: &[Ring] = &[(without_room, &[1, 2], &[2])];
            assert_eq!(rise(&[1, 1], tie, rings), Some(2));
        }
    }
}

#[test]
fn frozen_node_of_two_node_is_evicted_when_it_rejoins() {
    let rings: &[Ring] = &[(12, &[1, 2], &[2])];
    assert_eq!(rise(&[1, 1], PAIR, rings), None);
}

#[test]
fn exchange_of_partner_evicts_only_if_a_ring_fits_between() {
    for (ring, expected) in [(13, Some(3)), (16, None)] {
        let rings: &[Ring] = &[(8, &[1, 2], &[]), (ring, &[1, 3], &[3])];
        assert_eq!(rise(&[1, 1, 1], Tie::Nobody, rings), expected);
    }
}

#[test]
fn nodes_that_lost_their_ring_files_evict_only_a_minority() {
    let rings: &[Ring] = &[(8, &[1, 2, 3], &[2, 3])];
    assert_eq!(rise(&[1, 1, 1], Tie::Nobody, rings), None);
    assert_eq!(rise(&[3, 1, 1], Tie::Nobody, rings), Some(4));
}

#[test]
fn half_continues_if_the_other_half_cannot_have_had_quorum() {
    let rings: &[Ring] = &[(16, &[1, 2, 3, 4], &[3, 4])];
    assert_eq!(rise(&[1; 4], Tie::Nobody, rings), Some(4));
    assert_eq!(rise(&[1; 4], Tie::Node(4), rings), None);
}

fn registered_in(nodes: &[u32]) -> Alone {
    let mut alone = Alone::in_ring(nodes);
    alone.feed(Input::Register { handle: 7 });
    alone.done();
    alone
}

/// A device votes anew at each change, so it may have voted for others after the first join.
#[test]
fn overridden_last_node_with_device_survives_one_join_but_not_two() {
    for (last, continues) in [(&[1, 2][..], true), (&[1, 2, 3], false)] {
        let mut alone = registered_in(&[1, 2, 3]);
        alone.reconfigure(|electorate| {
            electorate.total = 5;
            electorate.is_overridden = true;
        });
        alone.ring(8, &[1]);
        alone.feed(Input::Ring {
            ring: 20,
            nodes: &[1, 2],
        });
        alone.ring(24, last);
        assert_eq!(alone.machine.view(7).is_ok(), continues, "{last:?}");
    }
}

#[test]
fn unreported_joins_count_only_where_a_ring_fits_between() {
    for (ring, epoch) in [(11, Some(FIRST)), (12, None)] {
        let mut alone = registered_in(&[1, 2, 3]);
        alone.survey.joins.extend([(2, 2), (3, 2)]);
        alone.feed(Input::NodeList { ring, left: &[] });
        alone.ring(ring, &[1, 2, 3]);
        assert_eq!(alone.machine.view(7).ok().map(|view| view.epoch), epoch);
    }
}

/// Other nodes may guess another ring for the return of node 2, so only the last epoch is safe to report.
#[test]
fn rings_after_a_guessed_return_share_one_callback() {
    let mut alone = registered_in(&[1, 2, 3, 4, 5]);
    alone.survey.joins.insert(2, 2);
    let (ring, nodes) = (12, &[1, 2, 3, 4, 5]);
    alone.feed(Input::Ring { ring, nodes });
    alone.feed(quorate_ring(ring, nodes));
    alone.ring(16, &[1, 2, 3, 5]);
    assert_eq!(
        alone.done(),
        [callback(7, FIRST + 3, 0b10111, 0b01010, 0b10000)]
    );
}
