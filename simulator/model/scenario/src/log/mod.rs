//! The event log, as text or as JSON lines.

mod ncssdk;
mod read;
mod view;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_proto::CsError;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::libraries::Vendor;
pub use ncssdk::{Epoch, NcsCall};
use quorate_conf::escape;
pub use read::{LogError, LogLine, LogReader, read_log};
pub use view::{NodeView, OWN_FLAGS, View};

/// The version of the format of logs and recordings: the field `version` of their first event. New events
/// and fields do not change it; a new meaning of existing ones does.
pub const LOG_VERSION: u32 = 1;

/// An event of a simulated cluster, or of a real node as its clients saw it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Record {
    /// Virtual time since the cluster was created; in a recording, time since its start.
    #[serde(
        rename = "time_us",
        serialize_with = "micros",
        deserialize_with = "from_micros"
    )]
    pub at: Duration,
    /// The node; `None` for the whole cluster.
    #[serde(
        default,
        serialize_with = "node",
        deserialize_with = "from_node",
        skip_serializing_if = "Option::is_none"
    )]
    pub node: Option<NodeId>,
    /// The event.
    #[serde(flatten)]
    pub event: LogEvent,
}

/// An event. Aliases are the names in logs of earlier versions.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum LogEvent {
    /// corosync started on the node.
    Started,
    /// corosync did not start on the node.
    #[serde(alias = "refused")]
    StartFailed {
        /// The cause.
        reason: String,
    },
    /// corosync was killed.
    Killed,
    /// corosync is shutting down cleanly.
    Leaving,
    /// corosync has stopped.
    Stopped,
    /// The node was paused (SIGSTOP).
    Paused,
    /// The node was resumed (SIGCONT).
    Resumed,
    /// The node's machine has lost its power.
    PoweredOff,
    /// It has power again.
    PoweredOn,
    /// The power cut has changed a file.
    WritesLost {
        /// Its path below the node's directory.
        file: String,
        /// How: `is missing`, `has lost the last 8 of 24 bytes`.
        text: String,
    },
    /// A program was started on the node.
    ProgramStarted {
        /// Its name.
        program: String,
    },
    /// A step has sent a signal to a program.
    ProgramSignalled {
        /// Its name.
        program: String,
        /// The signal, as in `SIGKILL`.
        signal: String,
    },
    /// A program has ended.
    ProgramEnded {
        /// Its name.
        program: String,
        /// The exit status, as a shell shows it.
        status: i32,
        /// How it ended: `exited with 3`, `was killed by SIGKILL`.
        text: String,
        /// Whether that fails the run.
        failed: bool,
    },
    /// A program has printed a line.
    Output {
        /// Its name.
        program: String,
        /// The line, without its end.
        text: String,
    },
    /// The network was partitioned.
    Partitioned {
        /// Nodes of one group reach each other.
        groups: Vec<Vec<u32>>,
    },
    /// The partition has ended.
    Healed,
    /// A link of the node was cut.
    LinkDown {
        /// Its number.
        link: u8,
    },
    /// A link of the node works again.
    LinkUp {
        /// Its number.
        link: u8,
    },
    /// A ring formed.
    Ring {
        /// Its id, as corosync prints it.
        ring: String,
        /// Its members.
        members: Vec<u32>,
    },
    /// The node's synchronization waits for its quorum device.
    #[serde(alias = "waits_for_device")]
    SyncWaitsForQdevice,
    /// The node has synchronized, or gained or lost quorum.
    Quorum {
        /// Whether the node considers its partition quorate.
        quorate: bool,
        /// The number of members.
        members: usize,
        /// Total votes.
        votes: u32,
        /// Expected votes.
        expected: u32,
        /// Votes required for quorum.
        quorum: u32,
    },
    /// The node multicasts a message.
    #[serde(alias = "sends")]
    Multicast {
        /// Summary.
        message: String,
    },
    /// A client sent a request.
    Request {
        /// The connection.
        client: u64,
        /// Summary.
        request: String,
    },
    /// A client received a reply.
    Reply {
        /// The connection.
        client: u64,
        /// Summary.
        #[serde(deserialize_with = "from_reply")]
        reply: String,
    },
    /// A program's call failed without a request and a reply in the log.
    CallRefused {
        /// As in `cpg_initialize`.
        function: String,
        /// As in `CS_ERR_TRY_AGAIN`.
        error: String,
    },
    /// A client received an event.
    #[serde(alias = "notified")]
    Notification {
        /// The connection.
        client: u64,
        /// Summary.
        notification: String,
    },
    /// The node's corosync has accepted a program's cpg message, or a fragment of one.
    CpgSent {
        /// Identifies the message among those of this node. The numbers rise, with gaps.
        number: u64,
    },
    /// The node's corosync has queued a cpg message for a client. The notification follows.
    CpgDelivered {
        /// The connection.
        client: u64,
        /// The node that has sent the message.
        from: u32,
        /// The number of [`Self::CpgSent`].
        number: u64,
    },
    /// A process of the node has ended, but stays in its cpg group, as `dead-members` allows.
    DeadMember {
        /// The group's name, escaped to printable ASCII.
        group: String,
        /// What removes the process.
        until: KeptUntil,
    },
    /// A client connected.
    ClientConnected {
        /// The connection.
        client: u64,
        /// The service.
        service: Cow<'static, str>,
        /// Whose library it has used, if that is known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        library: Option<Vendor>,
        /// Whether libncssdk has opened the connection for itself.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        ncssdk: bool,
    },
    /// A program has called libncssdk.
    NcsCall(NcsCall),
    /// A call of libncssdk has returned.
    NcsReturn {
        /// The call.
        #[serde(flatten)]
        call: NcsCall,
        /// As in `NCS_SUCCESS`.
        result: String,
    },
    /// libncssdk has called a program's epoch callback.
    Epoch(Epoch),
    /// A client disconnected.
    #[serde(alias = "client_gone")]
    ClientDisconnected {
        /// The connection.
        client: u64,
    },
    /// A fault was injected.
    Fault {
        /// The affected connection.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        client: Option<u64>,
        /// Summary.
        text: String,
    },
    /// A timer of votequorum expired.
    Timer {
        /// The timer.
        timer: Cow<'static, str>,
    },
    /// An action of the simulated quorum device.
    #[serde(alias = "device")]
    Qdevice {
        /// The action.
        action: String,
    },
    /// A cmap key was set or removed.
    Key {
        /// Its name.
        key: String,
        /// Its value; `None` if it was removed.
        value: Option<String>,
    },
    /// The node reloads its configuration.
    Reload,
    /// A line of votequorum's log.
    Log {
        /// Its level.
        level: Cow<'static, str>,
        /// The message.
        text: String,
    },
    /// The scenario has examined what a program did, or an expectation did not hold.
    Check {
        /// The expectation.
        check: String,
        /// The difference, or `None` if the expectation held.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        failure: Option<String>,
        /// What the command of a failed check printed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        output: Option<String>,
    },
    /// An invariant was violated.
    Violation {
        /// Description.
        text: String,
    },
    /// The first line of a recording.
    Recording {
        /// [`LOG_VERSION`] of the release that wrote it.
        version: u32,
        /// Date and time at which `time_us` is 0 (RFC 3339, UTC).
        began: String,
    },
    /// The recorder has connected to corosync.
    Connected,
    /// The recorder can't connect to corosync, or has lost its connection.
    Disconnected {
        /// The cause.
        reason: String,
    },
    /// The node's configuration when the recorder connected: cmap keys with their values as text.
    Configured {
        /// `totem.*`, `quorum.*` and `nodelist.*`.
        keys: BTreeMap<String, String>,
    },
    /// The recorder received an event of another service than votequorum.
    #[serde(alias = "told")]
    ServiceEvent {
        /// The service.
        service: String,
        /// Summary.
        notification: String,
    },
    /// The node's view of the cluster.
    View(View),
}

