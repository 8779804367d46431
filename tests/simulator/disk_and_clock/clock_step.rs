//! Each node has its own date, which steps change.

use std::process::Command;

use indoc::formatdoc;
use quorate_testkit::CProgram;
use quorate_testkit::command::{finish, printed, spawn};

use super::{program, run_scenario, step, with_scenario};
use crate::virtual_time::build;

/// The ways that wait until a time of `CLOCK_REALTIME`.
const BY_DATE: &str = "clock_nanosleep_until timerfd_until sem_timedwait pthread_cond_timedwait cnd_timedwait mtx_timedlock \
    pthread_mutex_timedlock pthread_rwlock_timedrdlock pthread_rwlock_timedwrlock pthread_timedjoin_np mq_timedsend \
    mq_timedreceive timer_create_until busy_clock busy_poll futex_waitv";

fn clock_step(by: &str) -> String {
    format!("clock_step = {{ node = 1, by = '{by}' }}")
}

#[quorate_testkit::test]
fn step_concerns_one_node_and_lasts() {
    let script = "echo $(date -u +%H:%M) $(cut -d. -f1 /proc/uptime); sleep 100";
    let scenario = [
        program(script).replace("nodes = 1", "nodes = 'all'"),
        formatdoc! {"
            [[setup]]
            {}
        ", clock_step("-30m")},
        step("1s", &clock_step("+2h")),
        step("1s", "power_off = 1"),
        step("1s", "power_on = 1"),
    ];
    let output = run_scenario(
        &with_scenario("date = '2030-01-01T12:00:00Z'", &scenario.concat()),
        &[],
    );
    let text = printed(&output);
    let mut lines = Vec::from_iter(
        text.lines()
            .filter_map(|line| Some(line.split_once("node ")?.1.replace("  ", ""))),
    );
    lines.sort();
    assert_eq!(
        lines,
        ["1 p: 11:30 86400", "1 p: 13:30 30", "2 p: 12:00 172800"]
    );
}

/// Each way waits for 3 s. After half a second, the date steps by a second.
#[quorate_testkit::test("cc")]
fn only_waits_for_dates_follow_step() {
    for source in ["waits", "timers", "rare_waits"] {
        let program = build(source, &format!("{source}_by_date"), &[]);
        let list = printed(&finish(spawn(Command::new(&program).arg("--list"))));
        for way in list.lines() {
            let seconds = [("plain", "-1s"), ("seeded", "+1s")].map(|(schedule, by)| {
                let head = format!("schedule = '{schedule}'");
                let output = run_scenario(
                    &with_scenario(&head, &step("500ms", &clock_step(by))),
                    &["-q", "--", &program, way],
                );
                let text = String::from_utf8_lossy(&output.stdout);
                let last = text
                    .split_whitespace()
                    .last()
                    .and_then(|last| last.parse::<f64>().ok());
                last.unwrap_or_else(|| panic!("{way}: {output:?}")).round() as u32
            });
            let expected = if BY_DATE.split_whitespace().any(|other| other == way) {
                [4, 2]
            } else {
                [3, 3]
            };
            assert_eq!(seconds, expected, "{way}");
        }
    }
}

#[quorate_testkit::test("cc")]
fn timers_overrun_and_are_cancelled() {
    let program = CProgram::new("dates")
        .source("tests/simulator/disk_and_clock/dates.c")
        .build();
    let output = run_scenario(
        &with_scenario("", &step("1s", &clock_step("1h"))),
        &["--", &program.to_string_lossy()],
    );
    let expected =
        "relative EAGAIN 8\nperiodic 360 8\ncancelled ECANCELED 398\ncancelled EAGAIN 398\n";
    assert_eq!(printed(&output), expected);
}
