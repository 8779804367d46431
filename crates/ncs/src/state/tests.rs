use super::*;

pub(crate) fn process(node: u32) -> Address {
    Address { node, pid: 100 }
}

/// The first epoch of a group that is bootstrapped in ring 4.
const FIRST: u32 = 64;

pub(crate) fn new_group(nodes: u32) -> State {
    // The higher the node, the lower its address.
    let addresses = (1..=4_u8)
        .map(|n| (n.into(), [10, 0, 0, 100 - n].into()))
        .collect();
    let incarnation = Incarnation {
        ring: 4,
        initiator: process(1),
        instance: 1,
    };
    let members = vec![process(1), process(2)];
    State::bootstrap(
        Bootstrap {
            incarnation,
            members,
            reserved: BTreeSet::new(),
            addresses,
        },
        nodes,
    )
}

#[test]
fn new_group_view_depends_on_the_ring_alone() {
    assert_eq!(
        new_group(0b111).view(),
        View {
            epoch: FIRST,
            members: 0b111,
            failed: 0,
            master: 1
        }
    );
}

#[test]
fn new_group_epoch_exceeds_every_earlier_one() {
    let nodes = u32::MAX;
    let mut state = new_group(nodes);
    // The largest change there is: all other nodes are lost and back.
    state.lost = nodes & !1;
    let epoch = state.enter_ring(8, nodes, 0).unwrap().epoch;
    assert_eq!(epoch, FIRST + 62);
    assert!(first_epoch(8) > epoch);
    assert_eq!(first_epoch(1 << 28), 0, "it wraps around");
}

#[test]
fn master_stays_then_highest_address_follows() {
    let mut state = new_group(0b0010);
    assert_eq!(state.master, 0b0010);
    assert_eq!(
        state.enter_ring(8, 0b1111, 0).unwrap().master,
        0b0010,
        "the master stays"
    );
    let view = state.enter_ring(8, 0b1101, 0).unwrap();
    assert_eq!(
        view,
        View {
            epoch: FIRST + 4,
            members: 0b1101,
            failed: 0b0010,
            master: 0b0001
        }
    );
    state.addresses.remove(&4);
    assert_eq!(
        state.enter_ring(8, 0b1100, 0).unwrap().master,
        0b0100,
        "a known address before an unknown one"
    );
}

#[test]
fn joining_node_is_master_only_without_others() {
    let mut state = new_group(0b1100);
    assert_eq!(state.master, 0b0100);
    assert_eq!(state.enter_ring(8, 0b1001, 0).unwrap().master, 0b1000);
}

#[test]
fn two_nodes_leaving_together_raise_epoch_by_two() {
    let mut state = new_group(0b111);
    let view = state.enter_ring(8, 0b100, 0).unwrap();
    assert_eq!(
        view,
        View {
            epoch: FIRST + 2,
            members: 0b100,
            failed: 0b011,
            master: 0b100
        }
    );
    assert_eq!(state.enter_ring(8, 0b100, 0), None);
}

#[test]
fn node_failed_and_back_in_one_ring_raises_epoch_by_two() {
    let mut state = new_group(0b111);
    state.lost = 0b001;
    let view = state.enter_ring(8, 0b111, 0).unwrap();
    assert_eq!(
        view,
        View {
            epoch: FIRST + 2,
            members: 0b111,
            failed: 0b001,
            master: 0b010
        }
    );
    assert_eq!(state.lost, 0);
}

#[test]
fn node_that_announced_leaving_has_not_failed() {
    let mut state = new_group(0b111);
    state.leaving = 0b010;
    assert_eq!(state.enter_ring(8, 0b100, 0).unwrap().failed, 0b001);
    assert_eq!(state.enter_ring(8, 0b110, 0).unwrap().failed, 0);
    assert_eq!(
        state.enter_ring(8, 0b100, 0).unwrap().failed,
        0b010,
        "an announcement counts once"
    );
}

#[test]
fn only_known_instance_with_this_state_is_admitted() {
    let mut state = new_group(0b111);
    let (incarnation, third) = (state.incarnation, process(3));
    assert!(!state.admit(third, 5, incarnation));
    state.joining.insert(third, 5);
    assert!(!state.admit(third, 6, incarnation));
    assert!(!state.admit(
        third,
        5,
        Incarnation {
            ring: 8,
            ..incarnation
        }
    ));
    assert!(state.admit(third, 5, incarnation));
    assert_eq!(state.members, [process(1), process(2), third]);
    assert_eq!(state.joining, BTreeMap::new());
}

#[test]
fn requests_are_answered_by_members_in_turn() {
    let mut state = new_group(0b111);
    let senders: Vec<_> = (0..3)
        .map(|attempt| state.transfer_sender(attempt))
        .collect();
    assert_eq!(
        senders,
        [Some(process(1)), Some(process(2)), Some(process(1))]
    );
    state.remove(&[process(1), process(2)]);
    assert_eq!(state.transfer_sender(0), None);
}

#[test]
fn joining_process_adds_only_unknown_addresses() {
    let mut state = new_group(0b111);
    let known = state.addresses.clone();
    let ip = [10, 9, 9, 9].into();
    let addresses = vec![(1, ip), (5, ip), (33, ip), (0, ip)];
    state.add_addresses(&JoinAnnounce {
        instance: 1,
        ring: 4,
        addresses,
    });
    state.set_address(33, ip);
    assert_eq!(state.addresses.len(), known.len() + 1);
    assert_eq!((state.addresses[&1], state.addresses[&5]), (known[&1], ip));
    state.set_address(1, ip);
    assert_eq!(state.addresses[&1], ip);
}
