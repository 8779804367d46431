//! Finds out whether one of two nodes may continue alone.
//!
//! With `two_node`, corosync gives quorum to both halves of a split, and leaves it to fencing to end
//! one of them. So the quorum of a lone node counts only once the other node is known to be down.
//! `machine/two_node.rs` acts on the answer, and `examples/ncs-alert.sh` applies the same rule.
//!
//! Pacemaker's record `expected="down"` is no proof by itself. A controller also writes it for a
//! lost node that it has never known as a member, as after a split during its start. So the record
//! needs one of two kinds of evidence:
//!
//! * **A clean stop.** The record still has the node's resource history (`lrm`), which only a
//!   member gets, and which fencing erases. After a crash of the controller, its successor can find
//!   the history of a node that it has never known. But it begins its own node's history anew. So
//!   that history must then have begun before the other one ended, and before the node's absence.
//! * **A fencing** that is not older than the node's last presence. The fencer's history outlasts
//!   the node's return and a restart of the local Pacemaker, so dlm_controld compares times too.

use std::ffi::CString;
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::time::Duration;

use quorate_client::{Cmap, Endpoint, Error, IpcError, Quorum, process, wait};

use crate::absence::Absence;
use crate::controller::is_first_controller;
use crate::{Electorate, Standing};

/// Where packages and `make install` put Pacemaker's tools. The program's `PATH` is not trusted.
const TOOL_DIRECTORIES: [&str; 2] = ["/usr/sbin", "/usr/local/sbin"];

/// The times of the operations in a node's resource history, as a path from its record.
const TIMES: &str = "lrm//@last-rc-change";

const TIME_TO_ANSWER: Duration = Duration::from_secs(10);

/// \[OURS\] What the local Pacemaker knows of the other node of a pair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Record {
    /// The node was fenced or has stopped cleanly, or an administrator has said that it is off.
    Down,
    /// The two Pacemakers have worked together, so neither node goes on without fencing.
    Member,
    /// This Pacemaker has not worked with the node. If it has started since the split, the other
    /// node may have gone on because of its earlier stop.
    Stranger,
    /// Pacemaker does not run, is stopping, or cannot be asked.
    Unavailable,
}

impl Record {
    /// `has_watched` says whether this process would have noticed a restart of Pacemaker since its
    /// node became alone.
    #[must_use]
    pub fn standing(self, has_watched: bool) -> Standing {
        match self {
            Self::Down => Standing::Confirmed,
            Self::Member => Standing::Undecided,
            Self::Stranger if has_watched => Standing::Undecided,
            Self::Stranger | Self::Unavailable => Standing::Out,
        }
    }
}

/// The node `own` of a pair, which is alone in a quorate ring.
pub(crate) struct LoneNode<'a> {
    pub(crate) own: u32,
    pub(crate) electorate: &'a Electorate,
    pub(crate) endpoint: &'a Endpoint,
    pub(crate) quorum: &'a Quorum,
    pub(crate) cmap: &'a Cmap,
}

impl LoneNode<'_> {
    /// An event of `quorum` ends the wait for Pacemaker, because another ring may have formed. The
    /// error is then the same as if corosync were busy.
    pub(crate) fn ask(&self) -> Result<Record, Error> {
        if self.electorate.is_overridden {
            return Ok(Record::Down);
        }
        let [events, socket] = self.quorum.descriptors();
        let mut directories = TOOL_DIRECTORIES.into_iter().map(Path::new);
        let tools = directories.find(|directory| directory.join("cibadmin").exists());
        let record = match tools {
            Some(tools) if self.endpoint.is_local_machine(socket) => {
                self.ask_pacemaker(&Pacemaker { tools, events })?
            }
            _ => return Ok(Record::Unavailable),
        };
        match wait::readable([events], Some(Duration::ZERO))? {
            [true] => Err(IpcError::FlowControl.into()),
            [false] => Ok(record),
        }
    }

    fn ask_pacemaker(&self, pacemaker: &Pacemaker<'_>) -> Result<Record, Error> {
        let own = self.own;
        // Without a node list, a node that has never joined is unknown. Pacemaker has no id 0.
        let mut nodes = self.electorate.votes.keys().copied();
        let other = nodes.find(|node| *node != own).unwrap_or(0);
        let records = |condition: &str| {
            pacemaker.records(own, &format!("node_state[@id='{other}'{condition}]"))
        };
        if records(" and @expected='member'") {
            return Ok(Record::Member);
        }
        // The controller is examined last, so that it cannot have crashed before the record was made.
        if records(" and @expected='down' and lrm") && is_first_controller() {
            return Ok(Record::Down);
        }
        if records(" and @expected='down'") {
            let absence = Absence::of(other, own, self.endpoint, self.cmap)?;
            let last_fencing = pacemaker.last_fencing(other);
            if last_fencing.is_some_and(|time| absence.includes(time)) {
                return Ok(Record::Down);
            }
            let own_times = format!("../node_state[@id='{own}']/{TIMES}[. < {}]", absence.since);
            if records(&format!(" and @expected='down' and {TIMES} >= {own_times}")) {
                return Ok(Record::Down);
            }
        }
        Ok(if pacemaker.records(own, "true()") {
            Record::Stranger
        } else {
            Record::Unavailable
        })
    }
}

