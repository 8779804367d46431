//! What corosync derives from `totem` and `nodelist`, and its checks of them (`totemconfig.c` of
//! corosync 3.1.7).

mod crypto;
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

/// `totem.transport`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Transport {
    /// kronosnet.
    #[default]
    Knet,
    /// UDP unicast.
    Udpu,
    /// UDP multicast.
    Udp,
}

/// The highest number of links.
const LINKS: usize = 8;

/// A link (network) of the cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Link {
    configured: bool,
    bind: Option<IpAddr>,
    multicast: Option<IpAddr>,
    port: u16,
    ttl: u8,
    priority: u8,
    transport: String,
    ping_interval: u32,
    ping_timeout: u32,
    pong_count: u32,
    /// Node ids and addresses.
    members: Vec<(u32, IpAddr)>,
}

/// The state that corosync builds while it reads the configuration.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Totem {
    pub(super) transport: Transport,
    ip_version: IpVersion,
    links: [Link; LINKS],
    broadcast: bool,
    /// The position of the first node; of the last one if corosync does not find itself in the list.
    local: Option<usize>,
    has_local_node: bool,
    pub(super) parameters: Parameters,
    /// The token timeout from which the ping timers were computed.
    pub(super) token_of_pings: u32,
    /// The addresses that stand for unknown host names.
    pub(super) made_up: Vec<IpAddr>,
    /// Errors that do not end a check.
    rejections: Vec<Rejection>,
}

type Check = fn(&mut Totem, &mut Keys, &Machine) -> Result<(), Rejection>;

/// The checks at the start, in corosync's order.
const START: [Check; 16] = [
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
    Totem::check_ids,
    Totem::check_link_mode,
    Totem::check_transport,
];

/// What a reload checks.
const RELOAD: [Check; 7] = [
    Totem::read_transport,
    Totem::reread_interfaces,
    Totem::read_members,
    Totem::read_parameters,
    Totem::check_crypto_and_key,
    Totem::check_parameters,
    Totem::check_links,
];

/// What the simulation needs of a configuration that a running corosync has.
const RUNNING: [Check; 4] = [
    Totem::read_transport,
    Totem::reread_interfaces,
    Totem::read_members,
    Totem::read_parameters,
];

fn rejection<const N: usize>(problem: Problem, key: &str, values: [&dyn ToString; N]) -> Rejection {
    Rejection::new(problem, values.map(ToString::to_string)).at(key)
}

impl Totem {
    /// Checks a configuration as corosync does at its start, on the first node. Adds generated keys.
    pub(super) fn start(
        keys: &mut Keys,
        machine: &Machine,
        rejections: &mut Vec<Rejection>,
    ) -> Self {
        let mut totem = Totem::default();
        for check in START {
            let result = check(&mut totem, keys, machine);
            totem.rejections.extend(result.err());
            let mut found = totem.rejections.iter();
            // The other checks depend on it.
            if found.any(|rejection| rejection.problem == Problem::Transport) {
                break;
            }
        }
        rejections.append(&mut totem.rejections);
        totem
    }

    /// Checks a configuration as corosync does at a reload, except for changes of addresses; see
    /// [`changed_address`](Self::changed_address).
    pub(super) fn reload(keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        Self::run(&RELOAD, keys, machine)
    }

    /// Reads the configuration of a running corosync.
    pub(super) fn running(keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        Self::run(&RUNNING, keys, machine)
    }

    fn run(checks: &[Check], keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        let mut totem = Totem::default();
        for check in checks {
            let result = check(&mut totem, keys, machine);
            totem.rejections.extend(result.err());
            if let Some(rejection) = Rejection::join(std::mem::take(&mut totem.rejections)) {
                return Err(rejection);
            }
        }
        Ok(totem)
    }

    /// The addresses of a node: for each link that it has, its number and the address.
    pub(super) fn addresses(&self, node: u32) -> Vec<Option<IpAddr>> {
        let address = |link: &Link| {
            let mut members = link.members.iter();
            members
                .find(|(id, _)| *id == node)
                .map(|(_, address)| *address)
        };
        self.links.iter().map(address).collect()
    }

    /// `runtime.config.totem.*`.
    pub(super) fn runtime_keys(&self) -> Vec<(String, Value)> {
        let mut keys = self.parameters.runtime_keys();
        for (number, link) in self.configured() {
            let mut set = |name, value| {
                let key = format!("runtime.config.totem.interface.{number}.{name}");
                keys.push((key, Value::U32(value)));
            };
            let [interval, timeout, _] = self.ping_values(link);
            set("knet_ping_timeout", timeout);
            set("knet_ping_interval", interval);
        }
        keys
    }

    /// The interval and the timeout of a link's pings in milliseconds, and the count of its pongs.
    fn ping_values(&self, link: &Link) -> [u32; 3] {
        let or = |value, default| if value == 0 { default } else { value };
        let token = self.token_of_pings;
        let pongs = or(link.pong_count, 2);
        let interval = token.checked_div(pongs.wrapping_mul(2)).unwrap_or(0);
        [
            or(link.ping_interval, interval),
            or(link.ping_timeout, token / pongs),
            pongs,
        ]
    }

    pub(super) fn links_with_members(&self) -> impl Iterator<Item = usize> {
        (0..LINKS).filter(|link| !self.links[*link].members.is_empty())
    }

    pub(super) fn socket(&self, link: usize) -> Option<(u16, &str)> {
        let link = self.links.get(link)?;
        link.configured.then_some((link.port, &link.transport))
    }

    pub(super) fn pings(&self, link: usize) -> Option<Pings> {
        let link = self.links.get(link)?;
        let [interval, timeout, pongs] = self.ping_values(link);
        (link.configured && self.transport == Transport::Knet).then(|| Pings {
            interval: Duration::from_millis(interval.into()),
            timeout: Duration::from_millis(timeout.into()),
            pongs,
            priority: link.priority,
        })
    }

    /// The first address that a running cluster can't change to `new`, with its link and node.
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
            for (id, address) in &link.members {
                let changed = |(other, before): &&(u32, IpAddr)| other == id && before != address;
                if old.members.iter().any(|member| changed(&member)) {
                    let what = format!("the address of node {id} on link {number}");
                    return Some(rejection(Problem::AddressChanged, "nodelist", [&what]));
                }
            }
        }
        None
    }

    /// Records an error, and continues without the value.
    fn or_fail<T>(&mut self, result: Result<T, Rejection>) -> Option<T> {
        result
            .map_err(|rejection| self.rejections.push(rejection))
            .ok()
    }

    fn has_all_members(&self) -> bool {
        let mut rejections = self.rejections.iter();
        !rejections.any(|rejection| rejection.problem.hides_member())
    }

    fn configured(&self) -> impl Iterator<Item = (usize, &Link)> {
        self.links
            .iter()
            .enumerate()
            .filter(|(_, link)| link.configured)
    }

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

    fn read_parameters(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        self.parameters = Parameters::read(keys, self.links[0].members.len());
        self.token_of_pings = self.parameters.get("token");
        Ok(())
    }
}
