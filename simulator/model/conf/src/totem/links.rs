//! Reads a cluster's links and the nodes' addresses on them, as corosync 3.1.7 does.
//!
//! A link is described in two places. An optional section `totem.interface` has the link's port and
//! other options, and each node of the node list has its address on link N in `ringN_addr`.
//! corosync reads the interface sections first, and then the node list.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::{DEFAULT_PONG_COUNT, MAX_LINKS, Member, Totem, Transport, rejection};
use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::{Keys, Value, node_key};
use crate::machine::{IpVersion, Machine, is_host_name, literal_address};

/// With the transport knet, node ids must be lower than this number.
const KNET_ID_LIMIT: u32 = 65536;
/// The default port of link 0. Link 1 uses the next port, and so on.
const DEFAULT_PORT: u16 = 5405;

impl Totem {
    /// Reads the sections `totem.interface` at a start, and adds the keys that corosync generates
    /// there: `bindnetaddr`, and for the transport udp also `mcastaddr` and `mcastport`.
    pub(super) fn read_interfaces(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
    ) -> Result<(), Rejection> {
        // Choose the local node, on which corosync is assumed to start: the first node if corosync
        // can identify it, and otherwise the last in key order.
        let address = keys.text(&node_key(0, "ring0_addr"));
        let resolves = |name: &String| machine.resolve(name, IpVersion::default()).is_some();
        self.has_local_node =
            keys.has_text(&node_key(0, "name")) || address.as_ref().is_some_and(resolves);
        self.local = if self.has_local_node {
            Some(0)
        } else {
            keys.node_order().last().copied()
        };
        // The local node's addresses in the node list replace the `bindnetaddr` of the file.
        let has_bind_address = keys.has_text("totem.interface.0.bindnetaddr");
        if !has_bind_address || address.is_some() {
            let addresses = self.local.map(|local| bind_addresses(keys, local));
            for (key, value) in addresses.unwrap_or_default() {
                // This cannot fail, because the name is valid.
                let _ = keys.set(&key, value);
            }
        }
        self.read_sections(keys, machine, true)?;
        if self.broadcast {
            self.links[0].multicast = Some(Ipv4Addr::BROADCAST.into());
        }
        if self.transport == Transport::Udp {
            self.publish_multicast_defaults(keys);
        }
        Ok(())
    }

    /// Adds the keys `mcastaddr` and `mcastport` of each link that lacks them, with the defaults
    /// that corosync has chosen.
    fn publish_multicast_defaults(&self, keys: &mut Keys) {
        for (number, link) in self.configured() {
            // These names are valid, so `set` can't fail.
            let key = |name: &str| format!("totem.interface.{number}.{name}");
            match link.multicast {
                Some(address) if !keys.has_text(&key("mcastaddr")) => {
                    let _ = keys.set(&key("mcastaddr"), Value::Str(address.to_string()));
                }
                _ => {}
            }
            if !matches!(keys.get(&key("mcastport")), Some(Value::U16(_))) {
                let _ = keys.set(&key("mcastport"), Value::U16(link.port));
            }
        }
    }

    /// Reads the sections `totem.interface` at a reload. corosync then ignores errors in these
    /// sections, and does not read their bind and multicast addresses.
    pub(super) fn reread_interfaces(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
    ) -> Result<(), Rejection> {
        let _ = self.read_sections(keys, machine, false);
        self.rejections.clear();
        Ok(())
    }

