//! Searches for the fewest stages that lead to the new file and keep quorum.
//!
//! The search is breadth-first over files. `candidates` proposes the next files, `stage` knows the steps between two files,
//! and the simulation decides whether those steps are safe. No rule about quorum is repeated here.

use std::collections::{BTreeSet, VecDeque};

use quorate_conf::ClusterConfig;

use super::candidates::candidates;
use super::changes::{Edit, Need};
use super::config_text::Draft;
use super::config_file::File;
use super::settings::CONFIG_VERSION;
use super::stage::{Stage, restart};
use super::step::EditStep;
use super::dry_run::{Setback, Trial};
use super::{Procedure, Task};

/// The search gives up when it has reached this number of intermediate files.
const MOST_FILES: usize = 400;

/// A simulated procedure.
pub(super) struct Plan {
    pub(super) procedure: Procedure,
    pub(super) trial: Trial,
    /// The intermediate files in their order.
    pub(super) stages: Vec<File>,
}

/// Why there is no plan that keeps quorum.
pub(super) enum NoPlan {
    /// All proposals have been tried. This speaks against a single stage.
    Exhausted(Setback),
    TooManyFiles,
}

pub(super) fn keeping_quorum(task: &Task<'_>) -> Result<Plan, NoPlan> {
    let direct = Stage::new(task, task.old, task.new);
    let edit = Edit::new(&task.old.config, &task.new.config);
    let has_new_address = edit
        .changes
        .iter()
        .any(|change| matches!(change.need, Need::NewAddress { .. }));
    let (procedure, trial) = if has_new_address {
        (Procedure::Restart, direct.by_restarts(&task.start))
    } else if edit.needs(Need::Restart) {
        (Procedure::Restart, direct.by_reload(&task.start))
    } else {
        (Procedure::Reload, direct.by_reload(&task.start))
    };
    let stages = Vec::new();
    let plan = trial.and_then(|trial| {
        complete(
            task,
            Plan {
                procedure,
                trial,
                stages,
            },
        )
    });
    plan.or_else(|setback| in_stages(task, setback))
}

fn in_stages(task: &Task<'_>, setback: Setback) -> Result<Plan, NoPlan> {
    let identity = |draft: &Draft| {
        let mut values = draft.values();
        values.remove(CONFIG_VERSION);
        values
    };
    let mut reached = BTreeSet::from([identity(&task.old.draft), identity(&task.new.draft)]);
    let mut queue = VecDeque::from([(Vec::new(), task.start.clone())]);
    while let Some((earlier, before)) = queue.pop_front() {
        if reached.len() > MOST_FILES {
            return Err(NoPlan::TooManyFiles);
        }
        let current = earlier.last().unwrap_or(task.old);
        for draft in candidates(task, current) {
            if reached.contains(&identity(&draft)) {
                continue;
            }
            let file = File::of_stage(earlier.len() + 1, draft, task.old, task.new);
            let Some(file) = file.filter(|file| is_sound(task, &file.config)) else {
                continue;
            };
            let Ok(trial) = Stage::new(task, current, &file).by_reload(&before) else {
                continue;
            };
            reached.insert(identity(&file.draft));
            let last = Stage::new(task, &file, task.new).by_reload(&trial);
            let stages = [&earlier[..], &[file]].concat();
            let plan = last.map(|trial| Plan {
                procedure: Procedure::Stages,
                trial,
                stages: stages.clone(),
            });
            match plan.and_then(|plan| complete(task, plan)) {
                Ok(plan) => return Ok(plan),
                Err(_) => queue.push_back((stages, trial)),
            }
        }
    }
    Err(NoPlan::Exhausted(setback))
}

/// Whether a cluster may run with an intermediate file: it must have no fault that the administrator's files lack.
fn is_sound(task: &Task<'_>, config: &ClusterConfig) -> bool {
    let own = [&task.old.config, &task.new.config];
    let split_brain_keys = |config: &ClusterConfig| {
        let advice = config
            .advice()
            .into_iter()
            .filter(|advice| advice.split_brain);
        BTreeSet::from_iter(advice.map(|advice| advice.key))
    };
    // The device must work as before or afterwards, and must not lose the node on which its server runs.
    let device = |config: &ClusterConfig| {
        let host = config.keys().get("quorum.device.net.host").cloned();
        (
            host,
            config
                .device()
                .map(|device| (device.server, device.server_link)),
        )
    };
    let ports = BTreeSet::from_iter(config.links().into_iter().map(|link| config.socket(link)));
    let shares_socket = ports.len() < config.links().len()
        && config
            .nodes()
            .iter()
            .any(|node| super::changes::addresses(config, node.id).len() < config.links().len());
    config.addresses().absent.is_empty()
        && !shares_socket
        && own
            .iter()
            .any(|own| split_brain_keys(config).is_subset(&split_brain_keys(own)))
        && (!config.has_device() || own.iter().any(|own| device(own) == device(config)))
}

/// Adds the steps after which the cluster behaves as if it had started with the new file, which the table assumes.
fn complete(task: &Task<'_>, mut plan: Plan) -> Result<Plan, Setback> {
    let new = &task.new.config;
    let running = plan.trial.running();
    let has_old_timers = running.iter().any(|node| {
        let config = plan.trial.cluster.running_config(*node);
        new.links()
            .into_iter()
            .any(|link| config.pings(link) != new.pings(link))
    });
    if has_old_timers {
        plan.trial
            .run(EditStep::reload_again(task.new, running[0]))?;
    }
    if !plan.trial.behaves_like(&task.goal)? {
        let mut restarted = plan.trial.clone();
        let restarts = restart(&mut restarted, new, &running);
        if restarts.is_ok() && restarted.behaves_like(&task.goal)? {
            plan.trial = restarted;
            plan.procedure = plan.procedure.max(Procedure::Restart);
        }
    }
    Ok(plan)
}
