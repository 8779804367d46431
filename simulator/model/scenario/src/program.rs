//! The programs that a scenario runs on its nodes, and the properties that they must have.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::check::Place;
use crate::error::ScenarioErrorKind;
use crate::toml_values::node;

/// The default of [`Properties::within`].
const WITHIN: Duration = Duration::from_secs(60);

/// A table `[[program]]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Program {
    /// Its name in steps and in the output.
    pub name: String,
    /// The program and its arguments.
    pub words: Vec<OsString>,
    /// Each of them runs it.
    pub nodes: Vec<NodeId>,
    /// The time after which it is started again if it has failed.
    pub restart_after: Option<Duration>,
    /// The time between SIGTERM at the end of the run and SIGKILL, if the scenario sets it.
    pub stop_timeout: Option<Duration>,
    /// What it requires of its nodes, if they have namespaces for it.
    pub private: Option<Private>,
    /// Whether it is the test's client: a search sends it no signals, and its use of corosync is not judged.
    pub is_client: bool,
    /// Whether a program on the command line takes its place.
    pub is_replaceable: bool,
}

/// The table `[main]`: the program that `quorate run` otherwise takes from its command line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Main {
    /// The program and its arguments.
    pub words: Vec<OsString>,
    /// Its node; `None` for the first.
    pub node: Option<NodeId>,
}

/// What a node has of its own. It applies to all programs and checks of the node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Private {
    /// Absolute paths of directories.
    pub paths: Vec<PathBuf>,
    /// Accounts that are further names of root: `USER` or `USER:GROUP`.
    pub users: Vec<String>,
}

impl Private {
    /// The sum of what these programs require of a node; `None` if it needs no namespaces.
    #[must_use]
    pub fn of_node(programs: &[Program], node: NodeId) -> Option<Self> {
        let here = programs
            .iter()
            .filter(|program| program.nodes.contains(&node));
        let all = here.filter_map(|program| program.private.clone());
        all.reduce(|mut sum, mut more| {
            sum.paths.append(&mut more.paths);
            more.users.retain(|user| !sum.users.contains(user));
            sum.users.append(&mut more.users);
            sum
        })
    }
}

impl Program {
    /// A program that is named after its file, and is not restarted.
    #[must_use]
    pub fn new(words: Vec<OsString>, nodes: Vec<NodeId>) -> Self {
        let name = words.first().and_then(|word| Path::new(word).file_name());
        let name = name.unwrap_or_default().to_string_lossy().into_owned();
        Self {
            name,
            words,
            nodes,
            restart_after: None,
            stop_timeout: None,
            private: None,
            is_client: false,
            is_replaceable: false,
        }
    }
}

/// Shell commands that examine what programs have done. Each holds if it exits with 0.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Properties {
    /// They hold at any moment.
    pub invariants: Vec<Property>,
    /// They come to hold on the quorate nodes after the last step, while partitions and dead nodes stay.
    pub progress: Vec<Property>,
    /// They come to hold once the cluster is whole again after that.
    pub eventually: Vec<Property>,
    /// The virtual time that each of these two phases may take.
    pub within: Duration,
}

impl Default for Properties {
    fn default() -> Self {
        Self {
            invariants: Vec::new(),
            progress: Vec::new(),
            eventually: Vec::new(),
            within: WITHIN,
        }
    }
}

impl Properties {
    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.invariants.is_empty() && !self.follow_repairs()
    }

    /// Whether the run repairs the cluster after the last step, and waits for one of them.
    #[must_use]
    pub fn follow_repairs(&self) -> bool {
        !(self.progress.is_empty() && self.eventually.is_empty())
    }

    /// The three lists, each with its key.
    #[must_use]
    pub fn lists(&self) -> [(&'static str, &[Property]); 3] {
        [
            ("invariant", &self.invariants),
            ("progress", &self.progress),
            ("eventually", &self.eventually),
        ]
    }
}

