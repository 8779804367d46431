//! Parses a recording into the events of the recorded node.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::{NodeId, NodeState};
use quorate_scenario::log::{LogError, LogEvent, LogLine, NodeView, View};
use quorate_scenario::{Key, Operation, Reload};

use super::config;
use crate::log_text::{ParsedNotification as Parsed, parse_notification, ring_number};

/// An event of the recorded node, and its first line in the recording.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct RecordedEvent {
    pub(super) line: usize,
    pub(super) at: Duration,
    pub(super) event: EventKind,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum EventKind {
    /// corosync runs; its first observation.
    Up(Observation),
    /// Its membership, quorum or votes changed.
    Observation(Observation),
    /// corosync stopped, does not reply or replies again, a cmap key changed, or the configuration
    /// was reloaded.
    Operation(Operation),
}

/// What clients of the node observed. Members and sequence number are those of the last node list.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Observation {
    /// The notifications, with their lines.
    pub(super) notifications: Vec<(usize, String)>,
    pub(super) members: Vec<u32>,
    /// The ring's sequence number, if there was a node list.
    pub(super) number: Option<u64>,
    /// The members that libquorum reported as both left and joined.
    pub(super) restarted: Vec<u32>,
    /// The state that votequorum reported, if it was queried in time.
    pub(super) view: Option<(usize, View)>,
}

impl Observation {
    /// The nodes of its view.
    pub(super) fn nodes(&self) -> &[NodeView] {
        self.view.as_ref().map_or(&[], |(_, view)| &view.nodes)
    }

    /// Nodes in state LEAVING.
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

#[derive(Debug, Default)]
struct Parser<'a> {
    file: &'a str,
    node: NodeId,
    recorded_events: Vec<RecordedEvent>,
    /// The line and time of the first part of the current observation.
    began: Option<(usize, Duration)>,
    notifications: Vec<(usize, String)>,
    members: Vec<u32>,
    number: Option<u64>,
    restarted: Vec<u32>,
    /// A node list was received, but no quorum notification after it.
    open: bool,
    /// The sequence number of the connection's last node list.
    announced: Option<u64>,
    /// The connection is new.
    new_connection: bool,
    keys: BTreeMap<String, String>,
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
                self.open = false;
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

    /// Whether a view has the members of a new ring with the votes of the old one. Votequorum knows the members when the
    /// synchronization begins, and sends its node list only after the other services have had their turn.
    fn is_synchronizing(&self, view: &View) -> bool {
        self.open || (self.announced.is_some() && ring_number(&view.ring) > self.announced)
    }

    fn operation(&mut self, line: usize, at: Duration, operation: Operation) {
        let event = EventKind::Operation(operation);
        self.recorded_events.push(RecordedEvent { line, at, event });
    }

    fn reload(&mut self, line: usize, at: Duration) -> Result<(), LogError> {
        let config = Box::new(config(self.file, line, &self.keys)?);
        let (file, loaded) = (self.file.to_owned(), Some((self.node, config)));
        self.operation(line, at, Operation::Reload(Reload { file, loaded }));
        Ok(())
    }

    fn notification(&mut self, number: usize, at: Duration, text: &str) -> Result<(), LogError> {
        match parse_notification(text) {
            None => {
                let reason = format!("unknown notification: {text}");
                return Err(LogError::new(self.file, number, reason));
            }
            Some(Parsed::NodeList { seq, members }) => {
                if !self.open && self.number.is_some() {
                    self.flush(None);
                }
                (self.members, self.number, self.open) = (members, Some(seq), true);
                self.members.sort_unstable();
                self.announced = Some(seq);
            }
            Some(Parsed::Quorum { .. }) => self.open = false,
            // The ring is complete, so this is another event. The recorder was too late for a view.
            Some(Parsed::ExpectedVotes(_)) if !self.open && self.number.is_some() => {
                self.flush(None)
            }
            Some(Parsed::ExpectedVotes(_) | Parsed::ExtraInfo) => {}
        }
        self.began.get_or_insert((number, at));
        self.notifications.push((number, text.to_owned()));
        Ok(())
    }

    /// Completes the current observation.
    fn flush(&mut self, view: Option<(usize, View)>) {
        let Some((line, at)) = self.began.take() else {
            return;
        };
        let observation = Observation {
            notifications: std::mem::take(&mut self.notifications),
            members: self.members.clone(),
            number: self.number.take(),
            restarted: std::mem::take(&mut self.restarted),
            view,
        };
        let event = match std::mem::take(&mut self.new_connection) {
            true => EventKind::Up(observation),
            false => EventKind::Observation(observation),
        };
        self.recorded_events.push(RecordedEvent { line, at, event });
    }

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
            return match ends {
                true => self.reload(line, at),
                false => Ok(()),
            };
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

/// The nodes in both lists of libquorum's `nodelist 1.d: 1 2 3; joined 3; left 3`.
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
