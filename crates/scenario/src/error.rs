//! Errors in scenarios.

use std::fmt;

use quorate_engine::NodeId;
use thiserror::Error;

use quorate_conf::ConfigError;
use quorate_conf::SourceSpan;

use crate::state::DaemonState;

/// An invalid scenario. `Display` is one line, `FILE:LINE:COLUMN: KEY: REASON`;
/// [`render`](Self::render) adds the source line.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScenarioError {
    /// An error in the scenario itself.
    #[error("{place}: {}", Reason(.key, .kind))]
    Scenario {
        /// Its place.
        place: Box<SourceSpan>,
        /// The key or table, if the reason does not name it.
        key: Option<Box<str>>,
        /// The reason.
        kind: ScenarioErrorKind,
    },
    /// An error in a corosync.conf that the scenario names.
    #[error("{0}")]
    Config(#[from] ConfigError),
    /// The scenario can't be read.
    #[error("{file}: {reason}")]
    Unreadable {
        /// The file.
        file: String,
        /// The cause.
        reason: String,
    },
}

struct Reason<'a>(&'a Option<Box<str>>, &'a ScenarioErrorKind);

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(key) = self.0 {
            write!(f, "{key}: ")?;
        }
        self.1.fmt(f)
    }
}

impl ScenarioError {
    /// The reason without place and key, for a caller who knows them.
    #[must_use]
    pub fn reason(&self) -> String {
        match self {
            ScenarioError::Scenario { kind, .. } => kind.to_string(),
            ScenarioError::Config(_) | ScenarioError::Unreadable { .. } => self.to_string(),
        }
    }

    /// The error with the source line and a marker.
    #[must_use]
    pub fn render(&self) -> String {
        match self {
            ScenarioError::Scenario { place, key, kind } => place.render(&Reason(key, kind)),
            ScenarioError::Config(error) => error.render(),
            ScenarioError::Unreadable { .. } => self.to_string(),
        }
    }
}

