//! `[[fault]]` and `on_call` for the functions of Novell's SDK.

use indoc::{formatdoc, indoc};
use quorate_proto::ncs_report::ERRORS;
use quorate_testkit::Shell;

use super::inputs;

const COMPILE: &str = "cc sdk.c -Isdk/include -Lsdk/lib -lncssdk -o program -DERROR";

fn program() -> Shell {
    inputs(&format!(
        "quorate export sdk; {COMPILE}=NCS_NOT_MEMBER
        echo 'schedule = \"seeded\"' | cat - sdk.toml > seeded.toml"
    ))
}

#[quorate_testkit::test("cc")]
fn injected_error_has_no_effect() {
    let shell = program();
    for error in ERRORS
        .into_iter()
        .filter(|error| !["NCS_TRYLOCK_HELD", "NCS_TIMED_OUT"].contains(error))
    {
        let script = format!(
            "{COMPILE}={error}; sed s/NCS_NOT_MEMBER/{error}/ sdk.toml > other.toml
            quorate run -q --scenario other.toml --log log -- ./program"
        );
        assert_eq!(shell.expect(&script, 0, &[]), "locking\nrefused\n");
        assert!(
            shell
                .read("log")
                .contains(&format!("NCS_Lock returns {error}"))
        );
    }
}

#[quorate_testkit::test("cc")]
fn faults_apply_with_each_schedule_and_pace() {
    let script = "quorate run -q --scenario seeded.toml --check-determinism -- ./program
        quorate run -q --scenario sdk.toml --pace real -- ./program
        quorate serve --detach --owner $$ --name sdk-$$ --scenario sdk.toml
        quorate exec --name sdk-$$ -- ./program";
    let output = program().expect(script, 0, &[]);
    assert!(!output.contains("quorate:"), "{output}");
}

#[quorate_testkit::test("cc")]
fn step_runs_before_its_call_returns() {
    let shell = program();
    for file in ["sdk.toml", "seeded.toml"] {
        shell.write(
            file,
            shell.read(file)
                + indoc! {"
                    [[step]]
                    on_call.function = 'NCS_Lock'
                    power_off = 1
                "},
        );
        let output = shell.expect(
            &format!("quorate run -q --scenario {file} -- ./program"),
            137,
            &["locking"],
        );
        assert!(!output.contains("refused"), "{output}");
    }
}

#[quorate_testkit::test("cc")]
fn impossible_fault_is_refused() {
    let shell = inputs("");
    for (fault, message) in [
        (
            "function = 'NCS_Lock', error = 'CS_ERR_TRY_AGAIN'",
            "only its own errors",
        ),
        ("service = 'ncssdk', delay = '1s'", "only its own errors"),
        (
            "function = 'NCS_Lock', error = 'NCS_TRYLOCK_HELD'",
            "never returns",
        ),
        (
            "function = 'cpg_join', error = 'NCS_FAILURE'",
            "never returns",
        ),
        ("service = 'cpg', error = 'NCS_FAILURE'", "never returns"),
        (
            "function = 'NCS_Lock', error = 'NCS_SUCCESS'",
            "unknown error",
        ),
    ] {
        shell.write(
            "bad.toml",
            formatdoc! {"
                cluster.nodes = 3
                fault = [{{ {fault} }}]"},
        );
        shell.expect(
            "quorate run --scenario bad.toml",
            64,
            &["bad.toml:2", message],
        );
    }
    shell.expect("quorate run --real --scenario sdk.toml", 64, &["[[fault]]"]);
}

#[quorate_testkit::test("cc")]
fn fault_of_other_node_is_untested() {
    let script = r#"sed -i 's/^]/{ service = "ncssdk", node = 2, error = "NCS_FAILURE" }]/' sdk.toml
        quorate run -q --scenario sdk.toml -- ./program"#;
    program().expect(
        script,
        125,
        &["returns NCS_FAILURE: it has applied to no call"],
    );
}