    /// Reads each section `totem.interface.N` into link N. `at_start` is false at a reload, where
    /// corosync does not read the bind and multicast addresses.
    fn read_sections(
        &mut self,
        keys: &Keys,
        machine: &Machine,
        at_start: bool,
    ) -> Result<(), Rejection> {
        let mut seen = Vec::new();
        for (rest, _) in keys.below("totem.interface.") {
            let Some((name, rest)) = rest.split_once('.') else {
                continue;
            };
            // With the transport udp, a section counts only if it has a bindnetaddr.
            let skipped = self.transport == Transport::Udp && rest != "bindnetaddr";
            if skipped || seen.contains(&name) {
                continue;
            }
            seen.push(name);
            // Text after the leading digits is ignored, and a name without digits means link 0.
            let digits = name.bytes().take_while(u8::is_ascii_digit).count();
            let number: usize = name[..digits].parse().unwrap_or(0);
            if number >= MAX_LINKS {
                let key = format!("totem.interface.{name}");
                return Err(rejection(Problem::LinkNumber, &key, [&number]));
            }
            if at_start {
                self.read_bind_and_multicast(keys, machine, number);
            }
            self.read_link_options(keys, number);
            if !keys.has_text(&node_key(0, "ring0_addr")) {
                self.read_member_section(keys, machine, number)?;
            }
        }
        Ok(())
    }

    /// Reads `bindnetaddr`, `mcastaddr` and `broadcast` of the link with this number. With the
    /// transport udp, a missing multicast address is derived from the cluster's name.
    fn read_bind_and_multicast(&mut self, keys: &Keys, machine: &Machine, number: usize) {
        let key = |name: &str| format!("totem.interface.{number}.{name}");
        let version = self.ip_version;
        let resolve = |name: &str, problem, place: &str| {
            let text = keys.text(&key(name))?;
            let address = machine.resolve(&text, version);
            Some(address.ok_or_else(|| unresolved(problem, place, &text, version)))
        };
        // If bindnetaddr was copied from the node list, the user must correct the node list.
        let mut place = node_key(self.local.unwrap_or(0), &format!("ring{number}_addr"));
        if !keys.has_text(&place) {
            place = key("bindnetaddr");
        }
        let bind = resolve("bindnetaddr", Problem::BindAddress, &place);
        let multicast = resolve("mcastaddr", Problem::MulticastAddress, &key("mcastaddr"));
        let multicast = multicast.and_then(|resolved| self.record_if_unresolved(resolved));
        let bind = bind.and_then(|resolved| self.record_if_unresolved(resolved));
        self.links[number].bind = bind.or(self.links[number].bind);
        let is_ipv6 = matches!(self.links[0].bind, Some(IpAddr::V6(_)));
        let generated = || {
            let name = keys.text("totem.cluster_name")?;
            Some(multicast_address(&name, number, is_ipv6))
        };
        self.links[number].multicast = match self.transport {
            Transport::Udp => multicast.or_else(generated),
            _ => multicast,
        };
        self.broadcast |= keys.text(&key("broadcast")).as_deref() == Some("yes");
    }

    /// Returns a resolved address. Otherwise records the error, and the address counts as unset.
    fn record_if_unresolved(&mut self, resolved: Result<IpAddr, Rejection>) -> Option<IpAddr> {
        let address = resolved.as_ref().ok().copied();
        self.rejections.extend(resolved.err());
        address
    }

    /// Reads the port, the TTL and the knet options of the link with this number, and marks the
    /// link as configured.
    fn read_link_options(&mut self, keys: &Keys, number: usize) {
        let key = |name: &str| format!("totem.interface.{number}.{name}");
        let transport = keys
            .text(&key("knet_transport"))
            .unwrap_or_else(|| "udp".to_owned());
        if !matches!(&transport[..], "udp" | "sctp") {
            let key = key("knet_transport");
            self.rejections
                .push(rejection(Problem::LinkTransport, &key, [&transport]));
        }
        // With broadcast, corosync leaves a gap between the default ports of the links.
        let port_step = if self.broadcast { 2 } else { 1 };
        let link = &mut self.links[number];
        link.port = match keys.get(&key("mcastport")) {
            Some(Value::U16(port)) => *port,
            _ => DEFAULT_PORT + port_step * number as u16,
        };
        link.ttl = keys.u8(&key("ttl")).unwrap_or(1);
        link.priority = keys.u8(&key("knet_link_priority")).unwrap_or(1);
        link.transport = transport;
        // A ping timer of 0 is derived from the token timeout later.
        link.ping_interval = keys.u32(&key("knet_ping_interval")).unwrap_or(0);
        link.ping_timeout = keys.u32(&key("knet_ping_timeout")).unwrap_or(0);
        let pong_count = keys.u32(&key("knet_pong_count"));
        link.pong_count = pong_count.unwrap_or(DEFAULT_PONG_COUNT);
        link.configured = true;
    }

