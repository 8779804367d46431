//! Finds out why a quorate node grants no lock, for `quorate status --locks`.

use quorate_client::votequorum::{Info, InfoFlags};
use quorate_client::{Cmap, Error, NodeState, Options, Quorum, VoteQuorum};

use crate::fencing::{LoneNode, Record};
use crate::session::survey::LOCAL_NODE;
use crate::session::voting::Voting;
use crate::{Electorate, Tie};

/// Why a process of this user cannot register on this node, although corosync reports quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// The ring has only `votes` of the `total` in the node list.
    NoMajority {
        votes: u64,
        total: u64,
        /// The node whose half counts, if the ring is the other half.
        tie_breaker: Option<u32>,
        remedy: Override,
    },
    /// This node of a pair is alone, and Pacemaker has no evidence that the other is down.
    AwaitsFencing,
    /// This node of a pair is alone, and no running Pacemaker answers.
    NoPacemaker(Override),
}

/// How an administrator can let the present ring count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Override {
    /// By `corosync-quorumtool -e` with this number.
    Expect(u32),
    /// Likewise, but only after the same number has been removed from corosync.conf.
    RemoveAndExpect(u32),
    /// Corosync takes no lower expected votes, so only another node list helps.
    EditNodeList,
}

impl Obstacle {
    /// Returns `None` if the node grants locks, or has no quorum.
    ///
    /// # Errors
    ///
    /// If corosync cannot be reached.
    pub fn find(options: &Options) -> Result<Option<Self>, Error> {
        let votequorum = VoteQuorum::connect(options)?;
        let local = votequorum.info(LOCAL_NODE)?;
        if !local.flags.contains(InfoFlags::QUORATE) {
            return Ok(None);
        }
        let cmap = Cmap::connect(options)?;
        let voting = Voting::read(&cmap, &votequorum)?;
        let electorate = voting.electorate(&local);
        let remedy = Override::of(&voting, &local);
        // While a ring forms, the quorum service still reports the last one, which `local` does not fit.
        let is_member = |node: &u32| {
            let info = votequorum.info(*node);
            info.is_ok_and(|info| matches!(info.state, NodeState::Member | NodeState::Leaving))
        };
        let nodes = Vec::from_iter(electorate.votes.keys().copied().filter(is_member));
        if !electorate.counts(&nodes) {
            return Ok(Some(Self::no_majority(&electorate, &nodes, remedy)));
        }
        if !electorate.is_pair() || nodes.len() > 1 {
            return Ok(None);
        }
        let lone = LoneNode {
            own: local.node.0,
            electorate: &electorate,
            endpoint: &options.endpoint,
            quorum: &Quorum::connect(options)?,
            cmap: &cmap,
        };
        Ok(match lone.ask()? {
            Record::Down => None,
            Record::Member | Record::Stranger => Some(Self::AwaitsFencing),
            Record::Unavailable => Some(Self::NoPacemaker(remedy)),
        })
    }

    fn no_majority(electorate: &Electorate, nodes: &[u32], remedy: Override) -> Self {
        let votes = electorate.votes_of(nodes);
        let tie_breaker = match electorate.tie {
            Tie::Node(node) if 2 * votes == electorate.total => Some(node),
            _ => None,
        };
        Self::NoMajority {
            votes,
            total: electorate.total,
            tie_breaker,
            remedy,
        }
    }
}

impl Override {
    fn of(voting: &Voting, local: &Info) -> Self {
        // Corosync refuses a number below the present votes.
        let votes = local.total_votes;
        if !voting.takes_override(local) {
            Self::EditNodeList
        } else if voting.expected_in_file == Some(votes) {
            Self::RemoveAndExpect(votes)
        } else if voting.configured_votes() == votes {
            // A device's votes have brought the ring to the sum of the node list.
            Self::Expect(votes + 1)
        } else {
            Self::Expect(votes)
        }
    }
}
