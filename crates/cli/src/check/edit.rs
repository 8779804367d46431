//! `--from`: what to do so that a running cluster takes a new file, and whether it keeps quorum meanwhile.

use quorate_conf::{Advice, Change, ClusterConfig, Edit, Procedure, escape};
use quorate_engine::NodeId;
use quorate_scenario::Operation;
use quorate_sim::failures::Failures;
use serde::Serialize;

use super::procedure::{Trial, simulate};
use super::summary::{Sign, Statement};

/// The result, as the key `edit` of `--json`.
#[derive(Debug, Serialize)]
pub(super) struct EditVerdict {
    /// The name of the old file.
    pub(super) from: String,
    pub(super) changes: Vec<Change>,
    config_version: ConfigVersion,
    pub(super) procedure: Procedure,
    /// The procedure for people, in order.
    pub(super) steps: Vec<String>,
    /// Whether all running nodes keep quorum during the procedure, and have it in the end; `None` if it was not simulated.
    keeps_quorum: Option<bool>,
    pub(super) summary: Vec<Statement>,
    /// The steps of its scenario.
    #[serde(skip)]
    pub(super) scenario: Option<String>,
}

#[derive(Debug, Serialize)]
struct ConfigVersion {
    old: Option<u64>,
    new: Option<u64>,
    has_risen: bool,
}

impl EditVerdict {
    /// `failures` are those of the new file.
    pub(super) fn new(from: String, edit: &Edit<'_>, failures: Option<&Failures>) -> Self {
        let ([old, new], procedure) = (edit.config_versions(), edit.procedure());
        let mut verdict = Self {
            from,
            changes: edit.changes.clone(),
            config_version: ConfigVersion {
                old,
                new,
                has_risen: new > old,
            },
            procedure,
            steps: steps(edit, procedure),
            keeps_quorum: None,
            summary: Vec::new(),
            scenario: None,
        };
        verdict.describe_version();
        let has_quorum = edit.old.has_votequorum() && edit.new.has_votequorum();
        match procedure {
            Procedure::Nothing => return verdict,
            Procedure::Unknown => verdict.say(
                Sign::NotSimulated,
                "not simulated: the effect of a change is unknown",
            ),
            _ if !has_quorum => verdict.say(
                Sign::NotSimulated,
                "not simulated: a cluster without votequorum",
            ),
            _ => match simulate(edit, procedure) {
                Ok(trial) => verdict.describe_trial(edit, trial, failures),
                Err(error) => verdict.say(Sign::NotSimulated, format!("not simulated: {error}")),
            },
        }
        if procedure != Procedure::Reload || !edit.removed().is_empty() {
            verdict.say(Sign::Depends, FENCING);
        }
        verdict
    }

    /// Whether the cluster stops, by intent or because it loses quorum.
    pub(super) fn stops_cluster(&self) -> bool {
        self.procedure == Procedure::Stop || self.keeps_quorum == Some(false)
    }

    /// Advice on a version that should have risen.
    pub(super) fn advice(&self) -> Option<Advice> {
        const KEY: &str = "totem.config_version";
        let ConfigVersion {
            old,
            new,
            has_risen,
        } = self.config_version;
        let reason = match (old?, new) {
            _ if has_risen || self.procedure == Procedure::Nothing => return None,
            (old, Some(new)) if new < old => {
                "it is lower than before: a node that starts with this file beside one with the old stops"
            }
            _ => {
                "it has not risen: Proxmox does not take the file, and a node that has missed the edit joins unnoticed"
            }
        };
        let next = old?.saturating_add(1);
        Some(Advice::new(KEY, reason, format!("set it to {next}")).sets(KEY, next))
    }

    fn say(&mut self, sign: Sign, text: impl Into<String>) {
        let text = text.into();
        self.summary.push(Statement { sign, text });
    }

    fn describe_version(&mut self) {
        let ConfigVersion {
            old,
            new,
            has_risen,
        } = self.config_version;
        let [old, new] =
            [old, new].map(|version| version.map_or("none".to_owned(), |it| it.to_string()));
        if has_risen {
            self.say(
                Sign::Fact,
                format!("config_version has risen from {old} to {new}"),
            );
        } else {
            let sign = if self.advice().is_some() {
                Sign::Weakness
            } else {
                Sign::Fact
            };
            self.say(
                sign,
                format!("config_version has not risen: it was {old}, and is {new}"),
            );
        }
    }

