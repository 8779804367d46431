//! The keys in cmap after a start are those of a real node, for random valid corosync.conf files.

#[allow(dead_code, reason = "only valid files are made here")]
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::sync::Arc;

use quorate_testkit::command::{executable, finish, printed, spawn};
use quorate_testkit::conf_files::{ADDRESSES, HOSTS, valid, write_files};
use quorate_testkit::{NodeSpace, Random, Shell};

/// Starts corosync, prints its keys, and ends it.
const START: &str = "mkdir -p /run/corosync; hostname $2
    corosync -f -c $1/corosync.conf >$1/log 2>&1 & daemon=$!
    until corosync-cmapctl 2>/dev/null; do
        kill -0 $daemon || { cat $1/log; exit 1; }
        sleep 0.1
    done
    kill $daemon; wait";

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn valid_files_set_the_same() {
    let number = |name: &str| std::env::var(name).map(|text| text.parse().expect("a number"));
    let mut random = Random::new(number("QUORATE_SIMULATION_SEED").unwrap_or(1));
    let space = Arc::new(NodeSpace::new().expect("root may have namespaces"));
    space.configure_network(ADDRESSES);
    let shell = Shell::new("keys");
    write_files(shell.directory());
    let directory = shell.directory().to_str().expect("text");
    let config = &*format!("{directory}/corosync.conf");
    let hosts = &*format!("{directory}/hosts");
    fs::write(hosts, HOSTS).expect("a file can be written");
    let shell = |script: &str, hostname: &str| {
        let mut command = space.command("sh").with_args(["-c", script, "sh"]);
        finish(spawn(command.args([directory, hostname])))
    };
    printed(&shell("mount --bind $1/hosts /etc/hosts", ""));
    for _ in 0..3 * number("QUORATE_CONFIGURATIONS").unwrap_or(1) {
        let file = valid(&mut random);
        let text = file.text().replace("@DIR@", directory);
        fs::write(config, &text).expect("a file can be written");
        let real = configured(&printed(&shell(START, &file.hostname())));
        let mut command = Command::new(executable());
        command.args(["run", "--quiet", "--hosts", hosts, "--config", config]);
        let simulated = finish(spawn(command.args(["--", "corosync-cmapctl"])));
        let simulated = configured(&printed(&simulated));
        let missing: Vec<_> = real.difference(&simulated).collect();
        let extra: Vec<_> = simulated.difference(&real).collect();
        assert!(
            missing.is_empty() && extra.is_empty(),
            "missing: {missing:#?}\nextra: {extra:#?}\n{text}"
        );
    }
}

/// Without the keys that depend on the time and on other nodes.
fn configured(text: &str) -> BTreeSet<String> {
    let changing = [
        "runtime.members.",
        "runtime.votequorum.",
        "runtime.services.",
        ".last_updated ",
    ];
    let lines = text.lines();
    lines
        .filter(|line| !changing.iter().any(|part| line.contains(part)))
        .map(str::to_owned)
        .collect()
}
