//! Start and stop of clusters.

use std::ffi::{CStr, OsStr, OsString};
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt;
use std::ptr;
use std::sync::atomic::{AtomicU32, Ordering};

use libc::c_char;
use quorate_control_protocol::{ClusterName, Summary};
use quorate_ffi::Step;

use crate::command::StartingServer;
use crate::error::{self, Error, attempt, status};
use crate::registry;
use crate::types::{quorate_error, quorate_error_t, quorate_t};
use crate::waiting::{self, Wait};

/// Returns the message of the calling thread's last error, which names function, argument and node, or an
/// empty string. Valid until the thread's next error.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_error_text() -> *const c_char {
    error::last()
}

/// Starts a cluster of nodes 1, 2, … with one vote each. When it returns, all of them are up and
/// quorate.
///
/// @param nodes from 1 to 2000
///
/// @return the cluster, or NULL on error: see quorate_error_text()
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_start(nodes: u32) -> *mut quorate_t {
    let started = attempt("quorate_start", || {
        if !(1..=2000).contains(&nodes) {
            return Err(Error::invalid(format!("{nodes}: expected 1 to 2000 nodes")));
        }
        start(vec!["--nodes".into(), nodes.to_string().into()])
    });
    started.unwrap_or(ptr::null_mut())
}

/// Starts a cluster with options of the command 'quorate serve': --config, --scenario, --seed,
/// --compat, --log, --pace, --speed.
///
/// @param arguments the options, terminated by NULL
///
/// @return the cluster, or NULL on error: see quorate_error_text()
///
/// # Safety
///
/// `arguments` is NULL, or a list of strings with NULL at its end.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_start_with(
    arguments: *const *const c_char,
) -> *mut quorate_t {
    let started = attempt("quorate_start_with", || {
        if arguments.is_null() {
            return Err(Error::invalid("arguments is NULL"));
        }
        let mut words: Vec<OsString> = Vec::new();
        for at in 0.. {
            // SAFETY: `arguments` is a list that ends with NULL.
            let word = unsafe { *arguments.add(at) };
            if word.is_null() {
                break;
            }
            // SAFETY: the list consists of strings.
            let word = unsafe { CStr::from_ptr(word) };
            words.push(OsStr::from_bytes(word.to_bytes()).to_owned());
        }
        start(words)
    });
    started.unwrap_or(ptr::null_mut())
}

/// Options that callers cannot use.
const RESERVED: [&str; 6] = [
    "--name",
    "--detach",
    "--detached",
    "--owner",
    "--help",
    "-h",
];

fn start(mut words: Vec<OsString>) -> Result<*mut quorate_t, Error> {
    static NUMBER: AtomicU32 = AtomicU32::new(1);
    // The library reads the environment only for a cluster, so this check covers every variable.
    // SAFETY: getauxval takes no pointers.
    if unsafe { libc::getauxval(libc::AT_SECURE) } != 0 {
        return Err(Error::system("a set-user-ID program cannot start clusters"));
    }
    for word in &words {
        let word = word.to_string_lossy();
        if RESERVED.contains(&word.split('=').next().unwrap_or_default()) {
            return Err(Error::invalid(format!("{word}: not allowed here")));
        }
    }
    let is_pace = |word: &OsString| word.as_bytes().starts_with(b"--pace");
    if !words.iter().any(is_pace) {
        words.extend(["--pace".into(), "manual".into()]);
    }
    let directory = waiting::complete(None, |starting: &mut Option<StartingServer>| {
        let server = match starting {
            Some(server) => server,
            None => {
                let number = NUMBER.fetch_add(1, Ordering::Relaxed);
                let name = format!("c-{}-{number}", std::process::id());
                let name: ClusterName = name.parse().map_err(|_| Error::system(name))?;
                words.extend(["--name".into(), name.to_string().into()]);
                starting.insert(StartingServer::spawn(&words, name.directory())?)
            }
        };
        let wait = Wait::until(server, libc::POLLIN, None);
        match wait.is_over() {
            true => server.finish().map(Step::Done),
            false => Ok(Step::Wait(wait)),
        }
    })?;
    Ok(registry::add(&directory))
}

/// Stops a cluster, closes all connections to its nodes and removes its files. The pointer is invalid
/// afterwards, except after QUORATE_ERR_TIMEOUT and QUORATE_ERR_INVALID. Prints the cluster's verdict
/// on standard error, such as a crash of a child or an expectation that did not hold. The verdict does
/// not change the result.
///
/// @return QUORATE_OK; QUORATE_ERR_HANDLE; QUORATE_ERR_SYSTEM: it has ended;
/// QUORATE_ERR_TIMEOUT: it does not reply; QUORATE_ERR_INVALID: QUORATE_TIMEOUT_MS is not a number
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_stop(cluster: *mut quorate_t) -> quorate_error_t {
    status("quorate_stop", || {
        let cluster = registry::find(cluster)?;
        let stopped = cluster.stop();
        let exists = matches!(
            stopped,
            Err(Error::Pending(_)
                | Error::Failed {
                    code: quorate_error::QUORATE_ERR_TIMEOUT | quorate_error::QUORATE_ERR_INVALID,
                    ..
                })
        );
        if !exists {
            cluster.retire()?;
        }
        stopped.map(print)
    })
}

fn print(summary: Summary) {
    let warn = |line| format!("quorate: warning: {line}\n");
    let failures = summary.failures.into_iter().map(warn);
    let warnings = summary.warnings.into_iter().map(warn);
    let text = String::from_iter(failures.chain([summary.evidence]).chain(warnings));
    // The test may have closed its standard error.
    let _ = std::io::stderr().write_all(text.as_bytes());
}
