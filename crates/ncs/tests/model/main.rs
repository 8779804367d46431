//! Runs libncssdk's state machine through every history up to a bound, and through random longer
//! ones.
//!
//! `corosync.rs` models the daemons, `program.rs` an application with one lock, and `world.rs` the
//! events of a history. `guarantees.rs` compares what the applications have observed with what has
//! happened to the cluster. With `QUORATE_NCS_MODEL=full` the bounds are larger; use `--release`
//! then.
//!
//! Any set of nodes can form a ring while the other nodes are frozen. A ring can break after each
//! step of its synchronization and after each message, and its last deliveries may reach only some
//! nodes. A history starts with programs on any set of nodes, which compete for one lock. An
//! *action* starts, kills or stops a program, hands the lock over, or reboots a node. With
//! `two_node` it can also fence a node, or stop or start Pacemaker (`pacemaker.rs`). With
//! *ghosts*, corosync can keep a dead process in the group, a history can begin with such processes,
//! and a new program can get the address of a dead one.
//!
//! | cluster | every history in `make check` | every history in `make check-ncs-model` |
//! |---|---|---|
//! | three nodes | 2 new rings; 1 ring and 1 action | 3 new rings; 2 rings and 1 action |
//! | three nodes, corosync before 3.1 | 1 ring and 1 action | 3 rings |
//! | two nodes: plain, with a device, with `two_node` | 3 rings | 4 rings; 2 rings and 1 action |
//! | three nodes, and two with a tie breaker, where corosync gives every ring quorum | 2 rings | 3 rings; 2 rings and 1 action |
//! | two nodes with ghosts, and two programs on each | 1 ring and 1 action | 3 actions; 1 ring and 2 actions |
//! | three nodes with ghosts | none | 3 actions; 1 ring and 1 action |
//!
//! That target also plays 350,000 random histories with up to 8 rings and 8 actions on two to five
//! nodes, 240,000 of them with ghosts.
//! The model leaves out the library's threads and connections, changes of votes or of the node
//! list, and rings that only some of their nodes install. Its quorum device always prefers the same
//! side.

mod corosync;
mod guarantees;
mod pacemaker;
mod program;
mod world;

use quorate_ncs::{Address, node_bit, process_number};
use quorate_random::Rng;
use stateright::{Checker, HasDiscoveries, Model, Property};

use corosync::Voting;
use guarantees::Guarantee;
use pacemaker::Pacemaker;
use program::Defect;
use world::{Action, Event, Setup, World};

const THREE_NODES: Setup = Setup {
    nodes: 3,
    programs_per_node: 1,
    voting: Voting::Majority,
    has_node_lists: true,
    defect: None,
    has_ghosts: false,
    rings: 2,
    actions: 0,
    only_starts: false,
};

const PAIR: Setup = Setup {
    nodes: 2,
    voting: Voting::TwoNode,
    ..THREE_NODES
};

impl Model for Setup {
    type State = World;
    type Action = Event;

    fn init_states(&self) -> Vec<World> {
        World::beginnings(*self)
    }

    fn actions(&self, world: &World, events: &mut Vec<Event>) {
        events.extend(world.possible_events().into_iter().flatten());
    }

    fn next_state(&self, world: &World, event: Event) -> Option<World> {
        let mut world = world.clone();
        world.apply(event);
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("eviction", |_, it: &World| it.keeps(Guarantee::Eviction)),
            Property::always("one holder", |_, it: &World| it.keeps(Guarantee::OneHolder)),
            Property::always("majority", |_, it: &World| it.keeps(Guarantee::Majority)),
            Property::always("callbacks", |_, it: &World| it.keeps(Guarantee::Callbacks)),
            Property::always("epoch", |_, it: &World| it.keeps(Guarantee::Epoch)),
            Property::always("progress", |_, it: &World| it.keeps(Guarantee::Progress)),
            Property::always("master", |_, it: &World| it.keeps(Guarantee::Master)),
            Property::always("one side", |_, it: &World| it.keeps(Guarantee::OneSide)),
        ]
    }
}

fn is_long() -> bool {
    std::env::var_os("QUORATE_NCS_MODEL").is_some_and(|value| value == "full")
}

/// Checks every history within each bound, which is a number of new rings and a number of actions.
fn check_all(setup: Setup, short: &[(u8, u8)], long: &[(u8, u8)]) {
    for &(rings, actions) in if is_long() { long } else { short } {
        let setup = Setup {
            rings,
            actions,
            ..setup
        };
        let checker = setup.checker().finish_when(HasDiscoveries::AnyFailures);
        let checker = checker.spawn_dfs().join();
        if let Some(path) = checker.discoveries().into_values().next() {
            let first = path.clone().into_states().swap_remove(0);
            panic!("{}", first.describe(&path.into_actions()));
        }
        println!("{} states of {setup:?}", checker.unique_state_count());
    }
}

