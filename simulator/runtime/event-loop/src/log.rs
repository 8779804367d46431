//! Passes the events of a cluster to the caller's log, and keeps the recent ones for control
//! clients.

use std::collections::VecDeque;
use std::time::Duration;
use std::{fmt, io};

use quorate_scenario::Check;
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::message::Event;

const MAX_EVENTS: usize = 256;

/// A function that receives the cluster's events before programs see them. An error means that the
/// event log is incomplete.
pub type LogSink<'a> = Box<dyn FnMut(&[Record]) -> io::Result<()> + 'a>;

pub struct Log<'a> {
    write: LogSink<'a>,
    error: Option<io::Error>,
    recent: VecDeque<Event>,
}

impl fmt::Debug for Log<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.recent.fmt(f)
    }
}

impl<'a> Log<'a> {
    pub(crate) fn new(write: LogSink<'a>) -> Self {
        Self {
            write,
            error: None,
            recent: VecDeque::new(),
        }
    }

    pub(crate) fn write(&mut self, records: &[Record]) {
        for record in records.iter().filter(|record| !record.event.is_detail()) {
            self.recent.push_back(Event {
                number: self.recent.back().map_or(1, |last| last.number + 1),
                time_us: micros(record.at),
                node: record.node.map(|node| node.0),
                text: record.event.to_string(),
            });
        }
        let surplus = self.recent.len().saturating_sub(MAX_EVENTS);
        self.recent.drain(..surplus);
        if let Err(error) = (self.write)(records) {
            self.error.get_or_insert(error);
        }
    }

    /// Logs the checks that have failed, and the checks that have run a shell command.
    pub fn write_checks(&mut self, at: Duration, checks: &[Check]) {
        for check in checks {
            let output = match (&check.failure, &check.command) {
                (None, None) => continue,
                (Some(_), Some(command)) => Some(command.output.clone()),
                _ => None,
            };
            let event = LogEvent::Check {
                check: check.name.clone(),
                failure: check.failure.clone(),
                output,
            };
            self.write(&[Record {
                at,
                node: None,
                event,
            }]);
        }
    }

    /// Returns the first error in writing the log, after which the log is incomplete.
    pub(crate) fn error(&self) -> Option<&io::Error> {
        self.error.as_ref()
    }

    /// Returns the recent events that a control client has not seen, given the number of the last
    /// event that it has seen. Events are numbered from 1.
    pub(crate) fn events_after(&self, number: u64) -> Vec<Event> {
        let later = |event: &&Event| event.number > number;
        self.recent.iter().filter(later).cloned().collect()
    }
}

pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
