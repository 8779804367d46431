//! Derives a cluster's links and timeouts from the sections `totem` and `nodelist`, and validates
//! them as `totemconfig.c` of corosync 3.1.7 does.
//!
//! corosync mixes reading with checking, and stops at the first error. To report the same first
//! error, this module divides the work into steps that run in corosync's order. There is one list
//! of steps for a start, one for a reload, and one for keys that corosync has already accepted.
//! Most steps are implemented in `links`, `crypto` and `validate`.
//!
//! At a start, the remaining steps still run after an error, so that the user sees all errors at
//! once. A check is skipped where it would only report the consequence of an earlier error.

pub(super) mod crypto;
mod links;
mod validate;

pub(super) use links::bind_addresses;

use std::net::IpAddr;
use std::time::Duration;

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::heartbeats::Pings;
use crate::keys::{Keys, Value};
use crate::machine::{IpVersion, Machine};
use crate::timeouts::Parameters;

/// The way in which corosync sends messages between nodes, as `totem.transport` selects it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Transport {
    /// The kronosnet library, which alone supports several links and encryption.
    #[default]
    Knet,
    /// UDP unicast to each node.
    Udpu,
    /// UDP to a multicast or broadcast address.
    Udp,
}

/// The most links that a cluster can have. Links are numbered from 0.
const MAX_LINKS: usize = 8;
const DEFAULT_PONG_COUNT: u32 = 2;

/// One network between the nodes, as `totem.interface` and the nodes' `ringN_addr` describe it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Link {
    /// Whether the link exists, because it has an interface section or a node has an address on it.
    configured: bool,
    /// The network address in the link's key `bindnetaddr`, by which corosync chooses the local
    /// interface. corosync reads it when it starts, but not at a reload.
    bind: Option<IpAddr>,
    /// The multicast or broadcast address to which the transport udp sends on this link. corosync
    /// reads it when it starts, but not at a reload.
    multicast: Option<IpAddr>,
    port: u16,
    ttl: u8,
    priority: u8,
    /// `knet_transport`, which is `udp` or `sctp`.
    transport: String,
    /// `knet_ping_interval` in milliseconds, or 0 to derive the interval from the token timeout.
    ping_interval: u32,
    /// `knet_ping_timeout` in milliseconds, or 0 to derive the timeout from the token timeout.
    ping_timeout: u32,
    pong_count: u32,
    members: Vec<Member>,
}

/// A node's address on one link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Member {
    /// The node's id, or 0 if the address comes from the old section `totem.interface.member`,
    /// which has no ids.
    id: u32,
    address: IpAddr,
}

/// The transport, links and timeouts of a cluster, as corosync derives them from the sections
/// `totem` and `nodelist`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Totem {
    pub(super) transport: Transport,
    ip_version: IpVersion,
    links: [Link; MAX_LINKS],
    /// Whether an interface section has `broadcast: yes`.
    broadcast: bool,
    /// The node on which validation assumes corosync to start, as an index into the node list.
    /// Normally this is 0. If the first node has neither a name nor a resolvable address, it is the
    /// index that sorts last as text (9 sorts after 10).
    local: Option<usize>,
    /// Whether corosync would find its own entry in the node list. Validation assumes that corosync
    /// runs on the first node, so this is true if that node has a name or a resolvable address.
    has_local_node: bool,
    pub(super) parameters: Parameters,
    /// The token timeout, in milliseconds, from which knet's default ping timers are derived. After
    /// a reload it can be the previous token timeout, because corosync computes the ping timers
    /// before it reads the new timeout.
    pub(super) token_of_pings: u32,
    /// The addresses that were invented for host names that only the cluster's machines can
    /// resolve.
    pub(super) made_up: Vec<IpAddr>,
    /// The errors found so far. A check that can continue after an error adds the error here, and
    /// does not return it.
    rejections: Vec<Rejection>,
}

/// One step of reading or validating the configuration, such as `read_transport` or `check_crypto`.
/// It may add the cmap keys that corosync generates.
type Step = fn(&mut Totem, &mut Keys, &Machine) -> Result<(), Rejection>;