/// How long corosync keeps the process of a [`LogEvent::DeadMember`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeptUntil {
    /// The other nodes list the process until the next ring.
    NextRing,
    /// All nodes list the process until its node's corosync ends.
    Restart,
}

impl LogEvent {
    /// A [`Self::CallRefused`].
    #[must_use]
    pub fn refusal(function: &str, error: CsError) -> Self {
        Self::CallRefused {
            function: function.to_owned(),
            error: error.to_string(),
        }
    }

    /// Whether the event is a detail that `quorate run` shows in its log file only.
    #[must_use]
    pub fn is_detail(&self) -> bool {
        match self {
            LogEvent::Multicast { .. }
            | LogEvent::Request { .. }
            | LogEvent::Reply { .. }
            | LogEvent::CallRefused { .. }
            | LogEvent::Notification { .. }
            | LogEvent::CpgSent { .. }
            | LogEvent::CpgDelivered { .. }
            | LogEvent::ClientConnected { .. }
            | LogEvent::ClientDisconnected { .. }
            | LogEvent::NcsCall(_)
            | LogEvent::NcsReturn { .. }
            | LogEvent::Epoch(_)
            | LogEvent::Output { .. }
            | LogEvent::Timer { .. } => true,
            LogEvent::Log { level, .. } => ["info", "notice"].contains(&level.as_ref()),
            _ => false,
        }
    }
}

