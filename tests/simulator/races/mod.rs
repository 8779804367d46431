//! Services with threads. A search or a retry finds each race that a macro plants in `service.c`, and none in the correct services.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, executable, printed};
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Requirements, Shell, Suite, source_root};

use crate::virtual_time::keep_processors_busy;

const DIRECTORY: &str = "tests/simulator/races";

/// The races that the short form searches for.
const ALWAYS_SEARCHED: [&str; 2] = ["LOCK_ORDER", "UNLOCKED_SEND"];

/// This race needs a stall at the very moment at which corosync ends. `--retry` aims at such moments, and a search does not.
const RACE_WITH_STEP: &str = "STALE_HANDLE";

const FAILED: Option<i32> = Some(123);

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = |program| Requirements::of(program).and("corosync/cpg.h");
    for (language, program) in [("c", "cc"), ("py", "python3"), ("rs", "rustc")] {
        let name = format!("correct_service_passes_and_repeats/{language}");
        suite.test_with(&name, &needs(program), move || {
            correct_service_passes_and_repeats(language)
        });
    }
    let source = fs::read_to_string(source_root().join(DIRECTORY).join("service.c"))
        .expect("service.c is readable");
    let macros = source.lines().filter(|line| line.starts_with("#if"));
    let races = macros.filter_map(|line| Some(line.split_once(" BUG_")?.1.to_owned()));
    for race in std::collections::BTreeSet::from_iter(races.filter(|race| race != RACE_WITH_STEP)) {
        if is_long() || ALWAYS_SEARCHED.contains(&race.as_str()) {
            let name = format!("search_finds_race/{race}");
            suite.test_with(&name, &needs("cc"), move || search_finds_race(&race));
        }
    }
}

/// A directory with a service and its scenario.
fn with_service(program: &Path) -> Shell {
    let shell = Shell::new("races");
    let scenario = source_root().join(DIRECTORY).join("service.toml");
    for (file, name) in [(program, "service"), (&scenario, "service.toml")] {
        fs::copy(file, shell.path(name)).expect("the service can be copied");
    }
    shell
}

fn with_race(race: &str) -> Shell {
    with_macro(race, "UNCHANGED")
}

fn with_macro(race: &str, name: &str) -> Shell {
    let program = CProgram::new(&format!("service_{race}_{name}"))
        .flag(&format!("-D{name}"))
        .source(&format!("{DIRECTORY}/service.c"));
    let program = program
        .flag("-Wno-unused-parameter")
        .flag(&format!("-DBUG_{race}"));
    with_service(&program.flag("-pthread").link("cpg").build())
}

fn with_correct_service(language: &str) -> Shell {
    let source = source_root()
        .join(DIRECTORY)
        .join("service")
        .with_extension(language);
    match language {
        "c" => with_race("NONE"),
        "py" => with_service(&source),
        _ => {
            let shell = Shell::new("service");
            let program = shell.path("service");
            let mut rustc = Command::new("rustc");
            rustc
                .args(["--edition", "2021", "-O", "-o"])
                .arg(&program)
                .arg(source);
            printed(&rustc.output().expect("rustc starts"));
            with_service(&program)
        }
    }
}

fn quorate(shell: &Shell, words: &str) -> Output {
    let mut command = Command::new(executable());
    command
        .args(words.split(' '))
        .current_dir(shell.directory());
    // A version manager would start a dozen shells before Python.
    command
        .env("PATH", "/usr/bin:/bin")
        .env_remove("LD_LIBRARY_PATH");
    command.output().expect("quorate starts")
}

fn search_service(shell: &Shell, seed: u64, runs: u64) -> Output {
    quorate(
        shell,
        &format!("search --scenario service.toml -o found.toml --seed {seed} --runs {runs}"),
    )
}

fn correct_service_passes_and_repeats(language: &str) {
    let shell = with_correct_service(language);
    let (histories, repetitions) = if is_long() { (100, 10) } else { (4, 3) };
    // A history of the Python service needs 3 s of CPU time, and so exceeds the default timeout at a load of ten for each CPU.
    let output = quorate(
        &shell,
        &format!(
            "search --scenario service.toml -o found.toml --seed 1 --runs {histories} --timeout 120s"
        ),
    );
    assert!(
        output.status.success(),
        "{}{}",
        errors(&output),
        shell.read("found.toml")
    );

    let steps = indoc! {"
        [[step]]
        after = '5s'
        partition = [[1], [2, 3]]
        [[step]]
        after = '5s'
        heal = true
        [[step]]
        after = '5s'
        kill = 2
    "};
    let scenario = formatdoc! {"
        stalls = true
        slow_children = true
        date = '2030-01-01T00:00:00Z'
        {}{steps}", shell.read("service.toml")};
    shell.write("steps.toml", &scenario);
    let _busy = keep_processors_busy();
    let run = || {
        let output = printed(&quorate(
            &shell,
            "run --quiet --scenario steps.toml --log log",
        ));
        (output, shell.read("log"))
    };
    let first = run();
    assert!(first.1.contains("cpg deliver"), "{first:?}");
    for _ in 1..repetitions {
        assert_eq!(run(), first);
    }
}

fn seeds() -> &'static [u64] {
    if is_long() { &[1000, 2000] } else { &[1000] }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn retry_aims_step_at_stall() {
    let shell = with_race(RACE_WITH_STEP);
    // The service is idle at this time.
    let scenario = indoc! {"
        stalls = true
        schedule = 'seeded'
        settle = '1ms'
        cluster.nodes = 1
        program = [{ command = ['./service'] }]
        step = [{ after = '500ms', kill = 1 }]"};
    shell.write("idle.toml", scenario);
    for seed in seeds() {
        let retry = quorate(
            &shell,
            &format!("search --retry --seed {seed} --scenario idle.toml -o found.toml"),
        );
        assert!(errors(&retry).contains("SIGABRT"), "{retry:?}");
        let find = shell.read("found.toml");
        assert!(find.contains("event = \"stall\""), "{find}");
        assert_find_tells_fix_from_edit(RACE_WITH_STEP, &find);
    }
}

fn search_finds_race(race: &str) {
    let shell = with_race(race);
    for &seed in seeds() {
        let output = search_service(&shell, seed, 200);
        let shown = errors(&output);
        assert_eq!(output.status.code(), FAILED, "seed {seed}: {shown}");
        assert!(shown.contains("10 of 10 replays failed"), "{shown}");
        let expected = match race {
            "UNLOCKED_SEND" => "cpg_mcast_joined on one handle at once",
            _ => "violation: ",
        };
        let replay = quorate(&shell, "run --scenario found.toml");
        let text = errors(&replay) + &String::from_utf8_lossy(&replay.stdout);
        assert!(
            !replay.status.success() && text.contains(expected),
            "{text}"
        );
        assert_find_tells_fix_from_edit(race, &shell.read("found.toml"));
    }
}

fn assert_find_tells_fix_from_edit(race: &str, find: &str) {
    let correct = with_correct_service("c");
    correct.write("found.toml", find);
    printed(&quorate(&correct, "run --scenario found.toml"));

    let edited = with_macro(race, "HARMLESS_EDIT");
    edited.write("found.toml", find);
    let retry = quorate(
        &edited,
        "search --retry --seed 1 --scenario found.toml -o new.toml",
    );
    assert_eq!(retry.status.code(), FAILED, "{}", errors(&retry));
    assert!(!quorate(&edited, "run --scenario new.toml").status.success());
}
