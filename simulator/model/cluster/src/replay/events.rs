//! Groups the lines of a recording into the events that a replay has to explain.
//!
//! One change of the cluster leaves several lines: for example a node list, a quorum notification,
//! and the state that the recorder then queries from votequorum, which is called a *view*. The
//! parser collects such lines into one [`Observation`]. Lines that show an operation directly, such
//! as a changed cmap key, become that operation.
//!
//! The *recorder* is `quorate record`, a client on the recorded node. These lines of its recording,
//! shown without their JSON, give one observation and one operation:
//!
//! ```text
//! notification  nodelist 1.10: 1 2             begins an observation: the ring has changed
//! notification  quorum 1: 2/1 3/2 1/1          completes that ring
//! view          members [1, 2], votes 2, ...   ends the observation
//! key           quorum.expected_votes = 2      becomes the operation `SetKey`
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_engine::{NodeId, NodeState};
use quorate_scenario::log::{LogError, LogEvent, LogLine, NodeView, View};
use quorate_scenario::{Key, Operation, Reload};

use crate::log_text::{ParsedNotification as Parsed, parse_notification, ring_number};

/// One thing that has happened on the node of a recording and that a replay must reproduce, such as
/// a new ring or a reload. It carries the number and the time of its first line in the recording.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct RecordedEvent {
    pub(super) line: usize,
    pub(super) at: Duration,
    pub(super) event: EventKind,
}

/// What a recording shows of one [`RecordedEvent`]: effects whose cause the replay must guess, or
/// an operation that it can repeat.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum EventKind {
    /// The recorder has connected to a running corosync, and has made this first observation.
    Up(Observation),
    /// The node's membership, quorum or votes have changed, for a cause that must be guessed.
    Observation(Observation),
    /// The cause is known: corosync has stopped, does not reply or replies again, a cmap key has
    /// changed, or the configuration was reloaded.
    Operation(Operation),
}

/// What the clients of the recorded node have observed of one change of the cluster.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Observation {
    /// The texts of votequorum's notifications, each with its line in the recording.
    pub(super) notifications: Vec<(usize, String)>,
    /// The members in the node's last node list or view.
    pub(super) members: Vec<u32>,
    /// The new ring's sequence number, or `None` if the observation contains no node list.
    pub(super) ring_seq: Option<u64>,
    /// The members that libquorum has reported as both left and joined, because they have
    /// restarted.
    pub(super) restarted: Vec<u32>,
    /// The state that votequorum has reported after the change, with its line in the recording.
    /// `None` if the recorder did not query the state before the next change.
    pub(super) view: Option<(usize, View)>,
}

impl Observation {
    /// Returns the nodes that votequorum knew after the change, or none if its state was not
    /// recorded.
    pub(super) fn nodes(&self) -> &[NodeView] {
        self.view.as_ref().map_or(&[], |(_, view)| &view.nodes)
    }

    /// Returns the nodes that a quorum notification has shown in the state LEAVING.
    pub(super) fn leaving(&self) -> Vec<u32> {
        let notifications = self
            .notifications
            .iter()
            .filter_map(|(_, text)| parse_notification(text));
        let leaving = notifications.flat_map(|notification| match notification {
            Parsed::Quorum { nodes, .. } => nodes,
            _ => Vec::new(),
        });
        leaving
            .filter(|(_, state)| *state == NodeState::Leaving.code())
            .map(|(node, _)| node)
            .collect()
    }
}

/// Parses the `lines` of a recording of `node` into events. `file` names the recording in errors.
pub(super) fn recorded_events(
    file: &str,
    lines: &[LogLine],
    node: NodeId,
) -> Result<Vec<RecordedEvent>, LogError> {
    let mut parser = Parser {
        file,
        node,
        ..Parser::default()
    };
    for line in lines {
        parser.line(line)?;
    }
    parser.flush(None);
    Ok(parser.recorded_events)
}

/// The state of reading a recording line by line: the finished events, and the parts of the
/// observation that is being collected.
#[derive(Debug, Default)]
struct Parser<'a> {
    file: &'a str,
    node: NodeId,
    recorded_events: Vec<RecordedEvent>,
    /// The line and the time at which the current observation began, or `None` between
    /// observations.
    began: Option<(usize, Duration)>,
    notifications: Vec<(usize, String)>,
    members: Vec<u32>,
    ring_seq: Option<u64>,
    restarted: Vec<u32>,
    /// Whether a node list has come, but not yet the quorum notification that completes its ring.
    is_ring_open: bool,
    /// The ring sequence number in the last node list of the recorder's present connection.
    announced: Option<u64>,
    /// Whether the recorder has connected since the last observation.
    new_connection: bool,
    /// The node's cmap keys, as of the current line.
    keys: BTreeMap<String, String>,
    /// Whether a reload is in progress, whose changes of keys become one operation at its end.
    reloading: bool,
}

