//! Faults of a message, and the list of all that apply to a given one.

use super::connection::{Channel, FakeConnection};
use super::fake_daemon::IpcType;
use super::rings::{Chunk, header};
use crate::random::Random;

/// Invalid values and boundary values of 32-bit fields.
pub const BAD_WORDS: [u32; 10] = [
    0,
    1,
    2,
    24,
    385,
    8193,
    0x7FFF_FFFF,
    0x8000_0000,
    0xA1A1_A1A1,
    0xFFFF_FFFF,
];

/// Invalid lengths and magic numbers of a chunk.
const BAD_LENGTHS: [u32; 7] = [0, 1, 23, 8193, 1 << 16, 0x7FFF_FFFF, 0xFFFF_FFFF];
const BAD_MAGICS: [u32; 5] = [0, 1, 0xA110_CED0, 0xD0D0_D0D0, 0xFFFF_FFFF];

/// Lengths to which files are truncated: the pages of a ring's header.
const PAGES: [u64; 3] = [0, 4096, 8192];
const FAULT_TIMES: [FaultTime; 3] = [
    FaultTime::BeforeWrite,
    FaultTime::BeforePost,
    FaultTime::AfterPost,
];

/// Only the first and last words of a message are corrupted. Those in between are mostly names.
const FIRST: usize = 24;
const LAST: usize = 16;

/// Whether a message answers a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageType {
    /// Reply to a request.
    Reply,
    /// Event.
    Event,
}

/// Time of a fault relative to sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultTime {
    /// Before the message is written, while the client waits.
    BeforeWrite,
    /// After the message is written to the ring, before the semaphore is posted.
    BeforePost,
    /// After the semaphore is posted, while the client may be reading.
    AfterPost,
}

/// A fault in sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Replaces the word at this offset.
    Word(usize, u32),
    /// Truncates the message to this length.
    Truncate(usize),
    /// Appends this many bytes.
    Extend(usize),
    /// Replaces the length in the chunk's header.
    ChunkLen(u32),
    /// Replaces the chunk's magic number.
    ChunkMagic(u32),
    /// Replaces a word in the header of a ring (0 to 2): ring, offset, value.
    Header(usize, usize, u32),
    /// At this moment, truncates the file with this index to this length. Each ring has two: its header and
    /// its data.
    TruncateFile(FaultTime, usize, u64),
    /// Sends the message twice.
    Duplicate,
    /// Sends a reply as an event, or an event as a reply.
    WrongChannel,
    /// Omits an event's notification byte, or sends notification bytes with a reply.
    WrongNotification,
    /// Does not send the message.
    Drop,
    /// Closes the connection instead.
    Close,
}

/// Chooses the fault of each message, if any.
pub type SelectFault<'a> = dyn FnMut(MessageType, &[u8]) -> Option<Fault> + 'a;

impl Fault {
    /// All faults for this message, without those of shared files.
    #[must_use]
    pub fn all(message: &[u8], ipc_type: IpcType) -> Vec<Self> {
        let mut all = vec![Self::Duplicate, Self::WrongChannel, Self::Drop, Self::Close];
        let words = message.len() / 4;
        for at in (0..words).filter(|at| *at < FIRST || at + LAST >= words) {
            all.extend(BAD_WORDS.map(|value| Self::Word(at * 4, value)));
        }
        all.extend((0..message.len().min(400)).map(Self::Truncate));
        all.extend([1, 4, 3000].map(Self::Extend));
        if ipc_type.has_rings() {
            all.extend(BAD_LENGTHS.map(Self::ChunkLen));
            all.extend(BAD_MAGICS.map(Self::ChunkMagic));
            all.push(Self::WrongNotification);
        }
        all
    }

    /// Every word of the rings' headers with every bad value.
    #[must_use]
    pub fn headers() -> Vec<Self> {
        let mut all = Vec::new();
        for ring in 0..3 {
            for offset in header::WORDS {
                all.extend(BAD_WORDS.map(|value| Self::Header(ring, offset, value)));
            }
        }
        all
    }

