//! Plays histories in a real cluster.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use quorate_scenario::{DeviceAction, Operation};
use quorate_testkit::{CProgram, Cluster, Library, Load, Node, wait_until};

use super::configurations::{Configuration, TOKEN};
use super::device::Device;
use super::history::{World, numbers, reloaded};
use super::play::{Answers, Step};
use super::rings::{rings_in, time_of_day};

pub(crate) struct Real {
    configuration: Configuration,
    // Dropped before the nodes that the devices run on.
    devices: BTreeMap<u32, Device>,
    cluster: Cluster,
    program: PathBuf,
    device_program: PathBuf,
    world: World,
    /// Length of each node's log at the end of the previous step.
    read: Vec<usize>,
}

/// `requests.c` and `device.c`, compiled once.
fn programs() -> (PathBuf, PathBuf) {
    static BUILT: OnceLock<(PathBuf, PathBuf)> = OnceLock::new();
    let build = |name: &str| {
        let program =
            CProgram::new(name).source(&format!("tests/simulator/conformance/histories/{name}.c"));
        program.link("votequorum").build()
    };
    BUILT
        .get_or_init(|| (build("requests"), build("device")))
        .clone()
}

impl Real {
    /// A cluster with no daemon running yet.
    pub(crate) fn new(configuration: &Configuration) -> Self {
        let cluster = Cluster::builder()
            .nodes(configuration.votes.len())
            .token(TOKEN)
            .votes(configuration.votes)
            .section("logging {\ndebug: on\n}")
            .prepare();
        let nodes = configuration.first_nodes();
        cluster.write_node_list(&nodes, &configuration.quorum_section(nodes.len()));
        let (program, device_program) = programs();
        Real {
            configuration: *configuration,
            devices: BTreeMap::new(),
            read: vec![0; cluster.nodes().len()],
            cluster,
            program,
            device_program,
            world: World::new(configuration),
        }
    }

    pub(crate) fn step(&mut self, operations: &[Operation]) -> Step {
        let since = time_of_day();
        let (mut removed, mut result) = (Vec::new(), String::new());
        for operation in operations {
            if let Operation::Reload(reload) = operation {
                let (on, nodes) = reloaded(reload);
                removed = self.world.members(on);
                removed.retain(|member| !nodes.contains(member));
            }
            result = self.perform(operation);
        }
        let answers = self.settled(operations);
        let logs = self.new_logs();
        let missed = |node: &u32| !logs[*node as usize - 1].contains("Config reload requested");
        Step {
            operations: operations.to_vec(),
            result,
            rings: rings_in(logs.iter().map(String::as_str), since),
            missed_reload: removed.into_iter().filter(missed).collect(),
            answers,
        }
    }

    /// What the nodes have logged since the last call.
    fn new_logs(&mut self) -> Vec<String> {
        let logs = self.cluster.nodes().iter().map(|node| node.log());
        let new = logs.zip(&mut self.read).map(|(log, read)| {
            let whole_lines = log.rfind('\n').map_or(0, |end| end + 1);
            let new = log[*read..whole_lines].to_owned();
            *read = whole_lines;
            new
        });
        new.collect()
    }

    fn ask(&self, node: u32, arguments: &[String]) -> Result<String, String> {
        let command = self.cluster.node(node).command(&self.program);
        let mut command = command.with_args(arguments);
        Library::Original.apply(&mut command, Load::Path);
        let output = command.output().map_err(|why| why.to_string())?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        match output.status.success() {
            true => Ok(text),
            false => Err(format!("node {node}, {}: {text}", output.status)),
        }
    }

    fn change(&self, on: u32, words: &[&dyn ToString]) -> String {
        let words: Vec<String> = words.iter().map(|word| word.to_string()).collect();
        let answer = self.ask(on, &words);
        answer.unwrap_or_else(|why| panic!("{why}")).trim().into()
    }

