//! Implements the scenario key `share_log`: a copy of the event log that checks and properties can
//! read during the run.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use quorate_event_loop::LogSink;
use quorate_scenario::log::Record;

/// Returns a log that writes each event to `log`, and to `log.jsonl` in `directory`.
pub(crate) fn tee<'a>(mut log: LogSink<'a>, directory: &Path) -> io::Result<LogSink<'a>> {
    let path = directory.join("log.jsonl");
    let created = File::create(&path);
    let describe = move |error: io::Error| {
        io::Error::new(error.kind(), format!("{}: {error}", path.display()))
    };
    let mut file = created.map_err(&describe)?;
    let mut is_empty = true;
    Ok(Box::new(move |records: &[Record]| {
        let mut lines = String::new();
        for record in records {
            lines += &if is_empty {
                record.to_first_json()
            } else {
                record.to_json()
            };
            lines.push('\n');
            is_empty = false;
        }
        let copied = file.write_all(lines.as_bytes()).map_err(&describe);
        // Both logs get the records, even if writing the copy has failed.
        log(records).and(copied)
    }))
}
