//! Reads the links from `totem.interface` and the node list.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::{Keys, Value, node_key};
use crate::machine::{IpVersion, Machine, is_host_name, literal_address};
use super::{LINKS, Totem, Transport, rejection};

/// Node ids are below this with the transport knet.
const KNET_IDS: u32 = 65536;
/// Link 0 uses this port, link 1 the next, and so on.
const PORT: u16 = 5405;

impl Totem {
    /// Reads `totem.interface`. The first node's addresses become `bindnetaddr`.
    pub(super) fn read_interfaces(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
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
    pub(super) fn reread_interfaces(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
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

    pub(super) fn read_local_node(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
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
    pub(super) fn read_members(&mut self, keys: &mut Keys, machine: &Machine) -> Result<(), Rejection> {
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

/// corosync reads the node list only if its first node has a name or an address.
fn has_node_list(keys: &Keys) -> bool {
    let mut names = ["name", "ring0_addr"].iter();
    names.any(|name| keys.has_text(&node_key(0, name)))
}

/// `totem.interface.N.bindnetaddr` of the node at this position: its addresses.
pub(crate) fn bind_addresses(keys: &Keys, position: usize) -> Vec<(String, Value)> {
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
