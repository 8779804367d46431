//! Finds the nodes that must boot before a cluster has quorum, after all nodes were down.
//!
//! A cold start can need more nodes than a running cluster does, for example because of
//! `wait_for_all`. So it is simulated separately, by stopping all nodes and starting only some of
//! them.

use quorate_cluster::OperationError;

use super::baseline::Baseline;
use super::sampling::heaviest_first;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ColdStart {
    /// The number of booted nodes that always gives quorum, whichever nodes they are.
    pub any: usize,
    /// The ids of a smallest set of nodes that gets quorum after booting.
    pub fewest: Vec<u32>,
    /// The nodes that must boot in any case: without any one of them, all other nodes together get
    /// no quorum.
    pub essential: Vec<u32>,
}

/// Finds the nodes that must boot. Of each class of interchangeable nodes, only one node is tested
/// for being essential.
///
/// Booting the nodes with the most votes first gives the best case, and the reverse order gives the
/// worst case. The node that runs the quorum device's server may count for more than its votes, so
/// an order that begins with that node is tried too.
pub(super) fn simulate(
    baseline: &Baseline<'_>,
    classes: &[Vec<u32>],
) -> Result<ColdStart, OperationError> {
    let nodes = heaviest_first(baseline);
    let mut orders = vec![nodes.clone(); 2];
    // `false` sorts first, so the second order begins with the server's node.
    orders[1].sort_by_key(|node| Some(*node) != baseline.server());
    orders.dedup();
    let mut start = ColdStart {
        any: 0,
        fewest: nodes,
        essential: Vec::new(),
    };
    for mut order in orders {
        let count = nodes_until_quorum(baseline, &order)?;
        if count < start.fewest.len() {
            start.fewest = order[..count].to_vec();
        }
        order.reverse();
        start.any = start.any.max(nodes_until_quorum(baseline, &order)?);
    }
    // A node can be essential only if the worst case needs all nodes.
    if start.any == baseline.members.len() {
        for class in classes {
            if !baseline.has_quorum_after_start_of(&baseline.rest(&class[..1]))? {
                start.essential.extend(class);
            }
        }
    }
    start.fewest.sort_unstable();
    start.essential.sort_unstable();
    Ok(start)
}

/// Returns how many nodes must boot, in the given order, until they have quorum. The search is a
/// bisection, and assumes that all nodes together have quorum.
fn nodes_until_quorum(baseline: &Baseline<'_>, order: &[u32]) -> Result<usize, OperationError> {
    let mut too_few = 0;
    let mut enough = order.len();
    while too_few + 1 < enough {
        let count = (too_few + enough) / 2;
        if baseline.has_quorum_after_start_of(&order[..count])? {
            enough = count;
        } else {
            too_few = count;
        }
    }
    Ok(enough)
}
