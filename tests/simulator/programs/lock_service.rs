//! What an operator needs of libncssdk: a wait with a limit, a view of the locks, and a safe set-up
//! for two nodes.

use quorate_testkit::{Requirements, Shell, Suite};

pub(crate) fn run_all(suite: &mut Suite) {
    let simulated = Requirements::none().programs(&["cc", "python3"]);
    let real = simulated
        .clone()
        .user_namespaces()
        .programs(&["corosync", "ip"]);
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
    suite.test_with("observers_evict_nobody", &simulated, || {
        for seed in 0..4 {
            passes("observed_split", &format!("--seed {seed}"));
        }
    });
    let pacemaker = real.program("pacemakerd");
    suite.test_with(
        "resource_of_pacemaker_waits_for_fencing",
        &pacemaker,
        || passes("pacemaker", ""),
    );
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
