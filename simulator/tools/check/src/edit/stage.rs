//! Orders the steps of one stage, which takes a cluster from one corosync.conf to the next.
//!
//! There are three methods: a reload, a restart of one node at a time, and a stop of the whole
//! cluster. Each method continues a copy of a dry run (a simulated cluster with its steps so far),
//! and returns the copy with the new steps. The first two methods fail if a step would lose quorum,
//! so that the planner can try other files.

use quorate_cluster::OperationError;
use quorate_conf::{Address, ClusterConfig, NodeConfig};
use quorate_engine::NodeId;

use super::EditTask;
use super::changes::{Edit, addresses};
use super::config_file::ConfigFile;
use super::dry_run::{DryRun, Rejection};
use super::settings::{CLUSTER_NAME, Need};
use super::step::EditStep;
use super::{cluster_managers, preconditions};
use crate::down::{has_same_server, moved_links};
use crate::failures::SimulatedFailure;

pub(super) struct Stage<'a> {
    task: &'a EditTask<'a>,
    /// The changes of this stage alone.
    edit: Edit<'a>,
    /// The file that this stage installs.
    to: &'a ConfigFile,
}

impl<'a> Stage<'a> {
    pub(super) fn new(task: &'a EditTask<'a>, from: &'a ConfigFile, to: &'a ConfigFile) -> Self {
        let edit = Edit::new(&from.config, &to.config);
        Self { task, edit, to }
    }

    /// Installs the stage's file by a reload. Removed nodes stop before the reload, and added nodes
    /// start after it. If corosync reads a changed key only at its start, the nodes then restart
    /// one at a time.
    pub(super) fn by_reload(&self, before: &DryRun) -> Result<DryRun, Rejection> {
        self.check_feasible(|need| {
            matches!(need, Need::Reload | Need::DeviceRestart | Need::Restart)
        })?;
        let Edit { old, new, .. } = self.edit;
        if old.reload(&self.to.name, self.to.text.to_bytes()).is_err() {
            return Err(Rejection::Impossible("corosync would refuse the reload"));
        }
        let mut dry_run = before.clone();
        self.stop_removed_nodes(&mut dry_run)?;
        self.prepare(&mut dry_run);
        let running = dry_run.running();
        // A device that stays but gets new settings must be stopped during the reload.
        if self.stops_devices() && new.has_device() {
            dry_run.run(EditStep::disable_devices(&running))?;
        }
        cluster_managers::before_reload(&mut dry_run, self.to, running[0]);
        dry_run.run(EditStep::reload(self.to, running[0]))?;
        // A device that is removed must keep voting until the reload has lowered the quorum.
        if self.stops_devices() && !new.has_device() {
            dry_run.run(EditStep::disable_devices(&running))?;
        }
        self.await_links(&mut dry_run);
        if self.starts_devices() {
            if self.replaces_failed_server() {
                dry_run.run(EditStep::start_server())?;
            }
            dry_run.run(EditStep::enable_devices(&running))?;
            await_votes(&mut dry_run);
        }
        // Start the added nodes, one at a time.
        for node in self.task.startable_nodes(new) {
            if !running.contains(&node) {
                dry_run.run(EditStep::start(new, &[node]))?;
            }
        }
        if self.edit.needs(Need::Restart) {
            restart(&mut dry_run, new, &running)?;
        }
        Ok(dry_run)
    }

    /// Installs a file that corosync would refuse to reload, by restarting one node at a time.
    /// Nodes with the old and the new file run side by side meanwhile, so the files may differ only
    /// in addresses and in keys that corosync reads at its start.
    pub(super) fn by_restarts(&self, before: &DryRun) -> Result<DryRun, Rejection> {
        self.check_feasible(|need| matches!(need, Need::NewAddress { .. } | Need::Restart))?;
        let mut dry_run = before.clone();
        self.prepare(&mut dry_run);
        cluster_managers::before_copy(&mut dry_run, self.to);
        dry_run.run(EditStep::copy_without_reload(self.to))?;
        restart(&mut dry_run, self.edit.new, &before.running())?;
        self.await_links(&mut dry_run);
        Ok(dry_run)
    }

    /// Installs the stage's file while the whole cluster is stopped. This method works for any
    /// change.
    pub(super) fn by_stop(&self, before: &DryRun) -> Result<DryRun, OperationError> {
        let Edit { old, new, .. } = self.edit;
        let mut dry_run = before.clone();
        let running = dry_run.running();
        if self.stops_devices() {
            dry_run.run_in_outage(EditStep::disable_devices(&running))?;
        }
        dry_run.run_in_outage(EditStep::stop(old, &running))?;
        for node in self.edit.removed() {
            dry_run.add_manual_step(format!(
                "make sure that corosync never starts on {} with the old file again",
                node.name
            ));
        }
        self.prepare(&mut dry_run);
        for link in moved_links(self.task.down, old, new) {
            dry_run.run_in_outage(EditStep::move_link(old, link))?;
        }
        cluster_managers::before_copy(&mut dry_run, self.to);
        dry_run.run_in_outage(EditStep::copy_while_stopped(self.to, running[0]))?;
        if self.starts_devices() && self.replaces_failed_server() {
            dry_run.run_in_outage(EditStep::start_server())?;
        }
        let nodes = self.task.startable_nodes(new);
        dry_run.run_in_outage(EditStep::start(new, &nodes))?;
        if self.starts_devices() {
            dry_run.run_in_outage(EditStep::enable_devices(&nodes))?;
        }
        Ok(dry_run)
    }

