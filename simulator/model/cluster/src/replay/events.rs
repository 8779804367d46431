//! Groups the lines of a recording into the events that a replay has to explain.
//!
//! One change of the cluster leaves several lines: for example a node list, a quorum notification,
//! and the state (*view*) that the *recorder*, `quorate record`, then queries from votequorum. The
//! parser collects such lines into one [`Observation`]. Lines that show an operation directly, such
//! as a changed cmap key, become that operation.
//!
//! These lines of a recording, shown without their JSON, give one observation and one operation:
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

/// An event that a replay must reproduce, such as a new ring or a reload, with the number and the
/// time of its first line.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct RecordedEvent {
    pub(super) line: usize,
    pub(super) at: Duration,
    pub(super) event: EventKind,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum EventKind {
    /// The recorder has connected, at the start of the recording or after a restart of corosync,
    /// and has found this state.
    Up(Observation),
    /// The node's membership, quorum or votes have changed, for a cause that must be guessed.
    Observation(Observation),
    /// An operation that the replay can repeat without guessing a cause: corosync has stopped, has
    /// ceased or resumed replying, has changed a cmap key, or has reloaded its configuration.
    Operation(Operation),
}

/// One change of the cluster as the recorded node has seen it. A replay looks for operations that
/// make a simulated node report the same.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Observation {
    /// The texts of votequorum's notifications, each with its line in the recording.
    pub(super) notifications: Vec<(usize, String)>,
    /// The ring's members after the change, from the latest node list or view.
    pub(super) members: Vec<u32>,
    /// The sequence number of the new ring, or `None` if no ring has formed, as when only votes
    /// have changed.
    pub(super) ring_seq: Option<u64>,
    /// The nodes that have restarted so quickly that they are members both before and after the
    /// change. They are recognized because libquorum lists them as both left and joined.
    pub(super) restarted: Vec<u32>,
    /// The view after the change, with its line in the recording. `None` if the recorder did not
    /// query a view before the next change.
    pub(super) view: Option<(usize, View)>,
}

impl Observation {
    /// Returns the nodes of the view, or none if the observation has no view.
    pub(super) fn nodes(&self) -> &[NodeView] {
        self.view.as_ref().map_or(&[], |(_, view)| &view.nodes)
    }

    /// Returns the nodes that the quorum notifications show in the state LEAVING.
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

/// Holds the finished events, and what has been read so far of the current observation.
#[derive(Debug, Default)]
struct Parser<'a> {
    file: &'a str,
    node: NodeId,
    recorded_events: Vec<RecordedEvent>,
    /// The line and the time at which the current observation begins, or `None` between two
    /// observations.
    began: Option<(usize, Duration)>,
    notifications: Vec<(usize, String)>,
    members: Vec<u32>,
    ring_seq: Option<u64>,
    restarted: Vec<u32>,
    /// Whether votequorum has reported a new ring's members, but not yet whether they are quorate.
    is_ring_open: bool,
    /// The sequence number in the last node list, or `None` if there has been no node list since
    /// the recorder last connected.
    ///
    /// A view with a higher ring number was queried in the middle of a membership change, and is
    /// ignored.
    announced: Option<u64>,
    /// Whether the recorder has just connected, so that the next observation becomes an
    /// `EventKind::Up`.
    new_connection: bool,
    /// The recorded node's cmap keys as of the current line.
    keys: BTreeMap<String, String>,
    /// Whether the current line lies within a reload of corosync.conf. Changes of cmap keys are
    /// then collected, and become a single operation at the reload's end.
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
            // A lost connection means that corosync has ended, which is replayed as a kill. Before
            // the first event there is no simulated node to kill.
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
            // Only libquorum shows that a member has restarted, by listing it as joined and left.
            LogEvent::ServiceEvent {
                service,
                notification,
            } if service == "quorum" => {
                self.restarted
                    .extend(left_and_joined(notification).unwrap_or_default());
            }
            // A view completes the current observation, or is an observation of its own.
            LogEvent::View(view) if !self.is_synchronizing(view) => {
                self.began.get_or_insert((number, at));
                self.members.clone_from(&view.members);
                self.flush(Some((number, view.clone())));
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns whether `view` was queried in the middle of a membership change. Such a view must be
    /// ignored, because it has the new ring's members with the old ring's votes. votequorum knows
    /// the members as soon as the ring forms, but notifies its clients only after the other
    /// services have synchronized.
    fn is_synchronizing(&self, view: &View) -> bool {
        self.is_ring_open || (self.announced.is_some() && ring_number(&view.ring) > self.announced)
    }

    fn operation(&mut self, line: usize, at: Duration, operation: Operation) {
        let event = EventKind::Operation(operation);
        self.recorded_events.push(RecordedEvent { line, at, event });
    }

    /// Appends a reload with the configuration that the current cmap keys describe. Fails if they
    /// are not a valid configuration.
    fn reload(&mut self, line: usize, at: Duration) -> Result<(), LogError> {
        let config = Box::new(parse_config(self.file, line, &self.keys)?);
        let (file, loaded) = (self.file.to_owned(), Some((self.node, config)));
        self.operation(line, at, Operation::Reload(Reload { file, loaded }));
        Ok(())
    }

    /// Adds a notification of votequorum to the current observation. If the notification belongs to
    /// a further change, that observation is finished first.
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

    /// Finishes the current observation, if there is one, and appends it to the events. `view` is
    /// the view that ends the observation, with its line.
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

    /// Handles a change of a cmap key, which normally becomes a `SetKey`. `value` is `None` if the
    /// key was removed. The changes during a reload become one operation at the reload's end.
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

/// Builds a configuration from recorded cmap keys. `file` and `line` only name the place in the
/// recording for an error.
pub(super) fn parse_config(
    file: &str,
    line: usize,
    keys: &BTreeMap<String, String>,
) -> Result<ClusterConfig, LogError> {
    let texts = keys.iter().map(|(key, text)| (key.as_str(), text.as_str()));
    ClusterConfig::from_texts(texts)
        .map_err(|error| LogError::new(file, line, format!("the configuration: {error}")))
}