fn micros<S: Serializer>(at: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u64(u64::try_from(at.as_micros()).unwrap_or(u64::MAX))
}

#[expect(clippy::ref_option, reason = "serde gives a reference to the field")]
fn node<S: Serializer>(node: &Option<NodeId>, serializer: S) -> Result<S::Ok, S::Error> {
    node.map(|node| node.0).serialize(serializer)
}

fn from_micros<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    u64::deserialize(deserializer).map(Duration::from_micros)
}

fn from_node<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<NodeId>, D::Error> {
    u32::deserialize(deserializer).map(|node| Some(NodeId(node)))
}

/// Logs of commit 0eff435 have the number of a `cs_error_t` in place of its name.
fn from_reply<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let reply = String::deserialize(deserializer)?;
    let error = reply.parse().ok().and_then(CsError::from_number);
    Ok(error.map_or(reply, |error| error.to_string()))
}

impl Record {
    /// The record as one line of JSON, without the newline.
    #[must_use]
    pub fn to_json(&self) -> String {
        json_line(self)
    }

    /// [`Self::to_json`] for the first line of a simulated cluster's log, which has the format's version.
    #[must_use]
    pub fn to_first_json(&self) -> String {
        #[derive(Serialize)]
        struct First<'a> {
            #[serde(flatten)]
            record: &'a Record,
            version: u32,
        }
        json_line(&First {
            record: self,
            version: LOG_VERSION,
        })
    }
}

fn json_line(value: &impl Serialize) -> String {
    // Strings, numbers and lists of them cannot fail to be written.
    let json = serde_json::to_string(value).unwrap_or_default();
    escape(&json).into_owned()
}

/// `    12.345678  node 2  quorate, 3 of 3 votes, quorum 2`
impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, micros) = (self.at.as_secs(), self.at.subsec_micros());
        write!(f, "{seconds:6}.{micros:06}  ")?;
        match self.node {
            Some(node) => write!(f, "node {node:<5}")?,
            None => write!(f, "cluster   ")?,
        }
        write!(f, " {}", self.event)
    }
}

/// `1 2 3`
pub struct Spaced<'a>(pub &'a [u32]);

impl fmt::Display for Spaced<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (n, id) in self.0.iter().enumerate() {
            write!(f, "{}{id}", if n > 0 { " " } else { "" })?;
        }
        Ok(())
    }
}

