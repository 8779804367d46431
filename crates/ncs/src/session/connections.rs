//! A membership's connections to corosync.

use super::after;
use super::configuration::{configured_nodes, expected_votes};
use super::survey::LOCAL_NODE;
use crate::group::GROUP;
use crate::join::{ALL_RINGS, connect_with_retry, join};
use crate::{Code, Config, Input, Votes, marked_instance, node_bit};
use quorate_client::CsError::*;
use quorate_client::raw::{CS_TRACK_CHANGES, Event, EventBuffer, QuorumBuffer, QuorumEvent};
use quorate_client::wait::Wakeup;
use quorate_client::{
    Cmap, Cpg, Endpoint, Error, IpcError, Options, Quorum, ReplyError, TrackFlags, VoteQuorum,
    process, wait,
};
use quorate_proto::cpg::MEMBERS_MAX;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

/// votequorum's state of a node that has announced that it leaves.
const LEAVING: u32 = 3;

pub(super) struct Connections {
    pub(super) cpg: Cpg,
    pub(super) quorum: Quorum,
    pub(super) votes: VoteQuorum,
    pub(super) cmap: Cmap,
    /// Ends the reader's wait.
    pub(super) wakeup: Wakeup,
    pub(super) endpoint: Endpoint,
    /// Timeout for replies of corosync and of the group.
    pub(super) limit: Option<Duration>,
}

/// The configuration and first inputs of a new machine.
pub(super) struct Start {
    pub(super) config: Config,
    pub(super) ring: u64,
    pub(super) nodes: Vec<u32>,
    pub(super) votes: Votes,
    /// The nodes that have announced that they leave.
    pub(super) leaving: Vec<u32>,
}

impl Connections {
    /// Connects and joins the group, if this node is in a quorate cluster.
    pub(super) fn join(options: &Options) -> Result<(Self, Start), Code> {
        let refused = |error: Error| refusal(&error);
        process::keep_connections_from_children().map_err(|error| refusal(&error.into()))?;
        let quorum = connect_with_retry(options, Quorum::connect).map_err(refused)?;
        quorum.track(TrackFlags::CHANGES).map_err(refused)?;
        let (ring, quorate, nodes) = current_quorum(&quorum, options.timeout).map_err(refused)?;
        if !quorate {
            return Err(Code::NotMember);
        }
        let cmap = connect_with_retry(options, Cmap::connect).map_err(refused)?;
        let configured = configured_nodes(&cmap).map_err(refused)?;
        let has_no_bit = |node: &u32| node_bit(*node) == 0;
        if nodes.iter().any(has_no_bit) || configured.iter().any(|it| has_no_bit(&it.node)) {
            return Err(Code::NotSupported);
        }
        let votes = connect_with_retry(options, VoteQuorum::connect).map_err(refused)?;
        let leaving = track_leaving_nodes(&votes).map_err(refused)?;
        let instance = match quorum.has_node_lists().map_err(refused)? {
            true => marked_instance(u32::from_ne_bytes(process::random())),
            false => u64::from_ne_bytes(process::random()),
        };
        let configured_votes = Votes {
            nodes: configured.iter().map(|it| (it.node, it.votes)).collect(),
            expected: expected_votes(&cmap, &configured).map_err(refused)?,
        };
        let wakeup = Wakeup::new().map_err(|error| refusal(&error.into()))?;
        let end = after(options.timeout);
        let joined = join(options, GROUP, ALL_RINGS, MEMBERS_MAX, end).map_err(refused)?;
        let (cpg, process) = joined.ok_or(Code::NoResources)?;
        let start = Start {
            config: Config { process, instance },
            ring,
            nodes,
            leaving,
            votes: configured_votes,
        };
        let connections = Self {
            cpg,
            quorum,
            votes,
            cmap,
            wakeup,
            endpoint: options.endpoint.clone(),
            limit: options.timeout,
        };
        Ok((connections, start))
    }

    /// Waits for events or the wakeup, which it clears.
    pub(super) fn wait(&self, limit: Option<Duration>) -> Result<(), Error> {
        let ([a, b], [c, d], [e, f]) = (
            self.cpg.descriptors(),
            self.quorum.descriptors(),
            self.votes.descriptors(),
        );
        let wakeup = self.wakeup.as_fd();
        let [.., woken] = wait::readable([a, b, c, d, e, f, wakeup], limit)?;
        if woken {
            self.wakeup.clear();
        }
        Ok(())
    }

