//! The promises of `quorate check --from` for generated edits.
//!
//! The long form follows the printed steps on real daemons. After each step, the members and votes must be those of the
//! simulation. corosync's own logs must show no loss of quorum, the commands of the last step must print what it says, and
//! the cluster must then survive a failure from its table.
//!
//! On a busy machine, an edit of the encryption can fail here: corosync rarely drops a node during
//! that reload, as the command warns. The logs then have "Unable to decrypt packet".
//!
//! With `QUORATE_RECORD=1`, the long form stores the operations and states of each run that has passed in `recorded`. The
//! short form requires that today's advice is still the recorded one, and replays the recording in the simulation.

mod generate;

use std::fs;
use std::path::PathBuf;

use quorate_testkit::check_files::list;
use quorate_testkit::command::{printed, quorate};
use quorate_testkit::random::is_long;
use quorate_testkit::{Random, Shell, Suite, source_root};
use serde_json::Value;

use super::check_edits::{check_on, run_on_real_daemons, running_nodes, verifications};
use crate::commands::check::from::{check_edit, with_edit};
use crate::programs::qnetd;
use generate::Edit;

const EDITS: u64 = 60;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for seed in 1..=EDITS {
        suite.test(&format!("recorded/{seed:02}"), move || {
            Advised::generate(seed).replay()
        });
        if is_long() {
            suite.test_with(
                &format!("real/{seed:02}"),
                &qnetd::requirements(),
                move || Advised::generate(seed).follow(),
            );
        }
    }
}

fn own_file(name: &str) -> PathBuf {
    source_root()
        .join("tests/simulator/conformance/generated_edits")
        .join(name)
}

/// An edit for which `quorate check` recommends a procedure, and says that the result survives a failure.
struct Advised {
    edit: Edit,
    shell: Shell,
    verdict: Value,
    /// The scenario of the procedure, and the steps of the failure.
    procedure: String,
    failure: String,
    recording: PathBuf,
}

impl Advised {
    fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut attempts = (0..100).filter_map(|_| Self::attempt(seed, &mut random));
        attempts.next().expect("one of 100 edits gets a procedure")
    }

    fn attempt(seed: u64, random: &mut Random) -> Option<Self> {
        let edit = Edit::random(random);
        let shell = with_edit(&edit.before(), &edit.after());
        let mut options = vec!["--json", "--scenarios", "rows"];
        options.extend(edit.down.iter().flat_map(|down| ["--down", down]));
        let output = check_edit(&shell, &options);
        match output.status.code() {
            Some(0) => {}
            Some(2 | 64) => return None,
            _ => panic!("{edit:?}: {output:?}"),
        }
        let verdict: Value = serde_json::from_slice(&output.stdout).unwrap();
        let scenario = |number: usize| {
            let mut all = fs::read_dir(shell.path("rows")).ok()?.flatten();
            let file = all.find(|file| {
                file.file_name()
                    .to_string_lossy()
                    .starts_with(&format!("{number:02}-"))
            })?;
            fs::read_to_string(file.path()).ok()
        };
        let is_survived = |row: &Value| {
            (row["effect"] == "none" || row["effect"] == "part")
                && list(&row["case"]["failures"]).len() == 1
        };
        let rows = (1..).zip(list(&verdict["rows"]));
        let survived = Vec::from_iter(
            rows.filter(|(_, row)| is_survived(row))
                .map(|(number, _)| number),
        );
        if survived.is_empty() || list(&verdict["edit"]["changes"]).is_empty() {
            return None;
        }
        let row = scenario(random.pick(&survived))?;
        Some(Self {
            procedure: scenario(0)?,
            failure: row[row.find("[[step]]")?..].to_owned(),
            recording: own_file(&format!("recorded/{seed:02}.toml")),
            edit,
            shell,
            verdict,
        })
    }

    /// Without the sentences of the steps, so that better wording needs no new recording.
    fn operations_and_states(&self) -> String {
        let bare = |text: &str| -> String {
            let lines = text.split_inclusive('\n');
            lines
                .filter(|line| !line.starts_with(['#', '\n']))
                .collect()
        };
        format!(
            "{}{}# the failure\n{}",
            self.edit.comment(),
            bare(&self.procedure),
            bare(&self.failure)
        )
    }

    fn replay(&self) {
        let recorded = fs::read_to_string(&self.recording).unwrap();
        let advised = self.operations_and_states();
        assert!(
            advised == recorded,
            "real daemons have not confirmed this advice; see {}:\n{advised}",
            file!()
        );
        let scenario = self.shell.path("rows/recorded.toml");
        fs::write(&scenario, recorded).unwrap();
        printed(&quorate(&["--scenario".as_ref(), scenario.as_os_str()]));
    }

    fn follow(&self) {
        const LOG: &str = "$QUORATE_NODE_DIR/corosync.log";

        let (cluster, steps) = self
            .procedure
            .split_at(self.procedure.find("# 1. ").unwrap());
        let mut text = self.edit.comment() + cluster;
        let old_nodes = 1..=self.edit.before().nodes() as u64;
        for node in old_nodes.filter(|node| self.edit.down != Some(format!("n{node}"))) {
            text += &check_on(node, &format!("echo the edit begins >> {LOG}"));
        }
        text += steps;
        text += &verifications(&self.verdict);
        if self.verdict["edit"]["keeps_quorum"] == true {
            for node in running_nodes(&self.verdict) {
                text += &check_on(
                    node,
                    &format!("awk -f '{}' {LOG}", own_file("kept_quorum.awk").display()),
                );
            }
        }
        text += &self.failure;
        run_on_real_daemons(&self.shell, "rows/real.toml", &text);
        if std::env::var("QUORATE_RECORD").is_ok_and(|value| value == "1") {
            fs::write(&self.recording, self.operations_and_states()).unwrap();
        }
    }
}
