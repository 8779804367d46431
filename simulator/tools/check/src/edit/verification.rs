//! Chooses the commands with which the user checks that an edit has worked.
//!
//! A reload reports success even if other nodes have refused the file. So the last step of each
//! procedure lists commands to run on every node, with the output to expect. That output comes from
//! the simulated cluster and from the new file.

use std::fmt;

use quorate_conf::{Address, Transport};
use quorate_proto::votequorum as flags;
use quorate_scenario::message::NodeStatus;
use serde::Serialize;

use super::changes::Edit;
use super::dry_run::NodeStatuses;
use super::settings::{CONFIG_VERSION, Need};

/// The number of changed keys, and of new addresses, that the user is asked to check. A node
/// applies all changes of a file or none, so a few changes are proof enough.
const MAX_SAMPLES: usize = 2;

/// votequorum's flags with the words that corosync-quorumtool prints for them, in that tool's
/// order.
const FLAGS: [(u32, &str); 7] = [
    (flags::VOTEQUORUM_INFO_TWONODE, "2Node"),
    (flags::VOTEQUORUM_INFO_QUORATE, "Quorate"),
    (flags::VOTEQUORUM_INFO_WAIT_FOR_ALL, "WaitForAll"),
    (flags::VOTEQUORUM_INFO_LAST_MAN_STANDING, "LastManStanding"),
    (flags::VOTEQUORUM_INFO_AUTO_TIE_BREAKER, "AutoTieBreaker"),
    (flags::VOTEQUORUM_INFO_ALLOW_DOWNSCALE, "AllowDownscale"),
    (flags::VOTEQUORUM_INFO_QDEVICE_REGISTERED, "Qdevice"),
];

#[derive(Clone, Debug, Serialize)]
pub(super) struct Verification {
    command: String,
    /// Texts that the command's output must contain. One space stands for any number of blanks.
    prints: Vec<String>,
}

impl Verification {
    fn new(command: impl Into<String>, prints: impl IntoIterator<Item = String>) -> Self {
        Self {
            command: command.into(),
            prints: prints.into_iter().collect(),
        }
    }
}

impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "'{}' prints \"{}\"",
            self.command,
            self.prints.join("\", \"")
        )
    }
}

/// Returns the commands that verify the edit. `state` is what the simulated nodes report after the
/// edit.
pub(super) fn verifications(edit: &Edit<'_>, state: &NodeStatuses) -> Vec<Verification> {
    let status = state.values().next();
    let mut all = Vec::from_iter(status.map(quorum));
    all.extend(changed_keys(edit).into_iter().map(|key| {
        let value = edit.new.keys().get(&key);
        let prints = value.map_or("CS_ERR_NOT_EXIST".to_owned(), |value| format!("= {value}"));
        Verification::new(format!("corosync-cmapctl -g {key}"), [prints])
    }));
    all.extend(ping_timeout(edit));
    all.extend(addresses(edit, state));
    all.extend(status.and_then(|status| server(edit, status)));
    all
}

/// Verifies the members, votes, quorum and flags against `status`, that of a simulated node.
fn quorum(status: &NodeStatus) -> Verification {
    let flags = FLAGS.iter().filter(|(flag, _)| status.flags & flag != 0);
    let flags: String = flags.map(|(_, word)| format!(" {word}")).collect();
    let prints = [
        format!("Nodes: {}", status.members.len()),
        format!("Total votes: {}", status.total_votes),
        format!("Quorum: {}", status.quorum),
        format!("Flags:{flags}"),
    ];
    Verification::new("corosync-quorumtool -s", prints)
}

/// Returns a few cmap keys whose values prove that a node has applied the edit. The secret
/// `totem.key` is never among them.
fn changed_keys(edit: &Edit<'_>) -> Vec<String> {
    let settings = edit.changes.iter().map(|change| change.key.clone());
    let renamed = edit
        .common()
        .into_iter()
        .filter(|[old, new]| old.name != new.name);
    let names = renamed.map(|[_, new]| format!("nodelist.node.{}.name", new.position));
    let all = std::iter::once(CONFIG_VERSION.to_owned())
        .chain(settings)
        .chain(names);
    let differs = |key: &String| edit.old.keys().get(key) != edit.new.keys().get(key);
    let mut keys = Vec::from_iter(all.filter(|key| key != "totem.key").filter(differs));
    // Even a refused reload removes keys, so a new value proves more.
    keys.sort_by_key(|key| edit.new.keys().get(key).is_none());
    keys.truncate(MAX_SAMPLES);
    keys
}

/// Verifies knet's ping timeout on the first link, because a single reload computes that timeout
/// from the previous token timeout. Returns `None` if the token timeout stays the same, and no link
/// is new or has changed its addresses, port or protocol.
fn ping_timeout(edit: &Edit<'_>) -> Option<Verification> {
    let link = *edit.new.links().first()?;
    let timeout = edit.new.pings(link)?.timeout.as_millis();
    // The token timeout also depends on the number of nodes, which a stage may have changed.
    let may_have_changed = edit.old.timing().token != edit.new.timing().token
        || edit.lasting_links() != edit.new.links();
    let command =
        format!("corosync-cmapctl -g runtime.config.totem.interface.{link}.knet_ping_timeout");
    may_have_changed.then(|| Verification::new(command, [format!("= {timeout}")]))
}

/// Verifies that knet uses the nodes' new addresses. Returns `None` if `corosync-cfgtool -n` would
/// show no new address of a running node.
fn addresses(edit: &Edit<'_>, state: &NodeStatuses) -> Option<Verification> {
    let mut new = edit.new_addresses();
    new.retain(|(node, address)| {
        state.contains_key(&node.id) && matches!(address, Address::Known(_))
    });
    let is_shown = edit.new.transport() == Transport::Knet && state.len() > 1 && !new.is_empty();
    let prints = new
        .iter()
        .take(MAX_SAMPLES)
        .map(|(_, address)| address.to_string());
    is_shown.then(|| Verification::new("corosync-cfgtool -n", prints))
}

/// Verifies that corosync-qdevice has reconnected to its server, if a changed setting has made it
/// restart. Returns `None` otherwise, or if the simulated device does not vote afterwards.
fn server(edit: &Edit<'_>, status: &NodeStatus) -> Option<Verification> {
    let host = edit.new.keys().str("quorum.device.net.host")?;
    let has_restarted = edit.needs(Need::DeviceRestart) && status.qdevice.as_ref()?.casts_vote;
    let prints = [format!("QNetd host: {host}"), "State: Connected".to_owned()];
    has_restarted.then(|| Verification::new("corosync-qdevice-tool -s", prints))
}
