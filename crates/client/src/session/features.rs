//! Finds out whether a daemon has a request that not all versions of corosync have.
//!
//! Corosync uses the id of a request as an index without checking it, so an unknown request crashes
//! the daemon. Corosync does not report its version either. This module therefore recognizes each
//! feature by a cmap key that corosync got in the same release or in a later one.

use crate::{Cmap, CsError, Error, IpcError, Options, ReplyError};
use std::io::ErrorKind;
use std::sync::atomic::{AtomicU8, Ordering};

/// A group of requests that older versions of corosync lack.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Feature {
    /// The requests that select a map of cmap and that reopen the log files, since corosync 3.0.0.
    MapsAndLogFiles,
    /// The request that selects the quorum service's `QUORUM_MODEL_V1`, since corosync 3.1.0.
    QuorumModel1,
    /// The cfg requests that ask for the state of a node's links, and that subscribe to shutdown
    /// events. Corosync has them since 3.1.1. But versions 3.1.1 and 3.1.2 are treated as lacking
    /// them, because their cmap keys look the same as those of 3.1.0.
    NodeStatusAndTracking,
    /// The requests that set and get a quorum device's extra information. No release of corosync
    /// has them yet.
    ExtraInfo,
}

impl Feature {
    /// Returns whether the daemon that `cmap` is connected to has the feature, judged by its keys.
    fn is_in(self, cmap: &Cmap) -> Result<bool, Error> {
        // Corosync has a counter `runtime.services.SERVICE.N.tx` for each type of message between
        // nodes, so a counter shows that the daemon knows the type.
        let has = |key| match cmap.with_value(key, 0, |_| true) {
            Err(error) if error.code() == CsError::CS_ERR_NOT_EXIST => Ok(false),
            found => found,
        };
        match self {
            Self::MapsAndLogFiles => has("runtime.force_gather"),
            Self::QuorumModel1 => has("runtime.services.cfg.4.tx"),
            Self::ExtraInfo => has("runtime.services.votequorum.4.tx"),
            // This key is read-only since 3.1.3. It is never a number, so the attempt cannot change it.
            Self::NodeStatusAndTracking => match cmap.adjust("totem.crypto_model", 0) {
                Err(Error::Reply(ReplyError::Rejected(error))) => match error {
                    CsError::CS_ERR_ACCESS => Ok(true),
                    CsError::CS_ERR_NOT_EXIST | CsError::CS_ERR_INVALID_PARAM => Ok(false),
                    other => Err(ReplyError::Rejected(other).into()),
                },
                adjusted => adjusted.map(|()| false),
            },
        }
    }
}

/// Caches which features a session's daemon has.
#[derive(Debug)]
pub(crate) struct Features {
    options: Options,
    /// A bit for each feature that the daemon is known to have.
    present: AtomicU8,
    /// A bit for each feature that the daemon is known to lack.
    absent: AtomicU8,
}

impl Features {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            options: options.clone(),
            present: AtomicU8::new(0),
            absent: AtomicU8::new(0),
        }
    }

    /// Returns whether the daemon has a feature. The first call for each feature connects to cmap.
    pub(crate) fn has(&self, feature: Feature) -> Result<bool, Error> {
        let bit = 1 << feature as u8;
        let is_known = |features: &AtomicU8| features.load(Ordering::Relaxed) & bit != 0;
        if is_known(&self.present) || is_known(&self.absent) {
            return Ok(is_known(&self.present));
        }
        let is_present = match Cmap::connect(&self.options) {
            Ok(cmap) => feature.is_in(&cmap)?,
            // Corosync serves cmap as long as any other service. So the daemon has ended, and the
            // caller's request will report that.
            Err(Error::Ipc(IpcError::System { source, .. }))
                if source.kind() == ErrorKind::ConnectionRefused =>
            {
                return Ok(true);
            }
            Err(error) => return Err(error),
        };
        let features = if is_present {
            &self.present
        } else {
            &self.absent
        };
        features.fetch_or(bit, Ordering::Relaxed);
        Ok(is_present)
    }
}
