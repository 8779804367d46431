//! The times after which knet and the quorum device give up a peer that is silent.

use std::time::Duration;

use crate::ClusterConfig;

/// How knet watches a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pings {
    /// `knet_ping_interval`
    pub interval: Duration,
    /// `knet_ping_timeout`: the time without a pong after which the link is down.
    pub timeout: Duration,
    /// `knet_pong_count`. A link comes up with the pong that follows these.
    pub pongs: u32,
    /// `knet_link_priority`. In passive mode, the link with the highest one carries the traffic.
    pub priority: u8,
}

/// The echo requests that corosync-qdevice sends to corosync-qnetd.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Heartbeat {
    /// The time between two requests, and between two attempts to connect.
    pub interval: Duration,
    /// The time between two of the device's calls of `votequorum_qdevice_poll`.
    pub poll: Duration,
}

impl Heartbeat {
    /// The time after a device's last message at which the server gives it up.
    #[must_use]
    pub fn server_timeout(self) -> Duration {
        self.interval * 3 / 2
    }

    /// The time after its last answered request at which a device gives the server up.
    #[must_use]
    pub fn device_timeout(self) -> Duration {
        self.interval * 2
    }
}

impl ClusterConfig {
    /// The pings of a link; `None` if there is no such link, or the transport is not knet.
    #[must_use]
    pub fn pings(&self, link: usize) -> Option<Pings> {
        self.totem.pings(link)
    }

    /// Whether knet sends on one link at a time.
    #[must_use]
    pub fn is_passive(&self) -> bool {
        matches!(self.keys.str("totem.link_mode"), None | Some("passive"))
    }

    /// The heartbeat of the quorum device, by its default timeout if there is none.
    #[must_use]
    pub fn heartbeat(&self) -> Heartbeat {
        let timeout = self.keys.u32("quorum.device.timeout").unwrap_or(10_000);
        let timeout = Duration::from_millis(timeout.into());
        Heartbeat {
            interval: (timeout * 4 / 5).clamp(Duration::from_secs(1), Duration::from_secs(120)),
            poll: timeout / 2,
        }
    }
}
