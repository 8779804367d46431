//! What corosync derives from `totem` and `nodelist`, and its checks of them (`totemconfig.c` of
//! corosync 3.1.7).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::heartbeats::Pings;
use crate::keys::{Keys, Value, node_key};
use crate::machine::{IpVersion, KeyFileError, Machine, is_host_name, literal_address};
use crate::timeouts::{MIN_HOLD, MIN_TIMEOUT, Parameters};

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
/// Node ids are below this with the transport knet.
const KNET_IDS: u32 = 65536;
/// Link 0 uses this port, link 1 the next, and so on.
const PORT: u16 = 5405;
/// The size of corosync's buffer for `totem.link_mode`.
const LINK_MODE_BUFFER: usize = 64;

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

/// The rejection of a text that stands for no address.
fn unresolved(problem: Problem, key: &str, text: &str, version: IpVersion) -> Rejection {
    let (expected, remedy) = if is_host_name(text) {
        (
            version.expected(),
            " or add the name to --hosts FILE or /etc/hosts",
        )
    } else if text.parse::<IpAddr>().is_ok() {
        (version.expected(), " or totem.ip_version")
    } else if literal_address(text).is_some() {
        ("on an interface of this machine", " or use --other-machine")
    } else {
        ("an address, and cannot be a host name", "")
    };
    rejection(problem, key, [&text, &expected, &remedy])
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

    /// Whether messages are encrypted, and whether they are authenticated.
    pub(super) fn crypto(keys: &Keys) -> (bool, bool) {
        let default = keys.text("totem.secauth").as_deref() == Some("on");
        let is_on = |key| keys.text(key).map_or(default, |value| value != "none");
        (is_on("totem.crypto_cipher"), is_on("totem.crypto_hash"))
    }

    fn check_crypto(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match Self::crypto(keys) {
            (true, false) => Err(rejection(
                Problem::CipherWithoutHash,
                "totem.crypto_cipher",
                [],
            )),
            _ => Ok(()),
        }
    }

    fn check_key(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
        if Self::crypto(keys) == (false, false) {
            return Ok(());
        }
        let file = keys.text("totem.keyfile");
        if let (None, Some(key)) = (&file, keys.get("totem.key")) {
            // With its NUL.
            let length = key.encode().1.len();
            return match length {
                0..128 => Err(rejection(Problem::KeyShort, "totem.key", [&(length - 1)])),
                _ => Ok(()),
            };
        }
        let Err((name, error)) = machine.check_key(file.as_deref()) else {
            return Ok(());
        };
        let key = match file {
            Some(_) => "totem.keyfile",
            None if keys.get("totem.secauth").is_some() => "totem.secauth",
            None => "totem.crypto_hash",
        };
        Err(match error {
            KeyFileError::Missing(reason) => {
                rejection(Problem::KeyFileMissing, key, [&name, &reason])
            }
            KeyFileError::Unreadable(reason) => {
                rejection(Problem::KeyFileUnreadable, key, [&name, &reason])
            }
            KeyFileError::Short(bytes) => {
                rejection(Problem::KeyFileShort, key, [&name, &(bytes * 8)])
            }
        })
    }

    fn check_crypto_and_key(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
    ) -> Result<(), Rejection> {
        self.check_crypto(keys, machine)?;
        self.check_key(keys, machine)
    }

    fn check_link_mode_length(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match keys.text("totem.link_mode") {
            Some(mode) if mode.len() >= LINK_MODE_BUFFER => {
                Err(rejection(Problem::LinkModeLong, "totem.link_mode", [&mode]))
            }
            _ => Ok(()),
        }
    }

    /// Reads `totem.interface`. The first node's addresses become `bindnetaddr`.
    fn read_interfaces(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
        let address = keys.text(&node_key(0, "ring0_addr"));
        let resolves = |name: &String| machine.resolve(name, IpVersion::default()).is_some();
        self.has_local_node =
            keys.has_text(&node_key(0, "name")) || address.as_ref().is_some_and(resolves);
        self.local = match self.has_local_node {
            true => Some(0),
            false => keys.node_order().last().copied(),
        };
        let bound = keys.has_text("totem.interface.0.bindnetaddr");
        if !bound || address.is_some() {
            let addresses = self.local.map(|local| bind_addresses(keys, local));
            for (key, value) in addresses.unwrap_or_default() {
                // The name is valid.
                let _ = keys.set(&key, value);
            }
        }
        self.interfaces(keys, machine, true)?;
        if self.broadcast {
            self.links[0].multicast = Some(Ipv4Addr::BROADCAST.into());
        }
        if self.transport == Transport::Udp {
            for (number, link) in self.configured() {
                let key = |name: &str| format!("totem.interface.{number}.{name}");
                let multicast = link.multicast.filter(|_| !keys.has_text(&key("mcastaddr")));
                if let Some(address) = multicast {
                    let _ = keys.set(&key("mcastaddr"), Value::Str(address.to_string()));
                }
                if !matches!(keys.get(&key("mcastport")), Some(Value::U16(_))) {
                    let _ = keys.set(&key("mcastport"), Value::U16(link.port));
                }
            }
        }
        Ok(())
    }

    /// As [`read_interfaces`](Self::read_interfaces) at a reload, which ignores errors.
    fn reread_interfaces(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
        let _ = self.interfaces(keys, machine, false);
        self.rejections.clear();
        Ok(())
    }

    fn interfaces(
        &mut self,
        keys: &Keys,
        machine: &Machine,
        at_start: bool,
    ) -> Result<(), Rejection> {
        let mut known = Vec::new();
        for (rest, _) in keys.below("totem.interface.") {
            let Some((name, rest)) = rest.split_once('.') else {
                continue;
            };
            let skipped = self.transport == Transport::Udp && rest != "bindnetaddr";
            if skipped || known.contains(&name) {
                continue;
            }
            known.push(name);
            let digits = name.bytes().take_while(u8::is_ascii_digit).count();
            let number: usize = name[..digits].parse().unwrap_or(0);
            if number >= LINKS {
                let key = format!("totem.interface.{name}");
                return Err(rejection(Problem::LinkNumber, &key, [&number]));
            }
            self.interface(keys, machine, number, at_start)?;
        }
        Ok(())
    }

    fn interface(
        &mut self,
        keys: &Keys,
        machine: &Machine,
        number: usize,
        at_start: bool,
    ) -> Result<(), Rejection> {
        let key = |name: &str| format!("totem.interface.{number}.{name}");
        let version = self.ip_version;
        let address = |name: &str, problem| match keys.text(&key(name)) {
            None => Ok(None),
            Some(text) => match machine.resolve(&text, version) {
                Some(address) => Ok(Some(address)),
                None => Err(unresolved(problem, &key(name), &text, version)),
            },
        };
        if at_start {
            // The address in the node list is the one to correct.
            let bind = address("bindnetaddr", Problem::BindAddress);
            let local = self.local.unwrap_or(0);
            let listed = node_key(local, &format!("ring{number}_addr"));
            let bind = bind.map_err(|rejection| {
                if keys.has_text(&listed) {
                    rejection.at(listed)
                } else {
                    rejection
                }
            });
            let multicast = address("mcastaddr", Problem::MulticastAddress);
            let multicast = self.or_fail(multicast).flatten();
            let bind = self.or_fail(bind).flatten();
            self.links[number].bind = bind.or(self.links[number].bind);
            let v6 = matches!(self.links[0].bind, Some(IpAddr::V6(_)));
            let generated = || {
                let name = keys.text("totem.cluster_name")?;
                Some(multicast_address(&name, number, v6))
            };
            let multicast = match self.transport {
                Transport::Udp => multicast.or_else(generated),
                _ => multicast,
            };
            self.links[number].multicast = multicast;
            self.broadcast |= keys.text(&key("broadcast")).as_deref() == Some("yes");
        }
        let transport = keys
            .text(&key("knet_transport"))
            .unwrap_or_else(|| "udp".to_owned());
        if !matches!(&transport[..], "udp" | "sctp") {
            let key = key("knet_transport");
            self.rejections
                .push(rejection(Problem::LinkTransport, &key, [&transport]));
        }
        let u8 = |name: &str| keys.u8(&key(name)).unwrap_or(1);
        let u32 = |name: &str| keys.u32(&key(name));
        let step = if self.broadcast { 2 } else { 1 };
        let link = &mut self.links[number];
        link.port = match keys.get(&key("mcastport")) {
            Some(Value::U16(port)) => *port,
            _ => PORT + step * number as u16,
        };
        link.ttl = u8("ttl");
        link.priority = u8("knet_link_priority");
        link.transport = transport;
        link.ping_interval = u32("knet_ping_interval").unwrap_or(0);
        link.ping_timeout = u32("knet_ping_timeout").unwrap_or(0);
        link.pong_count = u32("knet_pong_count").unwrap_or(2);
        link.configured = true;
        if keys.has_text(&node_key(0, "ring0_addr")) {
            return Ok(());
        }
        // Members of a configuration without a node list.
        for (rest, value) in keys.below(&key("member.")) {
            let text = value.to_string();
            let address = machine.resolve(&text, self.ip_version).ok_or_else(|| {
                let key = key(&format!("member.{rest}"));
                unresolved(Problem::NodeAddress, &key, &text, version)
            })?;
            self.links[number].members.push((0, address));
        }
        Ok(())
    }

    fn read_local_node(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
        let Some(local) = self.local.filter(|_| has_node_list(keys)) else {
            return Ok(());
        };
        let key = node_key(local, "nodeid");
        if keys.u32(&key).is_some_and(|id| id != 0) {
            return Ok(());
        }
        if self.transport == Transport::Knet {
            return Err(rejection(Problem::LocalIdMissing, &key, []));
        }
        let address = keys
            .text(&node_key(local, "ring0_addr"))
            .unwrap_or_default();
        match generated_id(keys, machine, &address) {
            Some(_) => Ok(()),
            None => Err(rejection(Problem::LocalIdIpv6, &key, [&address])),
        }
    }

    /// Reads the addresses in the node list, and makes missing node ids of them.
    fn read_members(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
        if !has_node_list(keys) {
            return Ok(());
        }
        for link in &mut self.links {
            link.members.clear();
        }
        for position in keys.node_order() {
            for (key, number, address) in link_addresses(keys, position) {
                let result = self.read_member(keys, machine, position, &key, number, &address);
                self.or_fail(result);
            }
        }
        // The defaults of a link without an interface section.
        let local = link_addresses(keys, 0);
        let is_local = |link: &usize| local.iter().any(|(_, number, _)| number == link);
        for (number, link) in self.links.iter_mut().enumerate() {
            if link.configured && is_local(&number) {
                link.priority = link.priority.max(1);
                if link.port == 0 {
                    link.port = PORT + number as u16;
                }
                if link.transport.is_empty() {
                    link.transport = "udp".to_owned();
                }
            }
        }
        Ok(())
    }

    fn read_member(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
        position: usize,
        key: &str,
        number: usize,
        address: &str,
    ) -> Result<(), Rejection> {
        if number >= LINKS {
            return Err(rejection(Problem::LinkNumber, key, [&number]));
        }
        let id_key = node_key(position, "nodeid");
        let mut id = keys.u32(&id_key).unwrap_or(0);
        let first = keys.text(&node_key(position, "ring0_addr"));
        match (self.transport, &first) {
            (Transport::Knet, _) if id == 0 => {
                return Err(rejection(Problem::IdMissing, &id_key, [&address]));
            }
            (Transport::Knet, _) if id >= KNET_IDS => {
                return Err(rejection(Problem::IdTooHigh, &id_key, [&address, &id]));
            }
            (Transport::Udp | Transport::Udpu, Some(first)) if id == 0 => {
                let generated = generated_id(keys, machine, first);
                id = generated
                    .ok_or_else(|| rejection(Problem::IdIpv6, &id_key, [&address, first]))?;
                // The name is valid.
                let _ = keys.set(&id_key, Value::U32(id));
            }
            _ => {}
        }
        let resolved = machine.resolve(address, self.ip_version);
        let resolved = resolved
            .ok_or_else(|| unresolved(Problem::NodeAddress, key, address, self.ip_version))?;
        if machine.has_made_up(address, resolved) {
            self.made_up.push(resolved);
        }
        self.links[number].members.push((id, resolved));
        self.links[number].configured = true;
        Ok(())
    }

    fn read_parameters(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        self.parameters = Parameters::read(keys, self.links[0].members.len());
        self.token_of_pings = self.parameters.get("token");
        Ok(())
    }

    fn check_local_node(&mut self, _: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        if self.configured().next().is_none() {
            return Err(rejection(Problem::NoInterfaces, "nodelist", []));
        }
        match self.has_local_node {
            false if self.has_all_members() => Err(rejection(Problem::NoLocalNode, "nodelist", [])),
            _ => Ok(()),
        }
    }

    fn check_interfaces(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        let udp = self.transport == Transport::Udp;
        let all_known = self.has_all_members();
        let mut rejections = Vec::new();
        for (number, link) in self.configured() {
            let multicast = link.multicast;
            let version = |address: Option<IpAddr>| address.map(|address| address.is_ipv6());
            let is_multicast = match multicast {
                Some(IpAddr::V4(address)) => address.octets()[0] >> 4 == 0xe,
                _ => true,
            };
            let checks = [
                (
                    udp && multicast.is_none() && all_known,
                    Problem::NoMulticastAddress,
                    "mcastaddr",
                ),
                (link.port == 0, Problem::NoPort, "mcastport"),
                (!udp && link.ttl != 1, Problem::TtlWithoutMulticast, "ttl"),
                (
                    self.transport != Transport::Knet && link.priority != 1,
                    Problem::PriorityWithoutKnet,
                    "knet_link_priority",
                ),
                (
                    udp && !self.broadcast && version(multicast) != version(link.bind) && all_known,
                    Problem::MulticastFamily,
                    "mcastaddr",
                ),
                (
                    udp && !self.broadcast && !is_multicast,
                    Problem::NotMulticast,
                    "mcastaddr",
                ),
            ];
            for (fails, problem, name) in checks {
                let key = format!("totem.interface.{number}.{name}");
                // Only the links of the local node have a default port.
                if fails && problem == Problem::NoPort && keys.get(&key).is_none() {
                    let lacking = nodes_without_link(keys, number);
                    rejections.push(rejection(
                        Problem::LinkNotLocal,
                        "nodelist",
                        [&number, &lacking],
                    ));
                } else if fails {
                    rejections.push(rejection(problem, &key, [&number]));
                }
            }
        }
        self.rejections.extend(rejections);
        Ok(())
    }

    fn check_version(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match keys.u32("totem.version") {
            Some(2) => Ok(()),
            _ => Err(rejection(Problem::Version, "totem.version", [])),
        }
    }

    fn check_parameters(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        let get = |name| self.parameters.get(name);
        let retransmit = match keys.u32("totem.token_retransmit") {
            Some(_) => Problem::TokenRetransmit,
            None => Problem::TokenRetransmits,
        };
        let limits = [
            ("max_network_delay", MIN_TIMEOUT, Problem::NetworkDelay),
            ("token", MIN_TIMEOUT, Problem::Token),
            ("token_warning", 0, Problem::TokenWarning),
            ("token_retransmit", MIN_TIMEOUT, retransmit),
            ("hold", MIN_HOLD, Problem::TokenHold),
            ("join", MIN_TIMEOUT, Problem::Join),
            ("consensus", MIN_TIMEOUT, Problem::Consensus),
            ("consensus", get("join"), Problem::ConsensusBelowJoin),
            ("merge", MIN_TIMEOUT, Problem::Merge),
            ("downcheck", MIN_TIMEOUT, Problem::Downcheck),
        ];
        let mut rejections = Vec::new();
        for (name, min, problem) in limits {
            let value = get(name);
            if value < min || problem == Problem::TokenWarning && value > 100 {
                // corosync prints it as a signed number.
                let value = value as i32;
                let key = format!("totem.{name}");
                rejections.push(rejection(problem, &key, [&value, &(min as i32)]));
            }
        }
        self.rejections.extend(rejections);
        Ok(())
    }

    fn check_links(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        let mut rejections = Vec::new();
        let members = self
            .configured()
            .next()
            .map_or(0, |(_, link)| link.members.len());
        if self.configured().count() > 1 {
            for position in 0..members {
                let key = node_key(position, "name");
                if !keys.has_text(&key) {
                    rejections.push(rejection(Problem::NodeWithoutName, &key, []));
                }
            }
            let mut links = self.configured().filter(|_| self.has_all_members());
            if links.any(|(_, link)| link.members.len() != members) {
                let shortest = self.configured().min_by_key(|(_, link)| link.members.len());
                let number = shortest.map_or(0, |(number, _)| number);
                let lacking = nodes_without_link(keys, number);
                rejections.push(rejection(
                    Problem::LinksDiffer,
                    "nodelist",
                    [&number, &lacking],
                ));
            }
        }
        for (number, link) in self.configured() {
            let is_known = |(_, address): &&(u32, IpAddr)| !self.made_up.contains(address);
            let mut members = link.members.iter().filter(is_known);
            let Some((_, first)) = members.next() else {
                continue;
            };
            let differs = |(_, address): &&(u32, IpAddr)| address.is_ipv4() != first.is_ipv4();
            if let Some((_, address)) = members.find(differs) {
                let values: [&dyn ToString; 3] = [&number, address, first];
                rejections.push(rejection(Problem::FamiliesDiffer, "nodelist", values));
            }
        }
        self.rejections.extend(rejections);
        Ok(())
    }

    /// corosync compares a node with those before it in the order of the keys, in which node 10
    /// comes before node 2, and stops at the first with a higher position.
    fn check_ids(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        let order = keys.node_order();
        let id = |position: usize| keys.u32(&node_key(position, "nodeid"));
        let mut found = Ok(());
        for &position in &order {
            let before = order.iter().take_while(|other| **other < position);
            let Some(own) = id(position) else {
                continue;
            };
            if before.copied().any(|other| id(other) == Some(own)) {
                let key = node_key(position, "nodeid");
                found = Err(rejection(Problem::DuplicateId, &key, [&own]));
            }
        }
        found
    }

    fn check_link_mode(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match keys.text("totem.link_mode") {
            Some(mode) if !matches!(&mode[..], "active" | "rr" | "passive") => {
                Err(rejection(Problem::LinkMode, "totem.link_mode", [&mode]))
            }
            _ => Ok(()),
        }
    }

    /// What only the transport knet has.
    fn check_transport(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        let links = self.configured().count();
        let crypto = Self::crypto(keys);
        if self.transport == Transport::Knet {
            return Ok(());
        }
        if links > 1 {
            self.rejections
                .push(rejection(Problem::TooManyLinks, "nodelist", [&links]));
        }
        if crypto != (false, false) {
            let mut places = ["totem.crypto_cipher", "totem.crypto_hash"].into_iter();
            let key = places
                .find(|key| keys.get(key).is_some())
                .unwrap_or("totem.secauth");
            return Err(rejection(Problem::CryptoWithoutKnet, key, []));
        }
        Ok(())
    }
}

