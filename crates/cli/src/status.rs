//! `quorate status`: shows one node's view of its cluster, as text or JSON.
//!
//! A [`Snapshot`] combines the votes from votequorum, the nodelist from cmap and the links from cfg.
//! `quorate watch` shows the same snapshot repeatedly.

use std::collections::BTreeMap;

use anyhow::anyhow;
use quorate_client::{Cfg, Cmap, Error, Options, Value, VoteQuorum, cfg};
use quorate_proto::votequorum::*;
use quorate_proto::{CsError, NodeState};
use serde::Serialize;

use crate::corosync_client::{self, QuorumState, connection_error, query};
use crate::exit::Exit;
use crate::locks::LockGroup;
use crate::page::{ABSENT, BAD, GOOD, PLAIN, Page, Row, WARNING};
use crate::{control, json};

/// Show a consistent snapshot of the cluster, as the local node sees it.
///
/// Connects to the local corosync, or to the simulated node of QUORATE_RUN_DIR.
/// Exit status: 0 if the node is quorate, 2 if it is not, 1 if the connection fails or the locks are unknown.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  quorate status
  quorate status --locks
  quorate status --json | jq .total_votes")]
pub(crate) struct Arguments {
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    /// Also show who holds and awaits the locks of libncssdk
    #[arg(long)]
    locks: bool,
}

pub(crate) fn run(arguments: &Arguments) -> anyhow::Result<Exit> {
    let mut options = corosync_client::options()?;
    options.timeout = control::timeout();
    // Ask for the locks first, because their answer may wait for a new membership.
    let group = arguments
        .locks
        .then(|| LockGroup::observe(&options))
        .transpose()?;
    let connected = VoteQuorum::connect(&options).and_then(|votequorum| {
        let cmap = Cmap::connect(&options)?;
        Snapshot::take(&votequorum, &cmap)
    });
    let mut snapshot = connected.map_err(|error| anyhow!(connection_error(&error, &options)))?;
    snapshot.ncssdk = group;
    snapshot.add_links(&options);
    if arguments.json {
        json::print(&snapshot)?;
    } else {
        crate::output::print_text(&snapshot.page().text())?;
        if let Some(group) = &snapshot.ncssdk {
            crate::output::print(format!("\n{group}"))?;
        }
    }
    if let Some(group) = &snapshot.ncssdk {
        group.require_table()?;
    }
    Ok(if snapshot.quorate {
        Exit::Success
    } else {
        Exit::NotQuorate
    })
}

/// The bits of `votequorum_info.flags`, each with the name under which `quorate status` shows it.
const FLAGS: [(u32, &str); 11] = [
    (VOTEQUORUM_INFO_TWONODE, "two_node"),
    (VOTEQUORUM_INFO_QUORATE, "quorate"),
    (VOTEQUORUM_INFO_WAIT_FOR_ALL, "wait_for_all"),
    (VOTEQUORUM_INFO_LAST_MAN_STANDING, "last_man_standing"),
    (VOTEQUORUM_INFO_AUTO_TIE_BREAKER, "auto_tie_breaker"),
    (VOTEQUORUM_INFO_ALLOW_DOWNSCALE, "allow_downscale"),
    (VOTEQUORUM_INFO_QDEVICE_REGISTERED, "qdevice"),
    (VOTEQUORUM_INFO_QDEVICE_ALIVE, "qdevice_alive"),
    (VOTEQUORUM_INFO_QDEVICE_CAST_VOTE, "qdevice_votes"),
    (VOTEQUORUM_INFO_QDEVICE_MASTER_WINS, "qdevice_master_wins"),
    (VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO, "qdevice_extra_info"),
];

/// Returns the names of the bits that are set in a value of `votequorum_info.flags`.
fn flags(bits: u32) -> Vec<&'static str> {
    let set = FLAGS.iter().filter(|(bit, _)| bits & bit != 0);
    set.map(|(_, name)| *name).collect()
}

