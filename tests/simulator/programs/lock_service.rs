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

#[quorate_testkit::test("cc")]
fn limit_0_never_waits_in_the_queue() {
    passes("limit_0", "");
}

#[quorate_testkit::test("cc")]
fn time_to_answer_starts_after_the_test_of_the_ring() {
    passes("slow_look", "");
}

#[quorate_testkit::test("cc")]
fn faults_and_triggers_ignore_the_test_of_the_ring() {
    passes("faults_beside_probe", "");
}

/// The real daemons are the judge of `dead-members`: both must keep the plain member.
#[quorate_testkit::test_table]
fn dead_member_cases(suite: &mut Suite) {
    let simulated = Requirements::of("cc corosync-cpgtool");
    let real = simulated
        .clone()
        .and("user-namespaces corosync corosync-qdevice corosync-qnetd ip");
    let name = "killed_during_failover";
    suite.test_with(name, &simulated, move || passes(name, ""));
    suite.test_with(&format!("{name}_on_real_daemons"), &real, move || {
        passes(name, "--real")
    });
}

#[quorate_testkit::test("cc")]
fn dead_member_with_reused_process_id_leaves_one_holder() {
    let shell = with_programs();
    let mut dead_members = 0;
    for seed in 0..12 {
        let run = format!("quorate run --seed {seed} --scenario reused_process_id.toml --log log");
        shell.expect(&run, 0, &[]);
        dead_members += shell.read("log").matches("next_ring").count();
    }
    assert!(dead_members > 0, "no seed has left a dead member");
}

#[quorate_testkit::test("user-namespaces cc python3 corosync ip pacemakerd")]
fn resource_of_pacemaker_waits_for_fencing() {
    passes("pacemaker", "");
}

fn with_programs() -> Shell {
    Shell::with_inputs(
        "tests/simulator/programs/lock_service",
        "quorate export sdk
        for source in *.c; do
            cc $source -Isdk/include -Lsdk/lib -Wl,-rpath,$PWD/sdk/lib -Wl,--as-needed \
                -lncssdk -lcmap -lcpg -o ${source%.c}
        done",
    )
}

fn passes(scenario: &str, options: &str) {
    let run = format!("quorate run {options} --scenario {scenario}.toml");
    with_programs().expect(&run, 0, &[]);
}
