//! Finds out whether a daemon has a request that not all versions of corosync have.
//!
//! Corosync uses the id of a request as an index without checking it, so trying an unknown request crashes it. It does not
//! report its version either. Each feature is therefore recognized by a key of cmap that came with it or later.

use crate::{Cmap, CsError, Error, IpcError, Options, ReplyError};
use std::io::ErrorKind;
use std::sync::atomic::{AtomicU8, Ordering};

/// Requests that older daemons lack.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Feature {
    /// Since 3.0.0: selecting a map of cmap, and reopening the log files.
    MapsAndLogFiles,
    /// Since 3.1.0: model 1 of the quorum service.
    QuorumModel1,
    /// Since 3.1.1: the state of a node's links, and tracking of shutdowns. Nothing tells 3.1.1 and 3.1.2 from 3.1.0.
    NodeStatusAndTracking,
    /// In no release yet: extra information of the quorum device.
    ExtraInfo,
}

impl Feature {
    fn is_in(self, cmap: &Cmap) -> Result<bool, Error> {
        // Corosync has such a counter for each type of message between nodes.
        let has = |key| match cmap.with_value(key, 0, |_| true) {
            Err(error) if error.code() == CsError::CS_ERR_NOT_EXIST => Ok(false),
            found => found,
        };
        match self {
            Self::MapsAndLogFiles => has("runtime.force_gather"),
            Self::QuorumModel1 => has("runtime.services.cfg.4.tx"),
            Self::ExtraInfo => has("runtime.services.votequorum.4.tx"),
            // The key is read-only since 3.1.3, and never a number.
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

/// The features of a session's daemon, as far as the session has required them.
#[derive(Debug)]
pub(crate) struct Features {
    options: Options,
    /// A bit for each feature that the daemon is known to have.
    present: AtomicU8,
    /// The same for those that it lacks.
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

    /// Whether the daemon has a feature. The first time, this connects to its cmap service.
    pub(crate) fn has(&self, feature: Feature) -> Result<bool, Error> {
        let bit = 1 << feature as u8;
        let is_known = |features: &AtomicU8| features.load(Ordering::Relaxed) & bit != 0;
        if is_known(&self.present) || is_known(&self.absent) {
            return Ok(is_known(&self.present));
        }
        let is_present = match Cmap::connect(&self.options) {
            Ok(cmap) => feature.is_in(&cmap)?,
            // Corosync serves cmap as long as any other service: it has ended, and the request will fail.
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
