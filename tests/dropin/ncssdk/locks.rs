//! Contention for locks while a process or node fails: never two holders, and no lock is left behind.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_testkit::{Cluster, Node, Process, Signal, monotonic_nanoseconds, wait_until};

use super::member::{Callbacks, Member};
use super::program;

const KEYS: u32 = 8;

/// The time for which a program held a lock, in nanoseconds of the machine's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Held {
    node: u32,
    key: u32,
    from: u64,
    /// `None`: the program ended while it held the lock.
    to: Option<u64>,
}

/// A log record of `ncs_lockers`.
struct Record {
    nanoseconds: u64,
    key: u32,
    held: u32,
}

fn records(path: &Path) -> Vec<Record> {
    let bytes = fs::read(path).unwrap_or_default();
    let word = |bytes: &[u8]| u32::from_ne_bytes(bytes.try_into().expect("four bytes"));
    let record = |bytes: &[u8; 16]| Record {
        nanoseconds: u64::from(word(&bytes[..4])) | u64::from(word(&bytes[4..8])) << 32,
        key: word(&bytes[8..12]),
        held: word(&bytes[12..]),
    };
    bytes.as_chunks().0.iter().map(record).collect()
}

/// Parses the programs' logs.
fn holders(node: u32, directory: &Path) -> Vec<Held> {
    let mut all = Vec::new();
    for thread in 0..4 {
        let mut open: Option<Held> = None;
        for record in records(&directory.join(format!("thread{thread}"))) {
            open = match (open, record.held) {
                (None, 1) => Some(Held {
                    node,
                    key: record.key,
                    from: record.nanoseconds,
                    to: None,
                }),
                (Some(held), 0) if held.key == record.key => {
                    all.push(Held {
                        to: Some(record.nanoseconds),
                        ..held
                    });
                    None
                }
                (open, _) => panic!("a thread of node {node} took two locks at once: {open:?}"),
            };
        }
        all.extend(open);
    }
    all
}

/// The locks of the programs on nodes 1 to 3.
fn all_holders(lockers: &[Lockers]) -> Vec<Held> {
    let nodes = (1..).zip(lockers);
    nodes
        .flat_map(|(node, lockers)| holders(node, &lockers.directory))
        .collect()
}

/// The first two that held the same lock at the same time.
fn two_holders(mut all: Vec<Held>, death: u64) -> Option<(Held, Held)> {
    all.sort_by_key(|held| (held.key, held.from));
    let overlap = all.windows(2).find(|pair| {
        let end = pair[0].to.unwrap_or(death);
        pair[0].key == pair[1].key && pair[1].from < end
    });
    overlap.map(|pair| (pair[0], pair[1]))
}

#[quorate_testkit::test]
fn checker_detects_two_holders() {
    let held = |node, key, from, to| Held {
        node,
        key,
        from,
        to,
    };
    let one = held(1, 5, 100, Some(200));
    for (other, noticed) in [
        (held(2, 5, 200, Some(300)), false),
        (held(2, 6, 150, Some(160)), false),
        (held(2, 5, 199, Some(300)), true),
        (held(2, 5, 50, Some(101)), true),
        (held(2, 5, 120, Some(130)), true),
        (held(2, 5, 40, None), true),
    ] {
        let found = two_holders(vec![one, other], 150);
        assert_eq!(found.is_some(), noticed, "{other:?}");
    }
}

#[quorate_testkit::test("cluster dropin")]
fn lock_is_released_when_holder_is_killed() {
    let cluster = Cluster::on_any_transport().nodes(2).start();
    let mut members = Member::on_all(&cluster, Callbacks::Thread);
    assert!(members[0].try_lock().starts_with("NCS_SUCCESS"));
    assert!(members[1].try_lock().starts_with("NCS_TRYLOCK_HELD"));
    members[0].process.signal(Signal::SIGKILL);
    wait_until("the lock to be free", || {
        let result = members[1].try_lock();
        result
            .starts_with("NCS_SUCCESS")
            .then_some(())
            .ok_or(result)
    });
}

struct Lockers {
    process: Process,
    directory: PathBuf,
    printed: PathBuf,
}

impl Lockers {
    fn start(node: &Node) -> Self {
        let directory = node.directory().join("locks");
        fs::create_dir(&directory).expect("a directory can be made");
        let printed = directory.join("printed");
        let mut command = node
            .command(program("ncs_lockers"))
            .with_args([directory.to_str().expect("text")]);
        command
            .stdin(Stdio::piped())
            .stdout(File::create(&printed).expect("a file can be made"));
        Self {
            process: command.spawn().expect("the program starts"),
            directory,
            printed,
        }
    }

    fn write_line(&mut self) {
        let stdin = self.process.stdin.as_mut().expect("stdin is piped");
        writeln!(stdin).expect("the program listens");
    }

    fn wait_printed(&self, line: &str) {
        wait_until(line, || {
            let text = fs::read_to_string(&self.printed).expect("text");
            if text.ends_with(&format!("{line}\n")) {
                Ok(())
            } else {
                Err(text)
            }
        });
    }
}

#[quorate_testkit::test("cluster dropin")]
fn no_two_holders_while_nodes_fail() {
    let cluster = Cluster::on_any_transport().nodes(3).token(5000).start();
    let mut lockers: Vec<_> = cluster.nodes().iter().map(Lockers::start).collect();
    wait_until("every node to have had every lock", || {
        for (lockers, node) in lockers.iter().zip(cluster.nodes()) {
            let failure = fs::read_to_string(&lockers.printed).expect("text");
            assert!(failure.is_empty(), "{failure}{}", node.log());
        }
        let mut nodes_of_key: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
        for held in all_holders(&lockers) {
            nodes_of_key.entry(held.key).or_default().insert(held.node);
        }
        match nodes_of_key
            .values()
            .filter(|nodes| nodes.len() == 3)
            .count()
        {
            all if all == KEYS as usize => Ok(()),
            _ => Err(format!("{nodes_of_key:?}")),
        }
    });
    // Kills the program before its daemon, since without a daemon it would believe to hold its locks.
    let death = monotonic_nanoseconds();
    lockers[2].process.signal(Signal::SIGKILL);
    lockers[2]
        .process
        .wait()
        .expect("a child can be waited for");
    cluster.node(3).kill();

    wait_until("the others to go on", || {
        let next = |held: &Held| held.node != 3 && held.from > death + 2_000_000_000;
        match all_holders(&lockers)
            .iter()
            .filter(|held| next(held))
            .count()
        {
            0 => Err("no lock was taken for two seconds".into()),
            _ => Ok(()),
        }
    });
    for lockers in &mut lockers[..2] {
        lockers.write_line();
    }
    for lockers in &lockers[..2] {
        lockers.wait_printed("done");
    }
    for lockers in &mut lockers[..2] {
        lockers.write_line();
        let printed = "nothing is locked";
        wait_until(printed, || {
            let text = fs::read_to_string(&lockers.printed).expect("text");
            if text == format!("done\n{printed}\n") {
                Ok(())
            } else {
                Err(text)
            }
        });
    }

    let all = all_holders(&lockers);
    println!("    {} times a lock was held", all.len());
    assert_eq!(two_holders(all, death), None);
}
