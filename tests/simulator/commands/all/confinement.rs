//! No program of a simulated cluster reaches the corosync of its machine, or another simulated cluster.
//!
//! The machine is a private node. Its cluster has one vote, the simulated one has three.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use indoc::indoc;
use quorate_testkit::command::{errors, executable, printed, quorate};
use quorate_testkit::{CProgram, Cluster, source_root};

const SIMULATED: &str = "Total votes:      3";

/// Sets the variables of the scripts, and hides the caches of the preload library that other tests use.
/// The sources stay in view, because they may be below /var/tmp too.
const PRELUDE: &str = r#"
cd "$1"
mount -t tmpfs -o mode=1777 tmpfs /var/tmp
mount --mkdir --no-canonicalize --rbind . "$1"
cd "$2"; quorate=$3; shift 3
status='/usr/sbin/corosync-quorumtool -s'
nobody='setpriv --reuid 65534 --regid 65534 --clear-groups'
"#;

struct Machine(Cluster);

impl Machine {
    fn new() -> Self {
        Self(Cluster::on_any_transport().nodes(1).start())
    }

    /// Runs a script with `sh -e`, and with these files as `$1` and so on.
    fn script(&self, script: &str, files: &[&Path]) -> Output {
        let mut command = self.0.node(1).command("sh");
        command.args(["-ec", &format!("{PRELUDE}{script}"), "sh"]);
        command.arg(source_root()).arg(self.0.scratch().path());
        command.arg(executable());
        command.args(files).env("LC_ALL", "C");
        command.output().expect("it runs")
    }

    /// The number of connections that corosync has had, that of this question included.
    fn connections(&self) -> u64 {
        let script =
            "corosync-cmapctl -m stats -g stats.ipcs.global.active stats.ipcs.global.closed";
        let text = printed(&self.script(script, &[]));
        let number = |line: &str| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
        text.lines().map(number).sum()
    }

    /// Like `script`; corosync must not get a connection.
    #[track_caller]
    fn untouched(&self, script: &str, files: &[&Path]) -> Output {
        let before = self.connections();
        let output = self.script(script, files);
        assert_eq!(self.connections(), before + 1, "{script}\n{output:?}");
        output
    }

    /// The script must print the simulated cluster's votes, with the kernel's help and without.
    #[track_caller]
    fn assert_simulated(&self, script: &str, files: &[&Path]) {
        for option in ["", "--no-confine"] {
            let script = format!("run='run --quiet {option}'\n{script}");
            let text = printed(&self.untouched(&script, files));
            assert!(text.contains(SIMULATED), "{script}\n{text}");
        }
    }
}

