//! Defines the event log: its records, and their form as text and as JSON lines.
//!
//! A simulated cluster logs everything that happens to its nodes and programs. A *recording* has
//! the same format, but comes from the recorder, a client that watches corosync on a real node.
//! Each line of either is one [`Record`], and [`LogReader`] parses them again.
//!
//! ```text
//! {"time_us":12345678,"event":"partitioned","groups":[[1],[2,3]]}
//!     12.345678  cluster    partitioned: {1} {2 3}
//! ```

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

/// The format version that logs and recordings carry in the field `version` of their first record.
/// New events and fields do not change the version, but a new meaning of existing ones does.
pub const LOG_VERSION: u32 = 1;

/// One line of an event log: an event with its time and node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Record {
    /// The virtual time since the cluster was created. In a recording, it is the time since the
    /// recording began.
    #[serde(
        rename = "time_us",
        serialize_with = "micros",
        deserialize_with = "from_micros"
    )]
    pub at: Duration,
    /// The node on which the event has happened, or `None` if it concerns the whole cluster.
    #[serde(
        default,
        serialize_with = "node",
        deserialize_with = "from_node",
        skip_serializing_if = "Option::is_none"
    )]
    pub node: Option<NodeId>,
    #[serde(flatten)]
    pub event: LogEvent,
}

/// Something that has happened in a cluster. A field `client` has the number that identifies a
/// connection in the log. The serde aliases are the names that logs of earlier releases use.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum LogEvent {
    /// corosync started on the node.
    Started,
    #[serde(alias = "refused")]
    StartFailed {
        reason: String,
    },
    /// corosync was killed.
    Killed,
    /// corosync is shutting down cleanly.
    Leaving,
    Stopped,
    /// The node's corosync was paused (SIGSTOP).
    Paused,
    /// The node's corosync was resumed (SIGCONT).
    Resumed,
    PoweredOff,
    PoweredOn,
    /// A power cut has changed a file, by losing writes that were not synced.
    WritesLost {
        /// The file's path, relative to the node's directory.
        file: String,
        /// What has happened to the file, as in `is missing` or `has lost the last 8 of 24 bytes`.
        text: String,
    },
    /// Something has happened to a program's connection on the nodes' own networks.
    Tcp {
        /// The port on this node.
        port: u16,
        /// The other end's address and port.
        peer: String,
        /// `is held`, `goes on`, `is reset`, `has timed out` or `finds no host`.
        change: String,
    },
    ProgramStarted {
        program: String,
    },
    /// A step has sent a signal to a program.
    ProgramSignalled {
        program: String,
        /// The signal's name, such as `SIGKILL`.
        signal: String,
    },
    ProgramEnded {
        program: String,
        /// The exit status as a shell shows it, which is 128 + N if signal N has killed the
        /// program.
        status: i32,
        /// How the program has ended, as in `exited with 3` or `was killed by SIGKILL`.
        text: String,
        /// Whether this end counts as a failure of the run.
        failed: bool,
    },
    Output {
        program: String,
        /// The line, without the newline.
        text: String,
    },
    Partitioned {
        groups: Vec<Vec<u32>>,
    },
    Healed,
    LinkDown {
        /// The link's number in corosync.conf.
        link: u8,
    },
    LinkUp {
        link: u8,
    },
    Ring {
        /// The ring's id as corosync prints it, such as `1.10`.
        ring: String,
        members: Vec<u32>,
    },
    /// The node cannot finish synchronizing until its quorum device has called
    /// `votequorum_qdevice_poll`.
    #[serde(alias = "waits_for_device")]
    SyncWaitsForQdevice,
    /// The node has gained or lost quorum, or has finished synchronizing with a new ring.
    Quorum {
        /// Whether the node considers its partition quorate.
        quorate: bool,
        /// The number of nodes in the node's ring.
        members: usize,
        /// The sum of the votes that are present in the node's partition.
        votes: u32,
        expected: u32,
        /// The number of votes that a partition requires to be quorate.
        quorum: u32,
    },
    /// The node's votequorum multicasts a message to its ring.
    #[serde(alias = "sends")]
    Multicast {
        /// A short description of the message.
        message: String,
    },
    Request {
        client: u64,
        request: String,
    },
    Reply {
        client: u64,
        #[serde(deserialize_with = "from_reply")]
        reply: String,
    },
    /// A program's call has returned an error, as when an attempt to connect is refused. This is
    /// logged only for calls that have no `Request` or `Reply` record.
    CallRefused {
        /// The function's name, such as `cpg_initialize`.
        function: String,
        /// The error's name, such as `CS_ERR_TRY_AGAIN`.
        error: String,
    },
    /// A client received an event from one of corosync's services.
    #[serde(alias = "notified")]
    Notification {
        client: u64,
        /// A short description of the event, such as a change of quorum.
        notification: String,
    },
    /// The node's corosync has accepted a program's cpg message, or a fragment of one.
    CpgSent {
        /// A number that identifies the message among those that this node has sent. The numbers
        /// rise, with gaps.
        number: u64,
    },
    /// The node's corosync has queued a cpg message for a local client. The message itself is
    /// logged in a later `Notification` record.
    CpgDelivered {
        client: u64,
        from: u32,
        /// The number in the sender's `CpgSent` record, which links the delivery to the sending.
        number: u64,
    },
    /// A process of the node has ended, but remains a member of its cpg group. This reproduces a
    /// defect of corosync, and requires `dead-members` in `compat`.
    DeadMember {
        /// The name of the cpg group, escaped to printable ASCII.
        group: String,
        until: KeptUntil,
    },
    ClientConnected {
        client: u64,
        /// The name of the service, such as `cpg`.
        service: Cow<'static, str>,
        /// The library that the client has used, if that is known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        library: Option<Vendor>,
        /// Whether libncssdk (Novell's Cluster Services SDK) has opened the connection internally,
        /// and not the program itself.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        ncssdk: bool,
    },
    NcsCall(NcsCall),
    NcsReturn {
        #[serde(flatten)]
        call: NcsCall,
        /// The name of the call's result, such as `NCS_SUCCESS`.
        result: String,
    },
    /// libncssdk has called a program's epoch callback.
    Epoch(Epoch),
    #[serde(alias = "client_gone")]
    ClientDisconnected {
        client: u64,
    },
    /// The simulator has injected a fault, such as an error or a delay in a program's call.
    Fault {
        /// The connection that the fault has hit, or `None` if the fault is not limited to one
        /// connection.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        client: Option<u64>,
        text: String,
    },
    /// A timer of votequorum expired.
    Timer {
        timer: Cow<'static, str>,
    },
    /// The node's simulated quorum device has done something, such as changing its vote.
    #[serde(alias = "device")]
    Qdevice {
        action: String,
    },
    /// A cmap key was set or removed.
    Key {
        key: String,
        /// The key's new value as text, or `None` if the key was removed.
        value: Option<String>,
    },
    Reload,
    /// The node's corosync has logged a message, or the simulator warns about the node.
    Log {
        /// The severity of the message, such as `notice` or `warning`.
        level: Cow<'static, str>,
        text: String,
    },
    /// The result of a check. Only checks that have failed or have run a shell command are logged.
    Check {
        check: String,
        /// What was found in place of the expected result, or `None` if the check has held.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        failure: Option<String>,
        /// What the command of a failed check printed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        output: Option<String>,
    },
    /// The cluster itself has violated an invariant, as by having two quorate partitions.
    Violation {
        text: String,
    },
    /// The first record of a recording.
    Recording {
        /// The [`LOG_VERSION`] of the release that has written the recording.
        version: u32,
        /// The date and time at which the recording's `time_us` is 0, in RFC 3339 format and UTC.
        began: String,
    },
    /// The recorder has connected to corosync.
    Connected,
    /// The recorder can't connect to corosync, or has lost its connection.
    Disconnected {
        reason: String,
    },
    /// The configuration that the node had when the recorder connected.
    Configured {
        /// The cmap keys `totem.*`, `quorum.*` and `nodelist.*`, with their values as text.
        keys: BTreeMap<String, String>,
    },
    /// The recorder has received an event from a service other than votequorum, such as `quorum`.
    #[serde(alias = "told")]
    ServiceEvent {
        service: String,
        notification: String,
    },
    /// A snapshot of what the node's votequorum reports about the cluster.
    View(View),
}

