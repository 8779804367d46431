//! Loses the last multicasts of a process that exits without waiting for corosync.
//!
//! When a client hangs up, libqb closes the connection and discards the requests that corosync has
//! not yet read. Only multicasts can be among these requests, because every other call waits for
//! its reply. So nothing is lost after `cpg_finalize` or `cpg_leave`. Quorate's library also waits
//! when the process calls `exit`, whereas corosync's does not.
//!
//! In lockstep, the seed decides how far corosync had read. Otherwise corosync has always read
//! everything.

use quorate_ipc::server::{ConnId, ServerEvent};
use quorate_scenario::fault::Function;

use crate::{DaemonError, SimDaemons};

/// The chance that corosync notices a client's hang-up before it has read all of the client's
/// multicasts.
const LOSS_PERCENT: usize = 50;

impl SimDaemons {
    /// Returns the `events` of one poll without the multicasts that are lost. In lockstep, a
    /// connection's last requests come right before its disconnect.
    pub(crate) fn drop_lost_multicasts(&mut self, events: Vec<ServerEvent>) -> Vec<ServerEvent> {
        let mut kept = Vec::with_capacity(events.len());
        for event in events {
            if let ServerEvent::Disconnected { conn: closed, .. } = event {
                let unread = kept.iter().rev().map_while(|event| match event {
                    ServerEvent::Request { conn, bytes } if *conn == closed => Some(bytes),
                    _ => None,
                });
                let lost = self.draw_loss(closed, unread);
                kept.truncate(kept.len() - lost);
            }
            kept.push(event);
        }
        kept
    }

    /// Handles at once the requests of a closed connection that flow control or a fault is still
    /// delaying. The last multicasts may be lost instead.
    pub(crate) fn flush_delayed_requests(&mut self, conn: ConnId) -> Result<(), DaemonError> {
        let mut unread = Vec::new();
        while let Some((_, bytes)) = self.flow_control.take_next(Some(conn)) {
            unread.push(bytes);
        }
        unread.extend(self.injector.take_delayed(conn));
        // These requests have left the ring, so Quorate's library could not wait for them.
        let lost = match self.connections.get(&conn) {
            Some(connection) if connection.awaits_multicasts => 0,
            _ => self.draw_loss(conn, unread.iter().rev()),
        };
        for bytes in &unread[..unread.len() - lost] {
            self.handle_request(conn, bytes)?;
        }
        Ok(())
    }

    /// Decides how many of a closed connection's last requests corosync never reads, and logs the
    /// loss. `newest_first` yields the unread requests.
    fn draw_loss<'a>(
        &mut self,
        conn: ConnId,
        newest_first: impl Iterator<Item = &'a Vec<u8>>,
    ) -> usize {
        let Some(connection) = self.connections.get(&conn) else {
            return 0;
        };
        // Count the multicasts at the end of the unread requests. They are the only requests
        // without a reply.
        let multicasts = newest_first
            .map_while(|bytes| Function::of_request(connection.service, bytes))
            .take_while(|function| !function.has_reply())
            .count();
        if multicasts == 0 || !self.server.is_in_lockstep() {
            return 0;
        }
        // Decide whether any are lost, and then how many: from one to all.
        let is_lossy = self.rng.chance(LOSS_PERCENT);
        if !is_lossy {
            return 0;
        }
        let lost = 1 + self.rng.below(multicasts);
        let what = match lost {
            1 => "the last multicast".to_owned(),
            _ => format!("the last {lost} multicasts"),
        };
        let text = format!(
            "corosync has dropped {what} of {}, because it reads nothing from a closed \
             connection; call cpg_finalize before the process exits",
            self.processes.name(connection.process)
        );
        let at = self.cluster.now();
        self.last_loss = Some(format!("node {}: at {at:?}, {text}", connection.node));
        self.cluster.warn(connection.node, text);
        lost
    }
}
