//! The vote by which a node's clients allow or veto its shutdown, as in corosync 3.1.7's `cfg.c`.
//!
//! A client asks for a shutdown with `corosync_cfg_try_shutdown`. Every other client that tracks
//! cfg then gets a callback, and answers with `corosync_cfg_replyto_shutdown`. Once all have voted,
//! or the vote has timed out, the requester gets its reply. If all have said yes, the node stops.
//! Otherwise the reply is `CS_ERR_BUSY`, unless the request has the flag [`REGARDLESS`].
//!
//! [`Shutdown`] is a state machine without I/O. Its functions return [`Effect`]s, which the cfg
//! service carries out.

use quorate_proto::CsError::{self, *};
use std::collections::BTreeMap;

/// `COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS`: the clients are asked, but the node stops whatever they
/// answer.
const REGARDLESS: u32 = 1;
/// `COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE`: the node stops without asking its clients.
const IMMEDIATE: u32 = 2;

/// Something that the cfg service must do. `K` identifies a client's connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Effect<K> {
    /// Sends a tracking client the event that runs its shutdown callback, which asks it to vote.
    /// `error` is `CS_ERR_TIMEOUT` if the event says instead that the vote has timed out.
    Notify {
        client: K,
        error: CsError,
        flags: u32,
    },
    /// Replies to the client that requested the shutdown.
    Reply { client: K, error: CsError },
    /// Starts the timeout after which missing votes count as no.
    StartTimer,
    /// Stops the node's corosync.
    ShutDown,
}

#[derive(Clone, Copy, Debug, Default)]
struct Voter {
    /// Whether the client has called `corosync_cfg_trackstart`, and so is asked to vote.
    tracking: bool,
    /// The client's latest answer: true for yes, and `None` if it has not answered since it was
    /// asked.
    vote: Option<bool>,
    /// Whether the client has ever requested a shutdown. Only such clients are notified when a vote
    /// times out.
    has_requested: bool,
}

/// A pending request to shut the node down, with the count of the votes so far.
#[derive(Clone, Copy, Debug)]
struct ShutdownRequest<K> {
    requester: K,
    flags: u32,
    /// The number of clients that were asked to vote.
    expected: u32,
    yes: u32,
    no: u32,
    /// Whether no other client was there to vote, so that the request is already granted.
    stopping: bool,
}

/// The vote on the shutdown of one node. `K` identifies a client's connection.
#[derive(Debug)]
pub(super) struct Shutdown<K> {
    clients: BTreeMap<K, Voter>,
    request: Option<ShutdownRequest<K>>,
}

impl<K> Default for Shutdown<K> {
    fn default() -> Self {
        Self {
            clients: BTreeMap::new(),
            request: None,
        }
    }
}

impl<K: Copy + Ord> Shutdown<K> {
    /// Returns whether the clients are voting on a request, or the node is stopping because there
    /// was no voter.
    pub(super) fn is_pending(&self) -> bool {
        self.request.is_some()
    }

    /// Handles `corosync_cfg_trackstart`: the client takes part in votes on shutdowns from now on,
    /// including a vote that is in progress.
    pub(super) fn track(&mut self, key: K) -> Option<Effect<K>> {
        let client = self.clients.entry(key).or_default();
        if std::mem::replace(&mut client.tracking, true) {
            return None;
        }
        let request = self.request.as_mut()?;
        client.vote = None;
        request.expected += 1;
        let flags = request.flags;
        Some(Effect::Notify {
            client: key,
            error: CS_OK,
            flags,
        })
    }

    /// Handles `corosync_cfg_trackstop` or a disconnect. If the client was a voter, its vote
    /// becomes a yes. If it has requested the pending shutdown, that request is cancelled.
    pub(super) fn untrack(&mut self, key: K) -> Vec<Effect<K>> {
        if self.request.is_some_and(|request| request.requester == key) {
            self.request = None;
        }
        let Some(client) = self.clients.get_mut(&key) else {
            return Vec::new();
        };
        if !std::mem::take(&mut client.tracking) {
            return Vec::new();
        }
        let vote = client.vote.replace(true);
        if let Some(request) = &mut self.request {
            // Take back the client's earlier vote.
            match vote {
                Some(true) => request.yes = request.yes.saturating_sub(1),
                Some(false) => request.no = request.no.saturating_sub(1),
                None => {}
            }
            request.yes += 1;
        }
        self.conclude()
    }