const STARTUP_STEPS: [Step; 16] = [
    Totem::read_transport,
    Totem::check_crypto,
    Totem::check_key,
    Totem::check_link_mode_length,
    Totem::read_interfaces,
    Totem::read_local_node,
    Totem::read_members,
    Totem::read_parameters,
    Totem::check_local_node,
    Totem::check_interfaces,
    Totem::check_version,
    Totem::check_parameters,
    Totem::check_links,
    Totem::check_unique_ids,
    Totem::check_link_mode,
    Totem::check_knet_features,
];

/// The steps of a reload, which checks less than a start.
const RELOAD_STEPS: [Step; 8] = [
    Totem::read_transport,
    Totem::reread_interfaces,
    Totem::read_members,
    Totem::read_parameters,
    Totem::check_crypto,
    Totem::check_key,
    Totem::check_parameters,
    Totem::check_links,
];

/// The steps for the keys of a live corosync, which has already accepted them.
const RUNNING_STEPS: [Step; 4] = [
    Totem::read_transport,
    Totem::reread_interfaces,
    Totem::read_members,
    Totem::read_parameters,
];

/// Builds an error that points at the cmap key `key`. `values` fill the placeholders of the error's
/// messages.
fn rejection<const N: usize>(problem: Problem, key: &str, values: [&dyn ToString; N]) -> Rejection {
    Rejection::new(problem, values.map(ToString::to_string)).at(key)
}

impl Totem {
    /// Reads and validates a configuration as corosync does when it starts on the first node.
    /// Appends all errors to `rejections`, and adds the keys that corosync generates to `keys`.
    pub(super) fn start(
        keys: &mut Keys,
        machine: &Machine,
        rejections: &mut Vec<Rejection>,
    ) -> Self {
        let mut totem = Totem::default();
        for step in STARTUP_STEPS {
            let result = step(&mut totem, keys, machine);
            totem.rejections.extend(result.err());
            // All other steps depend on the transport.
            let is_fatal = |rejection: &Rejection| rejection.problem == Problem::Transport;
            if totem.rejections.iter().any(is_fatal) {
                break;
            }
        }
        rejections.append(&mut totem.rejections);
        totem
    }

    /// Reads and validates a configuration as corosync does at a reload. The caller must also
    /// compare the addresses with the running configuration, by
    /// [`changed_address`](Self::changed_address).
    pub(super) fn reload(keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        Self::run_steps(&RELOAD_STEPS, keys, machine)
    }

    /// Reads the transport, links and timeouts from the cmap keys of a live corosync. Most
    /// validation is skipped, because that corosync has already accepted the keys.
    pub(super) fn running(keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        Self::run_steps(&RUNNING_STEPS, keys, machine)
    }

    /// Runs `steps` in order, and fails with the errors of the first step that finds any.
    fn run_steps(steps: &[Step], keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        let mut totem = Totem::default();
        for step in steps {
            let result = step(&mut totem, keys, machine);
            totem.rejections.extend(result.err());
            if let Some(rejection) = Rejection::join(std::mem::take(&mut totem.rejections)) {
                return Err(rejection);
            }
        }
        Ok(totem)
    }

    /// Returns a node's address on each link, indexed by link number. The entry is `None` for a
    /// link on which the node has no address.
    pub(super) fn addresses(&self, node: u32) -> Vec<Option<IpAddr>> {
        let address = |link: &Link| {
            let member = link.members.iter().find(|member| member.id == node);
            member.map(|member| member.address)
        };
        self.links.iter().map(address).collect()
    }

    /// Returns the cmap keys `runtime.config.totem.*`: the effective values of totem's parameters
    /// and of each link's ping timers.
    pub(super) fn runtime_keys(&self) -> Vec<(String, Value)> {
        let mut keys = self.parameters.runtime_keys();
        for (number, link) in self.configured() {
            let mut set = |name, time: Duration| {
                let key = format!("runtime.config.totem.interface.{number}.{name}");
                keys.push((key, Value::U32(time.as_millis() as u32)));
            };
            let pings = self.effective_pings(link);
            set("knet_ping_timeout", pings.timeout);
            set("knet_ping_interval", pings.interval);
        }
        keys
    }

