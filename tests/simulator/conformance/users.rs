//! `uidgid` admits the same users in a real cluster and in a simulated one with `--allow-users`.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::command::{config, errors, printed, quorate, unprivileged};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Shell};

/// Ids that no user of this machine has.
const UIDGID: &str = "uidgid {\nuid: 4242\n}\nuidgid {\ngid: 4343\n}";

const NEEDS: &str = "cluster corosync-quorumtool corosync-cmapctl setpriv corosync/cmap.h";

/// The configuration of one node with these entries.
fn with_users(shell: &Shell) -> PathBuf {
    let file = config(shell, 1);
    let text = fs::read_to_string(&file).expect("text");
    fs::write(&file, format!("{text}{UIDGID}\n")).expect("it is ours");
    file
}

/// The real ids decide: the kernel reports them for a connection.
#[quorate_testkit::test(NEEDS)]
fn uidgid_admits_same_users() {
    let program = CProgram::new("users")
        .source("tests/simulator/conformance/users.c")
        .link("cmap")
        .build();
    let script = format!(
        "
        try={}
        $try 65534 65534 65534 65534 -
        $try 4242 4242 65534 65534 -
        $try 4343 4343 65534 65534 -
        $try 65534 65534 4343 4343 -
        $try 65534 65534 4242 4242 -
        $try 65534 65534 65534 65534 4343
        $try 65534 65534 0 0 -
        $try 65534 4242 65534 65534 -
        $try 4242 65534 65534 65534 -
        $try 65534 65534 65534 4343 -
        $try 65534 65534 4343 65534 -
        $try 0 65534 65534 65534 -
        corosync-cmapctl -s uidgid.uid.65534 u8 1
        $try 65534 65534 65534 65534 -
        corosync-cmapctl -s uidgid.uid.65534 u8 0
        $try 65534 65534 65534 65534 -
        corosync-cmapctl -s uidgid.gid.65534 u32 1
        $try 65534 65534 65534 65534 -
        corosync-cmapctl -d uidgid.config.uid.4242
        $try 4242 4242 65534 65534 -",
        program.display()
    );
    let cluster = Cluster::on_any_transport().section(UIDGID).start();
    let command = cluster
        .node(1)
        .command("sh")
        .with_args(["-c", &script])
        .output();
    let real = printed(&command.expect("it runs"));
    assert!(
        real.contains(": CS_OK\n") && real.contains(": CS_ERR_ACCESS\n"),
        "{real}"
    );
    let shell = Shell::new("users");
    let simulated = printed(&opened(&with_users(&shell), &script));
    assert_same("who is let in", &real, &simulated);
}

fn opened(config: &Path, script: &str) -> std::process::Output {
    let config = config.to_str().expect("text");
    quorate(&[
        "--quiet",
        "--allow-users",
        "--config",
        config,
        "--",
        "sh",
        "-c",
        script,
    ])
}

/// Other users can neither list nor read the files of a connection.
#[quorate_testkit::test(NEEDS)]
fn ipc_files_are_private() {
    let script = "
        umask 077
        home=$(dirname $QUORATE_RUN_DIR)
        let_in='setpriv --reuid 4242 --regid 65534 --clear-groups'
        other='setpriv --reuid 65534 --regid 4343 --clear-groups'
        $let_in stdbuf -oL corosync-quorumtool -m > $home/told &
        until grep -q Quorate $home/told; do sleep 0.02; done
        for file in $(find $home -name 'qb-*'); do
            stat -c '%a %u %g' $file
            $let_in cat $file > /dev/null && echo own
            $other cat $file 2>&1 | grep -q 'Permission denied' && echo denied
            $let_in mv $file $file.away 2>&1 | grep -q 'Permission denied' && echo stays
        done | sort | uniq -c | awk '{ $1 = $1 > 5; print }'
        for place in $home $QUORATE_RUN_DIR; do
            stat -c %a $place
            $other ls $place 2>&1 | grep -o 'Permission denied'
            $other touch $place/new 2>&1 | grep -o 'Permission denied'
        done
        kill $!";
    let shell = Shell::new("users");
    let text = printed(&opened(&with_users(&shell), script));
    let place = "711\nPermission denied\nPermission denied\n";
    let files = "1 600 4242 65534\n1 denied\n1 own\n1 stays\n";
    // The sticky bit marks the directory of a cluster.
    assert_eq!(text, format!("{files}1{place}{place}"));
}

/// Other users are refused by default, even if root runs the cluster; the option requires root.
#[quorate_testkit::test(NEEDS)]
fn other_users_are_refused_by_default() {
    let shell = Shell::new("users");
    let file = with_users(&shell);
    let config = file.to_str().expect("text");
    let script = "
        stat -c %a $QUORATE_RUN_DIR $(dirname $QUORATE_RUN_DIR) $QUORATE_RUN_DIR/cmap
        setpriv --reuid 4242 --regid 65534 --clear-groups corosync-quorumtool -s > /dev/null 2>&1
        echo $?";
    let text = printed(&quorate(&[
        "--quiet", "--config", config, "--", "sh", "-c", script,
    ]));
    let (modes, status) = text.rsplit_once("\n1\n").unwrap_or_default();
    assert!(
        modes.starts_with("700\n1700\n") && status.is_empty(),
        "{text}"
    );
    let refused = unprivileged(&["--allow-users", "--config", config, "--", "true"]);
    assert_eq!(refused.status.code(), Some(64));
    assert!(
        errors(&refused).contains("--allow-users: requires root"),
        "{}",
        errors(&refused)
    );
}
