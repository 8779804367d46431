//! `corosync_cfg_try_shutdown`: clients vote on a node's shutdown, as in corosync 3.1.7's `cfg.c`.

use quorate_proto::CsError::{self, *};
use std::collections::BTreeMap;

/// `COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS`.
const REGARDLESS: u32 = 1;
/// `COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE`.
const IMMEDIATE: u32 = 2;

/// What the cfg service has to do. `K` identifies a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Action<K> {
    /// Sends the shutdown callback to a tracking client; with an error if the vote has timed out.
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
struct Client {
    tracking: bool,
    vote: Option<bool>,
    /// Whether it has ever requested a shutdown: only then it is notified of a timeout.
    has_requested: bool,
}

#[derive(Clone, Copy, Debug)]
struct ShutdownRequest<K> {
    requester: K,
    flags: u32,
    expected: u32,
    yes: u32,
    no: u32,
    /// No client tracks: the node is stopping already.
    stopping: bool,
}

/// The cfg clients of a node, and the shutdown request that they vote on.
#[derive(Debug)]
pub(super) struct Shutdown<K> {
    clients: BTreeMap<K, Client>,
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
    pub(super) fn is_open(&self) -> bool {
        self.request.is_some()
    }

    /// `corosync_cfg_trackstart`: the client takes part in votes, a pending one included.
    pub(super) fn track(&mut self, key: K) -> Option<Action<K>> {
        let client = self.clients.entry(key).or_default();
        if std::mem::replace(&mut client.tracking, true) {
            return None;
        }
        let request = self.request.as_mut()?;
        client.vote = None;
        request.expected += 1;
        let flags = request.flags;
        Some(Action::Notify {
            client: key,
            error: CS_OK,
            flags,
        })
    }

    /// `corosync_cfg_trackstop`, or the client has disconnected: counts as yes. The request of the
    /// client itself is cancelled.
    pub(super) fn untrack(&mut self, key: K) -> Vec<Action<K>> {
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
            match vote {
                Some(true) => request.yes = request.yes.saturating_sub(1),
                Some(false) => request.no = request.no.saturating_sub(1),
                None => {}
            }
            request.yes += 1;
        }
        self.count()
    }

    /// Removes a client; see [`untrack`](Self::untrack).
    pub(super) fn remove(&mut self, key: K) -> Vec<Action<K>> {
        let actions = self.untrack(key);
        self.clients.remove(&key);
        actions
    }

    /// `corosync_cfg_try_shutdown`.
    pub(super) fn try_shutdown(&mut self, key: K, flags: u32) -> Vec<Action<K>> {
        let reply = |error| Action::Reply { client: key, error };
        if flags == IMMEDIATE {
            return vec![Action::ShutDown, reply(CS_OK)];
        }
        if self.request.is_some() {
            return vec![reply(CS_ERR_EXIST)];
        }
        self.clients.entry(key).or_default().has_requested = true;
        let mut actions = Vec::new();
        for (other, client) in &mut self.clients {
            if client.tracking && *other != key {
                client.vote = None;
                actions.push(Action::Notify {
                    client: *other,
                    error: CS_OK,
                    flags,
                });
            }
        }
        let expected = actions.len() as u32;
        self.request = Some(ShutdownRequest {
            requester: key,
            flags,
            expected,
            yes: 0,
            no: 0,
            stopping: expected == 0,
        });
        if expected == 0 {
            return vec![reply(CS_OK), Action::ShutDown];
        }
        actions.push(Action::StartTimer);
        actions
    }

    /// `corosync_cfg_replyto_shutdown`, and the result to return. Clients that do not track, and
    /// repeated votes, count as well.
    pub(super) fn replyto_shutdown(&mut self, key: K, yes: bool) -> (CsError, Vec<Action<K>>) {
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
        (CS_OK, self.count())
    }

    /// Counts missing votes as no.
    pub(super) fn on_timeout(&mut self) -> Vec<Action<K>> {
        let Some(request) = &mut self.request else {
            return Vec::new();
        };
        request.no = request.expected;
        let flags = request.flags;
        let mut actions = self.count();
        let trackers = |client: &Client| client.tracking && client.has_requested;
        let trackers = self.clients.iter().filter(|(_, client)| trackers(client));
        actions.extend(trackers.map(|(key, _)| Action::Notify {
            client: *key,
            error: CS_ERR_TIMEOUT,
            flags,
        }));
        actions
    }

    fn count(&mut self) -> Vec<Action<K>> {
        let counts = |request: &ShutdownRequest<K>| {
            !request.stopping && request.yes.saturating_add(request.no) >= request.expected
        };
        let Some(request) = self.request.filter(counts) else {
            return Vec::new();
        };
        self.request = None;
        let client = request.requester;
        if request.yes >= request.expected || request.flags == REGARDLESS {
            vec![
                Action::Reply {
                    client,
                    error: CS_OK,
                },
                Action::ShutDown,
            ]
        } else {
            let error = CS_ERR_BUSY;
            vec![Action::Reply { client, error }]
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

    fn reply(error: CsError) -> Action<u32> {
        let client = REQUESTER;
        Action::Reply { client, error }
    }

    fn notify(client: u32, flags: u32) -> Action<u32> {
        let error = CS_OK;
        Action::Notify {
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
            [reply(CS_OK), Action::ShutDown]
        );
        let client = 9;
        let error = CS_ERR_EXIST;
        assert_eq!(
            shutdown.try_shutdown(9, REQUEST),
            [Action::Reply { client, error }]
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
            let actions = [notify(1, flags), notify(2, flags), Action::StartTimer];
            assert_eq!(shutdown.try_shutdown(REQUESTER, flags), actions);
            assert_eq!(shutdown.replyto_shutdown(1, votes[0]), (CS_OK, Vec::new()));
            let (error, actions) = shutdown.replyto_shutdown(2, votes[1]);
            assert_eq!(error, CS_OK);
            assert_eq!(actions.first().copied(), expected.map(reply), "{votes:?}");
            assert_eq!(actions.contains(&Action::ShutDown), expected == Some(CS_OK));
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
        assert_eq!(shutdown.untrack(2), [reply(CS_OK), Action::ShutDown]);
    }

    #[test]
    fn trackstart_joins_pending_vote() {
        let mut shutdown = shutdown(1);
        shutdown.try_shutdown(REQUESTER, REQUEST);
        assert_eq!(shutdown.track(2), Some(notify(2, REQUEST)));
        assert_eq!(shutdown.replyto_shutdown(1, true), (CS_OK, Vec::new()));
        let (_, actions) = shutdown.replyto_shutdown(2, true);
        assert_eq!(actions, [reply(CS_OK), Action::ShutDown]);
    }

    #[test]
    fn shutdown_vote_timeout_counts_as_no() {
        let mut shutdown = shutdown(2);
        shutdown.track(REQUESTER);
        shutdown.try_shutdown(REQUESTER, REQUEST);
        let (error, flags) = (CS_ERR_TIMEOUT, REQUEST);
        let trackers = Action::Notify {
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
        let actions = shutdown.try_shutdown(REQUESTER, IMMEDIATE);
        assert_eq!(actions, [Action::ShutDown, reply(CS_OK)]);
    }
}