    /// Returns the settings with which knet pings on a link. Timers that the file does not set
    /// follow from the token timeout and the pong count: with 3000 ms and 2 pongs, the interval is
    /// 750 ms and the timeout is 1500 ms.
    fn effective_pings(&self, link: &Link) -> Pings {
        let or = |value, default| if value == 0 { default } else { value };
        let token = self.token_of_pings;
        let pongs = or(link.pong_count, DEFAULT_PONG_COUNT);
        let interval = token.checked_div(pongs.wrapping_mul(2)).unwrap_or(0);
        Pings {
            interval: Duration::from_millis(or(link.ping_interval, interval).into()),
            timeout: Duration::from_millis(or(link.ping_timeout, token / pongs).into()),
            pongs,
            priority: link.priority,
        }
    }

    pub(super) fn links_with_members(&self) -> impl Iterator<Item = usize> {
        (0..MAX_LINKS).filter(|link| !self.links[*link].members.is_empty())
    }

    /// Returns a link's port and its `knet_transport` (`udp` or `sctp`), or `None` if there is no
    /// such link.
    pub(super) fn socket(&self, link: usize) -> Option<(u16, &str)> {
        let link = self.links.get(link)?;
        link.configured.then_some((link.port, &link.transport))
    }

    /// Returns a link's ping settings, or `None` if there is no such link or the transport is not
    /// knet.
    pub(super) fn pings(&self, link: usize) -> Option<Pings> {
        let link = self.links.get(link)?;
        (link.configured && self.transport == Transport::Knet).then(|| self.effective_pings(link))
    }

    /// Returns the error for a reload from `self` to `new`, if `new` changes a node's address or
    /// the `knet_transport` on an existing link. Only the first change is reported.
    pub(super) fn changed_address(&self, new: &Totem) -> Option<Rejection> {
        for (number, link) in new.configured() {
            let old = &self.links[number];
            if !old.configured {
                continue;
            }
            if old.transport != link.transport {
                let what = format!("knet_transport of link {number}");
                let key = format!("totem.interface.{number}.knet_transport");
                return Some(rejection(Problem::AddressChanged, &key, [&what]));
            }
            for &Member { id, address } in &link.members {
                let has_moved = |before: &Member| before.id == id && before.address != address;
                if old.members.iter().any(has_moved) {
                    let what = format!("the address of node {id} on link {number}");
                    return Some(rejection(Problem::AddressChanged, "nodelist", [&what]));
                }
            }
        }
        None
    }

    /// Returns whether the links' lists of members are complete. They may not be if an earlier
    /// error has left an address or a node id unknown, and checks that compare the lists would then
    /// report errors that the file does not have.
    fn has_all_members(&self) -> bool {
        let mut rejections = self.rejections.iter();
        !rejections.any(|rejection| rejection.problem.loses_member())
    }

    /// Returns the links that exist, with their numbers.
    fn configured(&self) -> impl Iterator<Item = (usize, &Link)> {
        self.links
            .iter()
            .enumerate()
            .filter(|(_, link)| link.configured)
    }

    /// Reads `totem.transport` and `totem.ip_version`, whose default depends on the transport.
    fn read_transport(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        let name = keys.text("totem.transport");
        self.transport = match name.as_deref() {
            None | Some("knet") => Transport::Knet,
            Some("udpu") => Transport::Udpu,
            Some("udp") => Transport::Udp,
            Some(other) => {
                return Err(rejection(Problem::Transport, "totem.transport", [&other]));
            }
        };
        self.ip_version = match keys.text("totem.ip_version").as_deref() {
            Some("ipv4") => IpVersion::V4,
            Some("ipv6") => IpVersion::V6,
            Some("ipv4-6") => IpVersion::PreferV4,
            Some("ipv6-4") => IpVersion::PreferV6,
            _ if self.transport == Transport::Udp => IpVersion::V4,
            _ => IpVersion::PreferV6,
        };
        Ok(())
    }

    /// Reads the timeouts. This must follow `read_members`, because the token timeout grows with
    /// the number of nodes.
    fn read_parameters(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        self.update_parameters(keys);
        self.token_of_pings = self.parameters.get("token");
        Ok(())
    }

    pub(super) fn update_parameters(&mut self, keys: &Keys) {
        self.parameters = Parameters::read(keys, self.links[0].members.len());
    }
}
