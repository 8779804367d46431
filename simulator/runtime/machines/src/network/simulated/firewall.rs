//! Finds the rules of nftables that would decide otherwise on a real node.

use crate::network::netlink::{Message, attributes, find_attribute};

/// The size of `struct nfgenmsg`, and the types of some attributes that follow it.
const NFGENMSG: usize = 4;
const NFTA_RULE_EXPRESSIONS: u16 = 4;
const NFTA_EXPR_NAME: u16 = 1;
const NFTA_EXPR_DATA: u16 = 2;
/// The name of a match or target of iptables.
const NFTA_MATCH_NAME: u16 = 1;
const NFTA_IMMEDIATE_DATA: u16 = 2;
const NFTA_DATA_VERDICT: u16 = 2;
const NFTA_VERDICT_CHAIN: u16 = 2;
const NFTA_EXTHDR_DREG: u16 = 1;
const NFTA_EXTHDR_TYPE: u16 = 2;
const NFTA_SET_ELEM_LIST_ELEMENTS: u16 = 3;
const NFTA_SET_ELEM_EXPIRATION: u16 = 5;
const TCPOPT_MSS: u8 = 2;

/// Returns what the simulation cannot follow of a change that the kernel has announced.
pub(super) fn unmodelled(message: &Message<'_>) -> Option<&'static str> {
    let body = message.body.get(NFGENMSG..)?;
    match (message.kind & 0xff).into() {
        libc::NFT_MSG_NEWRULE => {
            let list = attributes(find_attribute(body, NFTA_RULE_EXPRESSIONS)?);
            let rule = Vec::from_iter(list.filter_map(|(_, it)| Expression::parse(it)));
            let decides = rule.iter().any(Expression::decides);
            rule.iter().find_map(|it| it.unmodelled(decides))
        }
        libc::NFT_MSG_NEWSETELEM => attributes(find_attribute(body, NFTA_SET_ELEM_LIST_ELEMENTS)?)
            .any(|(_, element)| find_attribute(element, NFTA_SET_ELEM_EXPIRATION).is_some())
            .then_some("a timeout in its firewall"),
        _ => None,
    }
}

struct Expression<'a> {
    name: &'a [u8],
    data: &'a [u8],
}

impl<'a> Expression<'a> {
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let data = find_attribute(bytes, NFTA_EXPR_DATA).unwrap_or_default();
        let name = match find_attribute(bytes, NFTA_EXPR_NAME)? {
            b"match\0" | b"target\0" => find_attribute(data, NFTA_MATCH_NAME)?,
            name => name,
        };
        let name = name.strip_suffix(b"\0")?;
        Some(Self { name, data })
    }

    /// A jump does not count, because one with a limit nearly always leads to the log.
    fn decides(&self) -> bool {
        match self.name {
            b"reject" | b"REJECT" => true,
            b"immediate" => find_attribute(self.data, NFTA_IMMEDIATE_DATA)
                .and_then(|it| find_attribute(it, NFTA_DATA_VERDICT))
                .is_some_and(|it| find_attribute(it, NFTA_VERDICT_CHAIN).is_none()),
            _ => false,
        }
    }

    /// `decides` says whether the expression's rule lets a packet pass or stops it.
    fn unmodelled(&self, decides: bool) -> Option<&'static str> {
        let reads_size = || {
            find_attribute(self.data, NFTA_EXTHDR_DREG).is_some()
                && find_attribute(self.data, NFTA_EXTHDR_TYPE) == Some(&[TCPOPT_MSS])
        };
        match self.name {
            b"dynset" => Some("a rule that adds to a set"),
            _ if !decides => None,
            b"limit" | b"hashlimit" | b"recent" => Some("a rate limit in its firewall"),
            // The nodes offer more than they would on Linux; see `Sizes::offered`.
            name if name == b"tcpmss" || (name == b"exthdr" && reads_size()) => {
                Some("a rule that checks the segment size")
            }
            _ => None,
        }
    }
}
