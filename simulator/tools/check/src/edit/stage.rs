//! The steps that take a cluster from one file to the next.

use quorate_cluster::OperationError;
use quorate_conf::{Address, ClusterConfig, NodeConfig};
use quorate_engine::NodeId;

use super::Task;
use super::changes::{Edit, Need, addresses};
use super::config_file::File;
use super::settings::CLUSTER_NAME;
use super::step::EditStep;
use super::dry_run::{Setback, Trial};
use super::{cluster_managers, preconditions};
use crate::down::{has_same_server, moved_links};
use crate::failures::SimulatedFailure;

pub(super) struct Stage<'a> {
    task: &'a Task<'a>,
    edit: Edit<'a>,
    to: &'a File,
}

impl<'a> Stage<'a> {
    pub(super) fn new(task: &'a Task<'a>, from: &'a File, to: &'a File) -> Self {
        let edit = Edit::new(&from.config, &to.config);
        Self { task, edit, to }
    }

    /// Installs the file by a reload. The nodes restart afterwards if the reload ignores a change.
    pub(super) fn by_reload(&self, before: &Trial) -> Result<Trial, Setback> {
        self.require(|need| matches!(need, Need::Reload | Need::DeviceRestart | Need::Restart))?;
        let Edit { old, new, .. } = self.edit;
        if old.reload(&self.to.name, self.to.draft.text()).is_err() {
            return Err(Setback::Impossible("corosync would refuse the reload"));
        }
        let mut trial = before.clone();
        self.stop_removed_nodes(&mut trial)?;
        self.prepare(&mut trial);
        let running = trial.running();
        if self.stops_devices() && new.has_device() {
            trial.run(EditStep::disable_devices(&running))?;
        }
        cluster_managers::before_reload(&mut trial, self.to, running[0]);
        trial.run(EditStep::reload(self.to, running[0]))?;
        // A device that is removed must keep voting until the reload has lowered the quorum.
        if self.stops_devices() && !new.has_device() {
            trial.run(EditStep::disable_devices(&running))?;
        }
        self.await_links(&mut trial);
        if self.starts_devices() {
            if self.replaces_failed_server() {
                trial.run(EditStep::start_server())?;
            }
            trial.run(EditStep::enable_devices(&running))?;
            await_votes(&mut trial);
        }
        for node in self.task.startable_nodes(new) {
            if !running.contains(&node) {
                trial.run(EditStep::start(new, &[node]))?;
            }
        }
        if self.edit.needs(Need::Restart) {
            restart(&mut trial, new, &running)?;
        }
        Ok(trial)
    }

    /// Installs a file that corosync would refuse to reload. Nodes with the old and the new file run side by side meanwhile,
    /// so the files may differ only in addresses and in keys that corosync reads at its start.
    pub(super) fn by_restarts(&self, before: &Trial) -> Result<Trial, Setback> {
        self.require(|need| matches!(need, Need::NewAddress { .. } | Need::Restart))?;
        let mut trial = before.clone();
        self.prepare(&mut trial);
        cluster_managers::before_copy(&mut trial, self.to);
        trial.run(EditStep::copy_without_reload(self.to))?;
        restart(&mut trial, self.edit.new, &before.running())?;
        self.await_links(&mut trial);
        Ok(trial)
    }

    /// Installs any file, by stopping the whole cluster.
    pub(super) fn by_stop(&self, before: &Trial) -> Result<Trial, OperationError> {
        let Edit { old, new, .. } = self.edit;
        let mut trial = before.clone();
        let running = trial.running();
        if self.stops_devices() {
            trial.run_in_outage(EditStep::disable_devices(&running))?;
        }
        trial.run_in_outage(EditStep::stop(old, &running))?;
        for node in self.edit.removed() {
            trial.instruct(format!(
                "make sure that corosync never starts on {} with the old file again",
                node.name
            ));
        }
        self.prepare(&mut trial);
        for link in moved_links(self.task.down, old, new) {
            trial.run_in_outage(EditStep::move_link(old, link))?;
        }
        cluster_managers::before_copy(&mut trial, self.to);
        trial.run_in_outage(EditStep::copy_while_stopped(self.to, running[0]))?;
        if self.starts_devices() && self.replaces_failed_server() {
            trial.run_in_outage(EditStep::start_server())?;
        }
        let nodes = self.task.startable_nodes(new);
        trial.run_in_outage(EditStep::start(new, &nodes))?;
        if self.starts_devices() {
            trial.run_in_outage(EditStep::enable_devices(&nodes))?;
        }
        Ok(trial)
    }

