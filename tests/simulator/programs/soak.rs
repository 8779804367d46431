//! Many threads with many handles on one simulated node receive correct replies and leak nothing.

use quorate_testkit::command::{as_nobody, config, executable};
use quorate_testkit::{CProgram, Library, Shell};

/// The duration in seconds; `make check-long` sets a longer one.
const SECONDS: &str = "QUORATE_SOAK_SECONDS";

#[quorate_testkit::test("dropin cc")]
fn soak() {
    let program = CProgram::new("soak-simulated")
        .source("tests/dropin/host_programs/programs/soak.c")
        .ours()
        .link("votequorum")
        .build();
    let shell = Shell::new("soak");
    let config = config(&shell, 1);
    let seconds = std::env::var(SECONDS).unwrap_or_else(|_| "1".into());
    let path = Library::Ours.find().expect("checked before");
    let library = format!("LD_LIBRARY_PATH={}", path.display());
    // It ends itself by SIGALRM, later than the timeout of the test.
    let output = as_nobody(executable())
        .args(["run", "--quiet", "--config"])
        .arg(&config)
        .args(["--", "env", &library])
        .arg(program)
        .arg(seconds)
        .output()
        .expect("it runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    let errors = Library::Ours.check_first_line(&errors);
    print!("    {errors}");
    let expected = "wrong 0, handles left 0, enough calls 1, \
        lost: descriptors 0, rings 0, memory none\n";
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        expected,
        "{errors}"
    );
}
