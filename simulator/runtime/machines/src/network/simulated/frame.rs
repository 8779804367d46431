//! Parses the frames that matter to the simulated network, and builds the few that it sends itself.

use std::net::{IpAddr, SocketAddr};

use etherparse::icmpv4::DestUnreachableHeader;
use etherparse::icmpv6::DestUnreachableCode;
use etherparse::{
    ArpOperation, Ethernet2Header, Icmpv4Type, Icmpv6Type, IpHeaders, IpNumber, NetSlice,
    PacketBuilder, PacketBuilderStep, SlicedPacket, TransportSlice,
};

use crate::network::switch::{ETHERNET_START, Endpoints, HardwareAddress};

/// The ICMPv6 types of the reports about multicast groups, and of a router solicitation.
const ICMPV6_CHATTER: [u8; 4] = [131, 132, 133, 143];
const NEIGHBOUR_SOLICITATION: u8 = 135;
const NEIGHBOUR_ADVERTISEMENT: u8 = 136;

#[derive(Clone, Copy, Debug)]
pub(super) enum Content {
    Segment(Segment),
    /// The sender says by ARP or neighbour discovery that it has this address.
    Claim(IpAddr),
    /// The kernel asks who has the destination address, because it has a direct route there.
    Question(Endpoints),
    /// A message for routers, which the kernel sends by the wall clock.
    Chatter,
    Other,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Segment {
    pub(super) source: SocketAddr,
    pub(super) destination: SocketAddr,
    pub(super) sequence: u32,
    pub(super) acknowledged: Option<u32>,
    pub(super) window: u16,
    /// How many sequence numbers the segment takes: its bytes, and one for SYN or FIN.
    pub(super) length: u32,
    pub(super) is_syn: bool,
    pub(super) is_fin: bool,
    pub(super) is_reset: bool,
    /// The offset of the TCP header in the frame.
    pub(super) start: usize,
}

impl Content {
    pub(super) fn of(frame: &[u8]) -> Self {
        Self::parse(frame).unwrap_or(Self::Other)
    }

    fn parse(frame: &[u8]) -> Option<Self> {
        let packet = SlicedPacket::from_ethernet(frame.get(ETHERNET_START..)?).ok()?;
        let ends = Endpoints::of(frame)?;
        Some(match (packet.net?, packet.transport) {
            (_, Some(TransportSlice::Tcp(tcp))) => Self::Segment(Segment {
                source: (ends.source, tcp.source_port()).into(),
                destination: (ends.destination, tcp.destination_port()).into(),
                sequence: tcp.sequence_number(),
                acknowledged: tcp.ack().then(|| tcp.acknowledgment_number()),
                window: tcp.window_size(),
                length: tcp.payload().len() as u32 + u32::from(tcp.syn() || tcp.fin()),
                is_syn: tcp.syn(),
                is_fin: tcp.fin(),
                is_reset: tcp.rst(),
                start: frame.len() - tcp.slice().len(),
            }),
            (NetSlice::Arp(arp), _)
                if arp.operation() == ArpOperation::REQUEST && ends.source != ends.destination =>
            {
                Self::Question(ends)
            }
            (NetSlice::Arp(_), _) => Self::Claim(ends.source),
            (NetSlice::Ipv4(ip), _) if ip.payload_ip_number() == IpNumber::IGMP => Self::Chatter,
            (_, Some(TransportSlice::Icmpv6(icmp))) => match icmp.type_u8() {
                NEIGHBOUR_SOLICITATION => Self::Question(Endpoints {
                    destination: (*icmp.payload().first_chunk::<16>()?).into(),
                    ..ends
                }),
                NEIGHBOUR_ADVERTISEMENT => {
                    Self::Claim((*icmp.payload().first_chunk::<16>()?).into())
                }
                kind if ICMPV6_CHATTER.contains(&kind) => Self::Chatter,
                _ => Self::Other,
            },
            _ => Self::Other,
        })
    }
}

impl Segment {
    pub(super) fn end(&self) -> u32 {
        self.sequence.wrapping_add(self.length)
    }

    /// Builds a frame for the interface `target`, with this acknowledgement or reset.
    pub(super) fn frame(&self, target: HardwareAddress) -> Vec<u8> {
        let ip = packet(self.source.ip(), self.destination.ip(), target);
        let (from, to) = (self.source.port(), self.destination.port());
        let tcp = ip.tcp(from, to, self.sequence, self.window);
        let tcp = tcp.ack(self.acknowledged.unwrap_or(0));
        let tcp = if self.is_reset { tcp.rst() } else { tcp };
        let mut frame = vec![0; ETHERNET_START];
        tcp.write(&mut frame, &[]).expect("a vector takes any data");
        frame
    }

    /// Builds the message for the interface `target` that this segment's `frame` has found no host.
    pub(super) fn unreachable(&self, frame: &[u8], target: HardwareAddress) -> Vec<u8> {
        let ip = packet(self.destination.ip(), self.source.ip(), target);
        let quoted = &frame[ETHERNET_START + Ethernet2Header::LEN..];
        let mut answer = vec![0; ETHERNET_START];
        let written = if self.source.is_ipv4() {
            let kind = Icmpv4Type::DestinationUnreachable(DestUnreachableHeader::Host);
            ip.icmpv4(kind).write(&mut answer, quoted)
        } else {
            let kind = Icmpv6Type::DestinationUnreachable(DestUnreachableCode::Address);
            ip.icmpv6(kind).write(&mut answer, quoted)
        };
        written.expect("a vector takes any data");
        answer
    }

    /// Puts the acknowledgement and the window of `latest` into this segment's frame, because a
    /// receiver discards a segment with a very old acknowledgement. A veth verifies no checksum.
    pub(super) fn refresh(&self, frame: &mut [u8], latest: &Self) {
        if let Some(acknowledged) = latest.acknowledged {
            frame[self.start + 8..][..4].copy_from_slice(&acknowledged.to_be_bytes());
            frame[self.start + 14..][..2].copy_from_slice(&latest.window.to_be_bytes());
        }
    }
}

fn packet(from: IpAddr, to: IpAddr, target: HardwareAddress) -> PacketBuilderStep<IpHeaders> {
    const HOPS: u8 = 64;
    let ethernet = PacketBuilder::ethernet2(HardwareAddress::CONFIGURED.0, target.0);
    match (from, to) {
        (IpAddr::V4(from), IpAddr::V4(to)) => ethernet.ipv4(from.octets(), to.octets(), HOPS),
        (IpAddr::V6(from), IpAddr::V6(to)) => ethernet.ipv6(from.octets(), to.octets(), HOPS),
        _ => unreachable!("both addresses are from one packet"),
    }
}