    /// Leaves the group after all sent messages, and closes everything.
    pub(super) fn close(&self) {
        // Closing leaves the group as well, but may overtake sent messages.
        if let Err(Error::Ipc(IpcError::Disconnected)) = self.cpg.leave(GROUP) {
            // A dying corosync's sockets close one by one, and a connection removes its files from
            // /dev/shm only if it has seen the disconnect. Each request below waits for that
            // disconnect.
            let _ = self.quorum.quorate();
            let _ = self.votes.info(LOCAL_NODE);
            let _ = self.cmap.get("totem.version");
        }
        self.cpg.close();
        self.quorum.close();
        self.votes.close();
        self.cmap.close();
    }
}

/// Converts an event of the quorum service, in model 0 or 1, to an input of the machine.
pub(super) fn quorum_input(event: QuorumEvent<'_>) -> Input<'_> {
    match event {
        QuorumEvent::Notification {
            quorate,
            ring_seq: ring,
            members: nodes,
        } => Input::Quorum {
            ring,
            quorate,
            nodes,
        },
        QuorumEvent::Quorum {
            quorate,
            ring,
            members: nodes,
        } => Input::Quorum {
            ring: ring.seq,
            quorate,
            nodes,
        },
        QuorumEvent::NodeList {
            ring, joined, left, ..
        } => Input::NodeList {
            ring: ring.seq,
            joined,
            left,
        },
    }
}

/// The nodes that an event of votequorum reports as leaving.
pub(super) fn leaving_nodes(event: Event<'_>) -> Vec<u32> {
    let Event::Quorum { nodes, .. } = event else {
        return Vec::new();
    };
    let leaving = nodes.iter().filter(|node| node.state == LEAVING);
    leaving.map(|node| node.nodeid).collect()
}

/// Subscribes to votequorum, and reads the current state with which corosync answers.
fn track_leaving_nodes(votes: &VoteQuorum) -> Result<Vec<u32>, Error> {
    votes.track_start(0, CS_TRACK_CHANGES)?;
    let mut buffer = EventBuffer::new();
    let mut leaving = Vec::new();
    while let Some(event) = votes.next_event(&mut buffer)? {
        leaving.extend(leaving_nodes(event));
    }
    Ok(leaving)
}

fn current_quorum(
    quorum: &Quorum,
    limit: Option<Duration>,
) -> Result<(u64, bool, Vec<u32>), Error> {
    let end = limit.map(|limit| Instant::now() + limit);
    let mut buffer = QuorumBuffer::new();
    loop {
        match quorum.next_event(&mut buffer)?.map(quorum_input) {
            Some(Input::Quorum {
                ring,
                quorate,
                nodes,
            }) => return Ok((ring, quorate, nodes.to_vec())),
            Some(_) => continue,
            None => {}
        }
        let left = end.map(|end| end.saturating_duration_since(Instant::now()));
        if left == Some(Duration::ZERO) {
            return Err(IpcError::TimedOut.into());
        }
        quorum.wait(left)?;
    }
}

/// The result of `NCS_Register` for an error. While corosync does not run, the node is not in the
/// cluster.
fn refusal(error: &Error) -> Code {
    match error {
        Error::Reply(ReplyError::Rejected(CS_ERR_TRY_AGAIN)) => Code::NotMember,
        Error::Reply(ReplyError::Rejected(CS_ERR_NO_MEMORY)) => Code::AllocError,
        Error::Reply(ReplyError::Rejected(CS_ERR_NO_RESOURCES)) => Code::NoResources,
        Error::Reply(_) | Error::Argument(_) => Code::Failure,
        Error::Ipc(IpcError::Disconnected | IpcError::Closed | IpcError::FlowControl) => {
            Code::NotMember
        }
        Error::Ipc(IpcError::NoMemory) => Code::AllocError,
        Error::Ipc(IpcError::System { source, .. } | IpcError::Refused(source)) => {
            use std::io::ErrorKind::*;
            match source.kind() {
                ConnectionRefused | ConnectionReset | NotFound | WouldBlock => Code::NotMember,
                OutOfMemory => Code::AllocError,
                StorageFull => Code::NoResources,
                // EMFILE and ENFILE have no kind of their own.
                _ if matches!(source.raw_os_error(), Some(23 | 24)) => Code::NoResources,
                _ => Code::Failure,
            }
        }
        Error::Ipc(_) => Code::Failure,
    }
}
