//! Parses the frames that matter to the simulated network, and builds the few that it sends itself.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use etherparse::icmpv4::DestUnreachableHeader;
use etherparse::icmpv6::{DestUnreachableCode, TYPE_DST_UNREACH, TYPE_TIME_EXCEEDED};
use etherparse::{
    ArpHardwareId, ArpOperation, ArpPacket, EtherType, Icmpv4Type, Icmpv6Type, IpHeaders, IpNumber,
    NetSlice, PacketBuilder, PacketBuilderStep, SlicedPacket, TcpOptionElement, TcpSlice,
    TransportSlice,
};

use crate::network::switch::{
    ETHERNET_START, Endpoints, HEADERS, HardwareAddress, NEIGHBOUR_ADVERTISEMENT,
    NEIGHBOUR_SOLICITATION,
};

/// The ICMPv6 types of the reports about multicast groups, and of a router solicitation.
const ICMPV6_CHATTER: [u8; 4] = [131, 132, 133, 143];
/// The flags of an advertisement.
const SOLICITED: u8 = 0x40;
const OVERRIDE: u8 = 0x20;

/// The flag of `struct virtio_net_hdr` with which a frame needs no valid checksum.
pub(super) const NEEDS_CHECKSUM: u8 = 1;

/// The data of a datagram that only tries whether corosync's would pass.
pub(super) const TRIAL: &[u8] = b"Quorate tries this path";
/// The urgent pointer by which the ring tells the simulation's segments from the kernel's. It means
/// nothing without the flag URG.
const OWN_MARK: u16 = 0x5155;

/// The offsets of fields in a TCP header.
const ACKNOWLEDGEMENT: usize = 8;
const WINDOW: usize = 14;
const CHECKSUM: usize = 16;
const URGENT_POINTER: usize = 18;

const GROWS: &str = "a vector takes any data";

#[derive(Clone, Copy, Debug)]
pub(super) enum Content {
    Segment(Segment),
    Claim(Claim),
    /// The sender, who says its own address, asks who has the other.
    Question(Claim, IpAddr),
    Trial(Endpoints),
    /// An error of ICMP whose rate Linux limits.
    Error(Endpoints),
    ErrorAboutTrial(Endpoints),
    /// A message for routers, which the kernel sends by the wall clock.
    Chatter,
    Other,
}

/// A statement by ARP or neighbour discovery that an interface has an address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    pub(super) address: IpAddr,
    pub(super) holder: HardwareAddress,
    /// Whether the receiver has asked for it.
    pub(super) is_answer: bool,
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
    /// For a SYN, by how many bits the sender offers to shift its windows.
    pub(super) scale: Option<u8>,
    /// For a SYN, the largest segment that the sender takes.
    pub(super) offered_size: Option<u16>,
    /// Whether the simulation has sent the segment in place of a timer of the kernel.
    pub(super) is_simulated: bool,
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
        let claim = |address, is_answer| {
            Some(Claim {
                address,
                holder: HardwareAddress::sender(frame)?,
                is_answer,
            })
        };
        Some(match (packet.net?, packet.transport) {
            (_, Some(TransportSlice::Tcp(tcp))) => Self::Segment(Segment::of(&tcp, ends, frame)),
            (NetSlice::Arp(arp), _) => {
                let is_gratuitous = ends.source == ends.destination;
                let is_request = arp.operation() == ArpOperation::REQUEST;
                let claim = Claim {
                    address: ends.source,
                    holder: HardwareAddress(arp.sender_hw_addr().try_into().ok()?),
                    is_answer: !is_request && !HardwareAddress::target(frame)?.is_group(),
                };
                if is_request && !is_gratuitous {
                    Self::Question(claim, ends.destination)
                } else {
                    Self::Claim(claim)
                }
            }
            (_, Some(TransportSlice::Udp(udp))) if udp.payload() == TRIAL => Self::Trial(ends),
            _ if frame.ends_with(TRIAL) => Self::ErrorAboutTrial(ends),
            (_, Some(TransportSlice::Icmpv4(icmp))) => match icmp.icmp_type() {
                Icmpv4Type::DestinationUnreachable(
                    DestUnreachableHeader::FragmentationNeeded { .. },
                ) => Self::Other,
                Icmpv4Type::DestinationUnreachable(_) | Icmpv4Type::TimeExceeded(_) => {
                    Self::Error(ends)
                }
                _ => Self::Other,
            },
            (NetSlice::Ipv4(ip), _) if ip.payload_ip_number() == IpNumber::IGMP => Self::Chatter,
            (_, Some(TransportSlice::Icmpv6(icmp))) => {
                let target = || {
                    icmp.payload()
                        .first_chunk::<16>()
                        .map(|it| IpAddr::from(*it))
                };
                let [flags, ..] = icmp.bytes5to8();
                match icmp.type_u8() {
                    NEIGHBOUR_SOLICITATION => Self::Question(claim(ends.source, false)?, target()?),
                    NEIGHBOUR_ADVERTISEMENT if flags & (SOLICITED | OVERRIDE) != 0 => {
                        Self::Claim(claim(target()?, flags & SOLICITED != 0)?)
                    }
                    TYPE_DST_UNREACH | TYPE_TIME_EXCEEDED => Self::Error(ends),
                    kind if ICMPV6_CHATTER.contains(&kind) => Self::Chatter,
                    _ => Self::Other,
                }
            }
            _ => Self::Other,
        })
    }
}

