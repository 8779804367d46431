//! The session with corosync's cfg service, which `corosync-cfgtool` uses. It reports the network
//! links and addresses of nodes, reloads the configuration, and shuts corosync down.

use crate::error::REASON_TOO_LONG;
use crate::flags::flags;
use crate::session::{Link, Session, event_methods, linked_session, text};
use crate::{Error, Options};
use quorate_ipc::client::{RecvArray, RecvBuf};
use quorate_ipc::header::ResponseHeader;
use quorate_ipc::{Connection, Service};
use quorate_proto::cfg::{
    Address, Event as RawEvent, GetNodeAddrs, INTERFACES_MAX, KillNode, LINKS_MAX, Link as RawLink,
    LinkStatus, LocalGet, NodeAddrsReply, NodeStatus as RawNodeStatus, NodeStatusGet,
    NodeStatusReply, ReloadConfig, ReopenLogFiles, ReplyToShutdown, RingStatusGet, RingStatusReply,
    TrackStart, TrackStop, TryShutdown, reply_id,
};
use quorate_proto::{CsError, NodeId, WordReply};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use zerocopy::{FromZeros, IntoBytes};

/// The cfg service's event as the daemon sends it, under a name with a lifetime parameter. The
/// event borrows nothing, but the macro `linked_session!` requires such a parameter.
type AnyEvent<'a> = RawEvent;

/// The size in bytes of cfg's only event, the request to shut down.
const EVENT_LEN: usize = 32;

/// The most bytes that the reason for killing a node may have.
const REASON_MAX: usize = 255;

/// The address family `AF_INET6`, as corosync reports it for a node's addresses.
const INET6: u32 = 10;

/// The state of the network links from the local node to another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// The node to which the links lead.
    pub node: NodeId,
    /// Whether at least one link to the node is connected.
    pub reachable: bool,
    /// Always false, because knet, corosync's network layer, does not implement this flag.
    pub remote: bool,
    /// Always false, like `remote`.
    pub external: bool,
    /// The supported versions of knet's packet format. No release of knet up to 1.90 reports them,
    /// which gives 0.
    pub onwire_versions: RangeInclusive<u8>,
    /// The version of knet's packet format that is in use, or 0 likewise.
    pub onwire_version: u8,
    /// The links to the node that corosync.conf defines.
    pub links: Vec<NodeLink>,
}

/// The state of one network link to another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeLink {
    /// The link's number, from 0 to 7, as in `ring0_addr`.
    pub number: usize,
    /// Whether the other node answers on this link.
    pub connected: bool,
    /// Whether the other node's address on this link may change.
    pub dynamic: bool,
    /// The link's MTU in bytes.
    pub mtu: u32,
    /// The local node's address on this link. With a transport other than knet, corosync puts the
    /// other node's address here instead.
    pub source: String,
    /// The other node's address on this link. It is empty with a transport other than knet.
    pub destination: String,
}

#[doc(hidden)]
impl From<&RawNodeStatus> for NodeStatus {
    fn from(status: &RawNodeStatus) -> Self {
        let links = status.links.iter().enumerate();
        let link = |(number, link): (usize, &RawLink)| NodeLink {
            number,
            connected: link.connected != 0,
            dynamic: link.dynamic != 0,
            mtu: link.mtu,
            source: text(link.source()),
            destination: text(link.destination()),
        };
        Self {
            node: status.nodeid.into(),
            reachable: status.reachable != 0,
            remote: status.remote != 0,
            external: status.external != 0,
            onwire_versions: status.onwire_min..=status.onwire_max,
            onwire_version: status.onwire_version,
            links: links
                .filter(|(_, link)| link.enabled != 0)
                .map(link)
                .collect(),
        }
    }
}

// Defines a wrapper of `u32` with one constant for each line: see `flags.rs`.
flags! {
    /// `corosync_cfg_shutdown_flags_t`: who decides whether corosync shuts down.
    ShutdownFlags {
        /// Corosync asks every session that has called [`Cfg::track`], and any of them can refuse.
        REQUEST = 0;
        /// Corosync informs the sessions that have called [`Cfg::track`], but they cannot refuse.
        REGARDLESS = 1;
        /// Corosync shuts down without informing any session.
        IMMEDIATE = 2;
    }
}

/// An event of the cfg service, which a session receives after [`Cfg::track`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A program asks to shut corosync down on this node: answer with [`Cfg::reply_to_shutdown`].
    Shutdown(ShutdownFlags),
    /// A requested shutdown of corosync was cancelled, because a session has not answered
    /// `Event::Shutdown` in time.
    ShutdownTimedOut,
}

#[doc(hidden)]
impl From<RawEvent> for Event {
    fn from(event: RawEvent) -> Self {
        match event.error {
            CsError::CS_ERR_TIMEOUT => Self::ShutdownTimedOut,
            _ => Self::Shutdown(ShutdownFlags(event.flags)),
        }
    }
}

