//! Searches for the fewest stages that lead to the new file and keep quorum.
//!
//! The planner first tries to install the new file directly. If that fails, it searches
//! breadth-first over intermediate files. `candidates` proposes the next files, `stage` knows the
//! steps between two files, and the simulation decides whether those steps are safe. No rule about
//! quorum is repeated here.
//!
//! For example, three nodes cannot become seven by one reload, because the quorum would rise to
//! four votes before any new node runs. The search then tries a file with one more node, and from
//! each file that it reaches safely, it tries the new file again.

use std::collections::{BTreeSet, VecDeque};

use quorate_conf::ClusterConfig;

use super::candidates::candidates;
use super::changes::Edit;
use super::config_file::ConfigFile;
use super::config_text::ConfigText;
use super::dry_run::{DryRun, Rejection};
use super::settings::{CONFIG_VERSION, Need};
use super::stage::{Stage, restart};
use super::step::EditStep;
use super::{EditTask, Procedure};
use crate::split_brain;

/// The number of files after which the search gives up.
const MAX_FILES: usize = 400;

/// A sequence of steps that gives a running cluster its new file. All steps have been simulated.
pub(super) struct Plan {
    pub(super) procedure: Procedure,
    /// The steps, and the simulated cluster as they have left it.
    pub(super) dry_run: DryRun,
    /// The files that the cluster reloads before the new file, in their order.
    pub(super) stages: Vec<ConfigFile>,
}

/// The reason why no plan that keeps quorum was found.
pub(super) enum NoPlan {
    /// No sequence of proposed files leads safely to the new file. The value says why that file
    /// cannot be installed directly.
    Exhausted(Rejection),
    /// The search has given up after [`MAX_FILES`] files, so a plan may still exist.
    TooManyFiles,
}

/// Returns a plan that applies the edit without losing quorum, with as few intermediate files as
/// the search can find.
pub(super) fn keeping_quorum(task: &EditTask<'_>) -> Result<Plan, NoPlan> {
    let direct = Stage::new(task, task.old, task.new);
    let edit = Edit::new(&task.old.config, &task.new.config);
    let has_new_address = edit
        .changes
        .iter()
        .any(|change| matches!(change.need, Need::NewAddress { .. }));
    let (procedure, dry_run) = if has_new_address {
        (Procedure::Restart, direct.by_restarts(&task.start))
    } else if edit.needs(Need::Restart) {
        (Procedure::Restart, direct.by_reload(&task.start))
    } else {
        (Procedure::Reload, direct.by_reload(&task.start))
    };
    let plan = dry_run.map(|dry_run| Plan {
        procedure,
        dry_run,
        stages: Vec::new(),
    });
    let plan = plan.and_then(|plan| add_final_steps(task, plan));
    plan.or_else(|rejection| in_stages(task, rejection))
}

/// Searches for intermediate files that lead to the new file. `rejection` says why the new file
/// cannot be installed directly, and is returned if no stages help.
fn in_stages(task: &EditTask<'_>, rejection: Rejection) -> Result<Plan, NoPlan> {
    // Files that differ only in their version or layout count as the same file.
    let identity = |text: &ConfigText| {
        let mut values = text.values();
        values.remove(CONFIG_VERSION);
        values
    };
    let mut reached = BTreeSet::from([identity(&task.old.text), identity(&task.new.text)]);
    // Each entry has the intermediate files so far, and the dry run that has installed them.
    let mut queue = VecDeque::from([(Vec::new(), task.start.clone())]);
    while let Some((earlier, before)) = queue.pop_front() {
        if reached.len() > MAX_FILES {
            return Err(NoPlan::TooManyFiles);
        }
        let current = earlier.last().unwrap_or(task.old);
        for text in candidates(task, current) {
            if reached.contains(&identity(&text)) {
                continue;
            }
            let file = ConfigFile::of_stage(earlier.len() + 1, text, task.old, task.new);
            let Some(file) = file.filter(|file| is_sound(task, &file.config)) else {
                continue;
            };
            let Ok(dry_run) = Stage::new(task, current, &file).by_reload(&before) else {
                continue;
            };
            // The file counts as reached only here: a file that fails from one predecessor may work
            // from another.
            reached.insert(identity(&file.text));
            // Try to finish from this file. If that fails, queue the file, so that a further one
            // can follow it.
            let last = Stage::new(task, &file, task.new).by_reload(&dry_run);
            let stages = [&earlier[..], &[file]].concat();
            let plan = last.map(|dry_run| Plan {
                procedure: Procedure::Stages,
                dry_run,
                stages: stages.clone(),
            });
            match plan.and_then(|plan| add_final_steps(task, plan)) {
                Ok(plan) => return Ok(plan),
                Err(_) => queue.push_back((stages, dry_run)),
            }
        }
    }
    Err(NoPlan::Exhausted(rejection))
}

/// Returns whether `config` is safe to recommend as an intermediate file.
///
/// All nodes must be able to start, and no two links may share an address and port. Its risks of a
/// split brain must already exist in one of the user's files. Its quorum device, if any, must be
/// reached as in one of those files.
fn is_sound(task: &EditTask<'_>, config: &ClusterConfig) -> bool {
    let own = [&task.old.config, &task.new.config];
    // The device must work as with the old or the new file, and must not lose the node on which its
    // server runs.
    let device = |config: &ClusterConfig| {
        let host = config.keys().get("quorum.device.net.host").cloned();
        (
            host,
            config
                .device()
                .map(|device| (device.server, device.server_link)),
        )
    };
    // Two links collide if they use the same port, and some node has the same address on several
    // links.
    let ports = BTreeSet::from_iter(config.links().into_iter().map(|link| config.socket(link)));
    let shares_socket = ports.len() < config.links().len()
        && config
            .nodes()
            .iter()
            .any(|node| super::changes::addresses(config, node.id).len() < config.links().len());
    let adds_no_risk = || {
        let risks = split_brain::keys(config);
        risks.is_empty()
            || own
                .iter()
                .any(|own| risks.is_subset(&split_brain::keys(own)))
    };
    config.addresses().absent.is_empty()
        && !shares_socket
        && (!config.has_device() || own.iter().any(|own| device(own) == device(config)))
        && adds_no_risk()
}

/// Extends `plan` so that the edited cluster behaves as if it had started with the new file, as the
/// table of failures assumes.
///
/// Adds a second reload if knet's ping timers are still outdated. If the behavior then still
/// differs, adds a restart of each node in turn, provided that this is safe and removes the
/// difference.
fn add_final_steps(task: &EditTask<'_>, mut plan: Plan) -> Result<Plan, Rejection> {
    let new = &task.new.config;
    let running = plan.dry_run.running();
    let has_old_timers = running.iter().any(|node| {
        let config = plan.dry_run.cluster.running_config(*node);
        new.links()
            .into_iter()
            .any(|link| config.pings(link) != new.pings(link))
    });
    if has_old_timers {
        plan.dry_run
            .run(EditStep::reload_again(task.new, running[0]))?;
    }
    if !plan.dry_run.behaves_like(&task.goal)? {
        let mut restarted = plan.dry_run.clone();
        let restarts = restart(&mut restarted, new, &running);
        if restarts.is_ok() && restarted.behaves_like(&task.goal)? {
            plan.dry_run = restarted;
            plan.procedure = plan.procedure.max(Procedure::Restart);
        }
    }
    Ok(plan)
}
