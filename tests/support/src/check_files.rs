//! corosync.conf files for the tests of `quorate check`, made of keys.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;

use crate::command::{errors, quorate_command};
use crate::{Random, Scratch};

/// A quorum device with the algorithm ffsplit, for [`File::with`].
pub const DEVICE: &str = "quorum.device.model=net quorum.device.votes=1 \
    quorum.device.net.host=10.0.0.100 quorum.device.net.tls=off";
/// Turns it into one with lms.
pub const LMS: &str = "quorum.device.net.algorithm=lms quorum.device.votes=";
/// Adds heuristics to it.
pub const HEURISTICS: &str =
    "quorum.device.heuristics.mode=on quorum.device.heuristics.exec_ok=/bin/true";

/// The keys of a file, by their names in cmap.
#[derive(Clone, Debug)]
pub struct File(BTreeMap<String, String>);

impl File {
    /// Nodes `n1`, `n2`, … with two links and a token timeout of 1000 ms.
    pub fn of(nodes: usize) -> Self {
        let totem =
            "totem.version=2 totem.cluster_name=test totem.token=1000 totem.token_coefficient=0";
        let file = File(BTreeMap::new())
            .with(totem)
            .with("quorum.provider=corosync_votequorum");
        (1..=nodes).fold(file, |file, id| {
            let node = format!("nodelist.node.{}", id - 1);
            file.with(&format!(
                "{node}.nodeid={id} {node}.name=n{id} {node}.ring0_addr=10.0.0.{id} {node}.ring1_addr=10.0.1.{id}"
            ))
        })
    }

    /// Nodes with these votes.
    pub fn with_votes(votes: &[u32]) -> Self {
        votes
            .iter()
            .enumerate()
            .fold(File::of(votes.len()), |file, (position, votes)| {
                file.with(&format!("nodelist.node.{position}.quorum_votes={votes}"))
            })
    }

    /// Applies words `KEY=VALUE`; without a value, the key or section is removed. A key of `nodelist.node` without a
    /// position is removed from every node. A `+` in a value stands for a blank.
    pub fn with(mut self, changes: &str) -> Self {
        for change in changes.split_whitespace() {
            let (key, value) = change.split_once('=').expect("KEY=VALUE");
            let of_all = key
                .strip_prefix("nodelist.node.")
                .filter(|name| !name.contains('.'));
            self.0.retain(|other, _| {
                let is_of_node = of_all
                    .is_some_and(|name| other.starts_with("nodelist.") && other.ends_with(name));
                other != key && !other.starts_with(&format!("{key}.")) && !is_of_node
            });
            self.0
                .extend((!value.is_empty()).then(|| (key.to_owned(), value.replace('+', " "))));
        }
        self
    }

    /// A random file of at most five nodes, which corosync may refuse.
    pub fn random(random: &mut Random) -> Self {
        let (nodes, is_uneven) = (2 + random.below(4_usize), random.one_in(3));
        let votes = (0..nodes).map(|_| {
            if is_uneven {
                1 + random.below(3_u32)
            } else {
                1
            }
        });
        let mut file = File::with_votes(&Vec::from_iter(votes));
        let lms = format!("{DEVICE} {LMS}");
        let heuristics = format!("{DEVICE} {HEURISTICS}");
        for changes in [
            "nodelist.node.ring1_addr=",
            "quorum.two_node=1",
            "quorum.auto_tie_breaker=1",
            "quorum.wait_for_all=1",
            "quorum.last_man_standing=1 quorum.last_man_standing_window=1000",
            DEVICE,
            &lms,
            &heuristics,
        ] {
            if random.one_in(5) {
                file = file.with(changes);
            }
        }
        file
    }

    /// A file of at most six nodes with any options of the section `quorum`, which corosync may refuse.
    pub fn with_random_quorum(random: &mut Random) -> Self {
        let nodes = 2 + random.below(5_u32);
        let choices: &[u32] = random.pick(&[&[1][..], &[1], &[1], &[1, 1, 2, 3], &[0, 1, 1, 1]]);
        let votes = Vec::from_iter((0..nodes).map(|_| random.pick(choices)));
        let expected = 1 + random.below(votes.iter().sum::<u32>() + 1);
        let [one, other] = [(); 2].map(|()| 1 + random.below(nodes));
        let deciding = [
            "highest",
            "none",
            &format!("{one}"),
            &format!("{one}+{other}"),
        ]
        .map(str::to_owned);
        let mut options = vec![
            format!("quorum.expected_votes={expected}"),
            format!("quorum.wait_for_all={}", random.below(2_u32)),
            "quorum.wait_for_all=1".to_owned(),
            "quorum.expected_votes_tracking=1".to_owned(),
        ];
        let mut file = File::with_votes(&votes);
        if random.one_in(3) {
            file = file.with(DEVICE);
            options.extend([
                LMS.to_owned(),
                LMS.to_owned(),
                format!("quorum.device.net.algorithm=lms quorum.device.votes={one}"),
                format!(
                    "quorum.device.net.tie_breaker={}",
                    deciding[random.pick(&[0, 2])]
                ),
            ]);
        } else {
            options.extend([
                "quorum.two_node=1".to_owned(),
                "quorum.allow_downscale=1".to_owned(),
                "quorum.last_man_standing=1 quorum.last_man_standing_window=1000".to_owned(),
                "quorum.auto_tie_breaker=1".to_owned(),
                format!(
                    "quorum.auto_tie_breaker=1 quorum.auto_tie_breaker_node={}",
                    deciding[random.below(4_usize)]
                ),
            ]);
        }
        options.retain(|_| random.one_in(5));
        file.with(&options.join(" "))
    }

