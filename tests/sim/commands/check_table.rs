//! `quorate check`: its figures, the rules of its rows, and their scenarios.

use std::ffi::OsStr;

use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::random::rounds;
use quorate_testkit::{Random, Scratch, Suite, add_tests};
use serde_json::json;

use super::check_files::{DEVICE, File, LMS, check, incidents, list, texts};

pub(crate) fn run_all(suite: &mut Suite) {
    add_tests!(
        suite,
        [
            survived_failures_are_the_maximum,
            uneven_votes_have_rules,
            loss_that_stops_cluster_is_weakness,
            omitted_cases_are_marked,
            scenarios_pass_in_simulation,
            scenarios_replace_no_file,
        ]
    );
}

fn survived_failures_are_the_maximum() {
    let last_man = "quorum.last_man_standing=1 quorum.wait_for_all=1";
    for (file, at_once, in_turn) in [
        (File::of(7), 3, 3),
        (File::of(15), 7, 7),
        (
            File::of(10).with("quorum.auto_tie_breaker=1 quorum.auto_tie_breaker_node=highest"),
            4,
            4,
        ),
        (File::of(10).with(DEVICE), 5, 5),
        (
            File::of(10)
                .with(DEVICE)
                .with("quorum.device.net.host=10.0.0.7"),
            4,
            4,
        ),
        (File::of(9).with(DEVICE).with(LMS), 8, 8),
        (File::of(9).with("quorum.two_node=1"), 4, 4),
        (File::of(5).with(last_man), 2, 3),
        (File::of(9).with(last_man), 4, 7),
        (File::with_votes(&[1, 1, 3, 1, 1, 1]), 1, 1),
        (File::with_votes(&Vec::from_iter(1..=12)), 3, 3),
    ] {
        let survives = &file.json()["failures"]["survives"];
        let found = ["at_once", "one_after_another"].map(|how| survives[how]["nodes"].clone());
        assert_eq!(found, [at_once, in_turn], "{file:?}");
    }
}

fn uneven_votes_have_rules() {
    let verdict = File::with_votes(&[2, 1, 1, 1, 1]).json();
    let row = |failure: &str| {
        let mut rows = list(&verdict["rows"]).iter();
        &rows
            .find(|row| row["failure"] == failure)
            .expect("the row exists")["quorate"]
    };
    assert_eq!(row("2 nodes including n1"), "-");
    assert_eq!(row("2 nodes other than n1"), "3 nodes");
    assert_eq!(row("uneven split"), "the larger side");
    assert_eq!(row("split into halves"), "-");
}

fn loss_that_stops_cluster_is_weakness() {
    for file in incidents() {
        let summary = &file.json()["summary"];
        for (sign, text) in texts(summary, "sign")
            .into_iter()
            .zip(texts(summary, "text"))
        {
            assert!(sign != "survives" || !text.contains("stop"), "{text}");
        }
    }
    let stop = "without the quorum device, the loss of any node stops the cluster";
    let lms = File::of(5).with(DEVICE).with(LMS).json();
    assert!(list(&lms["summary"]).contains(&json!({"sign": "weakness", "text": stop})));
}

fn omitted_cases_are_marked() {
    let verdict = File::with_votes(&Vec::from_iter(1..=12)).json();
    assert_eq!(list(&verdict["failures"]["not_simulated"]).len(), 2);
    assert!(texts(&verdict["summary"], "sign").ends_with(&["not_simulated"; 2]));
    assert!(
        !texts(&verdict["summary"], "text")
            .concat()
            .contains("any split")
    );
    assert_eq!(File::of(32).json()["failures"]["not_simulated"], json!([]));
}

fn scenarios_pass_in_simulation() {
    let mut random = Random::new(2);
    let mut files = incidents();
    files.push(File::of(2).with("totem.transport=udpu totem.rrp_mode=passive quorum.two_node=1"));
    files.push(File::of(3).with("nodelist.node.2.ring0_addr=127.0.1.1"));
    files.extend((0..rounds(30)).map(|_| File::random(&mut random)));
    let mut count = 0;
    for file in files {
        let scratch = Scratch::new("check");
        for scenario in file.scenarios(&scratch) {
            println!("{file:?}: {}", scenario.display());
            printed(&quorate(&[
                OsStr::new("-q"),
                "--scenario".as_ref(),
                scenario.as_ref(),
            ]));
            count += 1;
        }
    }
    assert!(count > 100, "{count}");
}

fn scenarios_replace_no_file() {
    let (scratch, file) = (Scratch::new("check"), File::of(3));
    file.scenarios(&scratch);
    let directory = scratch.path().join("rows");
    let output = check(
        &file.text(),
        &["--scenarios", directory.to_str().expect("UTF-8")],
    );
    assert_eq!(output.status.code(), Some(64));
    assert!(errors(&output).contains("not empty"));
}