/// The names of the nodes that have no address on a link.
fn nodes_without_link(keys: &Keys, link: usize) -> String {
    let value = |position, name: &str| keys.get(&node_key(position, name));
    let mut positions = keys.node_positions();
    positions.retain(|&position| value(position, &format!("ring{link}_addr")).is_none());
    let name = |position| {
        let mut keys = ["name", "ring0_addr", "nodeid"].into_iter();
        let name = keys.find_map(|key| value(position, key));
        name.map_or("a node without a name".to_owned(), ToString::to_string)
    };
    Vec::from_iter(positions.into_iter().map(name)).join(", ")
}

/// corosync reads the node list only if its first node has a name or an address.
fn has_node_list(keys: &Keys) -> bool {
    let mut names = ["name", "ring0_addr"].iter();
    names.any(|name| keys.has_text(&node_key(0, name)))
}

/// `totem.interface.N.bindnetaddr` of the node at this position: its addresses.
pub(super) fn bind_addresses(keys: &Keys, position: usize) -> Vec<(String, Value)> {
    let addresses = link_addresses(keys, position).into_iter();
    let bind = |(key, link, _): (String, usize, _)| {
        Some((
            format!("totem.interface.{link}.bindnetaddr"),
            keys.get(&key)?.clone(),
        ))
    };
    addresses.filter_map(bind).collect()
}