    /// Fails if the stage would go wrong in a running cluster for a reason that the simulation does
    /// not show, such as two nodes needing the same address. `is_handled` says which kinds of
    /// change the caller's method can apply.
    fn check_feasible(&self, is_handled: impl Fn(Need) -> bool) -> Result<(), Rejection> {
        let Edit { old, new, .. } = self.edit;
        // corosync-qdevice keeps using the address with which it has connected. That matters if a
        // node is down, so that the device's vote is needed.
        let needs_device = old.has_device() && self.task.down.iter().any(SimulatedFailure::is_node);
        let uses = |node: NodeId, address: &Address| {
            addresses(old, node).contains(address)
                || (needs_device && addresses(&self.task.old.config, node).contains(address))
        };
        // Tells whether another node that stays still uses the address that `taker` is to get.
        let is_in_use = |(taker, address): (&NodeConfig, Address)| {
            let mut staying = self.edit.common().into_iter();
            staying.any(|[node, _]| node.id != taker.id && uses(node.id, &address))
        };
        let lasting = self.edit.lasting_links();
        let link_in_use = self.task.link_in_use(old);
        let mut needs = self.edit.changes.iter().map(|change| change.need);
        let obstacle = if !needs.all(is_handled) {
            "a single reload cannot apply all changes"
        } else if lasting.iter().all(|link| self.task.is_link_down(*link)) {
            "no working link would stay in place"
        } else if link_in_use.is_some_and(|link| !new.links().contains(&link)) {
            // The nodes do not reload at the same instant. A late node keeps sending on the link
            // until its pings time out.
            "removing the link that carries the traffic could lose the token"
        } else if self.edit.new_addresses().into_iter().any(is_in_use) {
            "two nodes would need the same address at the same time"
        } else if self.edit.changes_key(CLUSTER_NAME) && new.has_device() {
            "corosync-qnetd would take nodes with the old and the new name for two clusters, and could vote for both"
        } else {
            return Ok(());
        };
        Err(Rejection::Impossible(obstacle))
    }

    /// Stops corosync on each running node that the stage's file does not list. A node that the
    /// user's new file lacks too is stopped for good.
    fn stop_removed_nodes(&self, dry_run: &mut DryRun) -> Result<(), Rejection> {
        let Edit { old, new, .. } = self.edit;
        let mut removed = dry_run.running();
        removed.retain(|node| new.node(*node).is_none());
        for node in removed {
            dry_run.run(match self.task.new.config.node(node) {
                Some(_) => EditStep::stop(old, &[node]),
                None => EditStep::retire(old, node),
            })?;
        }
        Ok(())
    }

    /// Adds the manual steps that precede the stage, such as configuring an address or opening a
    /// port.
    fn prepare(&self, dry_run: &mut DryRun) {
        for text in preconditions::of_stage(&self.edit, &self.task.old.config) {
            dry_run.add_manual_step(text);
        }
    }

    /// Adds a step that waits for each new or changed link to connect, because a later stage may
    /// rely on the link.
    fn await_links(&self, dry_run: &mut DryRun) {
        for link in &self.edit.new.links() - &self.edit.lasting_links() {
            if !self.task.is_link_down(link) && dry_run.running().len() > 1 {
                dry_run.add_manual_step(format!("wait until 'corosync-cfgtool -s' shows link {link} as connected between all running nodes"));
            }
        }
    }

    /// Returns whether corosync-qdevice must stop, because the stage removes the quorum device or
    /// has to start it anew.
    fn stops_devices(&self) -> bool {
        self.edit.old.has_device() && (!self.edit.new.has_device() || self.starts_devices())
    }

    /// Returns whether corosync-qdevice must start, because the stage adds or repairs the quorum
    /// device, or changes a setting that the device reads only at its start.
    fn starts_devices(&self) -> bool {
        let is_new = self.edit.old.device().is_none() || self.edit.needs(Need::DeviceRestart);
        self.edit.new.device().is_some() && is_new
    }

    /// Returns whether this stage gives the quorum device a working server (corosync-qnetd) in
    /// place of a server that is down before the edit.
    fn replaces_failed_server(&self) -> bool {
        let old = &self.task.old.config;
        self.task.is_server_down && (old.device().is_none() || !has_same_server(old, self.edit.new))
    }
}

/// Adds the steps that restart corosync on `nodes`, one node at a time. Fails if a step loses
/// quorum, or a node does not join again.
pub(super) fn restart(
    dry_run: &mut DryRun,
    config: &ClusterConfig,
    nodes: &[NodeId],
) -> Result<(), Rejection> {
    for &node in nodes {
        dry_run.run(EditStep::stop(config, &[node]))?;
        dry_run.run(EditStep::start(config, &[node]))?;
        await_votes(dry_run);
    }
    Ok(())
}

/// Adds a step that waits for the quorum device's vote, if the simulated device votes on all nodes.
/// The next step may need that vote, and a device that has just started does not cast it at once.
fn await_votes(dry_run: &mut DryRun) {
    let mut devices = dry_run.state().into_values().map(|status| status.qdevice);
    if devices.all(|device| device.is_some_and(|device| device.casts_vote)) {
        dry_run.add_manual_step(
            "wait until 'corosync-quorumtool -s' shows the device's vote (A,V) for every member",
        );
    }
}
