//! Validates the links, node ids and timeouts of a configuration, as corosync 3.1.7 does.
//!
//! Each method is one check in `STARTUP_STEPS` of the parent module, which determines the order,
//! and so all have the same signature. A check that can find several errors adds them to
//! `self.rejections` and returns `Ok`.

use std::net::IpAddr;

use super::{Totem, Transport, crypto, rejection};
use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::{Keys, node_key};
use crate::machine::Machine;
use crate::timeouts::{MIN_HOLD, MIN_TIMEOUT};

/// The size in bytes of corosync's buffer for `totem.link_mode`, including the NUL.
const LINK_MODE_BUFFER: usize = 64;

impl Totem {
    pub(super) fn check_link_mode_length(
        &mut self,
        keys: &mut Keys,
        _: &Machine,
    ) -> Result<(), Rejection> {
        match keys.text("totem.link_mode") {
            Some(mode) if mode.len() >= LINK_MODE_BUFFER => {
                Err(rejection(Problem::LinkModeLong, "totem.link_mode", [&mode]))
            }
            _ => Ok(()),
        }
    }

    /// Checks that the cluster has a link, and that corosync can identify its own node in the node
    /// list.
    pub(super) fn check_local_node(&mut self, _: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        if self.configured().next().is_none() {
            return Err(rejection(Problem::NoInterfaces, "nodelist", []));
        }
        if !self.has_local_node && self.has_all_members() {
            return Err(rejection(Problem::NoLocalNode, "nodelist", []));
        }
        Ok(())
    }