/// A session with corosync's cfg service, which reports the network links and addresses of nodes,
/// reloads the configuration, and shuts corosync down.
///
/// ```no_run
/// use quorate_client::{Cfg, Options, cfg::Event};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// // Keeps corosync running until the service has stopped.
/// let cfg = Cfg::connect(&Options::from_environment()?)?;
/// cfg.track()?;
/// for event in cfg.events() {
///     if let Event::Shutdown(_) = event? {
///         cfg.reply_to_shutdown(false)?;
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Cfg<L = Connection> {
    session: Session<L>,
}

impl Cfg {
    /// Connects to the cfg service of the daemon that the options select.
    ///
    /// # Errors
    ///
    /// [`Error::Ipc`] if corosync does not run, is still starting, or does not admit this user.
    #[doc(alias = "corosync_cfg_initialize")]
    pub fn connect(options: &Options) -> Result<Self, Error> {
        let session = Session::connect(Service::Cfg, options)?;
        Ok(Self { session })
    }
}

event_methods!(
    Cfg,
    "corosync_cfg_dispatch",
    "corosync_cfg_fd_get",
    "corosync_cfg_finalize"
);
linked_session!(Cfg, AnyEvent, CfgBuffer[EVENT_LEN]);

impl<L: Link> Cfg<L> {
    /// Returns the id of the local node.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "corosync_cfg_local_get")]
    pub fn local_nodeid(&self) -> Result<NodeId, Error> {
        let reply: WordReply = self
            .session
            .call(LocalGet::new().as_bytes(), reply_id::LOCAL_GET)?;
        Ok(reply.value.get().into())
    }

