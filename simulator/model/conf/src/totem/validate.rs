//! Validates the links, the node ids and the timeouts.

use std::net::IpAddr;

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::{Keys, node_key};
use crate::machine::Machine;
use crate::timeouts::{MIN_HOLD, MIN_TIMEOUT};
use super::{Totem, Transport, rejection};

/// The size of corosync's buffer for `totem.link_mode`.
const LINK_MODE_BUFFER: usize = 64;

impl Totem {
    pub(super) fn check_link_mode_length(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match keys.text("totem.link_mode") {
            Some(mode) if mode.len() >= LINK_MODE_BUFFER => {
                Err(rejection(Problem::LinkModeLong, "totem.link_mode", [&mode]))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn check_local_node(&mut self, _: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        if self.configured().next().is_none() {
            return Err(rejection(Problem::NoInterfaces, "nodelist", []));
        }
        match self.has_local_node {
            false if self.has_all_members() => Err(rejection(Problem::NoLocalNode, "nodelist", [])),
            _ => Ok(()),
        }
    }

    pub(super) fn check_interfaces(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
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

    pub(super) fn check_version(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match keys.u32("totem.version") {
            Some(2) => Ok(()),
            _ => Err(rejection(Problem::Version, "totem.version", [])),
        }
    }

    pub(super) fn check_parameters(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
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

    pub(super) fn check_links(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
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
    pub(super) fn check_ids(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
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

    pub(super) fn check_link_mode(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        match keys.text("totem.link_mode") {
            Some(mode) if !matches!(&mode[..], "active" | "rr" | "passive") => {
                Err(rejection(Problem::LinkMode, "totem.link_mode", [&mode]))
            }
            _ => Ok(()),
        }
    }

    /// What only the transport knet has.
    pub(super) fn check_transport(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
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
