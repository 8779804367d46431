//! A program cannot set the machine's clock or reset the machine. These tests have no privilege on
//! the machine, see only stand-ins for its devices, and pass invalid arguments.

use indoc::indoc;

use super::{inputs, isolated};

#[quorate_testkit::test("user-namespaces cc ip")]
fn calls_on_machine_are_refused_and_reported() {
    let shell = inputs("cc fence.c -o fence");
    let run = |call| {
        isolated(
            &shell,
            &format!(". ./stand-ins.sh; quorate run -q -- env -i ./fence {call}"),
            0,
            &[],
        )
    };
    for (call, reported) in [
        ("reboot", "reboot"),
        ("SYS_reboot", "reboot"),
        ("clock_settime", "clock_settime"),
        ("SYS_clock_settime", "clock_settime"),
        ("settimeofday", "settimeofday"),
        ("adjtime", "adjtime"),
        ("adjtimex", "adjtimex"),
        ("open /dev/watchdog", "/dev/watchdog"),
        ("open link", "/dev/watchdog"),
        ("SYS_openat /dev/../dev/watchdog1", "/dev/watchdog"),
        ("fopen /proc/sysrq-trigger", "/proc/sysrq-trigger"),
    ] {
        let output = run(call);
        assert!(
            output.starts_with("Operation not permitted"),
            "{call}: {output}"
        );
        assert!(
            output.contains(&format!("({reported} on node 1)")),
            "{call}: {output}"
        );
    }
    for harmless in ["read_clock", "open watchdog", "open /dev/null"] {
        assert_eq!(run(harmless), "done\n");
    }
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn only_private_node_has_capabilities() {
    const SYS_BOOT_AND_SYS_TIME: u64 = (1 << 22) | (1 << 25);
    let shell = inputs("echo 'grep -E ^Cap[PEB] /proc/self/status > caps' > caps.sh");
    shell.write(
        "check.toml",
        indoc! {"
            cluster.nodes = 1
            [[step]]
            check = 'sh caps.sh'"},
    );
    shell.write(
        "private.toml",
        indoc! {"
            cluster.nodes = 1
            expect.allow = ['no-connection']
            [[program]]
            command = 'sh caps.sh'
            private = ['/run']"},
    );
    for (command, expected) in [
        ("sh caps.sh", SYS_BOOT_AND_SYS_TIME),
        ("quorate run -- sh caps.sh", 0),
        ("quorate run --scenario check.toml", 0),
        ("quorate serve --detach; quorate exec -- sh caps.sh", 0),
        (
            "quorate serve --detach; quorate exec --in-place sh -- sh caps.sh",
            0,
        ),
        ("quorate run --scenario private.toml", SYS_BOOT_AND_SYS_TIME),
    ] {
        isolated(&shell, &format!("rm -f caps; {command}"), 0, &[]);
        let sets = shell.read("caps");
        let sets = sets
            .lines()
            .filter_map(|line| u64::from_str_radix(line.split_once('\t')?.1, 16).ok());
        assert_eq!(
            Vec::from_iter(sets.map(|set| set & SYS_BOOT_AND_SYS_TIME)),
            [expected; 3],
            "{command}"
        );
    }
}
