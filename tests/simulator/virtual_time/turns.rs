//! With a seeded schedule, threads and processes run one at a time, in an order that the seed alone decides.

use std::assert_matches;
use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Output};
use std::sync::LazyLock;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, executable, finish, printed, spawn};
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Process, Shell};

use super::waits::keep_processors_busy;
use super::ways::build;

const PLAIN: &str = "schedule = \"plain\"\n";
const SEEDED: &str = "schedule = \"seeded\"\n";
const STALLS: &str = "stalls = true\n";

static PROGRAM: LazyLock<String> = LazyLock::new(|| build("turns", "turns", &["-g"]));

/// Writes a scenario that begins with `head`, and returns the command that runs it.
fn command_in(shell: &Shell, head: &str, options: &[&str], program: &[&str]) -> Command {
    let text = formatdoc! {r#"
        {head}
        [cluster]
        nodes = 1
        [expect]
        allow = ["no-connection"]
    "#};
    shell.write("test.toml", text);
    let mut command = Command::new(executable());
    command.current_dir(shell.directory());
    command.args(["run", "--quiet", "--pace=idle", "--scenario=test.toml"]);
    if !options.contains(&"--timeout") {
        command.args(["--timeout", "120"]);
    }
    command.args(options).arg("--").args(program);
    command
}

fn run_scenario(head: &str, options: &[&str], program: &[&str]) -> Output {
    let shell = Shell::new("turns");
    finish(spawn(&mut command_in(&shell, head, options, program)))
}

/// The last line of a program, without its label.
fn last_line(output: &Output) -> String {
    let text = printed(output);
    let line = text.lines().last().unwrap_or_default();
    line.rsplit(": ").next().unwrap_or_default().to_owned()
}

fn ways_of(program: &str) -> Vec<String> {
    let list = printed(&finish(spawn(Command::new(program).arg("--list"))));
    assert!(!list.is_empty());
    list.lines().map(str::to_owned).collect()
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn calls_behave_as_on_the_kernel() {
    for way in ways_of(&PROGRAM) {
        printed(&finish(spawn(Command::new(&*PROGRAM).arg(&way))));
        for head in [PLAIN, SEEDED, STALLS] {
            let output = run_scenario(head, &[], &[&PROGRAM, &way]);
            assert!(output.status.success(), "{head}{way}: {output:?}");
            let may_compute = way == "loops_end";
            assert!(
                may_compute || output.stderr.is_empty(),
                "{head}{way}: {output:?}"
            );
        }
    }
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn loop_of_yields_ends_on_busy_processor() {
    let stat = fs::read_to_string("/proc/self/stat").expect("/proc is mounted");
    let processor = stat.split(' ').nth(38).expect("field 39 is the processor");
    let mut rival = Command::new("taskset");
    rival.args(["-c", processor, "sh", "-c", "while :; do :; done"]);
    let _rival = Process::new(rival.spawn().expect("taskset starts"));
    let program = ["taskset", "-c", processor, &PROGRAM, "loops_end"];
    printed(&run_scenario("", &[], &program));
}

#[quorate_testkit::test("cc")]
fn loop_does_not_always_yield_while_it_holds_lock() {
    for way in ["lock_is_seldom_free", "lock_is_held_in_poll"] {
        printed(&run_scenario("", &[], &[&PROGRAM, way]));
    }
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn seed_alone_decides_order() {
    let _busy = keep_processors_busy();
    for way in ways_of(&PROGRAM)
        .iter()
        .filter(|way| way.starts_with("order"))
    {
        let run = |head, seed| run_scenario(head, &["--seed", seed], &[&PROGRAM, way]);
        let mut orders = BTreeSet::new();
        for (head, seed) in [(SEEDED, "1"), (SEEDED, "2"), (STALLS, "3")] {
            let first = run(head, seed);
            for _ in 1..if is_long() { 8 } else { 3 } {
                assert_eq!(
                    printed(&run(head, seed)),
                    printed(&first),
                    "{way}, seed {seed}"
                );
            }
            orders.insert(last_line(&first));
        }
        assert!(orders.len() > 1, "{way}: {orders:?}");
    }
}

#[quorate_testkit::test("cc")]
fn thread_that_wakes_in_twin_function_waits_for_its_turn() {
    let program = build("twins", "twins", &["-O0"]);
    for way in ways_of(&program) {
        let output = run_scenario(SEEDED, &[], &[&program, &way]);
        assert!(output.status.success(), "{way}: {output:?}");
    }
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn timed_waits_are_right_in_turns() {
    let mut wrong = Vec::new();
    for source in ["waits", "timers", "sockets", "rare_waits", "pools"] {
        let program = build(source, &format!("{source}_in_turns"), &[]);
        for way in ways_of(&program) {
            let output = run_scenario(SEEDED, &[], &[&program, &way]);
            let seconds = output
                .status
                .success()
                .then(|| last_line(&output).parse::<f64>().ok());
            if !seconds
                .flatten()
                .is_some_and(|seconds| (3.0..3.005).contains(&seconds))
            {
                wrong.push(format!("{source} {way}: {output:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn stalls_take_a_tenth_at_most() {
    let most = |head| last_line(&run_scenario(head, &[], &[&PROGRAM, "time_of_locks"]));
    assert_eq!(most(SEEDED), "0");
    let milliseconds: u32 = most(STALLS).parse().expect("a number");
    assert!((50..=102).contains(&milliseconds), "{milliseconds}");
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn checks_take_only_microsecond_of_each_process() {
    let check = "'a=$(date +%s%N); for i in $(seq 30); do echo | cat; done; \
        test $(($(date +%s%N) - a)) -lt 100000'";
    let head = formatdoc! {r#"
        {STALLS}invariant = {check}
        eventually = {check}
        [[step]]
        after = "1s"
        check = {check}"#};
    printed(&run_scenario(&head, &["--stop-at-end"], &["sleep", "1000"]));
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn start_precedes_steps_and_invariants() {
    let yields = "import os\nfor _ in range(3000): os.sched_yield()";
    let steps = indoc! {"
        [[step]]
        at = '0s'
        heal = true
        [[step]]
        at = '1ms'
        heal = true"};
    printed(&run_scenario(
        &format!("{SEEDED}{steps}"),
        &[],
        &["/usr/bin/python3", "-c", yields],
    ));

    let head = formatdoc! {"
        {STALLS}invariant = 'test -e started'
        [[step]]
        at = '0s'
        signal = {{ node = 1, signal = 'TERM' }}"};
    let script = "trap 'echo caught; exit' TERM; sleep 0; touch started; while :; do sleep 1; done";
    let output = run_scenario(&head, &[], &["sh", "-c", script]);
    assert_eq!(last_line(&output), "caught");
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn timeout_names_threads() {
    let report = |program: &[&str]| errors(&run_scenario(SEEDED, &["--timeout", "3"], program));
    let text = report(&[&PROGRAM, "deadlock"]);
    let lines = text
        .lines()
        .filter(|line| line.contains("node 1: turns (pid "));
    let waiting = lines.filter(|line| line.ends_with("(turns), waits in pthread_mutex_lock"));
    assert!(waiting.count() >= 5, "{text}");
    let text = report(&["sh", "-c", "while :; do :; done"]);
    assert!(text.contains("(sh), is running"), "{text}");
}

#[quorate_testkit::test("cc /usr/bin/python3")]
fn determinism_check_names_wake_up() {
    let script = "if test -e seen; then sleep 1; else : > seen; sleep 2; fi; echo done";
    let output = run_scenario(SEEDED, &["--check-determinism"], &["sh", "-c", script]);
    let text = errors(&output);
    assert!(text.contains("is the first that differs: at 2."), "{text}");
    assert!(
        text.contains("node 1: sleep, thread 1 continues after sleep"),
        "{text}"
    );
}

/// As Linux before 5.16 does, Yama, and both.
#[quorate_testkit::test("cc /usr/bin/python3")]
fn time_is_right_if_kernel_hides_files() {
    let source = CProgram::new("hide.so").source("tests/simulator/virtual_time/hide.c");
    let library = source.flag("-shared").flag("-fPIC").build();
    let sleeper = build("waits", "hidden_waits", &["-static"]);
    let script = format!(
        "a=$(date +%s); sleep 100; {} child_of_vfork_sleeps; {sleeper} sleep; echo $(($(date +%s) - a))",
        *PROGRAM
    );
    for (hidden, head) in [
        ("/wchan", PLAIN),
        ("/syscall", PLAIN),
        ("/wchan /syscall", PLAIN),
        ("/wchan /syscall", SEEDED),
    ] {
        let head = formatdoc! {r#"
            {head}[[step]]
            at = "1000s"
            heal = true"#};
        let shell = Shell::new("turns");
        let mut run = command_in(&shell, &head, &[], &["sh", "-c", &script]);
        run.env("LD_PRELOAD", &library).env("HIDDEN", hidden);
        let output = finish(spawn(&mut run));
        let seconds: u32 = last_line(&output).parse().expect("a number");
        assert!((100..500).contains(&seconds), "{hidden}: {output:?}");
        let is_said = errors(&output).contains("the kernel hides the system calls");
        assert_eq!(is_said, hidden.contains("/syscall"), "{hidden}: {output:?}");
    }
}

#[quorate_testkit::test("root cc /usr/bin/python3 /dev/fuse")]
fn client_of_fuse_counts_as_blocked() {
    for head in [PLAIN, SEEDED] {
        let text = printed(&run_scenario(
            head,
            &[],
            &[&PROGRAM, "daemon_of_fuse_sleeps"],
        ));
        assert_eq!(
            text.contains("read in a new turn"),
            head == SEEDED,
            "{text}"
        );
    }
}

#[quorate_testkit::test("cc gdb /usr/bin/python3")]
fn breakpoint_holds_time() {
    for head in [PLAIN, SEEDED] {
        let head = formatdoc! {r#"
            {head}[[step]]
            at = "1000s"
            heal = true"#};
        // gdb waits in real time, for a FIFO that a process outside of the run writes to.
        let commands = [
            "break nap",
            "run",
            "shell date +%s; cat fifo; date +%s",
            "delete",
            "continue",
        ];
        let mut words = vec!["gdb", "-batch", "-nx"];
        words.extend(commands.iter().flat_map(|command| ["-ex", command]));
        words.extend(["--args", &PROGRAM, "descriptors_are_closed"]);
        let shell = Shell::new("turns");
        let mut run = command_in(&shell, &head, &[], &words);
        let mut writer = Command::new("sh");
        writer.current_dir(shell.directory());
        printed(&finish(spawn(writer.args(["-c", "mkfifo fifo"]))));
        let gdb = spawn(&mut run);
        let fifo = fs::File::create(shell.path("fifo")).expect("gdb's shell opens it");
        std::thread::sleep(std::time::Duration::from_millis(300));
        drop(fifo);
        let text = printed(&finish(gdb));
        let dates = text
            .lines()
            .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok());
        let dates = Vec::from_iter(dates.filter(|date| *date > 1_000_000_000));
        assert_matches!(dates[..], [before, after] if before == after, "{text}");
        assert!(text.contains("exited normally"), "{text}");
    }
}