struct Pacemaker<'a> {
    tools: &'a Path,
    /// Ends each question once it is readable.
    events: BorrowedFd<'a>,
}

impl Pacemaker<'_> {
    fn output(&self, tool: &str, arguments: [&str; 3]) -> Vec<u8> {
        let tool = self.tools.join(tool);
        let [first, second, third] = arguments;
        let words = [&tool.to_string_lossy(), first, second, third]
            .map(|word| CString::new(word).unwrap_or_default());
        let words = words.each_ref().map(CString::as_c_str);
        process::output_unseen(&words, self.events, TIME_TO_ANSWER)
    }

    /// Whether the status section meets an XPath condition while the node `own` is a member that is
    /// not stopping. Any other node can be taken for down without being fenced.
    fn records(&self, own: u32, condition: &str) -> bool {
        let runs = format!(
            "node_state[@id='{own}' and @expected='member' \
             and not(.//nvpair[@name='shutdown' and @value!='0'])]"
        );
        let node = format!("configuration/nodes/node[@id='{own}']");
        let path = format!("/cib[status[{runs} and {condition}]]/{node}");
        let arguments = ["--query", "--xpath", &path];
        !self.output("cibadmin", arguments).is_empty()
    }

    /// Returns when `node` was last fenced or confirmed to be off, in seconds since 1970.
    fn last_fencing(&self, node: u32) -> Option<u64> {
        let arguments = ["--last", &node.to_string(), "--as-node-id"];
        let output = String::from_utf8(self.output("stonith_admin", arguments)).ok()?;
        parse_date(output.split_once("last fenced at:")?.1)
    }
}

/// Converts a date in UTC such as `Sat Jan  9 17:18:51 2027` to seconds since 1970. The C library's
/// functions for that take a lock, which a child of the program could inherit.
fn parse_date(text: &str) -> Option<u64> {
    // The year begins in March here, so that a leap day is its last.
    const MONTHS: [&str; 12] = [
        "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec", "Jan", "Feb",
    ];
    const DAYS_BEFORE_1970: u64 = 719_469;
    let mut words = text.split([' ', ':', '\n']).filter(|word| !word.is_empty());
    let name = words.nth(1)?;
    let month = MONTHS.iter().position(|month| *month == name)? as u64;
    let mut number = || words.next()?.parse::<u16>().ok().map(u64::from);
    let (day, hour, minute, second) = (number()?, number()?, number()?, number()?);
    let year = number()?.checked_sub(month / 10)?;
    let days = year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day;
    Some(((days.checked_sub(DAYS_BEFORE_1970)? * 24 + hour) * 60 + minute) * 60 + second)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn dates_equal_those_of_the_tool_date() {
        let times = Vec::from_iter((0..4_200_000_000_u64).step_by(2_629_801));
        let input = times.iter().map(|time| format!("@{time}\n"));
        let script = "printf %s \"$0\" | LC_ALL=C date --utc --file=- '+%a %b %e %T %Y'";
        let mut command = Command::new("sh");
        let output = command.args(["-c", script, &input.collect::<String>()]);
        let dates = String::from_utf8(output.output().unwrap().stdout).unwrap();
        assert_eq!(Vec::from_iter(dates.lines().filter_map(parse_date)), times);
    }

    #[test]
    fn incomplete_date_is_refused() {
        for text in [
            "",
            "Sat Jan  9 17:18",
            "Sat Sun  9 17:18:51 2027",
            "Sat Jan 1 0:0:0 0",
        ] {
            assert_eq!(parse_date(text), None, "{text}");
        }
    }
}
