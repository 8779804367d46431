//! Generates `corosync.conf`.

use std::fmt::Write as _;
use std::path::Path;

use crate::cluster::{Transport, address};

/// Settings of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) nodes: usize,
    pub(crate) transport: Transport,
    /// Whether each node has a second link.
    pub(crate) two_links: bool,
    pub(crate) token: u32,
    pub(crate) votes: Vec<u32>,
    pub(crate) quorum: String,
    pub(crate) totem: String,
    pub(crate) system: String,
    pub(crate) sections: String,
}

impl Settings {
    /// The configuration of a node with this `state_dir`. `nodes` are the ids in the node list.
    pub(crate) fn render(&self, state: &Path, nodes: &[u32]) -> String {
        let mut text = String::new();
        let transport = match self.transport {
            Transport::Knet => "knet",
            Transport::Udpu => "udpu",
        };
        // token_coefficient would increase the token timeout with the number of nodes.
        let _ = writeln!(
            text,
            "totem {{\nversion: 2\ncluster_name: quorate\ntransport: {transport}\n\
             token: {}\ntoken_coefficient: 0\ncrypto_cipher: none\ncrypto_hash: none\n{}\n}}",
            self.token, self.totem
        );
        let _ = writeln!(text, "nodelist {{");
        for &id in nodes {
            let votes = self
                .votes
                .get(id as usize - 1)
                .map_or_default(|votes| format!("quorum_votes: {votes}\n"));
            let second = match self.two_links {
                true => format!("ring1_addr: {}\n", address(1, id)),
                false => String::new(),
            };
            let _ = writeln!(
                text,
                "node {{\nname: node{id}\nnodeid: {id}\nring0_addr: {}\n{second}{votes}}}",
                address(0, id)
            );
        }
        let _ = writeln!(text, "}}");
        let _ = writeln!(
            text,
            "quorum {{\nprovider: corosync_votequorum\n{}\n}}",
            self.quorum
        );
        // With real-time priority, a busy corosync can starve the machine.
        let priority = match self.system.contains("sched_rr") {
            true => "",
            false => "sched_rr: no\n",
        };
        let _ = writeln!(
            text,
            "system {{\nstate_dir: {}\nmove_to_root_cgroup: no\n{priority}{}\n}}",
            state.display(),
            self.system
        );
        let _ = writeln!(
            text,
            "logging {{\nto_stderr: yes\nto_syslog: no\nto_logfile: no\ntimestamp: hires\n}}"
        );
        let _ = writeln!(text, "{}", self.sections);
        text
    }
}
