//! Chooses the recommended procedure for an edit, and says what the procedure promises.
//!
//! The choice is the first of these that applies:
//!
//! * Nothing is to be done if the files have the same settings.
//! * No procedure is recommended if the edit cannot be simulated reliably.
//! * A plan that keeps quorum is recommended if `plan` finds one.
//! * The user should repair the cluster first if only the failures of `--down` prevent such a plan.
//! * Otherwise the whole cluster must stop.
//!
//! The printed steps, the JSON and the scenario all come from the same dry run of the chosen plan.

use quorate_cluster::OperationError;
use quorate_conf::{Advice, ClusterConfig, escape};
use quorate_scenario::Operation;
use serde::Serialize;

use super::changes::{Change, Edit, ReloadEffect};
use super::cluster_managers;
use super::config_file::ConfigFile;
use super::plan::{NoPlan, Plan, keeping_quorum};
use super::settings::{CONFIG_VERSION, Need};
use super::stage::Stage;
use super::step::{EditStep, names};
use super::verification::{Verification, verifications};
use super::{EditTask, Procedure};
use crate::down::{after_edit, has_no_network};
use crate::failures::SimulatedFailure;
use crate::question::SourceFile;
use crate::scenarios::{self, CONFIG, OLD_CONFIG};
use crate::table::{Sign, Statement};

/// The result of `quorate check --from`: what an edit changes, and how to apply it to a running
/// cluster. `--json` prints this structure as `edit`.
#[derive(Debug, Default, Serialize)]
pub struct EditVerdict {
    /// The path of the old file, as the user has written it.
    pub from: String,
    pub changes: Vec<Change>,
    config_version: ConfigVersion,
    pub procedure: Procedure,
    /// The instructions for the user.
    pub steps: Vec<String>,
    /// The files that the cluster reloads before the new file, in their order.
    pub(crate) stages: Vec<IntermediateFile>,
    /// The commands with which the user checks the result in the last step.
    verify: Vec<Verification>,
    /// Whether all running nodes keep quorum during the procedure, and have quorum in the end.
    /// `None` if no procedure was simulated.
    keeps_quorum: Option<bool>,
    /// Sentences about the steps, such as whether quorum holds throughout, and which risks remain.
    pub summary: Vec<Statement>,
    /// The texts of those sentences in `summary` that the report prints above the first step.
    #[serde(skip)]
    precautions: Vec<String>,
    /// Whether the cluster, after the steps, behaves like a cluster that was started with the new
    /// file. Only then does the table of failures apply.
    #[serde(skip)]
    reaches_table: bool,
    /// The scenario that rehearses the steps, without the header that `--scenarios` puts before it.
    /// `None` if there are no steps.
    #[serde(skip)]
    pub(crate) scenario: Option<String>,
}

/// The values of `totem.config_version` in the old and the new file.
#[derive(Debug, Default, Serialize)]
struct ConfigVersion {
    old: Option<u64>,
    new: Option<u64>,
    has_risen: bool,
}

/// A corosync.conf that the cluster runs with between the old and the new file.
#[derive(Debug, Serialize)]
pub(crate) struct IntermediateFile {
    /// The file's name, such as `stage-1.conf`.
    pub(crate) file: String,
    /// The differences from the file that the cluster has before this one.
    changes: Vec<Change>,
    #[serde(skip)]
    pub(crate) text: Vec<u8>,
}

