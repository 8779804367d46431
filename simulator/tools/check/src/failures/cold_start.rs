//! Finds the nodes that must boot before a cluster has quorum, after all nodes were down.

use quorate_cluster::OperationError;

use super::sampling::heaviest_first;
use super::baseline::Subject;

/// The nodes that a cold start needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ColdStart {
    /// This number of nodes is enough, whichever they are.
    pub any: usize,
    /// A smallest set of nodes that is enough.
    pub fewest: Vec<u32>,
    /// The nodes without which all others together get no quorum.
    pub essential: Vec<u32>,
}

/// Boots the nodes with the most votes first, and then those with the fewest. The node with the
/// quorum device's server may weigh more than its votes, so it is also tried as the heaviest.
pub(super) fn simulate(
    subject: &Subject<'_>,
    classes: &[Vec<u32>],
) -> Result<ColdStart, OperationError> {
    let nodes = heaviest_first(subject);
    let mut orders = vec![nodes.clone(); 2];
    orders[1].sort_by_key(|node| Some(*node) != subject.server());
    orders.dedup();
    let mut start = ColdStart {
        any: 0,
        fewest: nodes,
        essential: Vec::new(),
    };
    for mut order in orders {
        let count = nodes_until_quorum(subject, &order)?;
        if count < start.fewest.len() {
            start.fewest = order[..count].to_vec();
        }
        order.reverse();
        start.any = start.any.max(nodes_until_quorum(subject, &order)?);
    }
    if start.any == subject.members.len() {
        for class in classes {
            if !subject.has_quorum_after_start_of(&subject.rest(&class[..1]))? {
                start.essential.extend(class);
            }
        }
    }
    start.fewest.sort_unstable();
    start.essential.sort_unstable();
    Ok(start)
}

/// Finds by bisection how many of these nodes must boot, counted from the first.
fn nodes_until_quorum(subject: &Subject<'_>, order: &[u32]) -> Result<usize, OperationError> {
    let mut too_few = 0;
    let mut enough = order.len();
    while too_few + 1 < enough {
        let count = (too_few + enough) / 2;
        if subject.has_quorum_after_start_of(&order[..count])? {
            enough = count;
        } else {
            too_few = count;
        }
    }
    Ok(enough)
}
