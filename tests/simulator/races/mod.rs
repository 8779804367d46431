//! Services with threads. A search or a retry finds each race that a macro plants in `service.c`, and none in the correct services.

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

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).expect("the scenario can be written");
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
    // A history of the Python service needs 3 s of CPU time, and so exceeds the default timeout at a load of ten for each CPU.
    let output = service.quorate(&format!(
        "search --scenario service.toml -o found.toml --seed 1 --runs {histories} --timeout 120s"
    ));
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
    service.write("steps.toml", &scenario);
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

fn seeds() -> &'static [u64] {
    if is_long() {
        &[1000, 2000, 3000]
    } else {
        &[1000]
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn retry_aims_step_at_stall() {
    let service = Service::in_c(RACE_WITH_STEP);
    // The service is idle at this time.
    let scenario = "stalls = true\nschedule = 'seeded'\nsettle = '1ms'\ncluster.nodes = 1\nprogram = [{ command = ['./service'] }]\n\
                    step = [{ after = '500ms', kill = 1 }]";
    service.write("idle.toml", scenario);
    for seed in seeds() {
        let retry = service.quorate(&format!(
            "search --retry --seed {seed} --scenario idle.toml -o found.toml"
        ));
        assert!(errors(&retry).contains("SIGABRT"), "{retry:?}");
        let find = service.read("found.toml");
        assert!(find.contains("event = \"stall\""), "{find}");
        assert_find_tells_fix_from_edit(RACE_WITH_STEP, &find);
    }
}

fn search_finds_race(race: &str) {
    let service = Service::in_c(race);
    for &seed in seeds() {
        let output = service.search(seed, 200);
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
        assert_find_tells_fix_from_edit(race, &service.read("found.toml"));
    }
}

fn assert_find_tells_fix_from_edit(race: &str, find: &str) {
    let correct = Service::correct("c");
    correct.write("found.toml", find);
    printed(&correct.quorate("run --scenario found.toml"));

    let edited = Service::with_macro(race, "HARMLESS_EDIT");
    edited.write("found.toml", find);
    let retry = edited.quorate("search --retry --seed 1 --scenario found.toml -o new.toml");
    assert_eq!(retry.status.code(), FAILED, "{}", errors(&retry));
    assert!(!edited.quorate("run --scenario new.toml").status.success());
}
