//! The cfg service of one node: reports the status of nodes and links, shuts down and kills nodes,
//! and reloads corosync.conf.
//!
//! Most requests are answered at once. The reply to a shutdown request waits for the votes of the
//! other clients, and the reply to a reload waits until the cluster model reports the result.

pub(crate) mod link_status;
mod shutdown;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use quorate_cluster::{FileRead, Totem};
use quorate_conf::{ClusterConfig, Value};
use quorate_engine::NodeId;
use quorate_ipc::server::{ConnId, Server};
use quorate_proto::CsError::{self, *};
use quorate_proto::cfg::{Event, Request, RingStatusReply, reply_id};
use quorate_proto::{BadRequest, WordReply, status};
use shutdown::{Effect, Shutdown};
use zerocopy::IntoBytes;

use crate::services::cmap::map::Map;

/// How many milliseconds clients get to vote on a shutdown, unless the cmap key
/// `cfg.shutdown_timeout` is set.
const SHUTDOWN_TIMEOUT: u32 = 5000;

/// The parts of the node and the cluster that the cfg service borrows while it handles a request or
/// a timer.
pub(crate) struct CfgContext<'a> {
    pub(crate) server: &'a mut Server,
    pub(crate) cluster: &'a mut dyn Totem,
    pub(crate) local: NodeId,
    pub(crate) map: &'a Map,
    /// The members of the node's latest ring.
    pub(crate) members: &'a [NodeId],
    /// The corosync.conf that a reload reads. Without a file, a reload uses the configuration that
    /// the cluster model holds.
    pub(crate) file: Option<&'a Path>,
}

/// The state of one node's cfg service: the shutdown and the reloads that clients wait for.
#[derive(Debug, Default)]
pub(crate) struct Cfg {
    shutdown: Shutdown<ConnId>,
    /// The number of the model's timer that ends the vote on a shutdown; `None` while no vote is
    /// open.
    shutdown_timer: Option<u64>,
    /// The connections that wait for a reload to finish, by the number of the reload.
    reloads: BTreeMap<u64, ConnId>,
}

impl Cfg {
    pub(crate) fn handle_request(
        &mut self,
        context: &mut CfgContext<'_>,
        conn: ConnId,
        bytes: &[u8],
    ) -> Result<(), BadRequest> {
        let request = Request::decode(bytes)?;
        // An arm yields the id and the error of a plain status reply. It returns early if its reply
        // has another form, or comes later.
        let (id, error) = match request {
            Request::RingStatusGet => {
                let message = context.ring_status();
                return context.reply(conn, message.unwrap_or_else(RingStatusReply::refusal));
            }
            Request::RingReenable => (reply_id::RING_REENABLE, CS_ERR_NOT_SUPPORTED),
            Request::KillNode { nodeid, reason } => {
                (reply_id::KILL_NODE, context.kill(nodeid, reason))
            }
            Request::TryShutdown { flags } => {
                let effects = self.shutdown.try_shutdown(conn, flags);
                self.carry_out(context, effects);
                return Ok(());
            }
            Request::ReplyToShutdown { response } => {
                let (error, effects) = self.shutdown.replyto_shutdown(conn, response != 0);
                self.carry_out(context, effects);
                (reply_id::REPLY_TO_SHUTDOWN, error)
            }
            Request::GetNodeAddrs { nodeid } => {
                let message = context.addresses(nodeid);
                return context.reply(conn, message);
            }
            Request::LocalGet => {
                let reply = WordReply::new(reply_id::LOCAL_GET, CS_OK, context.local.0);
                return context.reply(conn, reply.as_bytes());
            }
            Request::ReloadConfig => match context.reload() {
                Some(number) => {
                    self.reloads.insert(number, conn);
                    return Ok(());
                }
                None => (reply_id::RELOAD_CONFIG, CS_ERR_TRY_AGAIN),
            },
            // The simulation writes no log files.
            Request::ReopenLogFiles => (reply_id::REOPEN_LOG_FILES, CS_OK),
            Request::NodeStatusGet { nodeid, version } => {
                let message = context.node_status(nodeid, version);
                return context.reply(conn, message);
            }
            Request::TrackStart { .. } => {
                let effects = self.shutdown.track(conn);
                self.carry_out(context, effects);
                (reply_id::TRACK_START, CS_OK)
            }
            Request::TrackStop => {
                let effects = self.shutdown.untrack(conn);
                self.carry_out(context, effects);
                (reply_id::TRACK_STOP, CS_OK)
            }
        };
        context.reply(conn, status(id, error))
    }