    /// The state reported by every running node. An error until each ring has exactly the nodes that can
    /// reach each other.
    fn answers(&self) -> Result<Answers, String> {
        let show = ["show".to_owned(), self.cluster.nodes().len().to_string()];
        let mut rings = BTreeMap::new();
        let mut answers = Answers::new();
        for &node in &self.world.running {
            if !self.cluster.node(node).is_running() {
                return Err(format!("node {node} is not running"));
            }
            // votequorum names the new members before it has their votes.
            let log = self.cluster.node(node).log();
            if log.rfind("Completed service synchronization") < log.rfind("A new membership") {
                return Err(format!("node {node} is synchronizing"));
            }
            let text = self.ask(node, &show)?;
            let mut lines = text.lines().map(str::to_owned);
            let ring = lines.next().unwrap_or_default();
            let lines: Vec<String> = lines.collect();
            let members = self.world.members(node);
            let names: String = members.iter().map(|member| format!(" {member}")).collect();
            if !lines[0].ends_with(&format!("members{names}")) {
                return Err(format!("node {node} should be with{names}: {text}"));
            }
            if rings.entry(members).or_insert_with(|| ring.clone()) != &ring {
                return Err(format!("node {node} is in another ring: {text}"));
            }
            answers.insert(node, lines);
        }
        Ok(answers)
    }

    fn perform(&mut self, operation: &Operation) -> String {
        self.world.apply(operation);
        match operation {
            Operation::Up(nodes) => {
                for node in nodes {
                    self.cluster.node(node.0).launch();
                }
            }
            Operation::Kill(nodes) => self.end(&numbers(nodes), Node::kill),
            Operation::Leave(nodes) => self.end(&numbers(nodes), Node::stop),
            Operation::Partition(groups) => {
                let groups = Vec::from_iter(groups.iter().map(|group| numbers(group)));
                let groups = Vec::from_iter(groups.iter().map(Vec::as_slice));
                self.cluster.partition(&groups);
            }
            Operation::Heal => self.cluster.heal(),
            Operation::Reload(reload) => {
                let (on, nodes) = reloaded(reload);
                let quorum = self.configuration.quorum_section(nodes.len());
                self.cluster.write_node_list(&nodes, &quorum);
                let command = self.cluster.node(on).command("corosync-cfgtool");
                let output = command.with_args(["-R"]).output();
                if !output.expect("corosync-cfgtool starts").status.success() {
                    return "refused".to_owned();
                }
            }
            Operation::SetExpected(set) => {
                return self.change(set.node.0, &[&"setexpected", &set.votes]);
            }
            Operation::SetVotes(set) => {
                return self.change(set.sender().0, &[&"setvotes", &set.node.0, &set.votes]);
            }
            Operation::Qdevice(device) => self.operate_device(device.node.0, device.action),
            other => panic!("histories have no '{other}'"),
        }
        "done".to_owned()
    }

    fn end(&mut self, nodes: &[u32], end: fn(&Node)) {
        for node in nodes {
            end(self.cluster.node(*node));
            self.devices.remove(node);
        }
    }

    fn operate_device(&mut self, on: u32, action: DeviceAction) {
        let mut device = match (self.devices.remove(&on), action) {
            (Some(device), _) => device,
            (None, DeviceAction::Start { vote }) => {
                let device = Device::start(self.cluster.node(on), &self.device_program, vote);
                self.devices.insert(on, device);
                return;
            }
            (None, _) => panic!("node {on} has no device"),
        };
        match action {
            DeviceAction::Start { vote } | DeviceAction::Vote(vote) => {
                assert_eq!(device.run(&format!("vote {}", u32::from(vote))), "done");
            }
            DeviceAction::MasterWins(allow) => {
                assert_eq!(device.run(&format!("master {}", u32::from(allow))), "1");
            }
            DeviceAction::Unregister => return assert_eq!(device.run("unregister"), "1"),
            DeviceAction::Stop => return,
            DeviceAction::Hang(_) | DeviceAction::Enabled(_) => {
                unreachable!("these histories have no corosync-qdevice")
            }
        }
        self.devices.insert(on, device);
    }

    /// Polls the nodes until their answers have been stable for [`Configuration::settle`]. Waits for the
    /// expected membership, but for no other value: those are compared.
    fn settled(&mut self, operations: &[Operation]) -> Answers {
        let settle = Duration::from_millis(self.configuration.settle(operations));
        let mut last: Option<(Answers, Instant)> = None;
        wait_until("the nodes to settle", || match self.answers() {
            Err(why) => {
                last = None;
                Err(why)
            }
            Ok(answers) => match &last {
                Some((before, since)) if *before == answers => {
                    if since.elapsed() >= settle {
                        Ok(answers)
                    } else {
                        Err(format!("not for long: {answers:?}"))
                    }
                }
                _ => {
                    last = Some((answers, Instant::now()));
                    Err("a change".to_owned())
                }
            },
        })
    }
}
