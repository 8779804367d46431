//! Keeps the names of earlier releases working.
//!
//! A type that has moved is re-exported, although rustc cannot warn of a deprecated re-export. A
//! deprecated type alias would break `use Event::*`, and be ambiguous beside `use raw::*`.

#![expect(deprecated, reason = "the old names refer to each other")]

use std::ffi::{OsStr, OsString};
use std::time::Duration;

#[doc(hidden)]
pub use crate::raw::{
    CmapBuffer, CpgAddress, CpgBuffer, CpgEvent, Event, EventBuffer, Node, QuorumBuffer,
    QuorumEvent, Signal,
};
#[doc(hidden)]
pub use crate::votequorum::Info;
use crate::{Cmap, Cpg, Error, Options, OptionsError, Quorum, TrackFlags, Value, VoteQuorum, cmap};

/// A change of a cmap key, as `Cmap::next_change` returns it.
#[deprecated(note = "use `cmap::Event`")]
#[derive(Clone, Debug, PartialEq)]
pub struct KeyChange {
    /// The key's name.
    pub key: String,
    /// The key's new value, or `None` if the key was deleted.
    pub value: Option<Value>,
}

#[doc(hidden)]
impl Options {
    #[deprecated(note = "use `with_values`")]
    pub fn asked_for(
        run_dir: Option<OsString>,
        timeout: Option<&OsStr>,
    ) -> Result<Self, OptionsError> {
        Self::with_values(run_dir, timeout, None)
    }
}

#[doc(hidden)]
impl Quorum {
    #[deprecated(note = "use `track`")]
    pub fn track_start(&self, flags: u32) -> Result<(), Error> {
        self.track(TrackFlags(flags))
    }
}

#[doc(hidden)]
impl Cmap {
    /// Returns the next queued change of a key.
    #[deprecated(note = "use `queued_events`")]
    pub fn next_change(
        &self,
        buffer: &mut CmapBuffer,
        _more: bool,
    ) -> Result<Option<KeyChange>, Error> {
        let event = self.next_event(buffer)?.map(cmap::Event::from);
        Ok(event.map(|event| KeyChange {
            key: event.key,
            value: event.new,
        }))
    }
}

#[doc(hidden)]
impl Cpg {
    #[deprecated(note = "use `events`, which needs no buffer")]
    pub fn buffer(&self) -> CpgBuffer {
        CpgBuffer::new()
    }
}

/// Gives each listed session type the deprecated method `poll`, which waits for an event.
macro_rules! poll {
    ($($Session:ident),*) => {$(
        #[doc(hidden)]
        impl $Session {
            #[deprecated(note = "use `wait`")]
            pub fn poll(&self, limit: Option<Duration>) -> Result<Signal, Error> {
                Ok(self.event_pause().wait(limit.unwrap_or(Duration::MAX)))
            }
        }
    )*};
}
poll!(Cmap, Cpg, Quorum, VoteQuorum);