/// One of the [`Properties`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Property {
    /// The command for `sh -c`.
    pub command: String,
    /// Its line, unless it is an option of the command line.
    pub place: Option<Place>,
    /// Where the command runs.
    pub nodes: PropertyNodes,
}

/// The nodes on which a property is examined.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum PropertyNodes {
    /// All for `progress`, otherwise that of the main program, with or without power.
    #[default]
    Default,
    /// All that have power.
    All,
    /// Those of the list that have power.
    Listed(Vec<NodeId>),
}

/// The programs of a node that a step concerns.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, program = \"name\" }"
)]
pub struct Target {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// The program's name; `None` for all.
    pub program: Option<String>,
}

/// An operation names a program that its node does not have.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    #[error("node {0} has no program")]
    NoProgram(NodeId),
    #[error("node {node} has no program '{name}'; expected {}", .known.join(" or "))]
    UnknownName {
        node: NodeId,
        name: String,
        known: Vec<String>,
    },
}

impl Target {
    /// All programs of a node.
    #[must_use]
    pub fn all(node: NodeId) -> Self {
        let program = None;
        Self { node, program }
    }

    /// Whether it includes the program of this name on this node.
    #[must_use]
    pub fn includes(&self, node: NodeId, name: &str) -> bool {
        self.node == node && self.program.as_ref().is_none_or(|program| program == name)
    }

    /// Fails unless it includes one of these programs, each a node and a name.
    ///
    /// # Errors
    ///
    /// With the programs that the node has.
    pub fn find<'a>(
        &self,
        programs: impl Iterator<Item = (NodeId, &'a str)>,
    ) -> Result<(), TargetError> {
        let node = self.node;
        let names: Vec<_> = programs
            .filter(|(at, _)| *at == node)
            .map(|(_, name)| name)
            .collect();
        match &self.program {
            _ if names.is_empty() => Err(TargetError::NoProgram(node)),
            Some(name) if !names.contains(&name.as_str()) => Err(TargetError::UnknownName {
                node,
                name: name.clone(),
                known: names.into_iter().map(str::to_owned).collect(),
            }),
            _ => Ok(()),
        }
    }
}

/// A signal for programs of a node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, signal = \"KILL\" }"
)]
pub struct Signalling {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// The signal.
    pub signal: Signal,
    /// The program's name; `None` for all.
    pub program: Option<String>,
}

impl Signalling {
    /// The programs that receive it.
    #[must_use]
    pub fn target(&self) -> Target {
        let (node, program) = (self.node, self.program.clone());
        Target { node, program }
    }
}

/// The signals that steps send. Their names are those of kill(1), with or without `SIG`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE", try_from = "String")]
pub enum Signal {
    /// Ends all processes of the program at once.
    Kill,
    /// Asks the program to end.
    Term,
    /// Freezes all its processes.
    Stop,
    /// Lets them continue.
    Cont,
}

impl Signal {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Kill, Self::Term, Self::Stop, Self::Cont];
}

/// `SIGKILL`
impl fmt::Display for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Kill => "SIGKILL",
            Self::Term => "SIGTERM",
            Self::Stop => "SIGSTOP",
            Self::Cont => "SIGCONT",
        })
    }
}

impl FromStr for Signal {
    type Err = ScenarioErrorKind;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let name = name.to_ascii_uppercase();
        let name = format!("SIG{}", name.strip_prefix("SIG").unwrap_or(&name));
        let found = Self::ALL
            .into_iter()
            .find(|signal| signal.to_string() == name);
        found.ok_or_else(|| "expected \"KILL\", \"TERM\", \"STOP\" or \"CONT\"".into())
    }
}

impl TryFrom<String> for Signal {
    type Error = ScenarioErrorKind;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        name.parse()
    }
}

/// What an operation does to programs. The cluster leaves it to its caller.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramAction {
    /// Ends them at one instant, for good.
    PowerOff,
    /// Starts those that do not run.
    Start,
    /// Sends a signal to those that run.
    Signal(Signal),
    /// Shows them a new corosync.conf, if their node is private.
    Configure,
}