    pub(crate) fn disconnect(&mut self, context: &mut CfgContext<'_>, conn: ConnId) {
        self.reloads.retain(|_, waiting| *waiting != conn);
        let effects = self.shutdown.remove(conn);
        self.carry_out(context, effects);
    }

    /// Answers the client whose `corosync_cfg_reload_config` has started the reload with this
    /// number, if that client is on this node.
    pub(crate) fn reloaded(&mut self, server: &mut Server, number: u64, valid: bool) {
        if let Some(conn) = self.reloads.remove(&number) {
            let error = if valid { CS_OK } else { CS_ERR_INVALID_PARAM };
            server.reply(conn, status(reply_id::RELOAD_CONFIG, error));
        }
    }

    /// Ends the vote on a shutdown, if the expired timer `number` is the vote's timeout.
    pub(crate) fn on_timer(&mut self, context: &mut CfgContext<'_>, number: u64) {
        if self.shutdown_timer == Some(number) {
            let effects = self.shutdown.on_timeout();
            self.carry_out(context, effects);
        }
    }

    /// Carries out the effects of the vote on a shutdown, and cancels its timer once the vote is
    /// over.
    fn carry_out(
        &mut self,
        context: &mut CfgContext<'_>,
        effects: impl IntoIterator<Item = Effect<ConnId>>,
    ) {
        for effect in effects {
            match effect {
                Effect::Notify {
                    client,
                    error,
                    flags,
                } => {
                    let event = Event { error, flags };
                    context.server.event(client, event.encode());
                }
                Effect::Reply { client, error } => {
                    let reply = status(reply_id::TRY_SHUTDOWN, error);
                    context.server.reply(client, reply);
                }
                Effect::StartTimer => self.shutdown_timer = context.start_shutdown_timer(),
                Effect::ShutDown => context.cluster.send_shutdown(context.local),
            }
        }
        if !self.shutdown.is_pending()
            && let Some(number) = self.shutdown_timer.take()
        {
            context.cluster.cancel_timer(context.local, number);
        }
    }
}

impl CfgContext<'_> {
    /// Sends a reply. Always returns `Ok`, so that a request's handler can return the result.
    fn reply(&mut self, conn: ConnId, message: impl Into<Vec<u8>>) -> Result<(), BadRequest> {
        self.server.reply(conn, message);
        Ok(())
    }

    /// Handles `corosync_cfg_kill_node`: tells a member of the ring to stop its corosync.
    fn kill(&mut self, node: u32, reason: &[u8]) -> CsError {
        let key = format!("runtime.members.{node}.status");
        if self.map.get(key.as_bytes()) != Some(&Value::from("joined")) {
            return CS_ERR_NOT_EXIST;
        }
        let reason = String::from_utf8_lossy(reason);
        let is_sent = self.cluster.send_kill(self.local, NodeId(node), &reason);
        if is_sent { CS_OK } else { CS_ERR_TRY_AGAIN }
    }

    fn config(&self) -> &ClusterConfig {
        self.cluster.running_config(self.local)
    }

    /// Starts a reload of corosync.conf, and returns the number of the reload. Returns `None` if
    /// the node is down or paused.
    fn reload(&mut self) -> Option<u64> {
        let file = self.file.map(|file| read_config(self.config(), file));
        self.cluster.send_reload(self.local, file)
    }

    /// Starts the timeout of the vote on a shutdown, and returns the number of the timer.
    fn start_shutdown_timer(&mut self) -> Option<u64> {
        let timeout = match self.map.get(b"cfg.shutdown_timeout") {
            Some(Value::U32(timeout)) => *timeout,
            _ => SHUTDOWN_TIMEOUT,
        };
        let after = Duration::from_millis(timeout.into());
        self.cluster.start_timer(self.local, after)
    }
}

/// Reads corosync.conf, and checks it as a node with the `running` configuration does at a reload.
/// An error contains the message, and the file's keys if they could be parsed.
fn read_config(running: &ClusterConfig, file: &Path) -> FileRead {
    let name = file.display().to_string();
    let text = std::fs::read(file).map_err(|error| (format!("{name}: {error}"), None))?;
    let config = running.reload(&name, &text);
    config.map_err(|error| (error.to_string(), running.parse_keys(&text)))
}