    fn describe_trial(&mut self, edit: &Edit<'_>, trial: Trial, failures: Option<&Failures>) {
        let holds = trial.loses_quorum_at.is_none() && trial.missing.is_empty();
        (self.keeps_quorum, self.scenario) = (Some(holds), Some(trial.steps));
        let when = match &trial.loses_quorum_at {
            _ if self.procedure == Procedure::Stop => {
                Some("the whole cluster is down meanwhile".to_owned())
            }
            Some(Operation::Leave(nodes)) => Some(format!(
                "quorum is lost when {} stops",
                names(edit.old, nodes)
            )),
            Some(Operation::Up(nodes)) => Some(format!(
                "quorum is lost when {} starts",
                names(edit.new, nodes)
            )),
            Some(_) => Some("quorum is lost at the reload".to_owned()),
            None => None,
        };
        match when {
            Some(text) => self.say(Sign::Weakness, text),
            None if holds => self.say(
                Sign::Survives,
                "quorum holds throughout, if all nodes are up at the start",
            ),
            None => {}
        }
        let expected = failures.map(|failures| failures.quorum);
        if !trial.missing.is_empty() {
            self.say(
                Sign::Weakness,
                format!(
                    "afterwards, quorum is missing on {}",
                    names(edit.new, &trial.missing)
                ),
            );
        } else if let (Some(quorum), true) = (trial.quorum, trial.quorum != expected) {
            let text = format!(
                "afterwards quorum is {quorum}; what follows holds only after a stop of the whole cluster"
            );
            self.say(Sign::Weakness, text);
        } else {
            self.say(Sign::Fact, "what follows is the cluster afterwards");
        }
    }
}

const FENCING: &str = "Pacemaker or Proxmox HA can fence a node while its corosync is down or without quorum. With \
    Pacemaker, stop it on that node before corosync (pcs cluster stop, crm cluster stop). On Proxmox, first stop pve-ha-lrm on \
    all nodes, then pve-ha-crm, and start them afterwards";

fn names(config: &ClusterConfig, nodes: &[NodeId]) -> String {
    let names = nodes.iter().filter_map(|node| config.node(*node));
    Vec::from_iter(names.map(|node| escape(&node.name))).join(", ")
}

fn steps(edit: &Edit<'_>, procedure: Procedure) -> Vec<String> {
    let mut steps: Vec<String> = Vec::new();
    let (removed, added) = (edit.removed(), edit.added());
    match procedure {
        Procedure::Nothing => return steps,
        Procedure::Unknown => {
            return vec![
                "try the edit on a test cluster; a stop of the whole cluster applies any change"
                    .to_owned(),
            ];
        }
        Procedure::Stop => {
            steps.push("stop corosync on all nodes".to_owned());
            steps.push("copy the file to all nodes".to_owned());
            steps.push("start corosync on all nodes".to_owned());
        }
        Procedure::Reload | Procedure::Restart => {
            if !removed.is_empty() {
                steps.push(format!(
                    "stop corosync on {}, for good",
                    names(edit.old, &removed)
                ));
            }
            steps.push(if edit.is_refused() {
                "copy the file to all nodes; the reload that Proxmox then tries fails".to_owned()
            } else {
                "copy the file to all nodes and run corosync-cfgtool -R on one; Proxmox does both when the file is saved".to_owned()
            });
        }
    }
    match edit.devices() {
        [false, true] => steps.push("start corosync-qdevice on all nodes".to_owned()),
        [true, false] => steps.push("disable corosync-qdevice on all nodes".to_owned()),
        _ => {}
    }
    if procedure != Procedure::Stop && !added.is_empty() {
        steps.push(format!("start corosync on {}", names(edit.new, &added)));
    }
    if procedure == Procedure::Restart {
        steps.push(
            "restart corosync on one node at a time, and wait until it has joined".to_owned(),
        );
    }
    steps
}
