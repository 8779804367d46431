//! What an operator needs of libncssdk: a wait with a limit, a view of the locks, and a safe set-up
//! for two nodes.

use quorate_testkit::{Requirements, Shell, Suite};

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let simulated = Requirements::of("cc python3");
    let real = Requirements::of("user-namespaces cc python3 corosync ip");
    for name in [
        "failover",
        "look_during_failover",
        "stopped_holder",
        "limits",
    ] {
        suite.test_with(name, &simulated, move || passes(name, ""));
        suite.test_with(&format!("{name}_on_real_daemons"), &real, move || {
            passes(name, "--real")
        });
    }
}

#[quorate_testkit::test("cc python3")]
fn observers_evict_nobody() {
    for seed in 0..4 {
        passes("observed_split", &format!("--seed {seed}"));
    }
}

#[quorate_testkit::test("user-namespaces cc python3 corosync ip pacemakerd")]
fn resource_of_pacemaker_waits_for_fencing() {
    passes("pacemaker", "");
}

fn passes(scenario: &str, options: &str) {
    let shell = Shell::with_inputs(
        "tests/simulator/programs/lock_service",
        "quorate export sdk
        cc standby.c -Isdk/include -Lsdk/lib -Wl,-rpath,$PWD/sdk/lib -lncssdk -o standby
        cc limits.c -Isdk/include -Lsdk/lib -Wl,-rpath,$PWD/sdk/lib -lncssdk -o limits",
    );
    shell.expect(
        &format!("quorate run {options} --scenario {scenario}.toml"),
        0,
        &[],
    );
}