    /// Returns two texts for each link of the local node: the link's number and address, and its
    /// state. With knet, the state has a character for each node, as in "n31", and otherwise is "OK".
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "corosync_cfg_ring_status_get")]
    pub fn link_status(&self) -> Result<Vec<(String, String)>, Error> {
        let texts = |link: &LinkStatus<'_>| (text(link.name), text(link.status));
        self.with_link_status(|links| links.iter().map(texts).collect())
    }

    /// Works like [`Self::link_status`], but lends the links' names and states to `read` instead of
    /// copying them.
    ///
    /// # Errors
    ///
    /// As [`Self::link_status`].
    #[doc(hidden)]
    pub fn with_link_status<T>(
        &self,
        read: impl FnOnce(&[LinkStatus<'_>]) -> T,
    ) -> Result<T, Error> {
        let mut reply = RecvArray::<{ RingStatusReply::LEN }>::new();
        let request = RingStatusGet::new();
        self.session
            .link
            .call(request.as_bytes(), &mut RecvBuf::from(&mut reply))?;
        let mut links = [LinkStatus::default(); INTERFACES_MAX];
        match RingStatusReply::decode(reply.filled(), &mut links) {
            Ok(links) => Ok(read(links)),
            Err(error) => Err(self.session.refused_or_malformed(error)),
        }
    }

    /// Returns the state of the links to a node.
    ///
    /// # Errors
    ///
    /// `CS_ERR_FAILED_OPERATION`: unknown node, with the transport knet; otherwise as any request: see
    /// [`Error`].
    #[doc(alias = "corosync_cfg_node_status_get")]
    pub fn node_status(&self, node: impl Into<NodeId>) -> Result<NodeStatus, Error> {
        self.with_node_status(node.into().0, |reply| reply.into())
    }

    /// Works like [`Self::node_status`], but lends the reply to `read` instead of copying it.
    ///
    /// # Errors
    ///
    /// As [`Self::node_status`].
    #[doc(hidden)]
    pub fn with_node_status<T>(
        &self,
        nodeid: u32,
        read: impl FnOnce(&RawNodeStatus) -> T,
    ) -> Result<T, Error> {
        // 1 is the only version of the reply's layout.
        let request = NodeStatusGet::new(nodeid, 1);
        let id = reply_id::NODE_STATUS_GET;
        // The reply is read in place, because copies would need more stack than libcfg promises.
        let mut room = RecvArray::<{ size_of::<NodeStatusReply>() }>::new();
        self.session.if_supported(|| {
            let reply: &NodeStatusReply =
                self.session.call_in(request.as_bytes(), id, &mut room)?;
            Ok(read(&reply.status))
        })
    }

    /// Returns the addresses of a node, one for each link. 0 is the local node.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NOT_EXIST`: unknown node; otherwise as any request: see [`Error`].
    #[doc(alias = "corosync_cfg_get_node_addrs")]
    pub fn node_addresses(&self, node: impl Into<NodeId>) -> Result<Vec<IpAddr>, Error> {
        self.with_node_addresses(node.into().0, |addresses| addresses.collect())
    }

    /// Works like [`Self::node_addresses`], but lends the addresses to `read`.
    ///
    /// # Errors
    ///
    /// As [`Self::node_addresses`].
    #[doc(hidden)]
    pub fn with_node_addresses<T>(
        &self,
        nodeid: u32,
        read: impl FnOnce(&mut dyn ExactSizeIterator<Item = IpAddr>) -> T,
    ) -> Result<T, Error> {
        // The header, the address family and the number of addresses take 32 bytes.
        let mut reply = RecvArray::<{ 32 + LINKS_MAX * size_of::<Address>() }>::new();
        let request = GetNodeAddrs::new(nodeid);
        self.session
            .link
            .call(request.as_bytes(), &mut RecvBuf::from(&mut reply))?;
        let (family, addresses) = NodeAddrsReply::decode(reply.filled())
            .map_err(|error| self.session.refused_or_malformed(error))?;
        // Corosync reports only the first link's family, and pads an IPv4 address with zeros.
        let address = |(index, bytes): (usize, &Address)| {
            let [a, b, c, d, padding @ ..] = *bytes;
            let is_ipv6 = if index == 0 {
                family == INET6
            } else {
                padding != [0; 12]
            };
            if is_ipv6 {
                IpAddr::from(*bytes)
            } else {
                IpAddr::from([a, b, c, d])
            }
        };
        Ok(read(&mut addresses.iter().enumerate().map(address)))
    }

    /// Kills corosync on a node, which logs the reason.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the reason has more than 255 bytes. `CS_ERR_NOT_EXIST`: the node is not a member;
    /// otherwise as any request: see [`Error`].
    #[doc(alias = "corosync_cfg_kill_node")]
    pub fn kill_node(
        &self,
        node: impl Into<NodeId>,
        reason: impl AsRef<[u8]>,
    ) -> Result<(), Error> {
        let reason = reason.as_ref();
        if reason.len() > REASON_MAX {
            return Err(Error::Argument(REASON_TOO_LONG));
        }
        let request = KillNode::new(node.into().0, reason);
        self.status(request.as_bytes(), reply_id::KILL_NODE)
    }

    /// Makes all nodes read their corosync.conf again. Waits only for the local node, and succeeds
    /// even if another node refuses its file.
    ///
    /// # Errors
    ///
    /// [`Error::Reply`]: the local file has an error; otherwise as any request: see [`Error`].
    #[doc(alias = "corosync_cfg_reload_config")]
    pub fn reload(&self) -> Result<(), Error> {
        let (request, mut header) = (ReloadConfig::new(), ResponseHeader::new_zeroed());
        let reply = &mut RecvBuf::from(header.as_mut_bytes());
        let len = self.session.link.call(request.as_bytes(), reply)?;
        // Corosync 2 gives this reply another id.
        let id = match header.id {
            id @ reply_id::RELOAD_CONFIG_OF_2 => id,
            _ => reply_id::RELOAD_CONFIG,
        };
        // The reply is only a header, so the minimum length is the one that was received.
        self.session.check(header.as_bytes(), len, id, len)
    }

    /// Reopens corosync's log files on this node.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "corosync_cfg_reopen_log_files")]
    pub fn reopen_log_files(&self) -> Result<(), Error> {
        self.newer_status(ReopenLogFiles::new().as_bytes(), reply_id::REOPEN_LOG_FILES)
    }

    /// Requests an event for every attempt to shut corosync down on this node.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "corosync_cfg_trackstart")]
    pub fn track(&self) -> Result<(), Error> {
        self.track_start(0)
    }

    /// Works like [`Self::track`], but also sends the flags of a C program, which corosync ignores.
    ///
    /// # Errors
    ///
    /// As [`Self::track`].
    #[doc(hidden)]
    pub fn track_start(&self, flags: u8) -> Result<(), Error> {
        self.newer_status(TrackStart::new(flags).as_bytes(), reply_id::TRACK_START)
    }

    /// Stops the events that [`Self::track`] has requested.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "corosync_cfg_trackstop")]
    pub fn track_stop(&self) -> Result<(), Error> {
        self.newer_status(TrackStop::new().as_bytes(), reply_id::TRACK_STOP)
    }

    /// Asks corosync on this node to shut down. `flags` says whether the sessions that have called
    /// `track` are informed, and whether they can refuse.
    ///
    /// # Errors
    ///
    /// `CS_ERR_BUSY`: a session has refused, or not answered in time; `CS_ERR_EXIST`: another attempt is in
    /// progress; otherwise as any request: see [`Error`].
    #[doc(alias = "corosync_cfg_try_shutdown")]
    pub fn try_shutdown(&self, flags: ShutdownFlags) -> Result<(), Error> {
        self.status(TryShutdown::new(flags.0).as_bytes(), reply_id::TRY_SHUTDOWN)
    }

    /// Votes on the shutdown of the local corosync that an [`Event::Shutdown`] has announced. With
    /// `agree`, corosync may shut down. Otherwise this session vetoes the shutdown.
    ///
    /// # Errors
    ///
    /// `CS_ERR_ACCESS`: no attempt is in progress; otherwise as any request: see [`Error`].
    #[doc(alias = "corosync_cfg_replyto_shutdown")]
    pub fn reply_to_shutdown(&self, agree: bool) -> Result<(), Error> {
        let request = ReplyToShutdown::new(agree.into());
        self.status(request.as_bytes(), reply_id::REPLY_TO_SHUTDOWN)
    }

    fn status(&self, request: &[u8], id: i32) -> Result<(), Error> {
        self.session.status(request, id)
    }

    fn newer_status(&self, request: &[u8], id: i32) -> Result<(), Error> {
        self.session.if_supported(|| self.status(request, id))
    }
}
