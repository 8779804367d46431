//! Connection options, and their environment variables.

use quorate_ipc::client::Connecting;
use quorate_ipc::process::secure_variable;
use quorate_ipc::side_channels::{CallbackSet, MARKED_MESSAGE_SIZE};
use quorate_ipc::{Endpoint, Service};
use std::cell::Cell;
use std::ffi::{OsStr, OsString};
use std::time::Duration;

/// The directory of a simulated node's sockets.
const RUN_DIR: &str = "QUORATE_RUN_DIR";

/// The timeout for replies in milliseconds.
const TIMEOUT: &str = "QUORATE_TIMEOUT_MS";

/// 0 turns busy polling off.
const BUSY_POLL: &str = "QUORATE_BUSY_POLL";

/// Bytes of the largest message, as corosync's libraries request them. Corosync allocates three rings
/// of this size. Smaller ones would delay the bursts of cmap and cpg, because an idle corosync retries a
/// full ring only every 50 ms.
pub(crate) const MAX_MSG_SIZE: usize = 1 << 20;

/// The size for services whose events are small and rare. Most of the time to connect goes into
/// clearing the rings. This size holds the events of about 500 membership changes of 32 nodes.
const SMALL_MSG_SIZE: u32 = 256 << 10;

thread_local! {
    static IS_THREAD_OF_NCSSDK: Cell<bool> = const { Cell::new(false) };
}

/// Tells simulated nodes that the connections which this thread opens are libncssdk's. Internal to Quorate.
#[doc(hidden)]
pub fn mark_thread_as_ncssdk() {
    IS_THREAD_OF_NCSSDK.set(true);
}

/// Options of a session.
#[derive(Clone, Debug)]
pub struct Options {
    /// The daemon's address.
    pub endpoint: Endpoint,
    /// The timeout for replies; `None`: until the daemon ends.
    pub timeout: Option<Duration>,
    /// Whether waits for quick replies may spin for some microseconds before they block.
    pub busy_poll: bool,
}

/// An environment variable has an invalid value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{TIMEOUT}: expected a number of milliseconds, found {0:?}")]
pub struct OptionsError(String);

impl Options {
    /// Reads `QUORATE_RUN_DIR`, `QUORATE_TIMEOUT_MS` (unset, empty or 0: no timeout) and
    /// `QUORATE_BUSY_POLL` (0: off) from the environment. A set-user-ID or set-group-ID program ignores all three.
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

    /// [`Self::from_environment`] with values that the caller has read.
    ///
    /// # Errors
    ///
    /// As for [`Self::from_environment`].
    #[doc(hidden)]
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

    /// Starts a connection for a C program with these callbacks.
    #[doc(hidden)]
    pub fn start(
        &self,
        service: Service,
        callbacks: CallbackSet,
    ) -> Result<Connecting, crate::Error> {
        let limits = self.for_connection(service);
        Ok(Connecting::start_with_callbacks(
            service,
            &self.endpoint,
            limits,
            callbacks,
        )?)
    }

    /// The options of a connection.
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
