//! Services with threads. The search finds each race that a macro plants in `service.c`, and none in the correct services.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use quorate_testkit::command::{errors, executable, printed};
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Requirements, Scratch, Suite, source_root};

use crate::virtual_time::keep_processors_busy;

const DIRECTORY: &str = "tests/simulator/races";

/// The races that the short form searches for.
const ALWAYS_SEARCHED: [&str; 2] = ["LOCK_ORDER", "UNLOCKED_SEND"];

const FAILED: Option<i32> = Some(123);

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = |program| {
        Requirements::none()
            .program(program)
            .header("corosync/cpg.h")
    };
    for (language, program) in [("c", "cc"), ("py", "python3"), ("rs", "rustc")] {
        let name = format!("correct_service_passes_and_repeats/{language}");
        suite.test_with(&name, &needs(program), move || {
            correct_service_passes_and_repeats(language)
        });
    }
    suite.test_with(
        "retry_aims_step_at_stall",
        &needs("cc"),
        retry_aims_step_at_stall,
    );
    let source = fs::read_to_string(source_root().join(DIRECTORY).join("service.c"))
        .expect("service.c is readable");
    let macros = source.lines().filter(|line| line.starts_with("#if"));
    let races = macros.filter_map(|line| Some(line.split_once(" BUG_")?.1.to_owned()));
    for race in std::collections::BTreeSet::from_iter(races) {
        if is_long() || ALWAYS_SEARCHED.contains(&race.as_str()) {
            let name = format!("search_finds_race/{race}");
            suite.test_with(&name, &needs("cc"), move || search_finds_race(&race));
        }
    }
}

/// A directory with a service and its scenario.
struct Service(Scratch);

impl Service {
    fn new(program: &Path) -> Self {
        let service = Self(Scratch::new("races"));
        let scenario = source_root().join(DIRECTORY).join("service.toml");
        for (file, name) in [(program, "service"), (&scenario, "service.toml")] {
            fs::copy(file, service.0.path().join(name)).expect("the service can be copied");
        }
        service
    }

    fn in_c(race: &str) -> Self {
        Self::with_macro(race, "UNCHANGED")
    }

    fn with_macro(race: &str, name: &str) -> Self {
        let program = CProgram::new(&format!("service_{race}_{name}"))
            .flag(&format!("-D{name}"))
            .source(&format!("{DIRECTORY}/service.c"));
        let program = program
            .flag("-Wno-unused-parameter")
            .flag(&format!("-DBUG_{race}"));
        Self::new(&program.flag("-pthread").link("cpg").build())
    }

    fn correct(language: &str) -> Self {
        let source = source_root()
            .join(DIRECTORY)
            .join("service")
            .with_extension(language);
        match language {
            "c" => Self::in_c("NONE"),
            "py" => Self::new(&source),
            _ => {
                let scratch = Scratch::new("service");
                let program = scratch.path().join("service");
                let mut rustc = Command::new("rustc");
                rustc
                    .args(["--edition", "2021", "-O", "-o"])
                    .arg(&program)
                    .arg(source);
                printed(&rustc.output().expect("rustc starts"));
                Self::new(&program)
            }
        }
    }

    fn quorate(&self, words: &str) -> Output {
        let mut command = Command::new(executable());
        command.args(words.split(' ')).current_dir(self.0.path());
        // A version manager would start a dozen shells before Python.
        command
            .env("PATH", "/usr/bin:/bin")
            .env_remove("LD_LIBRARY_PATH");
        command.output().expect("quorate starts")
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap_or_default()
    }

    fn search(&self, seed: u64, runs: u64) -> Output {
        self.quorate(&format!(
            "search --scenario service.toml -o found.toml --seed {seed} --runs {runs}"
        ))
    }
}

fn correct_service_passes_and_repeats(language: &str) {
    let service = Service::correct(language);
    let (histories, repetitions) = if is_long() { (2000, 20) } else { (4, 3) };
    let output = service.search(1, histories);
    assert!(
        output.status.success(),
        "{}{}",
        errors(&output),
        service.read("found.toml")
    );

    let steps = "[[step]]\nafter = '5s'\npartition = [[1], [2, 3]]\n[[step]]\nafter = '5s'\nheal = true\n\
                 [[step]]\nafter = '5s'\nkill = 2\n";
    let scenario = format!(
        "stalls = true\nslow_children = true\ndate = '2030-01-01T00:00:00Z'\n{}{steps}",
        service.read("service.toml")
    );
    fs::write(service.0.path().join("steps.toml"), scenario).expect("the scenario can be written");
    let _busy = keep_processors_busy();
    let run = || {
        let output = printed(&service.quorate("run --quiet --scenario steps.toml --log log"));
        (output, service.read("log"))
    };
    let first = run();
    assert!(first.1.contains("cpg deliver"), "{first:?}");
    for _ in 1..repetitions {
        assert_eq!(run(), first);
    }
}

fn retry_aims_step_at_stall() {
    let service = Service::in_c("STALE_HANDLE");
    // The service is idle at this time.
    let scenario = "stalls = true\nschedule = 'seeded'\nsettle = '1ms'\ncluster.nodes = 1\nprogram = [{ command = ['./service'] }]\n\
                    step = [{ after = '500ms', kill = 1 }]";
    fs::write(service.0.path().join("idle.toml"), scenario).expect("the scenario can be written");
    let retry = service.quorate("search --retry --seed 1 --scenario idle.toml -o new.toml");
    assert!(errors(&retry).contains("SIGABRT"), "{retry:?}");
    assert!(service.read("new.toml").contains("event = \"stall\""));
}

fn search_finds_race(race: &str) {
    let (service, correct) = (Service::in_c(race), Service::correct("c"));
    // This race needs a stall at the very moment at which corosync ends.
    let runs = if race == "STALE_HANDLE" { 2000 } else { 200 };
    let seeds = if is_long() { 3 } else { 1 };
    for seed in [1000, 2000, 3000].into_iter().take(seeds) {
        let output = service.search(seed, runs);
        let shown = errors(&output);
        assert_eq!(output.status.code(), FAILED, "seed {seed}: {shown}");
        assert!(shown.contains("10 of 10 replays failed"), "{shown}");
        let expected = match race {
            "UNLOCKED_SEND" => "cpg_mcast_joined on one handle at once",
            _ => "violation: ",
        };
        let replay = service.quorate("run --scenario found.toml");
        let text = errors(&replay) + &String::from_utf8_lossy(&replay.stdout);
        assert!(
            !replay.status.success() && text.contains(expected),
            "{text}"
        );
        fs::write(
            correct.0.path().join("found.toml"),
            service.read("found.toml"),
        )
        .expect("the scenario can be written");
        printed(&correct.quorate("run --scenario found.toml"));

        let edited = Service::with_macro(race, "HARMLESS_EDIT");
        fs::write(
            edited.0.path().join("found.toml"),
            service.read("found.toml"),
        )
        .expect("the scenario can be written");
        let retry = edited.quorate("search --retry --seed 1 --scenario found.toml -o new.toml");
        assert_eq!(retry.status.code(), FAILED, "{}", errors(&retry));
        assert!(!edited.quorate("run --scenario new.toml").status.success());
    }
}