impl EditVerdict {
    /// Compares the old and the new file, and plans the edit for a cluster that has the failures
    /// `down`. Each file is passed with its parsed configuration.
    pub(crate) fn new(
        old: (&SourceFile, &ClusterConfig),
        new: (&SourceFile, &ClusterConfig),
        down: &[SimulatedFailure],
    ) -> Self {
        // Compare the files, and begin with a verdict that recommends nothing.
        let old = ConfigFile::of_user(old.0, old.1, OLD_CONFIG);
        let new = ConfigFile::of_user(new.0, new.1, CONFIG);
        let edit = Edit::new(&old.config, &new.config);
        let is_unchanged = edit.changes.is_empty() && old.version() == new.version();
        let mut verdict = Self {
            from: old.name.clone(),
            changes: edit.changes.clone(),
            config_version: ConfigVersion {
                old: old.version(),
                new: new.version(),
                has_risen: new.version() > old.version(),
            },
            procedure: if is_unchanged {
                Procedure::Nothing
            } else {
                Procedure::Unknown
            },
            ..Self::default()
        };
        verdict.describe_version();
        if is_unchanged {
            return verdict;
        }
        // Plan the steps in a simulated cluster, or tell the user why that is not possible.
        if let Some(reason) = why_not_simulated(&edit, down) {
            verdict.say_not_simulated(reason);
        } else if let Err(error) =
            EditTask::new(&old, &new, down).and_then(|task| verdict.recommend(&task, &edit))
        {
            verdict.say_not_simulated(error);
        }
        // The version that the new file needs depends on the number of stages, so this comes last.
        if let Some(advice) = verdict.advice_for_proxmox() {
            let change = advice.change;
            let text = format!(
                "config_version leaves no numbers for the stages; on Proxmox, first {change} in the new file"
            );
            verdict.say_before_steps(Sign::Fact, text);
        } else if let Some(advice) = verdict.advice() {
            let change = advice.change;
            let text = format!(
                "to raise config_version, first {change} in the new file, and check that file again"
            );
            verdict.say_before_steps(Sign::Fact, text);
        }
        verdict
    }

    /// Returns whether `--strict` accepts the edit. Unless nothing changes, the steps must keep
    /// quorum, and leave the cluster behaving as if it had started with the new file.
    pub(crate) fn is_safe(&self) -> bool {
        self.procedure == Procedure::Nothing
            || (self.keeps_quorum == Some(true) && self.reaches_table)
    }

    /// Returns the advice to raise `config_version`, if the old file has a version and the edit
    /// does not raise it.
    pub(crate) fn advice(&self) -> Option<Advice> {
        let ConfigVersion {
            old,
            new,
            has_risen,
        } = self.config_version;
        if has_risen || self.procedure == Procedure::Nothing {
            None
        } else if new.is_some() && new < old {
            self.raise_version("it is lower than before: a node that starts with this file beside one with the old stops, and Proxmox does not install the file")
        } else if new.is_none() {
            self.raise_version("it is missing: Proxmox does not install the file, and a node that has missed the edit joins unnoticed")
        } else {
            self.raise_version("it has not risen: a node that has missed the edit joins unnoticed")
        }
    }

    /// Returns the advice to raise `config_version` further, if the edit has raised it too little
    /// to give each intermediate file a number. Proxmox's manual asks for a higher version with
    /// every file.
    pub(crate) fn advice_for_proxmox(&self) -> Option<Advice> {
        let ConfigVersion { new, has_risen, .. } = self.config_version;
        if has_risen && new < self.lowest_version() {
            self.raise_version(
                "it is too low to rise with each stage of the edit, as Proxmox's manual asks",
            )
        } else {
            None
        }
    }

    /// Returns the lowest `config_version` for the new file that leaves a number for each
    /// intermediate file, or `None` if the old file has no version.
    fn lowest_version(&self) -> Option<u64> {
        let old = self.config_version.old?;
        Some(old.saturating_add(self.stages.len() as u64 + 1))
    }

    /// Returns the advice to raise `config_version` to a number that leaves room for all
    /// intermediate files, or `None` if the old file has no version.
    fn raise_version(&self, reason: &str) -> Option<Advice> {
        let version = self.lowest_version()?;
        Some(
            Advice::new(CONFIG_VERSION, reason, format!("set it to {version}"))
                .sets(CONFIG_VERSION, version),
        )
    }