fn abstract_socket(flag: &str) -> PathBuf {
    let program =
        CProgram::new("abstract").source("tests/simulator/commands/all/confinement/abstract.c");
    program.flag(flag).build()
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn any_path_of_the_command_keeps_corosync_running() {
    let machine = Machine::new();
    for name in ["a b", "a:b", "$ORIGIN", r"\377"] {
        let script = format!(
            r#"dir=$PWD/$(printf '{name}'); mkdir -p "$dir/bin" "$dir/lib/quorate"
            cp "$quorate" "$dir/bin"
            cp "$("$quorate" $run -- printenv LD_PRELOAD)" "$dir/lib/quorate"
            export TMPDIR="$dir" HOME="$dir"
            "$dir/bin/quorate" $run -- sh -c "$status && corosync-cfgtool -H""#
        );
        machine.assert_simulated(&script, &[]);
    }
    assert!(machine.0.node(1).is_running());
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn noexec_directories_keep_programs_in_their_cluster() {
    let script = r#"mount -o remount,noexec /var/tmp; mount -o remount,noexec /dev/shm
        export TMPDIR=/var/tmp HOME=/var/tmp; unset XDG_CACHE_HOME XDG_RUNTIME_DIR
        "$quorate" $run -- env -i $status
        $nobody "$quorate" $run -- env -i $status"#;
    Machine::new().assert_simulated(script, &[]);
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn replaced_environment_keeps_node() {
    let machine = Machine::new();
    for wrapper in [
        "env -i $status",
        "env -u LD_PRELOAD $status",
        "runuser -l root -c \"$status\"",
        "setpriv --reset-env $status",
    ] {
        machine.assert_simulated(&format!("\"$quorate\" $run -- {wrapper}"), &[]);
    }
}

#[quorate_testkit::test("cluster corosync-cmapctl pcs")]
fn pcs_reads_simulated_cluster() {
    Machine::new().assert_simulated("\"$quorate\" $run -- pcs quorum status", &[]);
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn every_exec_keeps_node_and_virtual_time() {
    let start = CProgram::new("start").source("tests/simulator/commands/all/confinement/start.c");
    let start = start.link("votequorum").build();
    let machine = Machine::new();
    let forms = "clearenv system popen execl execlp execle execv execvp execvpe execve fexecve SYS_execve SYS_execveat \
        posix_spawn posix_spawnp vfork";
    for form in forms.split(' ') {
        let script = format!(
            r#""$quorate" $run --pace idle --timeout 30 -- "$1" {form} "/bin/sleep 1000 && $status""#
        );
        machine.assert_simulated(&script, &[&start]);
    }
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn program_selects_another_node() {
    let script =
        r#""$quorate" run -q -- sh -c 'env -i QUORATE_RUN_DIR=${QUORATE_RUN_DIR%1}3 $0' "$status""#;
    let text = printed(&Machine::new().untouched(script, &[]));
    assert!(text.contains("Node ID:          3"), "{text}");
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn commands_in_a_run_address_its_cluster() {
    let script = r#""$quorate" serve --detach --owner $$ > /dev/null
        cat > drive <<'END'
quorate ctl kill 2
until quorate status --json | tr -d ' ' | grep -q '"total_votes":2'; do sleep 1; done
env -i "$(command -v quorate)" exec --node 3 -- $1 | grep -e 'Node ID' -e Total
eval "$(quorate env 3)"
$1 | grep 'Node ID'
END
        for pace in idle real; do "$quorate" run -q --pace $pace --timeout 60 -- sh -e drive "$status"; done
        "$quorate" exec -- $status | grep Total"#;
    let in_run = "Node ID:          3\nTotal votes:      2\nNode ID:          3\n";
    let text = printed(&Machine::new().untouched(script, &[]));
    assert_eq!(text, format!("{in_run}{in_run}{SIMULATED}\n"));
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn commands_in_an_ended_cluster_address_no_other() {
    let script = r#""$quorate" serve --detach --owner $$ > /dev/null
        ended=$("$quorate" run -q -- printenv QUORATE_RUN_DIR)
        for words in 'ctl kill 2' 'exec -- true' env status 'watch --once'; do
            if QUORATE_RUN_DIR=$ended "$quorate" $words; then echo "$words succeeds"; fi
        done
        "$quorate" exec -- $status | grep Total"#;
    let text = printed(&Machine::new().untouched(script, &[]));
    assert_eq!(text, format!("{SIMULATED}\n"));
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn static_program_is_refused_and_reported() {
    let (machine, program) = (Machine::new(), abstract_socket("-static"));
    let scenario = indoc! {r#"
        cluster.nodes = 1
        [[step]]
        check = "! $PROGRAM connect cmap"
    "#};
    fs::write(machine.0.scratch().path().join("check.toml"), scenario).unwrap();
    for command in [
        r#""$quorate" run -q -- "$1" connect cmap"#,
        r#"$nobody "$quorate" run -q -- env "$1" connect cmap"#,
        r#""$quorate" serve --detach --owner $$ > /dev/null; "$quorate" exec -- "$1" connect cmap"#,
        r#""$quorate" search --runs 1 -- "$1" connect cmap"#,
    ] {
        let output = machine.untouched(command, &[&program]);
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &errors(&output);
        assert!(
            text.contains("Operation not permitted"),
            "{command}: {text}"
        );
        let report = "cannot be loaded, because it is a static program";
        assert!(text.contains(report), "{command}: {text}");
    }
    let check = r#"PROGRAM=$1 "$quorate" run -q --scenario check.toml"#;
    printed(&machine.untouched(check, &[&program]));
}

#[quorate_testkit::test("valgrind ldd corosync-quorumtool")]
fn loaders_are_not_reported_as_static() {
    for (loader, expected) in [("valgrind -q", SIMULATED), ("ldd", "libquorate_preload.so")] {
        let command = format!("{loader} $(command -v corosync-quorumtool) 2>&1 | cat");
        let output = quorate(&["-q", "--", "sh", "-c", &command]);
        assert!(printed(&output).contains(expected), "{output:?}");
        assert!(!errors(&output).contains("cannot be loaded"), "{output:?}");
    }
}

#[quorate_testkit::test("cluster corosync-cmapctl sudo")]
fn sudo_is_confined() {
    let (machine, program) = (Machine::new(), abstract_socket("-static"));
    let script = r#""$quorate" run -q -- sudo "$1" connect cmap"#;
    let output = machine.untouched(script, &[&program]);
    assert_eq!(output.stdout, b"Operation not permitted\n");
    let output = machine.untouched(r#"$nobody "$quorate" run -q -- sudo -n true"#, &[]);
    let message = errors(&output);
    assert!(message.contains("--no-confine lifts that"), "{message}");
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn no_confine_and_env_warn() {
    let (machine, program) = (Machine::new(), abstract_socket("-static"));
    let script = r#""$quorate" run -q --no-confine -- "$1" connect cmap"#;
    let output = machine.script(script, &[&program]);
    assert_eq!(printed(&output), "connected\n");
    let env = machine.script(
        r#""$quorate" serve --detach --owner $$ > /dev/null; "$quorate" env"#,
        &[],
    );
    for message in [errors(&output), errors(&env)] {
        let warnings = message.matches("warning: corosync runs on this machine");
        assert_eq!(warnings.count(), 1, "{message}");
    }
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn programs_reach_each_others_abstract_sockets() {
    let script = r#"
        retry='until $0 connect $1 > /dev/null; do sleep 0.1; done; echo connected'
        "$quorate" run -q --timeout 30 --on 2 -- "$1" listen run -- sh -c "$retry" "$1" run
        "$quorate" serve --detach --owner $$ > /dev/null
        "$quorate" exec --node 2 -- "$1" listen served | { read line; "$quorate" exec -- "$1" connect served; }"#;
    let text = printed(&Machine::new().untouched(script, &[&abstract_socket("-O2")]));
    assert_eq!(text.matches("connected").count(), 2, "{text}");
}

/// libqb puts its sockets there if this file exists.
#[quorate_testkit::test("cluster corosync-cmapctl")]
fn sockets_in_the_file_system_cause_a_warning() {
    let machine = Machine(Cluster::on_any_transport().nodes(1).prepare());
    let setup = "mkdir /run/upper /run/work
        mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work overlay /etc
        mkdir -p /etc/libqb; touch /etc/libqb/force-filesystem-sockets";
    printed(&machine.script(setup, &[]));
    machine.0.node(1).launch();
    let wait =
        "for _ in $(seq 300); do corosync-cmapctl -g totem.version && exit; sleep 0.1; done; false";
    printed(&machine.script(wait, &[]));
    let output = machine.untouched(r#""$quorate" run -q -- $status"#, &[]);
    assert!(printed(&output).contains(SIMULATED));
    let message = errors(&output);
    assert!(
        message.contains("sockets are in the file system"),
        "{message}"
    );
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn machine_without_corosync_has_no_restriction() {
    let machine = Machine(Cluster::on_any_transport().nodes(1).prepare());
    let script = r#""$1" listen other | { read line; $nobody "$quorate" run -q -- sh -c '
        grep NoNewPrivs /proc/self/status; $0 connect other' "$1"; }"#;
    let output = machine.script(script, &[&abstract_socket("-O2")]);
    assert_eq!(printed(&output), "NoNewPrivs:\t0\nconnected\n");
    assert_eq!(errors(&output), "");
}
