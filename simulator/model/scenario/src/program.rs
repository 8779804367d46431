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

/// How long `progress` and `eventually` are each retried if the scenario has no key `within`.
const WITHIN: Duration = Duration::from_mins(1);

/// A program that a run starts on some of its nodes, as a table `[[program]]` describes it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Program {
    /// The name by which steps and the output refer to the program.
    pub name: String,
    /// The executable and its arguments.
    pub words: Vec<OsString>,
    /// The nodes on which the program runs, with one instance on each.
    pub nodes: Vec<NodeId>,
    /// How long the run waits before it restarts the program after a failure, an excused error or a
    /// step's SIGKILL. `None` means that the program is not restarted.
    pub restart_after: Option<Duration>,
    /// How long the program may take to end after the SIGTERM at the end of the run, before it gets
    /// SIGKILL. `None` selects the default.
    pub stop_timeout: Option<Duration>,
    /// The directories, such as `/run`, and the accounts that the program's nodes need in place of
    /// the machine's. If this is set, these nodes are private.
    pub private: Option<Private>,
    /// Whether the program is only a helper of the test, such as a load generator. A search sends
    /// no signals to a helper, and its use of corosync is not checked.
    pub is_client: bool,
    /// Whether a program on the command line of `quorate` overrides `words` (the key
    /// `replaceable`).
    pub is_replaceable: bool,
}

/// The table `[main]`, which gives the main program if the command line names none, and the node on
/// which it runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Main {
    /// The executable and its arguments.
    pub words: Vec<OsString>,
    /// The node of the main program. `None` means the scenario's `default_node`, or else the first
    /// node.
    pub node: Option<NodeId>,
}

/// The directories and accounts that a private node has in place of the machine's. With these,
/// several instances of a daemon can each use a fixed path such as `/run`. They apply to all
/// programs and checks on the node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Private {
    /// The absolute paths of the directories of which the node has its own copy.
    pub paths: Vec<PathBuf>,
    /// The accounts that exist on the node as aliases of root, each written as `USER` or
    /// `USER:GROUP`.
    pub users: Vec<String>,
}

impl Private {
    /// Merges the private directories and accounts of all `programs` that run on `node`. Returns
    /// `None` if the node is not private.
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
    /// Creates a program that is named after its executable.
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

/// The shell commands that state what the programs of a scenario must achieve. A property holds if
/// its command exits with 0.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Properties {
    /// The commands of the key `invariant`, which must hold every time. They run after each step,
    /// and at random times in between.
    pub invariants: Vec<Property>,
    /// The commands that check that the programs still work while parts of the cluster are down.
    /// After the last step, they are retried on the quorate nodes until they hold. Partitions and
    /// dead nodes are not repaired before that.
    pub progress: Vec<Property>,
    /// The commands that check that the programs recover. They are retried until they hold, once
    /// the network is healed and all nodes run again.
    pub eventually: Vec<Property>,
    /// How long, in virtual time, `progress` and `eventually` are each retried before the run
    /// fails.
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
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.invariants.is_empty() && !self.follow_repairs()
    }

    /// Returns whether there are properties that the run tries after its repairs (`progress` and
    /// `eventually`).
    #[must_use]
    pub fn follow_repairs(&self) -> bool {
        !(self.progress.is_empty() && self.eventually.is_empty())
    }

    #[must_use]
    pub fn lists(&self) -> [(&'static str, &[Property]); 3] {
        [
            ("invariant", &self.invariants),
            ("progress", &self.progress),
            ("eventually", &self.eventually),
        ]
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Property {
    /// The command line, which is passed to `sh -c`.
    pub command: String,
    /// The line of the scenario that states the property, or `None` if the property comes from the
    /// command line.
    pub place: Option<Place>,
    pub nodes: PropertyNodes,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum PropertyNodes {
    /// The scenario names no nodes. `progress` then runs on all nodes. `invariant` and `eventually`
    /// run on the main program's node, even if that node is powered off, and on the other nodes
    /// that have power and a program under test.
    #[default]
    Default,
    /// `nodes = "all"`: the command runs on every node that is not powered off.
    All,
    /// The command runs on those of the listed nodes that are not powered off.
    Listed(Vec<NodeId>),
}

/// The programs that a step signals or starts.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, program = \"name\" }"
)]
pub struct Target {
    #[serde(with = "node")]
    pub node: NodeId,
    /// The name of the selected program, or `None` for all programs of the node.
    pub program: Option<String>,
}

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
    #[must_use]
    pub fn all(node: NodeId) -> Self {
        let program = None;
        Self { node, program }
    }

    #[must_use]
    pub fn includes(&self, node: NodeId, name: &str) -> bool {
        self.node == node && self.program.as_ref().is_none_or(|program| program == name)
    }

    /// Checks that the target selects at least one of the existing `programs`, each of which is
    /// given as its node and its name.
    ///
    /// # Errors
    ///
    /// If the target selects no program.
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

/// The argument of the operation `signal`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, signal = \"KILL\" }"
)]
pub struct Signalling {
    #[serde(with = "node")]
    pub node: NodeId,
    pub signal: Signal,
    /// The name of the program that receives the signal, or `None` for all programs of the node.
    pub program: Option<String>,
}

impl Signalling {
    #[must_use]
    pub fn target(&self) -> Target {
        let (node, program) = (self.node, self.program.clone());
        Target { node, program }
    }
}

/// A signal that a step can send to a program. A scenario names it as for kill(1), with or without
/// `SIG`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE", try_from = "String")]
pub enum Signal {
    /// SIGKILL, which ends all processes of the program at once.
    Kill,
    /// SIGTERM, which asks the program to end.
    Term,
    /// SIGSTOP, which freezes all processes of the program.
    Stop,
    /// SIGCONT, which lets the frozen processes of the program continue.
    Cont,
}

impl Signal {
    /// Every signal that a step can send.
    pub const ALL: [Self; 4] = [Self::Kill, Self::Term, Self::Stop, Self::Cont];
}

/// Formats the signal's full name, such as `SIGKILL`.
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
        let name = format!("SIG{}", name.trim_prefix("SIG"));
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

/// What a step orders for the programs of a node. The cluster does not control processes, so it
/// only queues these actions, and the code that runs the programs carries them out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramAction {
    /// Kills all programs of a node at once, and cancels their automatic restarts.
    PowerOff,
    /// Starts the programs that are not running.
    Start,
    Signal(Signal),
    /// Updates the corosync.conf that the programs of a private node see, after a step has replaced
    /// that file.
    Configure,
}