    /// Divides [`Self::summary`] into the warnings to read before the first step, and the rest.
    #[must_use]
    pub fn precautions_and_rest(&self) -> (Vec<Statement>, Vec<Statement>) {
        let statements = self.summary.iter().cloned();
        statements.partition(|statement| self.precautions.contains(&statement.text))
    }

    /// Adds a sentence to the summary, with control characters escaped.
    fn say(&mut self, sign: Sign, text: impl AsRef<str>) {
        let text = escape(text.as_ref()).to_string();
        self.summary.push(Statement { sign, text });
    }

    fn say_before_steps(&mut self, sign: Sign, text: impl AsRef<str>) {
        self.precautions.push(escape(text.as_ref()).to_string());
        self.say(sign, text);
    }

    fn say_not_simulated(&mut self, reason: impl std::fmt::Display) {
        self.say(
            Sign::NotSimulated,
            format!("not simulated, so no procedure is recommended: {reason}"),
        );
    }

    fn describe_version(&mut self) {
        let word = |version: Option<u64>| version.map_or("none".to_owned(), |it| it.to_string());
        let old = word(self.config_version.old);
        let new = word(self.config_version.new);
        if self.config_version.has_risen {
            self.say(
                Sign::Fact,
                format!("config_version has risen from {old} to {new}"),
            );
        } else {
            let text = format!("config_version has not risen: it was {old}, and is {new}");
            if self.advice().is_some() {
                self.say_before_steps(Sign::Weakness, text);
            } else {
                self.say(Sign::Fact, text);
            }
        }
    }

    /// Records a procedure that keeps quorum, or else recommends a repair or a stop.
    fn recommend(&mut self, task: &EditTask<'_>, edit: &Edit<'_>) -> Result<(), OperationError> {
        // Try to keep the cluster running, unless the edit must first bring back its whole network,
        // or has a change that needs a stop anyway.
        let still_down = after_edit(task.down, edit.old, edit.new);
        if has_no_network(task.down, edit.old) && !has_no_network(&still_down, edit.new) {
            self.say(Sign::Fact, "no link works now, so the steps assume that the machines have moved to the new addresses");
        } else if !edit.needs(Need::Stop) {
            match keeping_quorum(task) {
                Ok(plan) => return self.adopt(task, edit, plan),
                Err(NoPlan::TooManyFiles) => {
                    self.say_not_simulated(
                        "the edit has too many possible stages; divide it into smaller edits",
                    );
                    return Ok(());
                }
                Err(NoPlan::Exhausted(setback)) => {
                    self.say(Sign::Weakness, format!("in the running cluster, {setback}, and Quorate has found no stages that avoid this"));
                }
            }
            // There is no plan for the damaged cluster. If the intact cluster has one, recommend a
            // repair instead of a stop.
            if !task.down.is_empty()
                && keeping_quorum(&EditTask::new(task.old, task.new, &[])?).is_ok()
            {
                let down = crate::down::describe(edit.old, task.down);
                self.say(Sign::Fact, format!("the edit needs no stop once you have repaired {down}; then check it without --down"));
                self.procedure = Procedure::Repair;
                self.keeps_quorum = Some(false);
                return Ok(());
            }
        }
        // The last resort works for any change: stop all nodes, copy the file, and start them.
        let plan = Plan {
            procedure: Procedure::Stop,
            dry_run: Stage::new(task, task.old, task.new).by_stop(&task.start)?,
            stages: Vec::new(),
        };
        self.adopt(task, edit, plan)
    }

