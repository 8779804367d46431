//! Parses logs.

use std::time::Duration;

use thiserror::Error;

use super::{LOG_VERSION, LogEvent, Record};

/// A record with its line number.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogLine {
    /// From 1.
    pub number: usize,
    /// The record.
    pub record: Record,
}

/// An invalid log, with the line of the error.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{file}:{line}: {reason}")]
pub struct LogError {
    /// The file's name, as given by the user.
    pub file: String,
    /// From 1.
    pub line: usize,
    /// The cause.
    pub reason: String,
}

impl LogError {
    /// An error in a line of a file.
    pub fn new(file: &str, line: usize, reason: impl Into<String>) -> Self {
        let (file, reason) = (file.to_owned(), reason.into());
        Self { file, line, reason }
    }
}

/// Parses a log: one [`Record::to_json`] a line. Empty lines are skipped, and so is an incomplete
/// last line, which a killed writer leaves.
///
/// # Errors
///
/// If a line is invalid, earlier than the one before, or of another version; if there are no
/// records.
pub fn read_log(file: &str, text: &str) -> Result<Vec<LogLine>, LogError> {
    let mut lines: Vec<LogLine> = Vec::new();
    let mut now = Duration::ZERO;
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        if line.trim().is_empty() {
            continue;
        }
        // Before the record, which a newer version may write differently.
        if lines.is_empty() {
            validate_version(line).map_err(|reason| LogError::new(file, number, reason))?;
        }
        let record: Record = match serde_json::from_str(line) {
            Ok(record) => record,
            Err(_) if !line.ends_with('\n') && !lines.is_empty() => break,
            Err(_) if !line.trim_start().starts_with('{') => {
                let reason = "not a log: expected a JSON object in each line";
                return Err(LogError::new(file, number, reason));
            }
            Err(error) => return Err(LogError::new(file, number, invalid(&error))),
        };
        if matches!(record.event, LogEvent::Recording { .. }) {
            validate_version(line).map_err(|reason| LogError::new(file, number, reason))?;
        }
        if record.at < now {
            let reason = "time is earlier than in the previous line";
            return Err(LogError::new(file, number, reason));
        }
        now = record.at;
        lines.push(LogLine { number, record });
    }
    if lines.is_empty() {
        return Err(LogError::new(file, 1, "the log is empty"));
    }
    Ok(lines)
}

/// Refuses a line that names a version that this release cannot read. A log without one has version 1.
fn validate_version(line: &str) -> Result<(), String> {
    let record: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
    let Some(version) = record.get("version") else {
        return Ok(());
    };
    match version.as_u64() {
        Some(version) if version > LOG_VERSION.into() => Err(format!(
            "format version {version} is newer than version {LOG_VERSION}, which this quorate reads; \
             use a newer release"
        )),
        Some(1..) => Ok(()),
        _ => Err("invalid format version; expected a number above 0".to_owned()),
    }
}

/// Strips the parser's position, which counts from the start of the line.
fn invalid(error: &serde_json::Error) -> String {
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
                "{\"time_us\":9,\"event\":\"dance\"}\n",
                "f:4: invalid record: unknown variant `dance`",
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
