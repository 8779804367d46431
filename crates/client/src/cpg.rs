//! Closed process groups: messages that all members of a group receive in the same order.
//!
//! A `Cpg` session joins a group by its name, multicasts messages to it, and receives the group's
//! messages and changes of members as events. A message of more than `CPG_ATOMIC_MAX` bytes travels
//! in *fragments*, which the receiving session reassembles.

// The methods of `Cpg` are divided by task: `join` joins and leaves, `multicast` sends, `query`
// lists groups and members, `receive` takes events, and `finalize` ends the session. `event`
// defines the events, `buffer` holds one of them, `fragments` reassembles long messages, and
// `state` is what a session remembers between calls.
mod buffer;
mod event;
mod finalize;
mod fragments;
mod join;
mod multicast;
mod query;
mod receive;
mod state;

pub use event::{Event, Member, Reason};
pub use multicast::{CPG_ATOMIC_MAX, Guarantee};
#[doc(hidden)]
pub use {
    buffer::CpgBuffer, event::CpgEvent, finalize::CpgFinalizing, fragments::CpgFragments,
    join::CpgJoining, multicast::CpgOutgoing, receive::CpgSmallBuffer, state::CpgState,
};

use crate::session::{Link, Session};
use crate::{Error, Options};
use quorate_ipc::side_channels::PROBE_MESSAGE_SIZE;
use quorate_ipc::{Connection, Service};
use quorate_proto::cpg::GROUP_NAME_MAX;
use quorate_proto::{CsError, ReplyError};
use state::ForkSafeMutex;

/// A session with corosync's cpg service (closed process groups), by which processes multicast
/// messages that all members of a group receive in the same order. A session can be in one group at
/// a time. A defect of corosync 3.0.3 and later keeps a session that has left a group from joining
/// any group, so connect again.
///
/// Corosync discards the messages that it has not read when a connection ends. So [`Self::close`]
/// and dropping the session wait until corosync has read them, or has ended. They give up after the
/// session's timeout, or without one after 60 seconds in which corosync has read nothing. Call
/// [`Self::finalize`] first if you need to know the outcome. Close a session that will not be
/// dropped, for example before [`std::process::exit`].
///
/// A session stores no context pointer: use your own variables in the loop over [`Self::events`].
///
/// ```no_run
/// use quorate_client::{Cpg, Options, cpg::Event};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let cpg = Cpg::connect(&Options::from_environment()?)?;
/// cpg.join("my.group")?;
/// cpg.multicast(b"hello")?;
/// for event in cpg.events() {
///     if let Event::Deliver { from, data, .. } = event? {
///         println!("{} bytes from node {}", data.len(), from.node);
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[doc(alias = "cpg_context_get")]
#[doc(alias = "cpg_context_set")]
pub struct Cpg<L = Connection> {
    session: Session<L>,
    /// The number that [`Self::rename`] has set in place of the process id.
    pid: Option<u32>,
    state: CpgState,
    /// Locked while a message is sent in fragments, because receivers could not tell the fragments
    /// of two messages apart.
    sending: ForkSafeMutex<()>,
}

#[doc(hidden)]
impl<L: Link> From<L> for Cpg<L> {
    fn from(link: L) -> Self {
        Self::new(link.into())
    }
}

impl<L> Cpg<L> {
    fn new(session: Session<L>) -> Self {
        Self {
            session,
            pid: None,
            state: CpgState::default(),
            sending: ForkSafeMutex::default(),
        }
    }
}

impl Cpg {
    /// Connects to the cpg service of the daemon that the options select.
    ///
    /// # Errors
    ///
    /// [`Error::Ipc`] if corosync does not run, is still starting, or does not admit this user.
    #[doc(alias = "cpg_initialize")]
    #[doc(alias = "cpg_model_initialize")]
    pub fn connect(options: &Options) -> Result<Self, Error> {
        Session::connect(Service::Cpg, options).map(Self::new)
    }

    /// Like [`Self::connect`], but with small buffers. libncssdk joins and leaves a group on such a
    /// connection, to test whether the ring delivers messages.
    #[doc(hidden)]
    pub fn connect_probe(options: &Options) -> Result<Self, Error> {
        let limits = quorate_ipc::Options {
            max_msg_size: PROBE_MESSAGE_SIZE,
            ..options.for_connection(Service::Cpg)
        };
        Ok(Connection::connect(Service::Cpg, &options.endpoint, limits)?.into())
    }

    /// Sets the number that identifies this process in the group, in place of its process id.
    /// Process ids are ambiguous if programs run in several containers on one node. Call this
    /// before you join.
    pub fn rename(&mut self, pid: u32) {
        self.pid = Some(pid);
    }
}

fn validate_group(group: &[u8]) -> Result<&[u8], Error> {
    if group.len() > GROUP_NAME_MAX {
        return Err(rejected(CsError::CS_ERR_NAME_TOO_LONG));
    }
    Ok(group)
}

/// Builds the `Error` that a request returns when the daemon rejects it with this code, for
/// failures that the client detects itself.
fn rejected(error: CsError) -> Error {
    ReplyError::Rejected(error).into()
}