    /// Counts the nodes that have an id.
    pub fn nodes(&self) -> usize {
        self.0.keys().filter(|key| key.ends_with(".nodeid")).count()
    }

    /// Writes the keys in the syntax of corosync.conf.
    pub fn text(&self) -> String {
        let (mut text, mut open) = (String::new(), Vec::new());
        for (key, value) in &self.0 {
            let mut sections = Vec::from_iter(key.split('.'));
            let name = sections.pop().expect("a key has a name");
            let is_interface =
                matches!(sections[..], ["totem", "interface", link] if link != "member");
            if sections.first() == Some(&"nodelist") || is_interface {
                sections.remove(1);
            }
            let common = open
                .iter()
                .zip(&sections)
                .take_while(|(a, b)| a == b)
                .count();
            text += &"}\n".repeat(open.len() - common);
            for section in &sections[common..] {
                text += &match section.parse::<u32>() {
                    Ok(link) if is_interface => format!("interface {{\nlinknumber: {link}\n"),
                    Ok(_) => "node {\n".to_owned(),
                    Err(_) => format!("{section} {{\n"),
                };
            }
            text += &format!("{name}: {value}\n");
            open = sections;
        }
        text + &"}\n".repeat(open.len())
    }

    /// Runs `quorate check --json` on the file.
    pub fn json(&self) -> Value {
        json(&self.text(), &[])
    }

    /// Writes the scenarios of its rows; none if corosync refuses it.
    pub fn scenarios(&self, parent: &impl AsRef<Path>) -> Vec<PathBuf> {
        let directory = parent.as_ref().join("rows");
        let verdict = json(
            &self.text(),
            &["--scenarios", directory.to_str().expect("UTF-8")],
        );
        let entries = fs::read_dir(&directory).into_iter().flatten();
        let mut files =
            Vec::from_iter(entries.map(|entry| entry.expect("it can be listed").path()));
        files.retain(|file| {
            file.extension()
                .is_some_and(|extension| extension == "toml")
        });
        files.sort();
        let advice = list(&verdict["advice"]).iter();
        let histories = advice.filter(|advice| advice["history"].is_object());
        assert_eq!(
            files.len(),
            list(&verdict["rows"]).len() + histories.count()
        );
        files
    }
}

/// A file of each kind that an administrator was once told something wrong about.
pub fn incidents() -> Vec<File> {
    vec![
        File::of(5).with("quorum.two_node=1"),
        File::of(2)
            .with(DEVICE)
            .with("quorum.device.net.tls=enabled"),
        File::of(2)
            .with(DEVICE)
            .with("quorum.device.net.host=10.0.0.1"),
        File::of(5).with("nodelist.node.4.ring0_addr=10.0.0.4"),
        File::of(2).with("quorum.two_nodes=1"),
        File::of(5).with(DEVICE).with(LMS),
        File::with_votes(&[2, 1, 1, 1, 1]),
        File::of(4).with(DEVICE).with(HEURISTICS),
    ]
}

/// Runs `quorate check --other-machine` on this text.
pub fn check(text: &str, options: &[&str]) -> Output {
    let scratch = Scratch::new("check");
    let file = scratch.path().join("corosync.conf");
    fs::write(&file, text).expect("it can be written");
    let file = file.to_str().expect("a scratch directory is UTF-8");
    quorate_command("check", &[options, &["--other-machine", file]].concat())
}

/// Runs [`check`] with `--json`, and parses the output.
pub fn json(text: &str, options: &[&str]) -> Value {
    let output = check(text, &[options, &["--json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{text}{}", errors(&output)))
}

/// Returns the items of a JSON array.
pub fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// This field of each item.
pub fn texts<'a>(items: &'a Value, field: &str) -> Vec<&'a str> {
    list(items)
        .iter()
        .map(|item| item[field].as_str().expect("a string"))
        .collect()
}
