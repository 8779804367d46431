//! Adds the steps and warnings for the cluster managers that run on corosync: Pacemaker and
//! Proxmox.
//!
//! The simulation contains only corosync, and a corosync.conf does not say which manager the
//! cluster uses. So the sentences begin with "with Pacemaker" or "on Proxmox", and the user skips
//! those that do not apply. They rely on these facts:
//!
//! * `pacemaker.service` requires `corosync.service`. So Pacemaker stops with corosync, but does
//!   not start with it.
//! * Proxmox's file system pmxcfs accepts a write to `/etc/pve` only with quorum. Each member then
//!   copies the file to `/etc/corosync`, unless its `config_version` is missing or lower than the
//!   local one, and the writing node reloads (`dcdb_sync_corosync_conf` in pve-cluster 9.1.6).
//! * pmxcfs repeats that copy when it starts or synchronizes, and never copies the other way.

use quorate_conf::{ClusterConfig, NodeConfig, shell_word};
use quorate_engine::NodeId;
use quorate_scenario::{ExpectedVotes, Operation};

use super::changes::Edit;
use super::config_file::ConfigFile;
use super::dry_run::DryRun;
use super::settings::CLUSTER_NAME;
use super::step::{EditStep, names};

/// The warning for a procedure that stops corosync on any node.
pub(super) const FENCING_NOTE: &str = "Pacemaker or Proxmox HA can fence a node while its corosync is down or without quorum. \
    The steps say when to stop and start Pacemaker; 'pcs cluster stop' or 'crm cluster stop' stops it and then corosync, and \
    'start' starts both. With Proxmox HA, first stop pve-ha-lrm on all nodes and then pve-ha-crm, \
    and start both after the last step; skip that if the cluster has no quorum, which a clean stop needs";

/// The warning for a reload that changes the encryption. A node discards the old settings when its
/// own message returns, without waiting for the other nodes. It then cannot read a node that has
/// not yet switched (`exec/cfg.c` of corosync).
pub(super) const ENCRYPTION_NOTE: &str = "in rare cases, a reload that changes the encryption \
    drops a node for some seconds, which the simulation does not show. That node loses quorum, and \
    can be fenced. To be safe, stop Pacemaker or Proxmox HA on all nodes during that reload";

/// The warning for an edit of a cluster in which a node, or the whole network, is down.
pub(super) const UNCLEAN_NOTE: &str = "Pacemaker fences a lost node before it starts resources or stops. If fencing fails, 'crm_mon -1' \
    keeps showing that node as UNCLEAN: power the node off yourself, and only then run 'stonith_admin --confirm NODE'";

/// The warning for an edit of a cluster whose links are all down, as after a move to another
/// subnet.
pub(super) const ADDRESSES_NOTE: &str = "these steps change only corosync's addresses; also check /etc/hosts, and with Pacemaker the \
    floating addresses and fence devices";

/// The explanation of how to copy a file to all nodes of a running Proxmox cluster.
pub(super) const PROXMOX_NOTE: &str = "on Proxmox, copy a file to all nodes by saving it as /etc/pve/corosync.conf, which also \
    reloads it. That misses the nodes whose corosync is stopped, so copy it to /etc/corosync/corosync.conf there";

/// The warning for an edit that changes the name of the cluster, or the name or id of a node.
pub(super) const RENAMING_NOTE: &str = "these steps do not rename anything outside corosync. Pacemaker, Proxmox and DLM also store the \
    names or ids of the nodes or of the cluster, so read their manuals first";

/// Returns whether an edit changes a name or id by which a cluster manager knows the cluster or one
/// of its nodes.
pub(super) fn changes_identity(edit: &Edit<'_>) -> bool {
    // Pacemaker names a node without `name` after its first address.
    let name = |config: &ClusterConfig, node: &NodeConfig| {
        let key = |key| {
            config
                .keys()
                .get(&format!("nodelist.node.{}.{key}", node.position))
        };
        key("name").or(key("ring0_addr")).cloned()
    };
    let is_renamed = |[old, new]: [&NodeConfig; 2]| name(edit.old, old) != name(edit.new, new);
    let has_new_id = |node: &NodeConfig| edit.added().iter().any(|new| new.name == node.name);
    edit.changes_key(CLUSTER_NAME)
        || edit.common().into_iter().any(is_renamed)
        || edit.removed().into_iter().any(has_new_id)
}

/// Returns whether a file could belong to a Proxmox cluster. Proxmox cannot work with a file that
/// has no `config_version`.
pub(super) fn may_be_proxmox(file: &ConfigFile) -> bool {
    file.version().is_some()
}

/// Tells Proxmox users how to install `file` if the cluster has no quorum, which makes `/etc/pve`
/// read-only.
///
/// The preferred way is to lower the expected votes on `node` before the reload. Users without
/// Proxmox skip that step, so the simulation must show the same cluster after the reload with and
/// without it. If it does not, the instruction is to copy the file directly to `/etc/corosync`, as
/// in [`before_copy`].
pub(super) fn before_reload(dry_run: &mut DryRun, file: &ConfigFile, node: NodeId) {
    if dry_run.has_quorum() || !may_be_proxmox(file) {
        return;
    }
    let votes = dry_run.state()[&node].total_votes;
    let lowering = Operation::SetExpected(ExpectedVotes { node, votes });
    if !dry_run.gives_quorum_only_until(lowering, &EditStep::reload(file, node)) {
        return before_copy(dry_run, file);
    }
    dry_run.add_manual_step(format!(
        "on Proxmox, /etc/pve is read-only without quorum: make sure that the missing nodes are off, and run \
         'pvecm expected {votes}' on {}",
        names(&file.config, &[node])
    ));
}

/// Tells Proxmox users to copy `file` directly to `/etc/corosync` if the cluster has no quorum.
pub(super) fn before_copy(dry_run: &mut DryRun, file: &ConfigFile) {
    if !dry_run.has_quorum() && may_be_proxmox(file) {
        dry_run.has_bypassed_pmxcfs = true;
        dry_run.add_manual_step(
            "on Proxmox, /etc/pve is read-only now, so copy to /etc/corosync/corosync.conf in the next step; the file needs a \
             higher config_version than the one in /etc/pve, or Proxmox may put that one back",
        );
    }
}

/// Adds the steps that remain once corosync runs with the new file: Proxmox must get the file if
/// earlier steps have bypassed `/etc/pve`, and Pacemaker must forget the removed nodes.
pub(super) fn after_edit(dry_run: &mut DryRun, edit: &Edit<'_>, new: &ConfigFile) {
    if dry_run.has_bypassed_pmxcfs {
        dry_run.add_manual_step(format!(
            "on Proxmox, save {} as /etc/pve/corosync.conf on one node, as soon as the cluster has quorum; otherwise the \
             next edit there undoes this one",
            new.name
        ));
    }
    for node in edit.removed() {
        if edit.new.nodes().iter().all(|other| other.name != node.name) {
            dry_run.add_manual_step(format!(
                "with Pacemaker, run 'crm_node --force --remove {}' on one running node",
                shell_word(&node.name)
            ));
        }
    }
}
