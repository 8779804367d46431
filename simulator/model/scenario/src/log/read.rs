//! Parses an event log, one line at a time.
//!
//! A log is often damaged or foreign, and should still be of use. A node that was killed or fenced
//! leaves an incomplete last line or trailing NUL bytes, and a later release may write events that
//! this one does not know. The reader skips both, and keeps a warning for its caller. Any other
//! invalid line is an error that names the line.

use std::io::{BufRead, Read as _};
use std::time::Duration;

use thiserror::Error;

use super::{LOG_VERSION, LogEvent, Record};
use quorate_conf::input::MAX_SIZE;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogLine {
    /// The line number, counted from 1.
    pub number: usize,
    pub record: Record,
}

/// An error or a warning about one line of an event log.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{file}:{line}: {reason}")]
pub struct LogError {
    /// The file's name, as given by the user.
    pub file: String,
    /// The line number, counted from 1.
    pub line: usize,
    pub reason: String,
}

impl LogError {
    pub fn new(file: &str, line: usize, reason: impl Into<String>) -> Self {
        let file = file.to_owned();
        let reason = reason.into();
        Self { file, line, reason }
    }
}

#[derive(Debug, Error)]
enum LineError {
    #[error(transparent)]
    Unreadable(#[from] std::io::Error),
    #[error("the line is longer than the limit of {} MiB", MAX_SIZE >> 20)]
    TooLong,
    #[error("not a log: expected a JSON object in each line")]
    NotAnObject,
    #[error("{}", describe_invalid(.0))]
    Invalid(serde_json::Error),
    #[error("this release does not know the event `{0}`; all unknown events are left out")]
    UnknownEvent(String),
    #[error("a second recording or log begins here; expected one in each file")]
    SecondLog,
    #[error("time is earlier than in the previous line")]
    TimeGoesBack,
    #[error(
        "format version {0} is newer than version {LOG_VERSION}, which this quorate reads; \
         use a newer release"
    )]
    NewerVersion(u64),
    #[error("invalid format version; expected a number above 0")]
    InvalidVersion,
}

/// Parses a whole log from memory. Unlike with a [`LogReader`], the warnings about skipped lines
/// are lost.
///
/// # Errors
///
/// If the log is empty or has an invalid line; see [`LogReader`].
pub fn read_log(file: &str, text: &str) -> Result<Vec<LogLine>, LogError> {
    LogReader::new(file, text.as_bytes()).collect()
}

/// An iterator over the records of an event log, which has one [`Record::to_json`] in each line. It
/// holds only the current line in memory, and skips empty lines.
///
/// The iterator ends with an error if the log has no records, or if a line is invalid, too long,
/// earlier than the previous line or of an unsupported format version. A log that a crash has cut
/// off is read up to there, with a [warning](Self::warning).
#[derive(Debug)]
pub struct LogReader<'a, R> {
    file: &'a str,
    input: R,
    /// The current line, including its newline if it has one.
    bytes: Vec<u8>,
    /// The number of the current line, counted from 1.
    number: usize,
    size: u64,
    /// The time of the previous record, or `None` until a record has been read.
    last_time: Option<Duration>,
    /// The warning about an incomplete or invalid last line.
    warning: Option<LogError>,
    unknown_event: Option<LogError>,
    has_ended: bool,
}

impl<'a, R: BufRead> LogReader<'a, R> {
    /// Creates a reader for the log in `input`. `file` is the name that errors use for the log.
    pub fn new(file: &'a str, input: R) -> Self {
        Self {
            file,
            input,
            bytes: Vec::new(),
            number: 0,
            size: 0,
            last_time: None,
            warning: None,
            unknown_event: None,
            has_ended: false,
        }
    }

    /// Returns the number of bytes that have been read so far.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns a warning if the log's last line is incomplete, as after a crash, or is invalid and
    /// was skipped. Call this after reading the log to its end.
    pub fn warning(&self) -> Option<&LogError> {
        self.warning.as_ref()
    }

    /// Returns a warning about the first event that was skipped because this release does not know
    /// it.
    pub fn unknown_event(&self) -> Option<&LogError> {
        self.unknown_event.as_ref()
    }

    /// Returns the next record with a known event, or `None` at the end of the log.
    fn next_record(&mut self) -> Result<Option<Record>, LineError> {
        while self.read_line()? {
            match self.parse_line() {
                Err(unknown @ LineError::UnknownEvent(_)) => {
                    let warning = LogError::new(self.file, self.number, unknown.to_string());
                    self.unknown_event.get_or_insert(warning);
                }
                other => return other,
            }
        }
        Ok(None)
    }