/// How long a dead process stays in its cpg group, when the simulator reproduces that defect of
/// corosync.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeptUntil {
    /// The other nodes keep the process until the next ring forms.
    NextRing,
    /// All nodes keep the process until corosync ends on the node on which the process ran.
    Restart,
}

impl LogEvent {
    #[must_use]
    pub fn refusal(function: &str, error: CsError) -> Self {
        Self::CallRefused {
            function: function.to_owned(),
            error: error.to_string(),
        }
    }

    /// Returns whether the event is a detail, such as a single request or reply, which
    /// `quorate run` writes to its log file but does not print.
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

/// Deserializes the summary of a reply. Some old logs have the number of a `cs_error_t` there,
/// which is replaced by the error's name.
fn from_reply<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let reply = String::deserialize(deserializer)?;
    let error = reply.parse().ok().and_then(CsError::from_number);
    Ok(error.map_or(reply, |error| error.to_string()))
}

impl Record {
    /// Returns the record as one line of JSON, without the newline.
    #[must_use]
    pub fn to_json(&self) -> String {
        json_line(self)
    }

    /// Returns the first line of a simulated cluster's log, which is [`Self::to_json`] with an
    /// additional field for the format's version.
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

/// Serializes a value as one line of JSON, escaped so that it is safe to print on a terminal.
fn json_line(value: &impl Serialize) -> String {
    // Serialization cannot fail, because records contain only strings, numbers and collections of
    // them.
    let json = serde_json::to_string(value).unwrap_or_default();
    escape(&json).into_owned()
}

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

/// Formats node ids with spaces between them, like `1 2 3`.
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
            LogEvent::Tcp { port, peer, change } => {
                write!(f, "TCP from port {port} to {peer} {change}")
            }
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
