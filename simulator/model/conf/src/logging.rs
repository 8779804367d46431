//! corosync's checks of the section `logging` (`logconfig.c` of corosync 3.1.7).

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::Keys;
use crate::machine::{Machine, strerror};

/// Keys for all of corosync, with their values.
const GLOBAL: [(&str, &[&str], Problem); 4] = [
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

/// How a value is checked.
enum Check {
    /// One of these words.
    Words(&'static [&'static str], Problem),
    /// One of the priorities, in upper or lower case.
    Priority(Problem),
    /// A log file.
    File,
}

/// Keys of `logging` and of every `logging.logger_subsys`, in the order of corosync's checks.
const PER_SUBSYSTEM: [(&str, Check); 10] = [
    ("to_stderr", Check::Words(SWITCH, Problem::LogTarget)),
    ("to_syslog", Check::Words(SWITCH, Problem::LogTarget)),
    (
        "syslog_facility",
        Check::Words(FACILITIES, Problem::LogFacility),
    ),
    ("syslog_level", Check::Priority(Problem::LogLevel)),
    ("syslog_priority", Check::Priority(Problem::LogPriority)),
    ("logfile", Check::File),
    ("to_file", Check::Words(SWITCH, Problem::LogTarget)),
    ("to_logfile", Check::Words(SWITCH, Problem::LogTarget)),
    (
        "logfile_priority",
        Check::Priority(Problem::LogFilePriority),
    ),
    (
        "debug",
        Check::Words(&["trace", "on", "off"], Problem::LogDebug),
    ),
];

/// corosync's own subsystems, of 32 possible ones.
const SUBSYSTEMS: [&str; 15] = [
    "APIDEF", "CFG", "CMAP", "CPG", "MAIN", "MON", "PLOAD", "QB", "QUORUM", "SERV", "STATS",
    "SYNC", "VOTEQ", "WD", "YKD",
];
const SUBSYSTEMS_MAX: usize = 32;
const SUBSYSTEM_NAME_MAX: usize = 63;

pub(super) fn check(keys: &Keys, machine: &Machine) -> Vec<Rejection> {
    let mut rejections = Vec::new();
    for (name, words, problem) in GLOBAL {
        let key = format!("logging.{name}");
        if let Some(value) = keys.text(&key).filter(|value| !words.contains(&&value[..])) {
            rejections.push(Rejection::new(problem, [value]).at(key));
        }
    }
    check_section(keys, machine, "logging", &mut rejections);
    let mut others = Vec::new();
    for (rest, _) in keys.below("logging.logger_subsys.") {
        let Some((name, "subsys")) = rest.split_once('.') else {
            continue;
        };
        let section = format!("logging.logger_subsys.{name}");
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

fn check_section(keys: &Keys, machine: &Machine, section: &str, rejections: &mut Vec<Rejection>) {
    for (name, check) in PER_SUBSYSTEM {
        let key = format!("{section}.{name}");
        let Some(value) = keys.text(&key) else {
            continue;
        };
        let rejection = match check {
            Check::Words(words, _) if words.contains(&&value[..]) => continue,
            Check::Words(_, Problem::LogTarget) => {
                Rejection::new(Problem::LogTarget, [name.to_owned(), key.clone(), value])
            }
            Check::Words(_, problem) => Rejection::new(problem, [key.clone(), value]),
            Check::Priority(problem) => {
                let same = |word: &&str| word.eq_ignore_ascii_case(&value);
                if PRIORITIES.iter().any(same) {
                    continue;
                }
                Rejection::new(problem, [key.clone(), value])
            }
            Check::File => match machine.check_log(&value) {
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