impl Segment {
    fn of(tcp: &TcpSlice<'_>, ends: Endpoints, frame: &[u8]) -> Self {
        let scale = tcp.options_iterator().find_map(|option| match option {
            Ok(TcpOptionElement::WindowScale(scale)) => Some(scale),
            _ => None,
        });
        let offered_size = tcp.options_iterator().find_map(|option| match option {
            Ok(TcpOptionElement::MaximumSegmentSize(size)) => Some(size),
            _ => None,
        });
        Self {
            source: (ends.source, tcp.source_port()).into(),
            destination: (ends.destination, tcp.destination_port()).into(),
            sequence: tcp.sequence_number(),
            acknowledged: tcp.ack().then(|| tcp.acknowledgment_number()),
            window: tcp.window_size(),
            length: tcp.payload().len() as u32 + u32::from(tcp.syn() || tcp.fin()),
            is_syn: tcp.syn(),
            is_fin: tcp.fin(),
            is_reset: tcp.rst(),
            scale,
            offered_size,
            is_simulated: !tcp.urg() && tcp.urgent_pointer() == OWN_MARK,
            start: frame.len() - tcp.slice().len(),
        }
    }

    /// Returns an acknowledgement whose numbers are 0.
    pub(super) fn bare(source: SocketAddr, destination: SocketAddr) -> Self {
        Self {
            source,
            destination,
            sequence: 0,
            acknowledged: Some(0),
            window: 0,
            length: 0,
            is_syn: false,
            is_fin: false,
            is_reset: false,
            scale: None,
            offered_size: None,
            is_simulated: false,
            start: 0,
        }
    }

    pub(super) fn syn(source: SocketAddr, destination: SocketAddr) -> Self {
        Self {
            acknowledged: None,
            is_syn: true,
            window: u16::MAX,
            ..Self::bare(source, destination)
        }
    }

    pub(super) fn end(&self) -> u32 {
        self.sequence.wrapping_add(self.length)
    }

    /// Builds a frame with this segment's header, and without data or a FIN.
    pub(super) fn frame(&self) -> Vec<u8> {
        let ip = packet(self.source.ip(), self.destination.ip());
        let (from, to) = (self.source.port(), self.destination.port());
        let mut tcp = ip.tcp(from, to, self.sequence, self.window);
        if let Some(acknowledged) = self.acknowledged {
            tcp = tcp.ack(acknowledged);
        }
        if self.is_reset {
            tcp = tcp.rst();
        } else if self.is_syn {
            tcp = tcp.syn();
        }
        let mut frame = vec![0; ETHERNET_START];
        tcp.write(&mut frame, &[]).expect(GROWS);
        frame
    }

    /// Puts the acknowledgement and the window of `latest` into this segment's frame, because a
    /// receiver discards a segment with a very old acknowledgement.
    pub(super) fn refresh(&self, frame: &mut [u8], latest: &Self) {
        if let Some(acknowledged) = latest.acknowledged {
            frame[self.start + ACKNOWLEDGEMENT..][..4].copy_from_slice(&acknowledged.to_be_bytes());
            self.set_window(frame, latest.window);
        }
    }

    pub(super) fn set_window(&self, frame: &mut [u8], window: u16) {
        frame[self.start + WINDOW..][..2].copy_from_slice(&window.to_be_bytes());
        if frame[0] != NEEDS_CHECKSUM {
            self.compute_checksum(frame);
        }
    }

    /// Prepares this segment's frame for [`Kernel::emit`](super::kernel::Kernel::emit).
    pub(super) fn mark_as_simulated(&self, frame: &mut [u8]) {
        frame[..ETHERNET_START].fill(0);
        frame[self.start + URGENT_POINTER..][..2].copy_from_slice(&OWN_MARK.to_be_bytes());
        self.compute_checksum(frame);
    }

