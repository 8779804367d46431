//! Members, failed nodes and the master.

use quorate_ncs::{Code, Config, Input, Machine, Reason, node_bit};

use super::group::{Group, Kind};
use super::{Alone, FIRST, ME, OTHER, callback, quorate_ring, registered, survey};

#[test]
fn node_that_announced_leaving_has_not_failed() {
    let mut alone = Alone::in_ring(&[1, 2, 3]);
    alone.feed(Input::Register { handle: 7 });
    alone.feed(Input::Leaving { node: 9 });
    alone.feed(Input::Leaving { node: 2 });
    alone.done();
    alone.ring(8, &[1, 3]);
    assert!(
        alone
            .done()
            .contains(&callback(7, FIRST + 1, 0b101, 0, 0b100))
    );
    alone.feed(Input::Leaving { node: 2 });
    alone.ring(12, &[1, 2, 3]);
    alone.done();
    alone.ring(16, &[1, 3]);
    assert!(
        alone
            .done()
            .contains(&callback(7, FIRST + 3, 0b101, 0b010, 0b100)),
        "an announcement counts once"
    );
}

#[test]
fn each_leave_is_announced_once() {
    let mut group = Group::new(&[1, 2, 3], [ME]);
    for (leaves, ring) in [(1, 8), (2, 16)] {
        group.feed(ME, Input::Leaving { node: 2 });
        group.lock(ME, ring);
        assert_eq!(group.sent(ME, Kind::Leaving), leaves);
        group.ring(ring, &[1, 3]);
        group.ring(ring + 4, &[1, 2, 3]);
        group.deliver_all();
    }
}

#[test]
fn report_that_precedes_an_earlier_ring_is_kept() {
    let mut alone = Alone::in_ring(&[1, 2, 3]);
    alone.feed(Input::Register { handle: 7 });
    alone.feed(Input::NodeList {
        ring: 13,
        left: &[2],
    });
    alone.ring(8, &[1, 2, 3]);
    alone.done();
    alone.ring(13, &[1, 2, 3]);
    assert_eq!(alone.done(), [callback(7, FIRST + 2, 0b111, 0b010, 0b100)]);
}

fn address(node: u32, last_byte: u8) -> Input<'static> {
    let ip = [10, 0, 0, last_byte].into();
    Input::NodeAddress { node, ip }
}

#[test]
fn announcement_of_newcomer_brings_its_addresses() {
    let mut group = Group::new(&[1, 2, 3], [ME]);
    group.start(OTHER);
    group.feed(OTHER, address(1, 9));
    group.change(&[], &[(OTHER, Reason::Join)]);
    group.report_ring(OTHER);
    group.deliver_all();
    assert_eq!(group.sent(OTHER, Kind::NodeAddress), 0);
    group.ring(8, &[1, 2]);
    group.deliver_all();
    assert!(group.has_done(ME, callback(7, FIRST + 1, 0b011, 0b100, node_bit(1))));
}

/// The master, node 3, fails before the ring that has added node 4 is applied.
#[test]
fn election_knows_address_of_new_node_but_no_later_change() {
    let mut alone = Alone::in_ring(&[1, 2, 3]);
    alone.feed(Input::Register { handle: 7 });
    alone.feed(address(2, 2));
    alone.feed(Input::Ring {
        ring: 8,
        nodes: &[1, 2, 3, 4],
    });
    let (ring, nodes) = (12, &[1, 2, 4]);
    alone.feed(Input::Ring { ring, nodes });
    alone.feed(address(4, 4));
    alone.feed(address(1, 9));
    alone.feed(quorate_ring(ring, nodes));
    alone.feed(Input::Survey(&survey(ring, &[1, 2, 3])));
    assert_eq!(alone.machine.view(7).unwrap().master, node_bit(4));
}

#[test]
fn node_with_highest_address_is_next_master() {
    let mut alone = Alone::in_ring(&[1, 2, 3, 4]);
    alone.feed(Input::Register { handle: 7 });
    for (node, last) in [(1, 3), (2, 9), (3, 5), (4, 1)] {
        alone.feed(address(node, last));
    }
    alone.done();
    alone.ring(8, &[1, 2, 3]);
    assert!(
        alone
            .done()
            .contains(&callback(7, FIRST + 1, 0b0111, 0b1000, node_bit(2)))
    );
}

#[test]
fn node_id_above_32_is_not_supported() {
    let mut alone = Alone::in_ring(&[1, 2, 33]);
    alone.feed(Input::Register { handle: 7 });
    assert_eq!(alone.done(), [registered(7, Code::NotSupported)]);
    alone.ring(8, &[1, 2]);
    alone.feed(Input::Register { handle: 7 });
    assert!(
        alone.done().contains(&registered(7, Code::Success)),
        "after it has left"
    );
    alone.ring(12, &[1, 2, 33]);
    assert_eq!(
        alone.done(),
        [],
        "registered handles stay, and the node is not shown"
    );
}

#[test]
fn pending_registration_is_refused_when_node_id_above_32_joins() {
    let config = Config {
        process: ME,
        instance: 1,
    };
    let mut machine = Machine::new(config);
    assert_eq!(machine.handle(Input::Register { handle: 7 }), []);
    let refused = [registered(7, Code::NotSupported)];
    assert_eq!(
        machine.handle(Input::Ring {
            ring: 4,
            nodes: &[1, 0]
        }),
        refused
    );
}