    /// Every shared file, truncated at every page and at every moment.
    #[must_use]
    pub fn truncations(ipc_type: IpcType) -> Vec<Self> {
        let mut all = Vec::new();
        for time in FAULT_TIMES {
            for file in 0..if ipc_type.has_rings() { 6 } else { 1 } {
                all.extend(PAGES.map(|len| Self::TruncateFile(time, file, len)));
            }
        }
        all
    }

    /// A random fault.
    pub fn any(random: &mut Random, message: &[u8], ipc_type: IpcType) -> Self {
        if ipc_type.allows_truncation() && random.below(6) == 0 {
            let file = random.below(if ipc_type.has_rings() { 6 } else { 1 });
            return Self::TruncateFile(random.pick(&FAULT_TIMES), file, random.pick(&PAGES));
        }
        let value = match random.below(2) {
            0 => random.pick(&BAD_WORDS),
            _ => random.next_u64() as u32,
        };
        match random.below(if ipc_type.has_rings() { 12 } else { 8 }) {
            0..4 => Self::Word(random.below((message.len() / 4).max(1)) * 4, value),
            4 => Self::Truncate(random.below(message.len().max(1))),
            5 => Self::Extend(1 + random.below(4000)),
            6 => random.pick(&[Self::Duplicate, Self::WrongChannel, Self::Close]),
            7 => random.pick(&[Self::Drop, Self::Close, Self::Duplicate]),
            8 => Self::ChunkLen(value),
            9 => Self::ChunkMagic(value),
            10 => Self::WrongNotification,
            _ => Self::Header(random.below(3), random.pick(&header::WORDS), value),
        }
    }

    /// Sends the message with this fault. Returns false if the connection is to be closed.
    pub(super) fn send(
        self,
        connection: &mut FakeConnection,
        message_type: MessageType,
        message: &[u8],
    ) -> bool {
        let mut bytes = message.to_vec();
        match self {
            Self::Word(at, value) => {
                if let Some(word) = bytes.get_mut(at..at + 4) {
                    word.copy_from_slice(&value.to_ne_bytes());
                }
                connection.send(message_type, &bytes);
            }
            Self::Truncate(len) => connection.send(message_type, &bytes[..len]),
            Self::Extend(by) => {
                bytes.resize(bytes.len() + by, 0xEE);
                connection.send(message_type, &bytes);
            }
            Self::ChunkLen(len) => {
                let payload = &bytes;
                let chunk = Chunk {
                    len,
                    ..Chunk::new(payload)
                };
                connection.send_chunk(message_type, chunk);
            }
            Self::ChunkMagic(magic) => {
                let payload = &bytes;
                let chunk = Chunk {
                    magic,
                    ..Chunk::new(payload)
                };
                connection.send_chunk(message_type, chunk);
            }
            Self::Header(ring, offset, value) => {
                // After the message, because writing it overwrites the indexes.
                connection.write_chunk(message_type, Chunk::new(message));
                if let Channel::Rings(rings) = &connection.channel {
                    rings.each()[ring].set(offset, value);
                }
                connection.notify(message_type);
            }
            Self::TruncateFile(time, file, len) => {
                let cut = |connection: &FakeConnection, now| {
                    if now == time {
                        connection.files()[file]
                            .set_len(len)
                            .expect("a file can be cut");
                    }
                };
                cut(connection, FaultTime::BeforeWrite);
                if let Channel::Rings(_) = connection.channel {
                    connection.write_chunk(message_type, Chunk::new(message));
                    cut(connection, FaultTime::BeforePost);
                    connection.notify(message_type);
                } else {
                    cut(connection, FaultTime::BeforePost);
                    connection.send(message_type, message);
                }
                cut(connection, FaultTime::AfterPost);
            }
            Self::Duplicate => {
                connection.send(message_type, &bytes);
                connection.send(message_type, &bytes);
            }
            Self::WrongChannel => connection.send(message_type.other(), &bytes),
            Self::WrongNotification => {
                if let Some(ring) = connection.ring(message_type) {
                    ring.write_chunk(Chunk::new(message));
                    ring.post();
                }
                if message_type == MessageType::Reply {
                    connection.write_stream(&[0; 3]);
                }
            }
            Self::Drop => {}
            Self::Close => return false,
        }
        true
    }
}

impl MessageType {
    fn other(self) -> Self {
        match self {
            Self::Reply => Self::Event,
            Self::Event => Self::Reply,
        }
    }
}