    /// Forgets a client that has disconnected. As in `untrack`, its vote becomes a yes, and its own
    /// request is cancelled.
    pub(super) fn remove(&mut self, key: K) -> Vec<Effect<K>> {
        let effects = self.untrack(key);
        self.clients.remove(&key);
        effects
    }

    /// Handles `corosync_cfg_try_shutdown`: starts a vote among the other tracking clients, or
    /// stops the node at once if there are none or the flag is [`IMMEDIATE`].
    pub(super) fn try_shutdown(&mut self, key: K, flags: u32) -> Vec<Effect<K>> {
        let reply = |error| Effect::Reply { client: key, error };
        if flags == IMMEDIATE {
            return vec![Effect::ShutDown, reply(CS_OK)];
        }
        if self.request.is_some() {
            return vec![reply(CS_ERR_EXIST)];
        }
        self.clients.entry(key).or_default().has_requested = true;
        // Ask each other tracking client, and forget its vote on an earlier request.
        let mut effects = Vec::new();
        for (other, client) in &mut self.clients {
            if client.tracking && *other != key {
                client.vote = None;
                effects.push(Effect::Notify {
                    client: *other,
                    error: CS_OK,
                    flags,
                });
            }
        }
        // Open the vote, which expects one answer for each notification.
        let expected = effects.len() as u32;
        self.request = Some(ShutdownRequest {
            requester: key,
            flags,
            expected,
            yes: 0,
            no: 0,
            stopping: expected == 0,
        });
        // Nobody can object, so the node stops at once.
        if expected == 0 {
            return vec![reply(CS_OK), Effect::ShutDown];
        }
        effects.push(Effect::StartTimer);
        effects
    }

    /// Handles `corosync_cfg_replyto_shutdown`. Returns the result of the call, and the effects if
    /// this vote was the last. Repeated votes count as well, as do those of clients that do not
    /// track cfg.
    pub(super) fn replyto_shutdown(&mut self, key: K, yes: bool) -> (CsError, Vec<Effect<K>>) {
        let Some(request) = &mut self.request else {
            return (CS_ERR_ACCESS, Vec::new());
        };
        let count = if yes {
            &mut request.yes
        } else {
            &mut request.no
        };
        *count = count.saturating_add(1);
        self.clients.entry(key).or_default().vote = Some(yes);
        (CS_OK, self.conclude())
    }

    /// Ends the vote because its time is up, and counts the missing votes as no.
    pub(super) fn on_timeout(&mut self) -> Vec<Effect<K>> {
        let Some(request) = &mut self.request else {
            return Vec::new();
        };
        request.no = request.expected;
        let flags = request.flags;
        let mut effects = self.conclude();
        let is_notified = |client: &Voter| client.tracking && client.has_requested;
        let all = self.clients.iter();
        let trackers = all.filter(|(_, client)| is_notified(client));
        effects.extend(trackers.map(|(key, _)| Effect::Notify {
            client: *key,
            error: CS_ERR_TIMEOUT,
            flags,
        }));
        effects
    }