impl fmt::Display for LogEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogEvent::Started => write!(f, "started"),
            LogEvent::StartFailed { reason } => write!(f, "did not start: {reason}"),
            LogEvent::Killed => write!(f, "killed"),
            LogEvent::Leaving => write!(f, "leaving"),
            LogEvent::Stopped => write!(f, "stopped"),
            LogEvent::Paused => write!(f, "paused"),
            LogEvent::Resumed => write!(f, "resumed"),
            LogEvent::PoweredOff => write!(f, "powered off"),
            LogEvent::PoweredOn => write!(f, "powered on"),
            LogEvent::WritesLost { file, text } => write!(f, "lost writes: {file} {text}"),
            LogEvent::ProgramStarted { program } => write!(f, "{program} started"),
            LogEvent::ProgramSignalled { program, signal } => {
                write!(f, "{program} receives {signal}")
            }
            LogEvent::ProgramEnded { program, text, .. } => write!(f, "{program} {text}"),
            LogEvent::Output { program, text } => write!(f, "{program}: {text}"),
            LogEvent::Partitioned { groups } => {
                write!(f, "partitioned:")?;
                groups
                    .iter()
                    .try_for_each(|group| write!(f, " {{{}}}", Spaced(group)))
            }
            LogEvent::Healed => write!(f, "healed"),
            LogEvent::LinkDown { link } => write!(f, "link {link} is down"),
            LogEvent::LinkUp { link } => write!(f, "link {link} is up"),
            LogEvent::Ring { ring, members } => write!(f, "ring {ring} of {}", Spaced(members)),
            LogEvent::SyncWaitsForQdevice => {
                write!(f, "synchronization waits for the quorum device")
            }
            LogEvent::Quorum {
                quorate,
                members,
                votes,
                expected,
                quorum,
            } => {
                let word = if *quorate { "quorate" } else { "not quorate" };
                write!(
                    f,
                    "{word}: {members} members, {votes} of {expected} votes, quorum {quorum}"
                )
            }
            LogEvent::Multicast { message } => write!(f, "multicasts {message}"),
            LogEvent::CpgSent { number } => write!(f, "sends cpg message {number}"),
            LogEvent::DeadMember { group, until } => {
                let place_and_time = match until {
                    KeptUntil::NextRing => "on the other nodes, until the next ring",
                    KeptUntil::Restart => "on all nodes, until this corosync ends",
                };
                write!(
                    f,
                    "a dead process stays in the group '{group}' {place_and_time}"
                )
            }
            LogEvent::CpgDelivered {
                client,
                from,
                number,
            } => write!(
                f,
                "queues cpg message {number} of node {from} for client {client}"
            ),
            LogEvent::Request { client, request } => write!(f, "client {client} calls {request}"),
            LogEvent::Reply { client, reply } => {
                write!(f, "client {client} receives reply {reply}")
            }
            LogEvent::Notification {
                client,
                notification,
            } => write!(f, "client {client} receives {notification}"),
            LogEvent::ClientConnected {
                client,
                service,
                ncssdk: true,
                ..
            } => write!(f, "libncssdk connected to {service} as client {client}"),
            LogEvent::ClientConnected {
                client,
                service,
                library,
                ..
            } => {
                write!(f, "client {client} connected to {service}")?;
                library.map_or(Ok(()), |vendor| write!(f, " with {vendor}'s library"))
            }
            LogEvent::ClientDisconnected { client } => write!(f, "client {client} disconnected"),
            LogEvent::Fault {
                client: Some(client),
                text,
            } => write!(f, "fault: client {client}: {text}"),
            LogEvent::Fault { client: None, text } => write!(f, "fault: {text}"),
            LogEvent::CallRefused { function, error } => {
                write!(
                    f,
                    "a program calls {function}, which is refused with {error}"
                )
            }
            LogEvent::NcsCall(call) => write!(f, "a program calls {call}"),
            LogEvent::NcsReturn { call, result } => write!(f, "{call} returns {result}"),
            LogEvent::Epoch(epoch) => write!(f, "a program receives {epoch}"),
            LogEvent::Timer { timer } => write!(f, "timer {timer} expired"),
            LogEvent::Qdevice { action } => write!(f, "quorum device: {action}"),
            LogEvent::Key {
                key,
                value: Some(value),
            } => write!(f, "{key} = {value}"),
            LogEvent::Key { key, value: None } => write!(f, "{key} removed"),
            LogEvent::Reload => write!(f, "reloads its configuration"),
            LogEvent::Log { level, text } => write!(f, "[{level}] {text}"),
            LogEvent::Check {
                check,
                failure: None,
                ..
            } => write!(f, "check held: {check}"),
            LogEvent::Check {
                check,
                failure: Some(failure),
                ..
            } => write!(f, "check failed: {check}: {failure}"),
            LogEvent::Violation { text } => f.write_str(text),
            LogEvent::Recording { began, .. } => write!(f, "recording since {began}"),
            LogEvent::Connected => write!(f, "connected to corosync"),
            LogEvent::Disconnected { reason } => write!(f, "not connected to corosync: {reason}"),
            LogEvent::Configured { keys } => write!(f, "configuration with {} keys", keys.len()),
            LogEvent::ServiceEvent {
                service,
                notification,
            } => write!(f, "{service} event: {notification}"),
            LogEvent::View(view) => view.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_formats_as_text_and_json() {
        let mut record = Record {
            at: Duration::from_micros(12_345_678),
            node: Some(NodeId(2)),
            event: LogEvent::Quorum {
                quorate: false,
                members: 1,
                votes: 1,
                expected: 3,
                quorum: 2,
            },
        };
        assert_eq!(
            record.to_string(),
            "    12.345678  node 2     not quorate: 1 members, 1 of 3 votes, quorum 2"
        );
        assert_eq!(
            record.to_json(),
            r#"{"time_us":12345678,"node":2,"event":"quorum","quorate":false,"members":1,"votes":1,"expected":3,"quorum":2}"#
        );
        record.node = None;
        record.event = LogEvent::Partitioned {
            groups: vec![vec![1], vec![2, 3]],
        };
        assert_eq!(
            record.to_string(),
            "    12.345678  cluster    partitioned: {1} {2 3}"
        );
        assert_eq!(
            record.to_json(),
            r#"{"time_us":12345678,"event":"partitioned","groups":[[1],[2,3]]}"#
        );
    }
}