    /// Completes `plan` with the steps for Proxmox and Pacemaker and for verification, records it
    /// as the recommendation, and adds the warnings that apply.
    fn adopt(
        &mut self,
        task: &EditTask<'_>,
        edit: &Edit<'_>,
        mut plan: Plan,
    ) -> Result<(), OperationError> {
        self.reaches_table = plan.dry_run.behaves_like(&task.goal)?;
        cluster_managers::after_edit(&mut plan.dry_run, edit, task.new);
        self.verify = verifications(edit, &plan.dry_run.state());
        let commands = Vec::from_iter(self.verify.iter().map(ToString::to_string));
        plan.dry_run.add_manual_step(format!(
            "check the result on every running node:\n{}",
            commands.join(";\n")
        ));
        self.procedure = plan.procedure;
        self.steps = plan.dry_run.steps().map(|step| step.text.clone()).collect();
        self.scenario =
            Some(scenarios::setup(&task.setup, edit.old.nodes().len()) + &plan.dry_run.scenario());
        self.describe_stages(task.old, &plan.stages);
        // Say what the procedure promises, and add the warnings to read before the first step.
        let may_drop_node = plan.procedure != Procedure::Stop && edit.changes_encryption();
        self.describe_quorum(task, &plan, may_drop_node);
        if plan.procedure != Procedure::Stop && cluster_managers::may_be_proxmox(task.old) {
            self.say_before_steps(Sign::Fact, cluster_managers::PROXMOX_NOTE);
        }
        let mut operations = plan.dry_run.steps().flat_map(|step| &step.operations);
        if operations.any(|operation| matches!(operation, Operation::Leave(_))) {
            self.say_before_steps(Sign::Depends, cluster_managers::FENCING_NOTE);
        }
        if may_drop_node {
            self.say_before_steps(Sign::Depends, cluster_managers::ENCRYPTION_NOTE);
        }
        if cluster_managers::changes_identity(edit) {
            self.say_before_steps(Sign::Depends, cluster_managers::RENAMING_NOTE);
        }
        let has_moved = has_no_network(task.down, edit.old);
        if has_moved || task.down.iter().any(SimulatedFailure::is_node) {
            self.say_before_steps(Sign::Depends, cluster_managers::UNCLEAN_NOTE);
        }
        if has_moved {
            self.say_before_steps(Sign::Depends, cluster_managers::ADDRESSES_NOTE);
        }
        self.describe_moved_nodes(task, edit, &plan);
        Ok(())
    }

    /// Tells the user how to start the nodes that are down and get a new address, if they would
    /// join. Such a node may be down only because its machine has the new address already.
    fn describe_moved_nodes(&mut self, task: &EditTask<'_>, edit: &Edit<'_>, plan: &Plan) {
        let mut moved = Vec::from_iter(edit.new_addresses().into_iter().map(|(node, _)| node.id));
        moved.retain(|node| task.is_node_down(*node));
        moved.dedup();
        let start = EditStep::start(edit.new, &moved);
        if moved.is_empty() || plan.dry_run.clone().run(start.clone()).is_err() {
            return;
        }
        self.say(Sign::Fact, format!(
            "to bring {} back afterwards, stop corosync there, copy {} to /etc/corosync/corosync.conf there, {}",
            names(edit.new, &moved), task.new.name, start.text
        ));
    }

    /// Records the intermediate files, and says how each differs from the file before it.
    fn describe_stages(&mut self, old: &ConfigFile, stages: &[ConfigFile]) {
        let has = |effect| self.changes.iter().any(|change| change.reload == effect);
        if has(ReloadEffect::Refused) && has(ReloadEffect::Applied) {
            self.say(Sign::Fact, "a plain reload would apply none of the changes, because corosync refuses one of them");
        }
        for (previous, file) in std::iter::once(old).chain(stages).zip(stages) {
            let changes = Edit::new(&previous.config, &file.config).changes;
            let texts = Vec::from_iter(changes.iter().map(|change| &change.text[..]));
            self.say(
                Sign::Fact,
                format!(
                    "{} is {}, except that {}",
                    file.name,
                    previous.name,
                    texts.join(", ")
                ),
            );
            self.stages.push(IntermediateFile {
                file: file.name.clone(),
                changes,
                text: file.text.to_bytes(),
            });
        }
        if !stages.is_empty() {
            self.say(
                Sign::Fact,
                "--scenarios DIRECTORY writes the file of each stage",
            );
        }
    }

