//! The control file, which is the only shared memory of a datagram connection.
//!
//! The file has a pair of 32-bit words for each of requests, responses and events: the number of
//! messages that were sent and not yet received, and a level of flow control.

use crate::endpoint::Daemon;
use crate::error::Error;
use crate::shared_file::Header;
use crate::sys::{self, FixedMapping};
use std::fs::File;
use std::sync::atomic::Ordering;

/// The file's size in bytes.
const LEN: usize = 24;
/// The byte offset of the requests' level of flow control.
pub(super) const FLOW_CONTROL: usize = 4;

/// A counter of messages in flight. The value is its byte offset.
#[derive(Clone, Copy, Debug)]
pub(super) enum Counter {
    Requests = 0,
    Responses = 8,
    Events = 16,
}

/// The open control file of a datagram connection. Only the file of the system's corosync is
/// mapped, because other daemons might truncate the file. A simulated node never uses datagrams.
#[derive(Debug)]
pub(super) enum ControlFile {
    Mapped(FixedMapping<LEN>),
    Unmapped(Header),
}

impl ControlFile {
    /// Checks that the file that the daemon has named has the size of a control file.
    pub(super) fn check(file: &File) -> Result<(), Error> {
        if sys::fstat(file).is_ok_and(|file| file.st_size != LEN as i64) {
            return Err(Error::Protocol("the control file has a wrong size"));
        }
        Ok(())
    }

    /// Maps the control file, or prepares to access it by system calls. The file must have passed
    /// [`Self::check`].
    pub(super) fn attach(file: File, daemon: Daemon) -> Result<Self, Error> {
        match daemon {
            Daemon::System => {
                sys::preallocate(&file, LEN)?;
                FixedMapping::new(&file).map(Self::Mapped)
            }
            Daemon::MaybeSimulated | Daemon::UnknownUser => {
                Header::new(file, LEN).map(Self::Unmapped)
            }
        }
    }

    /// Reads the 32-bit word at a byte offset: `FLOW_CONTROL` or a `Counter`.
    pub(super) fn get(&self, offset: usize) -> Result<u32, Error> {
        match self {
            Self::Mapped(words) => Ok(words.u32_at(offset).load(Ordering::Relaxed)),
            Self::Unmapped(words) => words.get(offset),
        }
    }

    /// Adds `delta` to a counter of messages in flight: 1 after sending a message, and -1 after
    /// receiving a message.
    pub(super) fn count(&self, counter: Counter, delta: i8) -> Result<(), Error> {
        match self {
            Self::Mapped(words) => {
                let word = words.u32_at(counter as usize);
                // The addition wraps around, so a negative `delta` subtracts.
                word.fetch_add(i32::from(delta) as u32, Ordering::Relaxed);
                Ok(())
            }
            Self::Unmapped(words) => words.add(counter as usize, delta),
        }
    }
}
