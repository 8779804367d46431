//! Parses callbacks and checks that members agree.

use std::collections::BTreeMap;

use quorate_testkit::compare::fails;

/// One epoch callback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Callback {
    pub(crate) epoch: u32,
    pub(crate) members: u32,
    pub(crate) failed: u32,
    pub(crate) master: u32,
}

/// Parses a line of `ncs_member`.
pub(crate) fn parse(line: &str) -> Callback {
    let field = |name: &str| {
        let word = line
            .split(' ')
            .find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
            .unwrap_or_else(|| panic!("no {name} in {line:?}"));
        let number = match word.strip_prefix("0x") {
            Some(hex) => u32::from_str_radix(hex, 16),
            None => word.parse(),
        };
        number.unwrap_or_else(|why| panic!("{line:?}: {why}"))
    };
    Callback {
        epoch: field("epoch"),
        members: field("members"),
        failed: field("failed"),
        master: field("master"),
    }
}

/// Whether the epoch continues at the number of a new ring, as it does after a ring that the group missed:
/// the nodes of a busy machine sometimes need a second attempt to form one.
fn missed_ring(before: u32, now: u32) -> bool {
    now >= before + 16
}

/// Counts epochs from 0, by one for each node that joined or left, whatever rings were missed.
pub(crate) fn count_epochs(logs: &mut [Vec<Callback>]) {
    let views = logs.iter().flatten().filter(|view| view.members != 0);
    let views: BTreeMap<u32, u32> = views.map(|view| (view.epoch, view.members)).collect();
    let mut counted = BTreeMap::new();
    let mut last: Option<(u32, u32, u32)> = None;
    for (epoch, members) in views {
        let count = match last {
            None => 0,
            Some((before, nodes, count)) if missed_ring(before, epoch) => {
                count + (nodes ^ members).count_ones()
            }
            Some((before, _, count)) => count + epoch - before,
        };
        counted.insert(epoch, count);
        last = Some((epoch, members, count));
    }
    for callback in logs.iter_mut().flatten() {
        callback.epoch = counted.get(&callback.epoch).copied().unwrap_or(0);
    }
}

/// Checks that members agree on each epoch, and that each log is consistent.
///
/// # Panics
///
/// If not.
pub(crate) fn assert_agreement(logs: &[Vec<Callback>]) {
    let mut epochs: BTreeMap<u32, (u32, u32)> = BTreeMap::new();
    for log in logs {
        let mut before: Option<Callback> = None;
        for now in log {
            if now.members == 0 {
                before = None;
                continue;
            }
            let view = (now.members, now.master);
            let known = *epochs.entry(now.epoch).or_insert(view);
            assert_eq!(known, view, "epoch {}: {logs:#x?}", now.epoch);
            assert_eq!(now.master.count_ones(), 1, "{logs:#x?}");
            assert_eq!(now.master & !now.members, 0, "{logs:#x?}");
            match before {
                // The first callback reports no failure.
                None => assert_eq!(now.failed, 0, "{logs:#x?}"),
                Some(before) => assert_follows(before, *now, logs),
            }
            before = Some(*now);
        }
    }
}

fn assert_follows(before: Callback, now: Callback, logs: &[Vec<Callback>]) {
    let changed = (before.members ^ now.members).count_ones();
    let came_back = (now.failed & now.members).count_ones();
    assert!(
        now.epoch == before.epoch + changed + 2 * came_back || missed_ring(before.epoch, now.epoch),
        "{logs:#x?}"
    );
    assert_eq!(now.failed & !before.members, 0, "{logs:#x?}");
    if before.master & now.members & !now.failed != 0 {
        assert_eq!(now.master, before.master, "the master stays: {logs:#x?}");
    }
}

/// The checker must detect each kind of disagreement.
#[quorate_testkit::test]
fn checker_detects_disagreement() {
    let good = [
        "epoch=3 members=0x7 failed=0 master=0x4",
        "epoch=4 members=0x3 failed=0x4 master=0x2",
    ]
    .map(parse);
    assert_agreement(&[good.to_vec(), good.to_vec()]);
    for bad in [
        "epoch=4 members=0x5 failed=0x2 master=0x4",
        "epoch=4 members=0x3 failed=0x4 master=0x1",
        "epoch=5 members=0x3 failed=0x4 master=0x2",
        "epoch=4 members=0x3 failed=0x8 master=0x2",
        "epoch=4 members=0x3 failed=0x4 master=0x4",
    ] {
        let other = vec![good[0], parse(bad)];
        let noticed = fails(|| assert_agreement(&[good.to_vec(), other]));
        assert!(noticed, "{bad} should have been noticed");
    }
}