impl Parser<'_> {
    fn line(&mut self, line: &LogLine) -> Result<(), LogError> {
        let (number, at) = (line.number, line.record.at);
        match &line.record.event {
            LogEvent::Connected => {
                if line.record.node != Some(self.node) {
                    let reason = "this is not the node that was recorded first";
                    return Err(LogError::new(self.file, number, reason));
                }
                (self.new_connection, self.announced) = (true, None);
            }
            LogEvent::Disconnected { .. } => {
                self.flush(None);
                self.is_ring_open = false;
                if !self.recorded_events.is_empty() {
                    self.operation(number, at, Operation::Kill(vec![self.node]));
                }
            }
            LogEvent::Paused => self.operation(number, at, Operation::Pause(vec![self.node])),
            LogEvent::Resumed => self.operation(number, at, Operation::Resume(vec![self.node])),
            LogEvent::Configured { keys } => {
                let before = std::mem::replace(&mut self.keys, keys.clone());
                // The file has changed while corosync was down.
                if !before.is_empty() && before != *keys {
                    self.reload(number, at)?;
                }
            }
            LogEvent::Key { key, value } => self.key(number, at, key, value.as_deref())?,
            LogEvent::Notification { notification, .. } => {
                self.notification(number, at, notification)?
            }
            LogEvent::ServiceEvent {
                service,
                notification,
            } if service == "quorum" => {
                self.restarted
                    .extend(left_and_joined(notification).unwrap_or_default());
            }
            LogEvent::View(view) if !self.is_synchronizing(view) => {
                self.began.get_or_insert((number, at));
                self.members.clone_from(&view.members);
                self.flush(Some((number, view.clone())));
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns whether a recorded state of votequorum (`view`) was queried in the middle of a
    /// membership change, and so has the new ring's members with the old ring's votes. votequorum
    /// knows the members when the synchronization begins, but sends its node list only after the
    /// other services have synchronized.
    fn is_synchronizing(&self, view: &View) -> bool {
        self.is_ring_open || (self.announced.is_some() && ring_number(&view.ring) > self.announced)
    }

    fn operation(&mut self, line: usize, at: Duration, operation: Operation) {
        let event = EventKind::Operation(operation);
        self.recorded_events.push(RecordedEvent { line, at, event });
    }

    /// Adds an event that reloads the configuration which the present cmap keys describe.
    fn reload(&mut self, line: usize, at: Duration) -> Result<(), LogError> {
        let config = Box::new(parse_config(self.file, line, &self.keys)?);
        let (file, loaded) = (self.file.to_owned(), Some((self.node, config)));
        self.operation(line, at, Operation::Reload(Reload { file, loaded }));
        Ok(())
    }

    /// Adds a notification of votequorum, the `text` on line `number` of the recording, to the
    /// observation that is being collected. If it belongs to the cluster's next change, that
    /// observation is completed first, and a new one begins.
    fn notification(&mut self, number: usize, at: Duration, text: &str) -> Result<(), LogError> {
        match parse_notification(text) {
            None => {
                let reason = format!("unknown notification: {text}");
                return Err(LogError::new(self.file, number, reason));
            }
            Some(Parsed::NodeList { seq, members }) => {
                if !self.is_ring_open && self.ring_seq.is_some() {
                    self.flush(None);
                }
                self.members = members;
                self.ring_seq = Some(seq);
                self.is_ring_open = true;
                self.members.sort_unstable();
                self.announced = Some(seq);
            }
            Some(Parsed::Quorum { .. }) => self.is_ring_open = false,
            // The ring is complete, so this notification belongs to another event. The recorder was
            // too late to query a view in between.
            Some(Parsed::ExpectedVotes(_)) if !self.is_ring_open && self.ring_seq.is_some() => {
                self.flush(None)
            }
            Some(Parsed::ExpectedVotes(_) | Parsed::ExtraInfo) => {}
        }
        self.began.get_or_insert((number, at));
        self.notifications.push((number, text.to_owned()));
        Ok(())
    }

    /// Ends the observation that is being collected from the recording's lines, if there is one,
    /// and adds it to the events. `view` is the state that votequorum reported at its end, with its
    /// line.
    fn flush(&mut self, view: Option<(usize, View)>) {
        let Some((line, at)) = self.began.take() else {
            return;
        };
        let observation = Observation {
            notifications: std::mem::take(&mut self.notifications),
            members: self.members.clone(),
            ring_seq: self.ring_seq.take(),
            restarted: std::mem::take(&mut self.restarted),
            view,
        };
        let event = if std::mem::take(&mut self.new_connection) {
            EventKind::Up(observation)
        } else {
            EventKind::Observation(observation)
        };
        self.recorded_events.push(RecordedEvent { line, at, event });
    }

    /// Handles a change of a cmap key: `value` is `None` if the key was removed. Outside a reload,
    /// the change becomes an operation of its own.
    fn key(
        &mut self,
        line: usize,
        at: Duration,
        key: &str,
        value: Option<&str>,
    ) -> Result<(), LogError> {
        if key == "config.reload_in_progress" {
            let ends = self.reloading && value != Some("1");
            self.reloading = value == Some("1");
            return if ends { self.reload(line, at) } else { Ok(()) };
        }
        if key.starts_with("config.") {
            return Ok(());
        }
        match value {
            Some(text) => self.keys.insert(key.to_owned(), text.to_owned()),
            None => self.keys.remove(key),
        };
        if self.reloading {
            return Ok(());
        }
        let key = Key::new(self.node, key, value);
        key.typed()
            .map_err(|error| LogError::new(self.file, line, error.to_string()))?;
        self.operation(line, at, Operation::SetKey(key));
        Ok(())
    }
}

/// Returns the nodes that a notification of libquorum lists as both joined and left, such as node 3
/// in `nodelist 1.d: 1 2 3; joined 3; left 3`.
fn left_and_joined(notification: &str) -> Option<Vec<u32>> {
    let (joined, left) = notification
        .split_once("; joined")?
        .1
        .split_once("; left")?;
    let both = joined
        .split_whitespace()
        .filter(|node| left.split_whitespace().any(|it| it == *node));
    both.map(|node| node.parse().ok()).collect()
}

/// Builds a configuration from recorded cmap keys. An error names this `line` of the recording
/// `file`.
pub(super) fn parse_config(
    file: &str,
    line: usize,
    keys: &BTreeMap<String, String>,
) -> Result<ClusterConfig, LogError> {
    let texts = keys.iter().map(|(key, text)| (key.as_str(), text.as_str()));
    ClusterConfig::from_texts(texts)
        .map_err(|error| LogError::new(file, line, format!("the configuration: {error}")))
}