/// The reasons for rejecting a scenario.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScenarioErrorKind {
    /// Invalid TOML, an unknown key, or a value of the wrong type.
    #[error("{0}")]
    Toml(String),
    /// Neither `nodes` nor `config`, or both.
    #[error("requires either nodes or config")]
    NodesOrConfig,
    /// Neither a number of nodes nor a list of unique ids.
    #[error("expected a number from 1 to 2000, or a list of unique node ids above 0")]
    Nodes,
    /// Neither one number of votes nor one for each node.
    #[error("expected one number for all nodes, or a list with one for each of {0} nodes")]
    Votes(usize),
    /// Not a name of [`Compat`](quorate_engine::Compat).
    #[error(
        "unknown behaviour; expected uint8-quorum, lost-tracking, wrapping-votes, no-extra-info \
         or corosync-3.1"
    )]
    Compat,
    /// An invalid corosync key or value; the text names the key.
    #[error("{0}")]
    Key(String),
    /// An unreadable file.
    #[error("cannot be read: {0}")]
    File(String),
    /// More than one of `at`, `after`, `pace`, `on_call` and `on_event`.
    #[error("only one of at, after, pace, on_call and on_event is permitted")]
    When,
    /// An unknown event in `on_event`.
    #[error("expected \"delivery\", \"membership\" or \"sync_phase\"")]
    ClusterEvent,
    /// An invalid time.
    #[error("expected a time such as \"500ms\", \"1.5s\" or \"2m\"")]
    Time,
    /// An invalid `pace`.
    #[error("expected \"idle\"")]
    Pace,
    /// A step with an earlier time than the previous one.
    #[error("earlier than the previous step; expected a later time")]
    Backwards,
    /// A step without operation, expectation and condition.
    #[error("does nothing; add an operation, expect, connected or check")]
    Empty,
    /// `node` or `within` in a step that does not use it.
    #[error("only permitted in a step with {0}")]
    OnlyWith(&'static str),
    /// An unknown word in `allow`.
    #[error("expected \"no-connection\", \"lost-connection\", \"unread-events\" or \"restart\"")]
    Allow,
    /// A time or an expectation where only an operation is permitted.
    #[error(
        "only an operation is permitted here; remove at, after, pace, on_call, on_event, expect, connected and check"
    )]
    OnlyOperation,
    /// More than one operation.
    #[error("second operation in one step; move it to a step of its own")]
    SecondOperation,
    /// Neither an id nor a list of ids.
    #[error("expected a node id or a list of node ids")]
    Ids,
    /// Not an id.
    #[error("expected a node id")]
    Id,
    /// Not a list of ids.
    #[error("expected a list of node ids such as [1, 2]")]
    Members,
    /// Not a list of lists of ids.
    #[error("expected lists of node ids such as [[1], [2, 3]]")]
    Groups,
    /// A node that is not in the node list.
    #[error("node {0} is not in the cluster")]
    UnknownNode(NodeId),
    /// A node that is listed twice.
    #[error("node {0} is listed twice")]
    Twice(NodeId),
    /// An operation that is not possible in the node's state after the previous steps.
    #[error("node {node} is {state} at this point")]
    State {
        /// The node.
        node: NodeId,
        /// Its state.
        state: DaemonState,
    },
    /// A link that the node does not have.
    #[error("node {0} has no link {1}")]
    Link(NodeId, u8),
    /// `false` for a key that only permits `true`.
    #[error("expected true; remove the key otherwise")]
    OnlyTrue,
    /// Not exactly one of `vote`, `master_wins`, `stop` and `unregister`.
    #[error("requires exactly one of vote, master_wins, stop and unregister")]
    Device,
    /// Not exactly one of `value` and `delete`.
    #[error("requires exactly one of value and delete")]
    ValueOrDelete,
    /// A value that no key of corosync has.
    #[error("expected a number or a text")]
    Literal,
    /// An empty expectation.
    #[error("expects nothing; add a condition")]
    NoExpectation,
    /// An unknown service.
    #[error("expected \"votequorum\", \"quorum\", \"cmap\", \"cfg\" or \"cpg\"")]
    Service,
    /// A service without the fault's function.
    #[error("does not have this function; expected \"{0}\"")]
    ServiceOfFunction(&'static str),
    /// Not a function of the C API that sends a request.
    #[error("not a function that sends a request; expected one such as \"votequorum_getinfo\"")]
    Function,
    /// An invalid selection of calls.
    #[error("expected a call's number such as 3, or a range such as \"2-5\" or \"3-\"")]
    Nth,
    /// 0 for a number that starts at 1.
    #[error("expected a number above 0")]
    Zero,
    /// An invalid probability.
    #[error("expected a probability from 0.0 to 1.0")]
    Probability,
    /// More than one of `nth`, `every` and `probability`.
    #[error("only one of nth, every and probability is permitted")]
    CallSelection,
    /// An unknown error.
    #[error("unknown error; expected a name such as \"CS_ERR_TRY_AGAIN\"")]
    ErrorName,
    /// An invalid `drop`.
    #[error("expected \"request\" or \"reply\"")]
    Drop,
    /// An invalid `burst`.
    #[error("expected a number from 1 to 10000")]
    Burst,
    /// Not exactly one kind of fault.
    #[error("requires exactly one of error, delay, drop, stall, burst and hold_events")]
    FaultAction,
    /// `hold_events` for selected calls.
    #[error("hold_events cannot be combined with function, nth, every or probability")]
    HoldsCalls,
    /// An error that connect calls do not return.
    #[error(
        "connect calls only return CS_ERR_TRY_AGAIN, CS_ERR_ACCESS, CS_ERR_NOT_SUPPORTED or \
         CS_ERR_LIBRARY"
    )]
    Refusal,
    /// A fault other than `error` for connect calls.
    #[error("only error can be injected into a connect call")]
    Connecting,
    /// A fault of the reply to a call without one.
    #[error("corosync does not reply to this call; only delay and drop = \"request\" apply")]
    Unanswered,
    /// A fault that no step can switch on.
    #[error("a fault that is off requires a name, for a step to switch it on")]
    NamelessFault,
    /// No event, with the possible ones.
    #[error("requires an event; expected one of {0}")]
    NoEvent(String),
    /// An unknown event, with the service and its events.
    #[error("not an event of {0}; expected one of {1}")]
    Event(&'static str, String),
    /// An unknown argument or a value that none has, with the event's arguments.
    #[error("not an argument of this event, or of the wrong type; expected one of {0}")]
    Argument(String),
    /// An invalid number of violations.
    #[error("expected a number or \"any\"")]
    Violations,
    /// An operation on a `corosync-qnetd` that does not exist.
    #[error("the cluster has no corosync-qnetd; it requires a quorum device of model net")]
    NoQnetd,
    /// `corosync-qnetd` in two groups.
    #[error("qnetd is named twice")]
    QnetdTwice,
    /// A result of heuristics that no device runs.
    #[error(
        "the quorum device has no heuristics; they require quorum.device.heuristics.mode on or sync"
    )]
    NoHeuristics,
    /// A share above 100 %.
    #[error("expected a percentage from 0 to 100")]
    Percent,
    /// A node's own file that does not have it.
    #[error("node {0} is not in the node list of this file")]
    NotInOwnFile(NodeId),
    /// An unknown fault.
    #[error("unknown fault; expected the name of a [[fault]]")]
    UnknownFault,
    /// A signal that steps cannot send.
    #[error("expected \"KILL\", \"TERM\", \"STOP\" or \"CONT\"")]
    Signal,
    /// An invalid `schedule` or `random`.
    #[error("expected \"seeded\"")]
    Seeded,
    /// An invalid `libraries`.
    #[error("expected \"installed\" or \"quorate\"")]
    Libraries,
    /// An invalid `date`.
    #[error("expected a date from 1970 to 2200, such as \"2030-01-31T12:00:00Z\"")]
    Date,
    /// An invalid `command`.
    #[error("expected a shell command in quotes, or a list of a program and its arguments")]
    Command,
    /// A `check` that would always hold.
    #[error("is empty, and would always hold; expected a shell command")]
    EmptyCheck,
    /// An invalid property.
    #[error("expected a shell command in quotes, or a list of them")]
    Property,
    /// Invalid nodes of a program.
    #[error("expected \"all\", a node id or a list of node ids")]
    ProgramNodes,
    /// Two programs that steps cannot tell apart.
    #[error("node {0} has another program '{1}'; give each a name of its own")]
    SameName(NodeId, String),
    /// A `restart_after` or `timeout` that would let no time pass.
    #[error("expected a time of at least 1ms")]
    ShortTime,
    /// An invalid `private`.
    #[error(
        "expected a list of absolute paths like [\"/run\"], without \"/\", \"/proc\", \"/dev\" or \"..\""
    )]
    Private,
    /// An invalid `users`.
    #[error("expected a list of names like [\"hacluster\"] or [\"user:group\"]")]
    Users,
    /// `users` without `private`.
    #[error("users exist only in a node's namespaces; add private = []")]
    UsersNotPrivate,
    /// An invalid state.
    #[error("expected \"up\", \"down\" or \"paused\"")]
    DaemonState,
}

impl ScenarioErrorKind {
    /// Whether the text begins with the key.
    pub(super) fn names_key(&self) -> bool {
        matches!(self, ScenarioErrorKind::Key(_))
    }
}
