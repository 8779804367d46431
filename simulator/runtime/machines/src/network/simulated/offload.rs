//! Joins consecutive segments of TCP into one frame, as a network card's receive offload does.
//!
//! The kernel acknowledges each frame, so a stream would cost two system calls per 1,460 bytes.

use etherparse::{Ipv4Header, Ipv6Header, TcpHeader, checksum::Sum16BitWords};

use super::frame::{Content, NEEDS_CHECKSUM, Segment};
use super::interface::Sizes;
use crate::network::switch::{ETHERNET_START, HEADERS};

/// The offsets of the fields of `struct virtio_net_hdr`, and their values.
const GSO_TYPE: usize = 1;
const HEADER_LENGTH: usize = 2;
const GSO_SIZE: usize = 4;
const GSO_TCP_V4: u8 = 1;
const GSO_TCP_V6: u8 = 4;

/// The offset of the flags in a TCP header, and their values.
const FLAGS: usize = 13;
const PUSH: u8 = 0x08;
const ACK: u8 = 0x10;

/// Appends the data of `next` to `frame`, if both are plain data and the one continues the other.
/// Returns whether it has done so.
pub(super) fn join(frame: &mut Vec<u8>, next: &[u8]) -> bool {
    let (Content::Segment(first), Content::Segment(last)) = (Content::of(frame), Content::of(next))
    else {
        return false;
    };
    let ip_header = if first.source.is_ipv4() {
        Ipv4Header::MIN_LEN
    } else {
        Ipv6Header::LEN
    };
    let (tcp, data) = (
        HEADERS + ip_header,
        HEADERS + ip_header + TcpHeader::MIN_LEN,
    );
    let size = segment_size(frame, &first);
    let is_plain = |frame: &[u8], length| {
        frame[0] == NEEDS_CHECKSUM && frame.len() == data + length as usize && length > 0
    };
    let continues = is_plain(frame, first.length)
        && is_plain(next, last.length)
        && frame[ETHERNET_START..HEADERS] == next[ETHERNET_START..HEADERS]
        && (first.source, first.destination) == (last.source, last.destination)
        && (first.acknowledged, first.window) == (last.acknowledged, last.window)
        && (frame[tcp + FLAGS], next[tcp + FLAGS] & !PUSH) == (ACK, ACK)
        && first.end() == last.sequence
        && first.length.is_multiple_of(size)
        && last.length <= size;
    let length = u16::try_from(frame.len() - HEADERS + last.length as usize);
    let (true, Ok(length)) = (continues, length) else {
        return false;
    };

    frame.extend(&next[data..]);
    frame[tcp + FLAGS] = next[tcp + FLAGS];
    mark_as_joined(frame, &first, size);
    let ip = &mut frame[HEADERS..tcp];
    if first.source.is_ipv4() {
        ip[2..4].copy_from_slice(&length.to_be_bytes());
        ip[10..12].fill(0);
        let sum = Sum16BitWords::new().add_slice(ip).ones_complement();
        ip[10..12].copy_from_slice(&sum.to_ne_bytes());
    } else {
        ip[4..6].copy_from_slice(&(length - ip_header as u16).to_be_bytes());
    }
    true
}

/// Returns a frame that a node can receive, if a peer with a larger MTU has taken it up on the
/// segment size that it offers.
pub(super) fn fit(frame: &[u8], segment: &Segment, sizes: Sizes) -> Option<Vec<u8>> {
    let headers = segment.start - HEADERS + TcpHeader::MIN_LEN;
    let room = sizes.mtu.saturating_sub(headers as u32);
    (room + 1..=sizes.offered())
        .contains(&segment_size(frame, segment))
        .then(|| {
            let mut frame = frame.to_vec();
            mark_as_joined(&mut frame, segment, room);
            frame
        })
}

/// Returns the data of each of the segments that a frame stands for.
fn segment_size(frame: &[u8], segment: &Segment) -> u32 {
    match u16::from_ne_bytes([frame[GSO_SIZE], frame[GSO_SIZE + 1]]) {
        0 => segment.length - u32::from(segment.is_syn || segment.is_fin),
        size => size.into(),
    }
}

fn mark_as_joined(frame: &mut [u8], segment: &Segment, size: u32) {
    let data = segment.start + TcpHeader::MIN_LEN;
    frame[GSO_TYPE] = if segment.source.is_ipv4() {
        GSO_TCP_V4
    } else {
        GSO_TCP_V6
    };
    frame[HEADER_LENGTH..][..2].copy_from_slice(&(data as u16).to_ne_bytes());
    frame[GSO_SIZE..][..2].copy_from_slice(&(size as u16).to_ne_bytes());
}
