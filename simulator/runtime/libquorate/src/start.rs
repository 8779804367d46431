//! The C functions that start and stop a cluster, and that return the last error's message.

use std::ffi::{CStr, OsStr, OsString};
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt;
use std::ptr;
use std::sync::atomic::{AtomicU32, Ordering};

use libc::c_char;
use quorate_control_protocol::{ClusterName, Summary};
use quorate_ffi::Step;

use crate::command::StartingServer;
use crate::error::{self, Error};
use crate::registry;
use crate::resumable::{advance_or_suspend, call_result, call_status};
use crate::types::{quorate_error, quorate_error_t, quorate_t};
use crate::waiting::Wait;

/// Returns the message of the calling thread's last error, or an empty string if there was no
/// error. The message names the function, and the argument or node concerned. It is valid until the
/// thread's next error.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_error_text() -> *const c_char {
    error::last()
}

/// Starts a simulated cluster of the nodes 1, 2, … with one vote each. When the function returns,
/// all nodes are up and quorate.
///
/// @param nodes the number of nodes, from 1 to 2000
///
/// @return the cluster, or NULL on error: see quorate_error_text()
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_start(nodes: u32) -> *mut quorate_t {
    let started = call_result("quorate_start", || {
        if !(1..=2000).contains(&nodes) {
            return Err(Error::invalid(format!("{nodes}: expected 1 to 2000 nodes")));
        }
        start(vec!["--nodes".into(), nodes.to_string().into()])
    });
    started.unwrap_or(ptr::null_mut())
}

/// Starts a simulated cluster with options of the command 'quorate serve': --config, --scenario,
/// --seed, --allow, --compat, --log, --pace and --speed. The default pace is manual.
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
    let started = call_result("quorate_start_with", || {
        if arguments.is_null() {
            return Err(Error::invalid("arguments is NULL"));
        }
        let mut words: Vec<OsString> = Vec::new();
        for at in 0.. {
            // SAFETY: the caller passes a list that ends with NULL, and the loop stops there.
            let word = unsafe { *arguments.add(at) };
            if word.is_null() {
                break;
            }
            // SAFETY: the caller guarantees that each element before the NULL is a C string.
            let word = unsafe { CStr::from_ptr(word) };
            words.push(OsStr::from_bytes(word.to_bytes()).to_owned());
        }
        start(words)
    });
    started.unwrap_or(ptr::null_mut())
}

/// The options of `quorate serve` that `quorate_start_with` rejects, because the library manages
/// them itself or because they would start no cluster.
const RESERVED_OPTIONS: [&str; 6] = [
    "--name",
    "--detach",
    "--detached",
    "--owner",
    "--help",
    "-h",
];

/// Runs `quorate serve` with the options in `words`, and registers the cluster once it is ready.
fn start(mut words: Vec<OsString>) -> Result<*mut quorate_t, Error> {
    /// The number for this process's next cluster, which makes its name `c-PID-NUMBER` unique.
    static NUMBER: AtomicU32 = AtomicU32::new(1);
    // A privileged program must not trust its environment. The library reads variables only for a
    // cluster, so this one check covers them all.
    // SAFETY: getauxval takes no pointers.
    if unsafe { libc::getauxval(libc::AT_SECURE) } != 0 {
        return Err(Error::system("a set-user-ID program cannot start clusters"));
    }
    for word in &words {
        let word = word.to_string_lossy();
        if RESERVED_OPTIONS.contains(&word.split('=').next().unwrap_or_default()) {
            return Err(Error::invalid(format!("{word}: not allowed here")));
        }
    }
    let is_pace = |word: &OsString| word.as_bytes().starts_with(b"--pace");
    if !words.iter().any(is_pace) {
        words.extend(["--pace".into(), "manual".into()]);
    }
    let directory = advance_or_suspend(None, |starting: &mut Option<StartingServer>| {
        // The closure runs again after each wait. Only its first run spawns the server.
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
        if !wait.is_ready() {
            return Ok(Step::Wait(wait));
        }
        server.finish().map(Step::Done)
    })?;
    Ok(registry::add(&directory))
}

/// Stops a cluster, closes all connections to its nodes and removes its files. The pointer is
/// invalid afterwards, except after QUORATE_ERR_TIMEOUT and QUORATE_ERR_INVALID.
///
/// Prints the cluster's failures and warnings on standard error, such as the crash of a child
/// process or an expectation that did not hold.
///
/// @return QUORATE_OK; QUORATE_ERR_FAILED; QUORATE_ERR_UNTESTED; QUORATE_ERR_HANDLE;
/// QUORATE_ERR_SYSTEM: the cluster has already ended;
/// QUORATE_ERR_TIMEOUT: the cluster does not reply; QUORATE_ERR_INVALID: QUORATE_TIMEOUT_MS is not
/// a number
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_stop(cluster: *mut quorate_t) -> quorate_error_t {
    call_status("quorate_stop", || {
        let cluster = registry::find(cluster)?;
        let stopped = cluster.stop();
        // The pointer stays valid while the cluster may still run, so that the test can try again.
        let may_still_run = matches!(
            stopped,
            Err(Error::Pending(_)
                | Error::Failed {
                    code: quorate_error::QUORATE_ERR_TIMEOUT | quorate_error::QUORATE_ERR_INVALID,
                    ..
                })
        );
        if !may_still_run {
            cluster.mark_stopped()?;
        }
        report(&stopped?)
    })
}

/// Prints a stopped cluster's failures, the details of crashes, and its warnings on standard error,
/// and returns its first failure.
fn report(summary: &Summary) -> Result<(), Error> {
    let failures = summary
        .failures
        .iter()
        .map(|line| format!("quorate: {line}\n"));
    let warnings = summary
        .warnings
        .iter()
        .map(|line| format!("quorate: warning: {line}\n"));
    let text = String::from_iter(failures.chain([summary.evidence.clone()]).chain(warnings));
    // The test may have closed its standard error.
    let _ = std::io::stderr().write_all(text.as_bytes());
    match summary.failures.first() {
        None => Ok(()),
        Some(text) if summary.is_void => Err(Error::new(quorate_error::QUORATE_ERR_UNTESTED, text)),
        Some(text) => Err(Error::new(quorate_error::QUORATE_ERR_FAILED, text)),
    }
}