    /// Says whether the nodes have quorum during and after the steps of `plan`, and sets
    /// `keeps_quorum`. `may_drop_node` is true if a reload changes the encryption, which can drop a
    /// node although the simulation does not show that.
    fn describe_quorum(&mut self, task: &EditTask<'_>, plan: &Plan, may_drop_node: bool) {
        // Find the nodes that should be quorate after the last step, but are down or inquorate.
        let state = plan.dry_run.state();
        let mut missing = task.startable_nodes(&task.new.config);
        missing.retain(|node| state.get(node).is_none_or(|status| !status.quorate));
        let had_quorum = task.start.has_quorum();
        self.keeps_quorum = Some(
            had_quorum && missing.is_empty() && plan.procedure != Procedure::Stop && !may_drop_node,
        );
        // Describe the time during the steps. Only the most serious case is mentioned.
        if plan.procedure == Procedure::Stop {
            self.say(Sign::Weakness, "the whole cluster is down meanwhile");
        } else if !had_quorum {
            self.say_before_steps(Sign::Weakness, "the cluster has no quorum at the start; be sure that the other nodes are off, and not just unreachable");
        } else if may_drop_node {
            self.say(
                Sign::Weakness,
                "a node can lose quorum during the reload that changes the encryption",
            );
        } else if missing.is_empty() && task.down.is_empty() {
            self.say(Sign::Survives, "quorum holds throughout, if all nodes are up at the start and nothing fails meanwhile");
        } else if missing.is_empty() {
            let down = crate::down::describe(&task.old.config, task.down);
            self.say(
                Sign::Survives,
                format!("quorum holds throughout, if nothing fails besides {down}"),
            );
        }
        // Describe the cluster after the steps, and whether the table of failures applies to it.
        if !missing.is_empty() {
            self.say_before_steps(
                Sign::Weakness,
                format!(
                    "afterwards, quorum is missing on {}",
                    names(&task.new.config, &missing)
                ),
            );
        }
        if self.reaches_table {
            self.say(Sign::Fact, "what follows is the cluster afterwards");
        } else {
            self.say(
                Sign::Weakness,
                "the table below applies only once all nodes have stopped and started together",
            );
        }
    }
}

fn why_not_simulated(edit: &Edit<'_>, down: &[SimulatedFailure]) -> Option<&'static str> {
    let Edit { old, new, .. } = edit;
    let has_dead_link = [old, new]
        .iter()
        .any(|config| !config.addresses().dead_links.is_empty());
    // The file configures a quorum device, but the device cannot run.
    let is_broken = |config: &ClusterConfig| config.has_device() && config.device().is_none();
    // At least one node can start with the file, and is not named by `--down`.
    let runs_a_node = |config: &ClusterConfig| {
        let absent = config.addresses().absent;
        let mut nodes = config.nodes().iter();
        nodes.any(|node| {
            !absent.contains(&node.id) && !down.contains(&SimulatedFailure::Node(node.id.0))
        })
    };
    if !old.has_votequorum() || !new.has_votequorum() {
        Some("the cluster does not use votequorum")
    } else if has_dead_link {
        Some(
            "a node has a loopback address; if its host name resolves differently on the nodes, pass --hosts FILE",
        )
    } else if !new.addresses().absent.is_empty() {
        Some("a node cannot start with the new file; follow the advice first")
    } else if !runs_a_node(old) || !runs_a_node(new) {
        Some("no node runs before the edit, or none would run afterwards")
    } else if is_broken(new) && (!is_broken(old) || edit.changes_key("quorum.device")) {
        Some("the quorum device does not work with the new file; follow the advice first")
    } else if edit.needs(Need::Stop) {
        // A stop applies any other change too.
        None
    } else if edit.needs(Need::Hosts) {
        Some(
            "the addresses of some host names are unknown here; pass the nodes' /etc/hosts with --hosts FILE",
        )
    } else if edit.needs(Need::Unknown) {
        Some(
            "the effect of a change is unknown; check the other changes without it, and try it on a test cluster",
        )
    } else {
        None
    }
}
