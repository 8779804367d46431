//! Finds out whether one of two nodes may continue alone.
//!
//! With `two_node`, corosync gives quorum to both halves of a split, and leaves it to fencing to end
//! one of them. So the quorum of a lone node counts only once the other node is known to be down.
//! `machine/two_node.rs` acts on the answer.

use std::ffi::CString;
use std::path::Path;
use std::time::Duration;

use quorate_client::votequorum::InfoFlags;
use quorate_client::{Cmap, Endpoint, Error, IpcError, Quorum, VoteQuorum, process, wait};

use crate::Standing;
use crate::session::configuration::configured_nodes;
use crate::session::survey::{LOCAL_NODE, join_counts};

/// Where packages and `make install` put Pacemaker's tool. The program's `PATH` is not trusted.
const CIBADMIN: [&str; 2] = ["/usr/sbin/cibadmin", "/usr/local/sbin/cibadmin"];

const TIME_TO_ANSWER: Duration = Duration::from_secs(10);

/// Returns what a node may do that is alone in a quorate ring.
///
/// An event of `quorum` ends the wait for Pacemaker, because another ring may have formed. The error
/// is then the same as if corosync were busy.
pub(crate) fn standing(
    endpoint: &Endpoint,
    quorum: &Quorum,
    votes: &VoteQuorum,
    cmap: &Cmap,
) -> Result<Standing, Error> {
    let info = votes.info(LOCAL_NODE)?;
    // `corosync-quorumtool -e 1` lowers the expected votes until the other node returns.
    if !info.flags.contains(InfoFlags::TWO_NODE) || info.total_votes >= info.highest_expected {
        return Ok(Standing::Confirmed);
    }
    let [events, socket] = quorum.descriptors();
    if !endpoint.is_local_machine(socket) {
        return Ok(Standing::Out);
    }
    let Some(cibadmin) = CIBADMIN.into_iter().find(|path| Path::new(path).exists()) else {
        return Ok(Standing::Out);
    };
    let own = info.node.0;
    let is_other_down = others_are_down(own, cmap)?;
    // Unless Pacemaker runs here and is not stopping, the other node may take this one for down
    // without fencing it.
    let needs_fencing = format!(
        "node_state[@id='{own}' and @expected='member' \
         and not(.//nvpair[@name='shutdown' and @value!='0'])]"
    );
    let records = |condition: &str| {
        let node = format!("configuration/nodes/node[@id='{own}']");
        let path = format!("/cib[status[{needs_fencing} and {condition}]]/{node}");
        let words = [cibadmin, "--query", "--xpath", &path]
            .map(|word| CString::new(word).unwrap_or_default());
        let words = words.each_ref().map(CString::as_c_str);
        process::prints_unseen(&words, events, TIME_TO_ANSWER)
    };
    let standing = if records(&format!("not({is_other_down})")) {
        Standing::Undecided
    } else if records(&is_other_down) {
        Standing::Confirmed
    } else {
        Standing::Out
    };
    match wait::readable([events], Some(Duration::ZERO))? {
        [true] => Err(IpcError::FlowControl.into()),
        [false] => Ok(standing),
    }
}

/// Returns an XPath condition for what Pacemaker records after fencing, after `stonith_admin
/// --confirm`, and after a clean stop. `examples/ncs-alert.sh` makes the same test.
fn others_are_down(own: u32, cmap: &Cmap) -> Result<String, Error> {
    let mut nodes = Vec::from_iter(configured_nodes(cmap)?.iter().map(|it| it.node));
    if nodes.is_empty() {
        nodes.extend(join_counts(cmap)?.into_keys());
    }
    let others = nodes.iter().filter(|node| **node != own);
    let conditions = others.map(|node| format!("node_state[@id='{node}' and @expected='down']"));
    let all = conditions.reduce(|all, next| format!("{all} and {next}"));
    Ok(all.unwrap_or_else(|| "false()".to_owned()))
}