/// The keys `ringN_addr` of the node at this position, with N and the address.
fn link_addresses(keys: &Keys, position: usize) -> Vec<(String, usize, String)> {
    let prefix = format!("nodelist.node.{position}.");
    let mut found = Vec::new();
    for (name, value) in keys.below(&prefix) {
        let number = name
            .strip_prefix("ring")
            .and_then(|rest| rest.strip_suffix("_addr"));
        if let Some(number) = number.and_then(|number| number.parse().ok()) {
            found.push((format!("{prefix}{name}"), number, value.to_string()));
        }
    }
    found
}

/// The id that corosync makes of an IPv4 address.
fn generated_id(keys: &Keys, machine: &Machine, address: &str) -> Option<u32> {
    let Some(IpAddr::V4(address)) = machine.resolve(address, IpVersion::V4) else {
        return None;
    };
    let clear = keys.text("totem.clear_node_high_bit").as_deref() == Some("yes");
    let id = u32::from(address);
    (id != u32::MAX).then_some(if clear { id & (u32::MAX >> 1) } else { id })
}

/// The multicast address that corosync makes of the cluster's name.
fn multicast_address(name: &str, link: usize, v6: bool) -> IpAddr {
    let hash = name.bytes().fold(0_i32, |hash, byte| {
        hash.wrapping_shl(1).wrapping_add(i32::from(byte as i8))
    });
    let id = (hash as u16).wrapping_add(link as u16);
    match v6 {
        true => Ipv6Addr::new(0xff15, 0, 0, 0, 0, 0, 0, id).into(),
        false => Ipv4Addr::new(239, 192, (id >> 8) as u8, (id % 255) as u8).into(),
    }
}
