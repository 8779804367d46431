//! Passes the changes of tracked cmap keys on to the machine.

use quorate_client::Error;
use quorate_client::raw::CmapBuffer;

use super::Sdk;
use super::connections::Connections;
use super::survey::MEMBER_KEYS;
use crate::Input;

#[derive(Default)]
pub(super) struct KeyWatch {
    buffer: CmapBuffer,
    /// Whether the votes have changed since the reader has last read them.
    pub(super) has_new_votes: bool,
}

impl KeyWatch {
    /// Reads all queued changes. Corosync serves its clients in one thread, so these include each
    /// change that precedes the event just taken from another connection.
    pub(super) fn read<C: Copy + Send + 'static>(
        &mut self,
        sdk: &Sdk<C>,
        connections: &Connections,
    ) -> Result<(), Error> {
        loop {
            let taken = connections.cmap.try_next_event(&mut self.buffer)?;
            let Some(change) = taken.into_event() else {
                return Ok(());
            };
            let is_below = |prefix: &&str| change.name.starts_with(prefix.as_bytes());
            if !MEMBER_KEYS.iter().any(is_below) {
                self.note_new_votes(sdk);
            } else if change.new.bytes.starts_with(b"left") {
                sdk.receive(Input::RingBroke);
            }
        }
    }

    pub(super) fn note_new_votes<C: Copy + Send + 'static>(&mut self, sdk: &Sdk<C>) {
        self.has_new_votes = true;
        sdk.receive(Input::Reconfigured);
    }
}