    fn compute_checksum(&self, frame: &mut [u8]) {
        let tcp = TcpSlice::from_slice(&frame[self.start..]).expect("the frame has been parsed");
        let sum = match (self.source.ip(), self.destination.ip()) {
            (IpAddr::V4(from), IpAddr::V4(to)) => {
                tcp.calc_checksum_ipv4(from.octets(), to.octets())
            }
            (IpAddr::V6(from), IpAddr::V6(to)) => {
                tcp.calc_checksum_ipv6(from.octets(), to.octets())
            }
            _ => unreachable!("both addresses are from one packet"),
        };
        let sum = sum.expect("the data is from one packet");
        frame[self.start + CHECKSUM..][..2].copy_from_slice(&sum.to_be_bytes());
    }
}

/// Builds the message by which a node tells itself that its frame from `source` has found no host.
pub(super) fn unreachable(frame: &[u8], source: IpAddr) -> Vec<u8> {
    const LONGEST_QUOTE: usize = 520;
    let quoted = &frame[HEADERS..frame.len().min(HEADERS + LONGEST_QUOTE)];
    let (ip, mut message) = (packet(source, source), vec![0; ETHERNET_START]);
    let written = if source.is_ipv4() {
        let kind = Icmpv4Type::DestinationUnreachable(DestUnreachableHeader::Host);
        ip.icmpv4(kind).write(&mut message, quoted)
    } else {
        let kind = Icmpv6Type::DestinationUnreachable(DestUnreachableCode::Address);
        ip.icmpv6(kind).write(&mut message, quoted)
    };
    written.expect(GROWS);
    message
}

/// Builds the question of the interface `own` who has the destination of `ends`. It goes to the
/// `known` holder, or else to everybody.
pub(super) fn question(
    own: HardwareAddress,
    ends: Endpoints,
    known: Option<HardwareAddress>,
) -> Vec<u8> {
    let mut frame = vec![0; ETHERNET_START];
    let written = match (ends.source, ends.destination) {
        (IpAddr::V4(source), IpAddr::V4(wanted)) => {
            let (kind, protocol) = (ArpHardwareId::ETHERNET, EtherType::IPV4);
            let (source, wanted) = (&source.octets(), &wanted.octets());
            let request = ArpPacket::new(
                kind,
                protocol,
                ArpOperation::REQUEST,
                &own.0,
                source,
                &[0; 6],
                wanted,
            );
            let target = known.map_or([u8::MAX; 6], |it| it.0);
            let request = request.expect("the addresses have equal lengths");
            PacketBuilder::ethernet2(own.0, target)
                .arp(request)
                .write(&mut frame)
        }
        (IpAddr::V6(source), IpAddr::V6(wanted)) => {
            // The group of the nodes whose addresses end with the same three bytes.
            let [.., a, b, c] = wanted.octets();
            let group = Ipv6Addr::from([0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, a, b, c]);
            let (target, to) =
                known.map_or(([0x33, 0x33, 0xff, a, b, c], group), |it| (it.0, wanted));
            let ip =
                PacketBuilder::ethernet2(own.0, target).ipv6(source.octets(), to.octets(), u8::MAX);
            // The option of type 1 and of 8 bytes has the sender's hardware address.
            let body = [&wanted.octets()[..], &[1, 1], &own.0].concat();
            ip.icmpv6_raw(NEIGHBOUR_SOLICITATION, 0, [0; 4])
                .write(&mut frame, &body)
        }
        _ => unreachable!("both addresses are of one family"),
    };
    written.expect(GROWS);
    frame
}

pub(super) fn trial(from: SocketAddr, to: SocketAddr) -> Vec<u8> {
    let mut frame = vec![0; ETHERNET_START];
    let udp = packet(from.ip(), to.ip()).udp(from.port(), to.port());
    udp.write(&mut frame, TRIAL).expect(GROWS);
    frame
}

fn packet(from: IpAddr, to: IpAddr) -> PacketBuilderStep<IpHeaders> {
    const HOPS: u8 = 64;
    let ethernet = PacketBuilder::ethernet2(
        HardwareAddress::PLACEHOLDER.0,
        HardwareAddress::PLACEHOLDER.0,
    );
    match (from, to) {
        (IpAddr::V4(from), IpAddr::V4(to)) => ethernet.ipv4(from.octets(), to.octets(), HOPS),
        (IpAddr::V6(from), IpAddr::V6(to)) => ethernet.ipv6(from.octets(), to.octets(), HOPS),
        _ => unreachable!("both addresses are from one packet"),
    }
}