    /// Ends the vote, if all expected answers are in. The effects are the reply to the requester
    /// and, unless it was vetoed, the shutdown.
    fn conclude(&mut self) -> Vec<Effect<K>> {
        let is_complete = |request: &ShutdownRequest<K>| {
            !request.stopping && request.yes.saturating_add(request.no) >= request.expected
        };
        let Some(request) = self.request.filter(is_complete) else {
            return Vec::new();
        };
        self.request = None;
        let client = request.requester;
        let reply = |error| Effect::Reply { client, error };
        if request.yes >= request.expected || request.flags == REGARDLESS {
            vec![reply(CS_OK), Effect::ShutDown]
        } else {
            vec![reply(CS_ERR_BUSY)]
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUESTER: u32 = 0;
    const REQUEST: u32 = 0;

    fn shutdown(clients: u32) -> Shutdown<u32> {
        let mut shutdown = Shutdown::default();
        for client in 1..=clients {
            assert_eq!(shutdown.track(client), None);
        }
        shutdown
    }

    fn reply(error: CsError) -> Effect<u32> {
        let client = REQUESTER;
        Effect::Reply { client, error }
    }

    fn notify(client: u32, flags: u32) -> Effect<u32> {
        let error = CS_OK;
        Effect::Notify {
            client,
            error,
            flags,
        }
    }

    #[test]
    fn shutdown_without_trackers_stops_at_once() {
        let mut shutdown = shutdown(0);
        assert_eq!(
            shutdown.try_shutdown(REQUESTER, REQUEST),
            [reply(CS_OK), Effect::ShutDown]
        );
        let client = 9;
        let error = CS_ERR_EXIST;
        assert_eq!(
            shutdown.try_shutdown(9, REQUEST),
            [Effect::Reply { client, error }]
        );
        assert_eq!(shutdown.replyto_shutdown(9, true), (CS_OK, Vec::new()));
    }

    #[test]
    fn shutdown_requires_every_vote_unless_regardless() {
        for (votes, flags, expected) in [
            ([true, true], REQUEST, Some(CS_OK)),
            ([true, false], REQUEST, Some(CS_ERR_BUSY)),
            ([false, true], REQUEST, Some(CS_ERR_BUSY)),
            ([false, true], REGARDLESS, Some(CS_OK)),
        ] {
            let mut shutdown = shutdown(2);
            let effects = [notify(1, flags), notify(2, flags), Effect::StartTimer];
            assert_eq!(shutdown.try_shutdown(REQUESTER, flags), effects);
            assert_eq!(shutdown.replyto_shutdown(1, votes[0]), (CS_OK, Vec::new()));
            let (error, effects) = shutdown.replyto_shutdown(2, votes[1]);
            assert_eq!(error, CS_OK);
            assert_eq!(effects.first().copied(), expected.map(reply), "{votes:?}");
            assert_eq!(effects.contains(&Effect::ShutDown), expected == Some(CS_OK));
            assert_eq!(
                shutdown.replyto_shutdown(1, true),
                (CS_ERR_ACCESS, Vec::new())
            );
        }
    }

    #[test]
    fn disconnect_counts_as_yes() {
        let mut shutdown = shutdown(2);
        shutdown.try_shutdown(REQUESTER, REQUEST);
        shutdown.replyto_shutdown(1, false);
        assert_eq!(shutdown.remove(1), []);
        assert_eq!(shutdown.untrack(2), [reply(CS_OK), Effect::ShutDown]);
    }

    #[test]
    fn trackstart_joins_pending_vote() {
        let mut shutdown = shutdown(1);
        shutdown.try_shutdown(REQUESTER, REQUEST);
        assert_eq!(shutdown.track(2), Some(notify(2, REQUEST)));
        assert_eq!(shutdown.replyto_shutdown(1, true), (CS_OK, Vec::new()));
        let (_, effects) = shutdown.replyto_shutdown(2, true);
        assert_eq!(effects, [reply(CS_OK), Effect::ShutDown]);
    }

    #[test]
    fn shutdown_vote_timeout_counts_as_no() {
        let mut shutdown = shutdown(2);
        shutdown.track(REQUESTER);
        shutdown.try_shutdown(REQUESTER, REQUEST);
        let (error, flags) = (CS_ERR_TIMEOUT, REQUEST);
        let trackers = Effect::Notify {
            client: REQUESTER,
            error,
            flags,
        };
        assert_eq!(shutdown.on_timeout(), [reply(CS_ERR_BUSY), trackers]);
        assert_eq!(shutdown.on_timeout(), []);
    }

    #[test]
    fn disconnect_of_requester_cancels_vote() {
        let mut shutdown = shutdown(1);
        shutdown.try_shutdown(REQUESTER, REQUEST);
        assert_eq!(shutdown.remove(REQUESTER), []);
        assert_eq!(
            shutdown.replyto_shutdown(1, true),
            (CS_ERR_ACCESS, Vec::new())
        );
        let effects = shutdown.try_shutdown(REQUESTER, IMMEDIATE);
        assert_eq!(effects, [Effect::ShutDown, reply(CS_OK)]);
    }
}