/// One node's view of its cluster at one moment. The fields are the keys of
/// `quorate status --json`.
#[derive(Debug, Serialize)]
pub(crate) struct Snapshot {
    /// The `cluster_name` of corosync.conf.
    cluster: Option<String>,
    /// The id of the local node.
    node: u32,
    /// The ring id, in hexadecimal as corosync's tools print it.
    ring: String,
    quorate: bool,
    expected_votes: u32,
    /// The highest expected votes of any member.
    highest_expected: u32,
    total_votes: u32,
    /// The number of votes that the cluster needs to be quorate.
    quorum: u32,
    flags: Vec<&'static str>,
    nodes: Vec<Node>,
    qdevice: Option<Qdevice>,
    /// The processes and locks of libncssdk, which are queried only for `--locks`.
    #[serde(skip_serializing_if = "Option::is_none")]
    ncssdk: Option<LockGroup>,
}

#[derive(Debug, Serialize)]
struct Node {
    id: u32,
    name: Option<String>,
    #[serde(serialize_with = "serialize_state")]
    state: NodeState,
    votes: u32,
    /// The names of the flags that describe this node's quorum device, such as `qdevice_alive`.
    qdevice: Vec<&'static str>,
    /// The network links from the local node to this node, or `None` if corosync cannot tell.
    links: Option<Vec<Link>>,
}

/// A network link from the local node to a peer.
#[derive(Debug, Serialize)]
struct Link {
    number: usize,
    connected: bool,
    /// The local node's address on this link, which only the transport knet reports.
    source: Option<String>,
    /// The peer's address on this link.
    destination: String,
}

impl From<cfg::NodeLink> for Link {
    fn from(link: cfg::NodeLink) -> Self {
        // With udp and udpu, corosync puts the peer's address into the field of the source.
        let (source, destination) = if link.destination.is_empty() {
            (None, link.source)
        } else {
            (Some(link.source), link.destination)
        };
        Self {
            number: link.number,
            connected: link.connected,
            source,
            destination,
        }
    }
}

#[derive(Debug, Serialize)]
struct Qdevice {
    name: String,
    votes: u32,
}

impl Snapshot {
    /// Asks corosync for the membership, the votes and the names of the nodes. Leaves the links and
    /// the locks of libncssdk unknown, because they need other connections.
    pub(crate) fn take(votequorum: &VoteQuorum, cmap: &Cmap) -> Result<Self, Error> {
        let mut nodes = configured_nodes(cmap)?;
        let cluster = text(cmap, "totem.cluster_name")?;
        let QuorumState { local, ring, view } = query(votequorum)?;
        let has_nodelist = !nodes.is_empty();
        for seen in &view.nodes {
            let configured = nodes.remove(&seen.id);
            let state = NodeState::from(seen.state);
            // Votequorum remembers a node that has been stopped and removed from corosync.conf.
            if has_nodelist && configured.is_none() && state != NodeState::Member {
                continue;
            }
            let node = Node {
                id: seen.id,
                name: configured.and_then(|node| node.name),
                state,
                votes: seen.votes,
                qdevice: flags(seen.device),
                links: None,
            };
            nodes.insert(seen.id, node);
        }
        let nodes = Vec::from_iter(nodes.into_values());
        let registered = nodes.iter().any(|node| node.qdevice.contains(&"qdevice"));
        Ok(Self {
            cluster,
            node: local.node.0,
            ring: format!("{:x}.{:x}", ring.node.0, ring.seq),
            quorate: view.quorate,
            expected_votes: view.expected,
            highest_expected: view.highest_expected,
            total_votes: view.votes,
            quorum: view.quorum,
            flags: flags(view.flags),
            nodes,
            ncssdk: None,
            qdevice: (registered && !local.qdevice_name.is_empty()).then_some(Qdevice {
                name: local.qdevice_name,
                votes: local.qdevice_votes,
            }),
        })
    }

    /// Asks corosync for the state of its links to each other node. An error, as from an old
    /// corosync, only leaves the links unknown.
    fn add_links(&mut self, options: &Options) {
        let Ok(cfg) = Cfg::connect(options) else {
            return;
        };
        for node in &mut self.nodes {
            let links = match cfg.node_status(node.id) {
                Ok(_) if node.id == self.node => Vec::new(),
                Ok(status) => status.links,
                // Knet does not know a node that has been removed from corosync.conf.
                Err(error) if error.code() == CsError::CS_ERR_FAILED_OPERATION => continue,
                Err(_) => return,
            };
            node.links = Some(Vec::from_iter(links.into_iter().map(Link::from)));
        }
    }

