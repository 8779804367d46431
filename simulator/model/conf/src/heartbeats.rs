//! The heartbeats by which failures are detected: knet's pings on each link, and the echo requests
//! between corosync-qdevice and its server, corosync-qnetd.

use std::time::Duration;

use crate::ClusterConfig;

/// The effective settings by which knet pings the other nodes to decide whether a link is up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pings {
    /// The time between two pings on the link (`knet_ping_interval`).
    pub interval: Duration,
    /// The time without a pong after which knet declares the link down (`knet_ping_timeout`).
    pub timeout: Duration,
    /// The setting `knet_pong_count`, which delays the recovery of a failed link. The link must
    /// answer this many pings, and comes up with the next answer.
    pub pongs: u32,
    /// The value of `knet_link_priority`. In passive mode, the working link with the highest
    /// priority carries the traffic.
    pub priority: u8,
}

/// The intervals at which corosync-qdevice shows that it is alive, to its server corosync-qnetd and
/// to the local corosync.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Heartbeat {
    /// The time between two echo requests to the server, and between two attempts to connect to the
    /// server.
    pub interval: Duration,
    /// The time between two calls of `votequorum_qdevice_poll` by corosync-qdevice.
    pub poll: Duration,
}

impl Heartbeat {
    /// Returns how long after a device's last message corosync-qnetd considers the device dead.
    #[must_use]
    pub fn server_timeout(self) -> Duration {
        self.interval * 3 / 2
    }

    /// Returns how long after its last answered request corosync-qdevice considers the server dead.
    #[must_use]
    pub fn device_timeout(self) -> Duration {
        self.interval * 2
    }
}

impl ClusterConfig {
    /// Returns a link's ping settings, or `None` if there is no such link or the transport is not
    /// knet.
    #[must_use]
    pub fn pings(&self, link: usize) -> Option<Pings> {
        self.totem.pings(link)
    }

    /// Returns whether `totem.link_mode` is passive, the default, in which knet sends on one link
    /// at a time.
    #[must_use]
    pub fn is_passive(&self) -> bool {
        matches!(self.keys.str("totem.link_mode"), None | Some("passive"))
    }

    /// Returns how often corosync-qdevice contacts its server and polls the local corosync. Both
    /// intervals follow from `quorum.device.timeout`, which defaults to 10 seconds.
    #[must_use]
    pub fn heartbeat(&self) -> Heartbeat {
        let timeout = self.keys.u32("quorum.device.timeout").unwrap_or(10_000);
        let timeout = Duration::from_millis(timeout.into());
        Heartbeat {
            interval: (timeout * 4 / 5).clamp(Duration::from_secs(1), Duration::from_mins(2)),
            poll: timeout / 2,
        }
    }
}