    /// Reads the next line that is not blank into `self.bytes`. Returns false at the end of the
    /// log.
    fn read_line(&mut self) -> Result<bool, LineError> {
        loop {
            self.number += 1;
            self.bytes.clear();
            let mut input = self.input.by_ref().take(MAX_SIZE as u64);
            if input.read_until(b'\n', &mut self.bytes)? == 0 {
                return Ok(false);
            }
            self.size += self.bytes.len() as u64;
            // A line over the limit is an error, unless it is the run of NUL bytes with which a
            // crash has ended the file.
            if self.bytes.len() == MAX_SIZE && !self.bytes.ends_with(b"\n") {
                let is_nul = |byte: std::io::Result<u8>| matches!(byte, Ok(0));
                let is_cut = self.last_time.is_some() && self.bytes.ends_with(b"\0");
                if !is_cut || !self.input.by_ref().bytes().all(is_nul) {
                    return Err(LineError::TooLong);
                }
            }
            if !String::from_utf8_lossy(&self.bytes).trim().is_empty() {
                return Ok(true);
            }
        }
    }

    /// Parses the line in `self.bytes` as a record. Fails if its format version is unsupported, or
    /// if its time is earlier than the previous record's. An invalid last line without a newline is
    /// no error if valid records precede it: the result is then `None`, and `self.warning` is set.
    fn parse_line(&mut self) -> Result<Option<Record>, LineError> {
        let bytes = &self.bytes;
        let line = || String::from_utf8_lossy(bytes);
        let warning = |reason: &str| LogError::new(self.file, self.number, reason);
        // The version is checked before the first record is parsed, because a newer format may
        // write that record differently.
        if self.last_time.is_none() {
            validate_version(&line())?;
        }
        // A crash may have left NUL bytes after the last line.
        let end = bytes.iter().rposition(|byte| *byte != 0);
        let content = &bytes[..end.map_or(0, |last| last + 1)];
        let parsed = serde_json::from_slice::<Record>(content);
        let is_last = !bytes.ends_with(b"\n");
        // A syntax error suggests that the line is incomplete. A data error means complete JSON
        // with wrong fields.
        let is_cut =
            parsed.as_ref().is_err_and(|error| !error.is_data()) || content.len() < bytes.len();
        if is_last && is_cut {
            self.warning = Some(warning(
                "the log is cut off in this line, and is read up to there",
            ));
        }
        let error = parsed.as_ref().err();
        if let Some(name) = error.and_then(|error| unknown_event_name(content, error)) {
            return Err(LineError::UnknownEvent(name));
        }
        let record = match parsed {
            Ok(record) => record,
            // An invalid last line without a newline is left out even if its JSON is complete, for
            // compatibility with the logs that earlier releases accept.
            Err(cause) if is_last && self.last_time.is_some() => {
                let reason = format!("{}; the line is left out", describe_invalid(&cause));
                self.warning.get_or_insert(warning(&reason));
                return Ok(None);
            }
            Err(_) if !line().trim_start().starts_with('{') => {
                return Err(LineError::NotAnObject);
            }
            Err(cause) => return Err(LineError::Invalid(cause)),
        };
        let begins_recording = matches!(record.event, LogEvent::Recording { .. });
        if begins_recording {
            validate_version(&line())?;
        }
        // If time goes back at a line that can begin a log, two logs were probably concatenated.
        if Some(record.at) < self.last_time {
            return Err(if begins_recording || line().contains("\"version\":") {
                LineError::SecondLog
            } else {
                LineError::TimeGoesBack
            });
        }
        self.last_time = Some(record.at);
        Ok(Some(record))
    }
}

impl<R: BufRead> Iterator for LogReader<'_, R> {
    type Item = Result<LogLine, LogError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_ended {
            return None;
        }
        let record = self.next_record();
        self.has_ended = !matches!(record, Ok(Some(_)));
        let (file, number) = (self.file, self.number);
        match record {
            // The log has no usable record. If its events were all unknown, say that instead.
            Ok(None) if self.last_time.is_none() => {
                let empty = LogError::new(file, 1, "the log is empty");
                Some(Err(self.unknown_event.take().unwrap_or(empty)))
            }
            Ok(record) => record.map(|record| Ok(LogLine { number, record })),
            Err(reason) => Some(Err(LogError::new(file, number, reason.to_string()))),
        }
    }
}

/// Fails if the line has a field `version` that this release cannot read. A log without that field
/// has version 1.
fn validate_version(line: &str) -> Result<(), LineError> {
    let record: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
    let Some(version) = record.get("version") else {
        return Ok(());
    };
    match version.as_u64() {
        Some(version) if version > LOG_VERSION.into() => Err(LineError::NewerVersion(version)),
        Some(1..) => Ok(()),
        _ => Err(LineError::InvalidVersion),
    }
}

/// Returns the name of a line's event if parsing has failed because that name is unknown.
fn unknown_event_name(line: &[u8], error: &serde_json::Error) -> Option<String> {
    let record: serde_json::Value = serde_json::from_slice(line).ok()?;
    let name = record.get("event")?.as_str()?;
    let is_cause = error
        .to_string()
        .starts_with(&format!("unknown variant `{name}`"));
    is_cause.then(|| name.to_owned())
}