    pub(crate) fn page(&self) -> Page {
        let (style, quorate) = if self.quorate {
            (GOOD, "QUORATE")
        } else {
            (BAD, "NOT QUORATE")
        };
        let votes = format!(
            "{quorate}: {} of {} votes, {} needed; ring {}",
            self.total_votes, self.highest_expected, self.quorum, self.ring
        );
        let mut summary = vec![(style, votes)];
        let flags = self.flags.iter().filter(|flag| **flag != "quorate");
        let flags: Vec<&str> = flags.copied().collect();
        if !flags.is_empty() {
            summary.push((PLAIN, format!("flags: {}", flags.join(" "))));
        }
        if let Some(Qdevice { name, votes }) = &self.qdevice {
            summary.push((PLAIN, format!("quorum device {name} with {votes} votes")));
        }
        let cluster = self.cluster.as_deref().unwrap_or("(no name)");
        Page {
            title: format!(" cluster {cluster}, node {}", self.node),
            summary,
            heading: format!("{:>10} {:<8} {:>5}  name", "node", "state", "votes"),
            rows: self.nodes.iter().map(|node| self.row(node)).collect(),
            ..Page::default()
        }
    }

    fn row(&self, node: &Node) -> Row {
        let name = node.name.as_deref().unwrap_or("-");
        let local = if node.id == self.node { " (local)" } else { "" };
        let device = match node.qdevice.join(" ") {
            flags if flags.is_empty() => flags,
            flags => format!(" [{flags}]"),
        };
        let down = node.links.iter().flatten().filter(|link| !link.connected);
        let down = String::from_iter(down.map(|link| format!(" [link {} down]", link.number)));
        let (id, state, votes) = (node.id, state_name(node.state), node.votes);
        Row {
            style: match node.state {
                NodeState::Member if down.is_empty() => PLAIN,
                NodeState::Member | NodeState::Leaving => WARNING,
                NodeState::Dead | NodeState::Unset => ABSENT,
            },
            line: format!("{id:>10} {state:<8} {votes:>5}  {name}{local}{device}{down}"),
            short: format!("{id:>10} {state:<8} {votes}"),
        }
    }
}

fn state_name(state: NodeState) -> &'static str {
    match state {
        NodeState::Member => "member",
        NodeState::Dead => "dead",
        NodeState::Leaving => "leaving",
        NodeState::Unset => "unknown",
    }
}

fn serialize_state<S: serde::Serializer>(state: &NodeState, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(state_name(*state))
}

/// Returns the value of a cmap key, or `None` if the key is missing or not a string.
fn text(cmap: &Cmap, key: &str) -> Result<Option<String>, Error> {
    Ok(match cmap.get(key)? {
        Some(Value::Text(text)) => Some(text),
        _ => None,
    })
}

/// Returns the nodes of the nodelist by id, as they appear while votequorum has not seen them. A
/// node without a name gets its first address instead.
fn configured_nodes(cmap: &Cmap) -> Result<BTreeMap<u32, Node>, Error> {
    let mut nodes = BTreeMap::new();
    for key in cmap.keys("nodelist.node.")? {
        let Some(entry) = key.strip_suffix(".nodeid") else {
            continue;
        };
        let Some(Value::U32(id)) = cmap.get(&key)? else {
            continue;
        };
        let address = text(cmap, &format!("{entry}.ring0_addr"))?;
        let node = Node {
            id,
            name: text(cmap, &format!("{entry}.name"))?.or(address),
            state: NodeState::Dead,
            votes: match cmap.get(format!("{entry}.quorum_votes"))? {
                Some(Value::U32(votes)) => votes,
                _ => 1,
            },
            qdevice: Vec::new(),
            links: None,
        };
        nodes.insert(id, node);
    }
    Ok(nodes)
}