    /// Checks what the simulation cannot see, for a method that handles these needs.
    fn require(&self, is_handled: impl Fn(Need) -> bool) -> Result<(), Setback> {
        let Edit { old, new, .. } = self.edit;
        // corosync-qdevice keeps using the address with which it has connected. That matters if its vote is needed.
        let needs_device = old.has_device() && self.task.down.iter().any(SimulatedFailure::is_node);
        let uses = |node: NodeId, address: &Address| {
            addresses(old, node).contains(address)
                || (needs_device && addresses(&self.task.old.config, node).contains(address))
        };
        let is_in_use = |(taker, address): (&NodeConfig, Address)| {
            let mut staying = self.edit.common().into_iter();
            staying.any(|[node, _]| node.id != taker.id && uses(node.id, &address))
        };
        let obstacle = if !self
            .edit
            .changes
            .iter()
            .all(|change| is_handled(change.need))
        {
            "a single reload cannot apply all changes"
        } else if self
            .edit
            .lasting_links()
            .iter()
            .all(|link| self.task.is_link_down(*link))
        {
            "no working link would stay in place"
        } else if self
            .task
            .link_in_use(old)
            .is_some_and(|link| !new.links().contains(&link))
        {
            // The nodes do not reload at the same instant. A late node keeps sending on the link until its pings time out.
            "removing the link that carries the traffic could lose the token"
        } else if self.edit.new_addresses().into_iter().any(is_in_use) {
            "two nodes would need the same address at the same time"
        } else if self.edit.changes_key(CLUSTER_NAME) && new.has_device() {
            "corosync-qnetd would take nodes with the old and the new name for two clusters, and could vote for both"
        } else {
            return Ok(());
        };
        Err(Setback::Impossible(obstacle))
    }

    fn stop_removed_nodes(&self, trial: &mut Trial) -> Result<(), Setback> {
        let Edit { old, new, .. } = self.edit;
        for node in trial
            .running()
            .into_iter()
            .filter(|node| new.node(*node).is_none())
        {
            trial.run(match self.task.new.config.node(node) {
                Some(_) => EditStep::stop(old, &[node]),
                None => EditStep::retire(old, node),
            })?;
        }
        Ok(())
    }

    fn prepare(&self, trial: &mut Trial) {
        for text in preconditions::of_stage(&self.edit, &self.task.old.config) {
            trial.instruct(text);
        }
    }

    /// A later stage may rely on a new link.
    fn await_links(&self, trial: &mut Trial) {
        for link in &self.edit.new.links() - &self.edit.lasting_links() {
            if !self.task.is_link_down(link) && trial.running().len() > 1 {
                trial.instruct(format!("wait until 'corosync-cfgtool -s' shows link {link} as connected between all running nodes"));
            }
        }
    }

    fn stops_devices(&self) -> bool {
        self.edit.old.has_device() && (!self.edit.new.has_device() || self.starts_devices())
    }

    fn starts_devices(&self) -> bool {
        let is_new = self.edit.old.device().is_none() || self.edit.needs(Need::DeviceRestart);
        self.edit.new.device().is_some() && is_new
    }

    fn replaces_failed_server(&self) -> bool {
        let old = &self.task.old.config;
        self.task.is_server_down && (old.device().is_none() || !has_same_server(old, self.edit.new))
    }
}

/// Restarts these nodes one at a time.
pub(super) fn restart(
    trial: &mut Trial,
    config: &ClusterConfig,
    nodes: &[NodeId],
) -> Result<(), Setback> {
    for &node in nodes {
        trial.run(EditStep::stop(config, &[node]))?;
        trial.run(EditStep::start(config, &[node]))?;
        await_votes(trial);
    }
    Ok(())
}

/// The next step may rely on the votes of a device that has just started.
fn await_votes(trial: &mut Trial) {
    let mut devices = trial.state().into_values().map(|status| status.qdevice);
    if devices.all(|device| device.is_some_and(|device| device.casts_vote)) {
        trial.instruct(
            "wait until 'corosync-quorumtool -s' shows the device's vote (A,V) for every member",
        );
    }
}
