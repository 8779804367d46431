//! The campaign in `tests/ncs_guarantees` covers files with a node list. These tests cover what no
//! corosync 3 can show, and the limits of an override.

use quorate_client::NodeId;
use quorate_client::votequorum::NodeState;

use super::*;

fn listed(nodes: u32) -> Voting {
    Voting {
        votes: (1..=nodes).map(|node| (node, 1)).collect(),
        has_node_list: true,
        barrier: Some(nodes),
        ..Voting::default()
    }
}

fn expecting(highest_expected: u32) -> Info {
    Info {
        node: NodeId(1),
        state: NodeState::Member,
        votes: 1,
        expected_votes: highest_expected,
        highest_expected,
        total_votes: 1,
        quorum: 1,
        flags: InfoFlags::QUORATE,
        qdevice_votes: 0,
        qdevice_name: String::new(),
    }
}

#[test]
fn without_node_list_rings_are_counted_against_expected_votes() {
    let voting = Voting {
        has_node_list: false,
        expected_in_file: Some(5),
        barrier: Some(5),
        ..listed(3)
    };
    // last_man_standing has lowered corosync's own number.
    let electorate = voting.electorate(&expecting(3));
    assert!(electorate.counts(&[1, 2, 3]) && !electorate.counts(&[1, 2]));
}

#[test]
fn without_node_list_two_node_makes_a_pair_only_of_two_votes() {
    for (expected, is_pair) in [(2, true), (3, false)] {
        let voting = Voting {
            has_node_list: false,
            has_two_node: true,
            expected_in_file: Some(expected),
            barrier: Some(expected),
            ..listed(1)
        };
        assert_eq!(voting.electorate(&expecting(expected)).is_pair(), is_pair);
    }
}

#[test]
fn override_lasts_until_returning_nodes_make_a_majority() {
    for (in_file, barrier, expected, is_overridden) in [
        (None, 5, 2, false),
        (Some(2), 2, 2, false),
        (None, 1, 1, true),
        (None, 1, 2, true),
        (None, 1, 3, false),
        (None, 3, 3, true),
        (None, 3, 4, false),
        (None, 9, 9, false),
    ] {
        let voting = Voting {
            expected_in_file: in_file,
            barrier: Some(barrier),
            ..listed(5)
        };
        let found = voting.is_overridden(&expecting(expected));
        assert_eq!(found, is_overridden, "{in_file:?} {barrier} {expected}");
    }
}

#[test]
fn raised_votes_of_the_local_node_count() {
    let local = Info {
        votes: 2,
        ..expecting(3)
    };
    assert!(listed(2).electorate(&local).counts(&[1]));
    assert!(!listed(2).electorate(&expecting(2)).counts(&[1]));
}

/// The file had two nodes. Corosync refuses three with these options, and keeps its barrier of 2.
#[test]
fn votes_from_before_a_refused_reload_are_no_override() {
    let voting = Voting {
        barrier: Some(2),
        ..listed(3)
    };
    let local = Info {
        flags: InfoFlags::AUTO_TIE_BREAKER | InfoFlags::LAST_MAN_STANDING,
        ..expecting(1)
    };
    assert!(!voting.is_overridden(&local));
}