    /// Checks that each link's addresses, port, TTL and priority suit the transport.
    pub(super) fn check_interfaces(
        &mut self,
        keys: &mut Keys,
        _: &Machine,
    ) -> Result<(), Rejection> {
        let is_udp = self.transport == Transport::Udp;
        let uses_multicast = is_udp && !self.broadcast;
        let all_known = self.has_all_members();
        let is_ipv6 = |address: Option<IpAddr>| address.map(|address| address.is_ipv6());
        let mut rejections = Vec::new();
        for (number, link) in self.configured() {
            let key = |name: &str| format!("totem.interface.{number}.{name}");
            let invalid = |name: &str, problem| rejection(problem, &key(name), [&number]);
            if is_udp && link.multicast.is_none() && all_known {
                rejections.push(invalid("mcastaddr", Problem::NoMulticastAddress));
            }
            if link.port == 0 {
                // Only the links of the local node have a default port. So if the file sets no
                // port, the real mistake is that the local node lacks the link.
                rejections.push(match keys.get(&key("mcastport")) {
                    None => missing_link(Problem::LinkNotLocal, keys, number),
                    Some(_) => invalid("mcastport", Problem::NoPort),
                });
            }
            if !is_udp && link.ttl != 1 {
                rejections.push(invalid("ttl", Problem::TtlWithoutMulticast));
            }
            if self.transport != Transport::Knet && link.priority != 1 {
                rejections.push(invalid("knet_link_priority", Problem::PriorityWithoutKnet));
            }
            if uses_multicast && is_ipv6(link.multicast) != is_ipv6(link.bind) && all_known {
                rejections.push(invalid("mcastaddr", Problem::MulticastFamily));
            }
            // corosync does not check that an IPv6 address is a multicast address.
            let is_unicast = matches!(link.multicast, Some(IpAddr::V4(ip)) if !ip.is_multicast());
            if uses_multicast && is_unicast {
                rejections.push(invalid("mcastaddr", Problem::NotMulticast));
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

    /// Checks the effective timeouts against their lower limits, and that `token_warning` is a
    /// percentage.
    pub(super) fn check_parameters(
        &mut self,
        keys: &mut Keys,
        _: &Machine,
    ) -> Result<(), Rejection> {
        let get = |name| self.parameters.get(name);
        // If the file does not set token_retransmit, corosync blames the keys from which it is
        // derived.
        let retransmit = match keys.u32("totem.token_retransmit") {
            Some(_) => Problem::TokenRetransmit,
            None => Problem::TokenRetransmits,
        };
        // Each row has a parameter, its lowest value and the error. `token_warning` has an upper
        // limit instead, and is listed here to keep corosync's order of errors.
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
                // corosync prints the value as a signed number.
                let value = value as i32;
                let key = format!("totem.{name}");
                rejections.push(rejection(problem, &key, [&value, &(min as i32)]));
            }
        }
        self.rejections.extend(rejections);
        Ok(())
    }

    /// Checks that the nodes fit together on each link. With several links, every node needs a
    /// name, and all links need the same number of nodes. The addresses on one link must have the
    /// same IP version.
    pub(super) fn check_links(&mut self, keys: &mut Keys, _: &Machine) -> Result<(), Rejection> {
        let mut rejections = Vec::new();
        let first_link = self.configured().next();
        let members = first_link.map_or(0, |(_, link)| link.members.len());
        if self.configured().count() > 1 {
            for position in 0..members {
                let key = node_key(position, "name");
                if !keys.has_text(&key) {
                    rejections.push(rejection(Problem::NodeWithoutName, &key, []));
                }
            }
            let mut links = self.configured();
            if self.has_all_members() && links.any(|(_, link)| link.members.len() != members) {
                let shortest = self.configured().min_by_key(|(_, it)| it.members.len());
                let number = shortest.map_or(0, |(number, _)| number);
                rejections.push(missing_link(Problem::LinksDiffer, keys, number));
            }
        }
        // The IP version of a made-up address says nothing about the real address.
        let is_real = |address: &IpAddr| !self.made_up.contains(address);
        for (number, link) in self.configured() {
            let mut addresses = link.members.iter().map(|it| it.address).filter(is_real);
            let Some(first) = addresses.next() else {
                continue;
            };
            if let Some(address) = addresses.find(|other| other.is_ipv4() != first.is_ipv4()) {
                let values: [&dyn ToString; 3] = [&number, &address, &first];
                rejections.push(rejection(Problem::FamiliesDiffer, "nodelist", values));
            }
        }
        self.rejections.extend(rejections);
        Ok(())
    }

    /// Rejects a node list in which two nodes have the same id. This deliberately copies a bug of
    /// corosync, which overlooks some duplicates in a list of more than ten nodes.
    ///
    /// corosync visits the nodes in the order of their cmap keys, in which position 10 comes before
    /// position 2. It compares each node with the nodes from the start of that order, and stops at
    /// the first position that is not lower:
    ///
    /// ```text
    /// order of 11 nodes:  0 1 10 2 3 4 5 6 7 8 9
    /// position 10 is compared with 0 and 1
    /// position 3  is compared with 0 and 1, but not with 2
    /// ```
    ///
    /// If there are several duplicates, the last one in that order is reported.
    pub(super) fn check_unique_ids(
        &mut self,
        keys: &mut Keys,
        _: &Machine,
    ) -> Result<(), Rejection> {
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

    pub(super) fn check_link_mode(
        &mut self,
        keys: &mut Keys,
        _: &Machine,
    ) -> Result<(), Rejection> {
        match keys.text("totem.link_mode") {
            Some(mode) if !matches!(&mode[..], "active" | "rr" | "passive") => {
                Err(rejection(Problem::LinkMode, "totem.link_mode", [&mode]))
            }
            _ => Ok(()),
        }
    }

    /// Rejects several links and encryption, unless the transport is knet.
    pub(super) fn check_knet_features(
        &mut self,
        keys: &mut Keys,
        _: &Machine,
    ) -> Result<(), Rejection> {
        let links = self.configured().count();
        if self.transport == Transport::Knet {
            return Ok(());
        }
        if links > 1 {
            self.rejections
                .push(rejection(Problem::TooManyLinks, "nodelist", [&links]));
        }
        if crypto::needs_key(keys) {
            let mut places = ["totem.crypto_cipher", "totem.crypto_hash"].into_iter();
            let key = places
                .find(|key| keys.get(key).is_some())
                .unwrap_or("totem.secauth");
            return Err(rejection(Problem::CryptoWithoutKnet, key, []));
        }
        Ok(())
    }
}

/// Builds an error that names the nodes that have no address on this link.
fn missing_link(problem: Problem, keys: &Keys, link: usize) -> Rejection {
    let value = |position, name: &str| keys.get(&node_key(position, name));
    let mut positions = keys.node_positions();
    positions.retain(|&position| value(position, &format!("ring{link}_addr")).is_none());
    let name = |position| {
        let mut keys = ["name", "ring0_addr", "nodeid"].into_iter();
        let name = keys.find_map(|key| value(position, key));
        name.map_or("a node without a name".to_owned(), ToString::to_string)
    };
    let names = Vec::from_iter(positions.into_iter().map(name)).join(", ");
    rejection(problem, "nodelist", [&link, &names])
}