    /// Reads a link's addresses from `totem.interface.member`, where a configuration without a node
    /// list has them.
    fn read_member_section(
        &mut self,
        keys: &Keys,
        machine: &Machine,
        number: usize,
    ) -> Result<(), Rejection> {
        let prefix = format!("totem.interface.{number}.member.");
        for (rest, value) in keys.below(&prefix) {
            let text = value.to_string();
            let address = machine.resolve(&text, self.ip_version).ok_or_else(|| {
                let key = format!("{prefix}{rest}");
                unresolved(Problem::NodeAddress, &key, &text, self.ip_version)
            })?;
            // This section has no node ids.
            self.links[number].members.push(Member { id: 0, address });
        }
        Ok(())
    }

    /// Checks that the local node has an id. knet requires an explicit `nodeid`. With other
    /// transports, an IPv4 address is enough, because corosync derives an id from it.
    pub(super) fn read_local_node(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
    ) -> Result<(), Rejection> {
        let local = match self.local {
            Some(local) if has_node_list(keys) => local,
            _ => return Ok(()),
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

    /// Fills each link's members from the addresses `ringN_addr` in the node list. These replace
    /// any addresses from the old section `totem.interface.member`. Node ids that corosync derives
    /// from addresses are added to `keys`.
    pub(super) fn read_members(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
    ) -> Result<(), Rejection> {
        if !has_node_list(keys) {
            return Ok(());
        }
        for link in &mut self.links {
            link.members.clear();
        }
        for position in keys.node_order() {
            for ring in ring_addresses(keys, position) {
                let result = self.read_member(keys, machine, position, &ring);
                self.rejections.extend(result.err());
            }
        }
        // A link without an interface section gets its defaults here, but only if the first node
        // has an address on the link.
        let local = ring_addresses(keys, 0);
        for (number, link) in self.links.iter_mut().enumerate() {
            if link.configured && local.iter().any(|ring| ring.link == number) {
                link.priority = link.priority.max(1);
                if link.port == 0 {
                    link.port = DEFAULT_PORT + number as u16;
                }
                if link.transport.is_empty() {
                    link.transport = "udp".to_owned();
                }
            }
        }
        Ok(())
    }

    /// Resolves one `ringN_addr` of the node at `position` in the node list, and adds the node to
    /// link N.
    fn read_member(
        &mut self,
        keys: &mut Keys,
        machine: &Machine,
        position: usize,
        RingAddress { key, link, text }: &RingAddress,
    ) -> Result<(), Rejection> {
        if *link >= MAX_LINKS {
            return Err(rejection(Problem::LinkNumber, key, [link]));
        }
        // Determine the node's id, for which 0 means that the file gives none. knet requires an
        // explicit id of 16 bits. The other transports can derive one from an IPv4 address.
        let id_key = node_key(position, "nodeid");
        let mut id = keys.u32(&id_key).unwrap_or(0);
        let ring0 = keys.text(&node_key(position, "ring0_addr"));
        match (self.transport, &ring0) {
            (Transport::Knet, _) if id == 0 => {
                return Err(rejection(Problem::IdMissing, &id_key, [text]));
            }
            (Transport::Knet, _) if id >= KNET_ID_LIMIT => {
                return Err(rejection(Problem::IdTooHigh, &id_key, [text, &id]));
            }
            (Transport::Udp | Transport::Udpu, Some(ring0)) if id == 0 => {
                let generated = generated_id(keys, machine, ring0);
                id = generated.ok_or_else(|| rejection(Problem::IdIpv6, &id_key, [text, ring0]))?;
                // This cannot fail, because the name is valid.
                let _ = keys.set(&id_key, Value::U32(id));
            }
            _ => {}
        }
        // An address that was made up for an unknown host name is remembered, so that later checks
        // draw no conclusions from it.
        let resolved = machine.resolve(text, self.ip_version);
        let address =
            resolved.ok_or_else(|| unresolved(Problem::NodeAddress, key, text, self.ip_version))?;
        if machine.has_made_up(text, address) {
            self.made_up.push(address);
        }
        // A node's address is enough to create the link, even without an interface section.
        self.links[*link].members.push(Member { id, address });
        self.links[*link].configured = true;
        Ok(())
    }
}

/// Builds the error for an address that cannot be resolved. `text` is the value of the setting
/// `key`. The message suggests a remedy that suits the cause: an unknown host name, the wrong IP
/// version, or a link-local address on an unknown interface.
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

/// Returns whether corosync reads the node list, which it does only if the first node has a name or
/// a `ring0_addr`.
fn has_node_list(keys: &Keys) -> bool {
    let mut names = ["name", "ring0_addr"].iter();
    names.any(|name| keys.has_text(&node_key(0, name)))
}

/// Returns the keys `totem.interface.N.bindnetaddr` that corosync sets when it runs on the node at
/// this position of the node list. Their values are the node's `ringN_addr`.
pub(crate) fn bind_addresses(keys: &Keys, position: usize) -> Vec<(String, Value)> {
    let addresses = ring_addresses(keys, position).into_iter();
    let bind = |ring: RingAddress| {
        let key = format!("totem.interface.{}.bindnetaddr", ring.link);
        Some((key, keys.get(&ring.key)?.clone()))
    };
    addresses.filter_map(bind).collect()
}

/// A setting `ringN_addr` of the node list, before it is resolved.
struct RingAddress {
    /// The full cmap key, such as `nodelist.node.0.ring1_addr`.
    key: String,
    link: usize,
    /// The address or host name as the file has it.
    text: String,
}

fn ring_addresses(keys: &Keys, position: usize) -> Vec<RingAddress> {
    let prefix = format!("nodelist.node.{position}.");
    let parse = |(name, value): (&str, &Value)| {
        let number = name.strip_circumfix("ring", "_addr")?;
        Some(RingAddress {
            key: format!("{prefix}{name}"),
            link: number.parse().ok()?,
            text: value.to_string(),
        })
    };
    keys.below(&prefix).filter_map(parse).collect()
}

/// Returns the id that corosync gives a node without `nodeid`: the node's IPv4 address as a number,
/// without the highest bit if `totem.clear_node_high_bit` is `yes`. Returns `None` if `address`
/// does not resolve to IPv4, or is 255.255.255.255.
fn generated_id(keys: &Keys, machine: &Machine, address: &str) -> Option<u32> {
    let Some(IpAddr::V4(address)) = machine.resolve(address, IpVersion::V4) else {
        return None;
    };
    let clears_high_bit = keys.text("totem.clear_node_high_bit").as_deref() == Some("yes");
    let unused_bits: u32 = if clears_high_bit { 1 << 31 } else { 0 };
    (!address.is_broadcast()).then_some(u32::from(address) & !unused_bits)
}

/// Returns a link's default multicast address, which corosync derives from a hash of the cluster's
/// name plus the link number.
fn multicast_address(name: &str, link: usize, is_ipv6: bool) -> IpAddr {
    // The cast to `i8` copies C, whose `char` is signed on x86.
    let hash = name.bytes().fold(0_i32, |hash, byte| {
        hash.wrapping_shl(1).wrapping_add(i32::from(byte as i8))
    });
    let id = (hash as u16).wrapping_add(link as u16);
    if is_ipv6 {
        Ipv6Addr::new(0xff15, 0, 0, 0, 0, 0, 0, id).into()
    } else {
        // corosync takes the last byte modulo 255, and not 256.
        Ipv4Addr::new(239, 192, (id >> 8) as u8, (id % 255) as u8).into()
    }
}