/// Formats a JSON error for the user. The parser's position is removed, because it counts from the
/// start of the line and not of the file.
fn describe_invalid(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let (reason, _) = text.rsplit_once(" at line ").unwrap_or((&text, ""));
    format!("invalid record: {reason}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALID: &str = "{\"time_us\":5,\"node\":2,\"event\":\"started\"}\n\n\
        {\"time_us\":5,\"event\":\"ring\",\"ring\":\"1.5\",\"members\":[1]}\n";

    #[test]
    fn log_parses_written_records() {
        let lines = read_log("f", VALID).unwrap();
        let written: Vec<_> = lines.iter().map(|line| line.record.to_json()).collect();
        let expected: Vec<_> = VALID.lines().filter(|line| !line.is_empty()).collect();
        assert_eq!(written, expected);
        assert_eq!(lines.iter().map(|l| l.number).collect::<Vec<_>>(), [1, 3]);
    }

    #[test]
    fn log_error_names_the_line() {
        for (more, expected) in [
            ("{}\n", "f:4: invalid record: missing field"),
            ("nonsense\n{}", "f:4: not a log: expected a JSON object"),
            ("[1]\n", "f:4: not a log: expected a JSON object"),
            (
                "{\"time_us\":9,\"event\":\"ring\"}\n",
                "f:4: invalid record: missing field",
            ),
            (
                "{\"time_us\":-1,\"event\":\"healed\"}\n",
                "f:4: invalid record",
            ),
            (
                "{\"time_us\":4,\"event\":\"healed\"}\n",
                "f:4: time is earlier",
            ),
            (
                "{\"time_us\":6,\"event\":\"recording\",\"version\":2,\"began\":\"\"}\n",
                "f:4: format version 2 is newer than version 1",
            ),
        ] {
            let error = read_log("f", &format!("{VALID}{more}"))
                .unwrap_err()
                .to_string();
            assert!(error.starts_with(expected), "{error}");
        }
        assert_eq!(read_log("f", "\n").unwrap_err().line, 1);
        assert!(read_log("f", "{\"time_us\":").is_err());
    }

    #[test]
    fn log_unknown_events_are_skipped_with_one_warning() {
        let unknown = r#"{"time_us":5,"event":"dance","steps":[1]}"#;
        let text = format!("{unknown}\n{VALID}{unknown}\n{VALID}{unknown}");
        let mut reader = LogReader::new("f", text.as_bytes());
        assert_eq!(reader.by_ref().map(Result::unwrap).count(), 4);
        assert_eq!(reader.unknown_event().unwrap().line, 1);
        assert_eq!(reader.warning(), None);
    }

    #[test]
    fn log_accepts_earlier_names_of_events() {
        let text = "{\"time_us\":1,\"event\":\"notified\",\"client\":1,\"notification\":\"\"}\n\
            {\"time_us\":1,\"event\":\"told\",\"service\":\"quorum\",\"notification\":\"\"}\n";
        let lines = read_log("f", text).unwrap();
        let events = lines.iter().map(|line| &line.record.event);
        let events: Vec<_> = events.collect();
        let [LogEvent::Notification { .. }, LogEvent::ServiceEvent { .. }] = events[..] else {
            panic!("{events:?}");
        };
    }

    #[test]
    fn log_first_line_with_version_is_same_record() {
        let record = read_log("f", VALID).unwrap().remove(0).record;
        let first = record.to_first_json();
        assert_eq!(
            first,
            r#"{"time_us":5,"node":2,"event":"started","version":1}"#
        );
        assert_eq!(read_log("f", &first).unwrap()[0].record, record);
    }

    #[test]
    fn log_unreadable_version_is_refused() {
        for (version, expected) in [
            ("2", "f:2: format version 2 is newer than version 1"),
            ("4294967297", "f:2: format version 4294967297 is newer"),
            ("0", "f:2: invalid format version"),
            ("\"1\"", "f:2: invalid format version"),
        ] {
            let text = format!("\n{{\"event\":\"dance\",\"version\":{version}}}\n{VALID}");
            let error = read_log("f", &text).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn log_reply_with_error_number_has_name() {
        let text = r#"{"time_us":1,"event":"reply","client":1,"reply":"6"}"#;
        let (client, reply) = (1, "CS_ERR_TRY_AGAIN".to_owned());
        let lines = read_log("f", text).unwrap();
        assert_eq!(lines[0].record.event, LogEvent::Reply { client, reply });
    }

    #[test]
    fn log_incomplete_last_line_is_skipped() {
        let lines = read_log("f", &format!("{VALID}{{\"time_us\":9,\"ev")).unwrap();
        assert_eq!(lines.len(), 2);
    }
}
