//! Validates the section `logging` as corosync 3.1.7 does in `logconfig.c`.

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::Keys;
use crate::machine::{Machine, strerror};

/// The keys of `logging` that apply to all subsystems. A row has the key's name, the permitted
/// values, and the error for any other value.
const GLOBAL_KEYS: [(&str, &[&str], Problem); 4] = [
    ("fileline", &["on", "off"], Problem::LogFileline),
    ("function_name", &["on", "off"], Problem::LogFunctionName),
    ("timestamp", &["on", "off", "hires"], Problem::LogTimestamp),
    ("blackbox", &["on", "off"], Problem::LogBlackbox),
];

const FACILITIES: &[&str] = &[
    "auth", "authpriv", "cron", "daemon", "ftp", "kern", "lpr", "mail", "news", "syslog", "user",
    "uucp", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
];
const PRIORITIES: &[&str] = &[
    "alert", "crit", "debug", "emerg", "err", "error", "info", "notice", "warning",
];
const SWITCH: &[&str] = &["yes", "on", "no", "off"];

/// The values that a key of the section `logging` accepts.
enum Expected {
    /// One of the listed words. Any other value is rejected with the given `Problem`.
    Words(&'static [&'static str], Problem),
    /// A syslog priority, in upper or lower case.
    Priority(Problem),
    /// A path at which corosync can create a log file.
    File,
}

/// The keys that `logging` and each `logging.logger_subsys` can have, in the order in which
/// corosync checks them.
const SUBSYSTEM_KEYS: [(&str, Expected); 10] = [
    ("to_stderr", Expected::Words(SWITCH, Problem::LogTarget)),
    ("to_syslog", Expected::Words(SWITCH, Problem::LogTarget)),
    (
        "syslog_facility",
        Expected::Words(FACILITIES, Problem::LogFacility),
    ),
    ("syslog_level", Expected::Priority(Problem::LogLevel)),
    ("syslog_priority", Expected::Priority(Problem::LogPriority)),
    ("logfile", Expected::File),
    ("to_file", Expected::Words(SWITCH, Problem::LogTarget)),
    ("to_logfile", Expected::Words(SWITCH, Problem::LogTarget)),
    (
        "logfile_priority",
        Expected::Priority(Problem::LogFilePriority),
    ),
    (
        "debug",
        Expected::Words(&["trace", "on", "off"], Problem::LogDebug),
    ),
];

/// The logging subsystems that corosync creates itself. They count towards [`SUBSYSTEMS_MAX`].
const SUBSYSTEMS: [&str; 15] = [
    "APIDEF", "CFG", "CMAP", "CPG", "MAIN", "MON", "PLOAD", "QB", "QUORUM", "SERV", "STATS",
    "SYNC", "VOTEQ", "WD", "YKD",
];
const SUBSYSTEMS_MAX: usize = 32;
const SUBSYSTEM_NAME_MAX: usize = 63;

/// Returns the errors in the section `logging` and its subsections `logger_subsys`, in corosync's
/// order.
pub(super) fn check(keys: &Keys, machine: &Machine) -> Vec<Rejection> {
    let mut rejections = Vec::new();
    for (name, words, problem) in GLOBAL_KEYS {
        let key = format!("logging.{name}");
        if let Some(value) = keys.text(&key).filter(|value| !words.contains(&&value[..])) {
            rejections.push(Rejection::new(problem, [value]).at(key));
        }
    }
    check_section(keys, machine, "logging", &mut rejections);
    // Each subsystem's section is found by its key `logging.logger_subsys.NAME.subsys`. `others`
    // collects the names that are not corosync's own.
    let mut others = Vec::new();
    for (rest, _) in keys.below("logging.logger_subsys.") {
        let Some((name, "subsys")) = rest.split_once('.') else {
            continue;
        };
        let section = format!("logging.logger_subsys.{name}");
        // A name that corosync does not know creates a new subsystem.
        if !SUBSYSTEMS.contains(&name) && !others.contains(&name) {
            others.push(name);
        }
        let full = others.len() + SUBSYSTEMS.len() > SUBSYSTEMS_MAX;
        if full || name.len() > SUBSYSTEM_NAME_MAX {
            rejections.push(Rejection::new(Problem::LogSubsystem, [section.clone()]).at(section));
            continue;
        }
        check_section(keys, machine, &section, &mut rejections);
    }
    rejections
}

/// Checks the log targets, priorities and other [`SUBSYSTEM_KEYS`] of one section, such as
/// `logging` or `logging.logger_subsys.QUORUM`.
fn check_section(keys: &Keys, machine: &Machine, section: &str, rejections: &mut Vec<Rejection>) {
    for (name, check) in SUBSYSTEM_KEYS {
        let key = format!("{section}.{name}");
        let Some(value) = keys.text(&key) else {
            continue;
        };
        let rejection = match check {
            Expected::Words(words, _) if words.contains(&&value[..]) => continue,
            Expected::Words(_, Problem::LogTarget) => {
                Rejection::new(Problem::LogTarget, [name.to_owned(), key.clone(), value])
            }
            Expected::Words(_, problem) => Rejection::new(problem, [key.clone(), value]),
            Expected::Priority(problem) => {
                let same = |word: &&str| word.eq_ignore_ascii_case(&value);
                if PRIORITIES.iter().any(same) {
                    continue;
                }
                Rejection::new(problem, [key.clone(), value])
            }
            Expected::File => match machine.check_log(&value) {
                Ok(()) => continue,
                Err(error) => {
                    let values = [value, strerror(error), key.clone(), error.to_string()];
                    Rejection::new(Problem::LogFile, values)
                }
            },
        };
        rejections.push(rejection.at(key));
    }
}
