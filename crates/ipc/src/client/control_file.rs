//! The shared file of a datagram connection: a count of messages in flight and a flow-control word
//! for each of requests, responses and events.

use crate::endpoint::Daemon;
use crate::error::Error;
use crate::shared_file::Header;
use crate::sys::{self, FixedMapping};
use std::fs::File;
use std::sync::atomic::Ordering;

const LEN: usize = 24;
pub(super) const FLOW_CONTROL: usize = 4;

/// Selects a counter of messages in flight. The value is the counter's byte offset in the file.
#[derive(Clone, Copy, Debug)]
pub(super) enum Counter {
    Requests = 0,
    Responses = 8,
    Events = 16,
}

/// Only the file of the system's corosync is mapped. A simulated node never uses datagrams.
#[derive(Debug)]
pub(super) enum ControlFile {
    Mapped(FixedMapping<LEN>),
    Unmapped(Header),
}

impl ControlFile {
    /// Checks that the file that the daemon has named can be a control file.
    pub(super) fn check(file: &File) -> Result<(), Error> {
        if sys::fstat(file).is_ok_and(|file| file.st_size != LEN as i64) {
            return Err(Error::Protocol("the control file has a wrong size"));
        }
        Ok(())
    }

    /// Uses a file that has passed [`Self::check`].
    pub(super) fn attach(file: File, daemon: Daemon) -> Result<Self, Error> {
        match daemon {
            Daemon::System => {
                sys::preallocate(&file, LEN)?;
                FixedMapping::new(&file).map(Self::Mapped)
            }
            Daemon::Simulated | Daemon::UnknownUser => Header::new(file, LEN).map(Self::Unmapped),
        }
    }

    /// Reads the word at this byte offset.
    pub(super) fn get(&self, offset: usize) -> Result<u32, Error> {
        match self {
            Self::Mapped(words) => Ok(words.u32_at(offset).load(Ordering::Relaxed)),
            Self::Unmapped(words) => words.get(offset),
        }
    }

    /// Counts a message that was sent (1) or received (-1).
    pub(super) fn count(&self, counter: Counter, delta: i8) -> Result<(), Error> {
        match self {
            Self::Mapped(words) => {
                let word = words.u32_at(counter as usize);
                word.fetch_add(i32::from(delta) as u32, Ordering::Relaxed);
                Ok(())
            }
            Self::Unmapped(words) => words.add(counter as usize, delta),
        }
    }
}