#[test]
fn three_nodes_keep_guarantees_in_every_history() {
    check_all(THREE_NODES, &[(2, 0), (1, 1)], &[(3, 0), (2, 1)]);
}

#[test]
fn corosync_without_node_lists_keeps_guarantees_in_every_history() {
    let setup = Setup {
        has_node_lists: false,
        ..THREE_NODES
    };
    check_all(setup, &[(1, 1)], &[(3, 0)]);
}

#[test]
fn two_nodes_keep_guarantees_in_every_history() {
    for voting in [Voting::Majority, Voting::Device, Voting::TwoNode] {
        let setup = Setup {
            nodes: 2,
            voting,
            ..THREE_NODES
        };
        check_all(setup, &[(3, 0)], &[(4, 0), (2, 1)]);
    }
}

#[test]
fn quorum_for_every_ring_keeps_guarantees_in_every_history() {
    for (nodes, tie_breaker) in [(3, None), (2, Some(2))] {
        let setup = Setup {
            nodes,
            voting: Voting::Lax { tie_breaker },
            ..THREE_NODES
        };
        check_all(setup, &[(2, 0)], &[(3, 0), (2, 1)]);
    }
}

#[test]
fn ghosts_and_reused_process_ids_keep_guarantees_in_every_history() {
    let setup = Setup {
        nodes: 2,
        programs_per_node: 2,
        has_ghosts: true,
        ..THREE_NODES
    };
    check_all(setup, &[(1, 1)], &[(0, 3), (1, 2)]);
    let setup = Setup {
        has_ghosts: true,
        ..THREE_NODES
    };
    check_all(setup, &[], &[(0, 3), (1, 1)]);
}

/// Two holders need three starts, for which the short form cannot check every history.
#[test]
fn simultaneous_starts_beside_ghosts_keep_guarantees_in_random_histories() {
    let histories = if is_long() { 10_000 } else { 500 };
    for nodes in [2, 3] {
        let setup = Setup {
            nodes,
            programs_per_node: 2,
            has_ghosts: true,
            rings: 0,
            actions: 5,
            only_starts: true,
            ..THREE_NODES
        };
        check_random(setup, histories, &mut Rng::new(1));
    }
}

/// Plays random events until none is possible or a guarantee is broken. Returns the events and the
/// end.
fn random_history(beginning: &World, random: &mut Rng) -> (Vec<Event>, World) {
    // The weights of new rings, partial deliveries, actions and ordinary progress. Some histories
    // are hectic, some calm.
    let weights = [2, 1, 2, 4 << random.below(4)];
    let mut world = beginning.clone();
    let mut history = Vec::new();
    loop {
        let kinds = world.possible_events();
        let possible = kinds
            .iter()
            .zip(weights)
            .filter(|(kind, _)| !kind.is_empty());
        let lots: Vec<_> = possible
            .flat_map(|(kind, weight)| vec![kind; weight])
            .collect();
        if lots.is_empty() {
            return (history, world);
        }
        let kind = *pick(&lots, random);
        // Most sets of nodes have no quorum, and would soon leave no registration to examine.
        let candidates = [(); 3].map(|()| *pick(kind, random));
        let ring_size = |event: &Event| match event {
            Event::Ring(nodes) => nodes.count_ones(),
            _ => 0,
        };
        let event = candidates
            .into_iter()
            .max_by_key(ring_size)
            .expect("three candidates");
        history.push(event);
        world.apply(event);
    }
}

fn pick<'a, T>(all: &'a [T], random: &mut Rng) -> &'a T {
    &all[random.below(all.len() as u64) as usize]
}

#[test]
fn larger_clusters_keep_guarantees_in_random_histories() {
    let histories = if is_long() { 10_000 } else { 150 };
    let mut random = Rng::new(1);
    for (nodes, programs_per_node, voting, has_node_lists) in [
        (2, 2, Voting::Majority, true),
        (2, 2, Voting::Device, true),
        (2, 2, Voting::TwoNode, true),
        (3, 1, Voting::Majority, true),
        (3, 2, Voting::Majority, true),
        (3, 1, Voting::Majority, false),
        (4, 1, Voting::Majority, true),
        (4, 1, Voting::Device, true),
        (
            4,
            1,
            Voting::Lax {
                tie_breaker: Some(2),
            },
            true,
        ),
        (5, 1, Voting::Majority, true),
        (5, 1, Voting::Lax { tie_breaker: None }, true),
    ] {
        let setup = Setup {
            nodes,
            programs_per_node,
            voting,
            has_node_lists,
            rings: 8,
            actions: 8,
            ..THREE_NODES
        };
        check_random(setup, histories, &mut random);
        // In a few rings, the actions often meet the ghosts before the next ring removes them.
        for rings in [2, 8] {
            let setup = Setup {
                has_ghosts: true,
                rings,
                ..setup
            };
            check_random(setup, histories, &mut random);
        }
    }
}

