//! Defines the options with which a session connects, and reads them from the environment.

use quorate_ipc::client::Connecting;
use quorate_ipc::process::secure_variable;
use quorate_ipc::side_channels::{CallbackSet, MARKED_MESSAGE_SIZE};
use quorate_ipc::{Endpoint, Service};
use std::cell::Cell;
use std::ffi::{OsStr, OsString};
use std::time::Duration;

/// The environment variable that names the directory of a simulated node's sockets.
const RUN_DIR: &str = "QUORATE_RUN_DIR";

/// The environment variable that sets the timeout for the daemon's replies, in milliseconds.
const TIMEOUT: &str = "QUORATE_TIMEOUT_MS";

/// The environment variable whose value 0 turns busy polling off.
const BUSY_POLL: &str = "QUORATE_BUSY_POLL";

/// The limit on a message's size, in bytes, that a client requests when it connects to cmap or cpg,
/// as corosync's libraries do. Corosync allocates three ring buffers of this size. Smaller ones
/// would delay bursts of events, because an idle corosync retries a full ring only every 50 ms.
pub(crate) const MAX_MSG_SIZE: usize = 1 << 20;

/// The limit on a message's size, in bytes, that a client requests when it connects to cfg, quorum
/// or votequorum, whose events are small and rare. The limit sets the size of the ring buffers, and
/// smaller ones connect faster, because corosync clears them. A ring of this size holds the events
/// of about 500 membership changes of 32 nodes.
const SMALL_MSG_SIZE: u32 = 256 << 10;

thread_local! {
    static IS_THREAD_OF_NCSSDK: Cell<bool> = const { Cell::new(false) };
}

/// Tells simulated nodes that the connections which this thread opens from now on belong to
/// libncssdk, and not to the program itself.
#[doc(hidden)]
pub fn mark_thread_as_ncssdk() {
    IS_THREAD_OF_NCSSDK.set(true);
}

/// Selects the daemon to which a session connects, and how the session waits for replies.
#[derive(Clone, Debug)]
pub struct Options {
    /// The daemon's address: this machine's corosync, or a simulated node.
    pub endpoint: Endpoint,
    /// How long a request waits for its reply. With `None`, it waits as long as the daemon runs.
    pub timeout: Option<Duration>,
    /// Whether waits for quick replies may spin for some microseconds before they block.
    pub busy_poll: bool,
}

/// The error for a value of `QUORATE_TIMEOUT_MS` that is not a number.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{TIMEOUT}: expected a number of milliseconds, found {0:?}")]
pub struct OptionsError(String);

impl Options {
    /// Reads the options from the environment, as Quorate's C libraries do.
    ///
    /// * `QUORATE_RUN_DIR` selects a simulated node in place of this machine's corosync.
    /// * `QUORATE_TIMEOUT_MS` sets the timeout. If it is unset, empty or 0, there is none.
    /// * `QUORATE_BUSY_POLL=0` turns busy polling off.
    ///
    /// A set-user-ID or set-group-ID program ignores all three variables.
    ///
    /// # Errors
    ///
    /// If `QUORATE_TIMEOUT_MS` is not a number.
    pub fn from_environment() -> Result<Self, OptionsError> {
        Self::with_values(
            secure_variable(RUN_DIR),
            secure_variable(TIMEOUT).as_deref(),
            secure_variable(BUSY_POLL).as_deref(),
        )
    }

    /// Parses values of the three variables of [`Self::from_environment`] that you have read from
    /// elsewhere, such as a configuration file.
    ///
    /// # Errors
    ///
    /// As for [`Self::from_environment`].
    pub fn with_values(
        run_dir: Option<OsString>,
        timeout: Option<&OsStr>,
        busy_poll: Option<&OsStr>,
    ) -> Result<Self, OptionsError> {
        let timeout = match timeout {
            None => None,
            Some(text) => parse_timeout(&text.to_string_lossy())?,
        };
        Ok(Self {
            endpoint: Endpoint::with_run_dir(run_dir),
            timeout,
            busy_poll: busy_poll.is_none_or(|text| text != "0"),
        })
    }

    /// Starts to connect to a service of the selected daemon without blocking, and tells a
    /// simulated node which callbacks the C program has set.
    #[doc(hidden)]
    pub fn start(
        &self,
        service: Service,
        callbacks: CallbackSet,
    ) -> Result<Connecting, crate::Error> {
        let limits = self.for_connection(service);
        Ok(Connecting::start(
            service,
            &self.endpoint,
            limits,
            callbacks,
        )?)
    }

    /// Returns the settings that `quorate_ipc` needs for a connection to this service.
    pub(crate) fn for_connection(&self, service: Service) -> quorate_ipc::Options {
        let max_msg_size = match self.endpoint {
            Endpoint::RunDir(_) if IS_THREAD_OF_NCSSDK.get() => MARKED_MESSAGE_SIZE,
            _ if matches!(service, Service::Cmap | Service::Cpg) => MAX_MSG_SIZE as u32,
            _ => SMALL_MSG_SIZE,
        };
        quorate_ipc::Options {
            max_msg_size,
            timeout: self.timeout,
            busy_poll: self.busy_poll,
        }
    }
}

fn parse_timeout(text: &str) -> Result<Option<Duration>, OptionsError> {
    match text.trim() {
        "" | "0" => Ok(None),
        number => match number.parse() {
            Ok(ms) => Ok(Some(Duration::from_millis(ms))),
            Err(_) => Err(OptionsError(text.to_owned())),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_must_be_a_number() {
        assert_eq!(parse_timeout("250"), Ok(Some(Duration::from_millis(250))));
        assert_eq!(parse_timeout(" 0 "), Ok(None));
        assert_eq!(parse_timeout(""), Ok(None));
        for bad in ["-1", "1s", "1.5", "99999999999999999999"] {
            assert_eq!(parse_timeout(bad), Err(OptionsError(bad.into())));
        }
    }
}