fn check_random(setup: Setup, histories: u32, random: &mut Rng) {
    let beginnings = World::beginnings(setup);
    for _ in 0..histories {
        let beginning = pick(&beginnings, random);
        let (history, end) = random_history(beginning, random);
        assert!(
            end.violation().is_none(),
            "{}",
            beginning.describe(&history)
        );
    }
}

#[test]
fn planted_defects_break_guarantees() {
    let lax = Setup {
        voting: Voting::Lax { tie_breaker: None },
        ..THREE_NODES
    };
    for (setup, defect, guarantee) in [
        (THREE_NODES, Defect::ClaimsAllVotes, Guarantee::Eviction),
        (THREE_NODES, Defect::HidesVotes, Guarantee::Majority),
        (THREE_NODES, Defect::HidesJoins, Guarantee::Callbacks),
        (THREE_NODES, Defect::TakesNoSurvey, Guarantee::Progress),
        (PAIR, Defect::TrustsTwoNode, Guarantee::Eviction),
        (lax, Defect::TrustsQuorum, Guarantee::Eviction),
    ] {
        let beginnings = World::beginnings(Setup {
            defect: Some(defect),
            rings: 4,
            actions: 3,
            ..setup
        });
        let mut random = Rng::new(1);
        let is_broken = (0..10_000).any(|_| {
            let (_, end) = random_history(pick(&beginnings, &mut random), &mut random);
            !end.keeps(guarantee)
        });
        assert!(is_broken, "no history with {defect:?} breaks {guarantee:?}");
    }
}

/// Node 2 goes on because the Pacemaker of node 1 has stopped, whose holder sleeps until it runs again.
#[test]
fn holder_that_has_missed_a_restart_of_pacemaker_is_evicted() {
    for defect in [None, Some(Defect::IgnoresGap), Some(Defect::TrustsRecord)] {
        let setup = Setup {
            defect,
            actions: 2,
            ..PAIR
        };
        let mut world = World::beginnings(setup)
            .pop()
            .expect("the last has a stopped Pacemaker");
        let program = Address {
            node: 1,
            pid: process_number(1),
        };
        for event in [
            Event::Action(Action::Stop(program)),
            Event::Ring(0b01),
            Event::Ring(0b10),
            Event::Action(Action::Pacemaker(Pacemaker::Restarted(1))),
            Event::Continue {
                program,
                cpg_first: false,
            },
        ] {
            world.apply(event);
            world.settle();
        }
        assert_eq!(world.violation().is_none(), defect.is_none(), "{defect:?}");
    }
}

/// Node 1 releases the lock and takes it again. Node 2 receives only the release, and then its own request.
#[test]
fn free_lock_in_the_last_messages_has_one_holder() {
    for defect in [None, Some(Defect::HidesBrokenRing)] {
        let setup = Setup {
            defect,
            actions: 2,
            ..PAIR
        };
        let mut world = World::beginnings(setup).swap_remove(0b01);
        let [first, second] = [1, 2].map(|node| Address {
            node,
            pid: process_number(1),
        });
        let mut event = Event::Action(Action::Start(second));
        // The first callback comes with the registration, and the request follows it.
        while world.apply(event).is_empty() {
            let [.., progress] = world.possible_events();
            event = progress[0];
        }
        world.apply(Event::Action(Action::HandOver(first)));
        for audience in [0b11, 0b01] {
            world.apply(Event::Step { node: 1, audience });
        }
        world.apply(Event::RingAfterGap(2));
        world.apply(Event::Ring(0b01));
        world.settle();
        assert_eq!(world.keeps(Guarantee::OneHolder), defect.is_none());
    }
}

/// Neither node has a majority, so each needs the word of the other node's program.
#[test]
fn short_partition_with_device_evicts_only_the_side_without_the_lock() {
    let setup = Setup {
        nodes: 2,
        voting: Voting::Device,
        rings: 3,
        ..THREE_NODES
    };
    let mut world = World::beginnings(setup)
        .pop()
        .expect("a world with all programs");
    for node in [1, 2] {
        let audience = node_bit(node);
        world.apply(Event::Ring(audience));
        // CPG and the quorum service report the ring. Then votequorum waits for the device.
        world.apply(Event::Step { node, audience });
        world.apply(Event::Step { node, audience });
    }
    world.apply(Event::Ring(0b11));
    world.settle();
    assert_eq!(world.violation(), None);
    assert_eq!(world.nodes_with_program(), [1]);
}
