//! `quorate agent`: a hidden subcommand through which a cluster of `--real` talks to a node's
//! corosync.
//!
//! Each real corosync runs in its own namespaces, so the process that controls the cluster cannot
//! connect to it. That process therefore starts an agent inside each node. Without arguments, the
//! agent prints an [`Observation`] as a line of JSON whenever the node's state changes. With
//! `--do`, the agent sends one request to corosync, and prints the resulting `cs_error_t`.

use std::time::Duration;

use quorate_client::votequorum::InfoFlags;
use quorate_client::{
    Cfg, Cmap, Endpoint, Error, Options, Quorum, TrackFlags, VoteQuorum, quorum, wait,
};
use quorate_machines::Observation;
use quorate_proto::CsError;
use quorate_scenario::Operation;
use quorate_scenario::message::{NodeStatus, Qdevice, RingId};

use crate::corosync_client::{QuorumState, query};
use crate::exit::{CommandError, Exit};
use crate::output;

/// The pause before the agent reconnects or repeats a failed request.
const RETRY: Duration = Duration::from_millis(20);
/// The time between two queries of the node's state, which reveal the changes that cause no event.
const INTERVAL: Duration = Duration::from_millis(200);

/// How many times `--do` tries its request, which fails for a while if corosync is still starting
/// or is synchronizing with other nodes.
const ATTEMPTS: u32 = 500;

/// Report the state of the local corosync, or send it one request.
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Carry out this operation, and print the number of its cs_error_t
    #[arg(long = "do")]
    operation: Option<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let endpoint = Endpoint::with_run_dir(None);
    let mut options = Options {
        endpoint,
        timeout: None,
        busy_poll: false,
    };
    let Some(text) = &arguments.operation else {
        let mut last = None;
        loop {
            // Reconnect for ever. The cluster kills this process when the node's corosync ends.
            drop(observe(&options, &mut last));
            std::thread::sleep(RETRY);
        }
    };
    options.timeout = Some(RETRY * ATTEMPTS);
    let operation: Operation = toml::from_str(text).map_err(CommandError::usage)?;
    let mut code = CsError::CS_OK;
    // Repeat the request while corosync is busy or cannot be reached yet.
    for _ in 0..ATTEMPTS {
        code = request(&options, &operation).map_or_else(|error| error.code(), |()| CsError::CS_OK);
        if ![CsError::CS_ERR_TRY_AGAIN, CsError::CS_ERR_LIBRARY].contains(&code) {
            break;
        }
        std::thread::sleep(RETRY);
    }
    output::print(code as u32)?;
    Ok(Exit::Success)
}

/// Carries out a step of a scenario on the local corosync: sets votes or expected votes, reloads
/// the configuration, or sets or deletes a cmap key. Fails for any other operation.
fn request(options: &Options, operation: &Operation) -> Result<(), Error> {
    match operation {
        Operation::SetVotes(set) => VoteQuorum::connect(options)?.set_votes(set.node, set.votes),
        Operation::SetExpected(set) => VoteQuorum::connect(options)?.set_expected_votes(set.votes),
        Operation::Reload(_) => Cfg::connect(options)?.reload(),
        Operation::SetKey(key) => match key
            .typed()
            .map_err(|_| Error::Argument("an invalid value"))?
        {
            (_, key, Some(value)) => {
                let (kind, bytes) = value.encode();
                Cmap::connect(options)?.set_bytes(key, kind, &bytes)
            }
            (_, key, None) => Cmap::connect(options)?.delete(key),
        },
        _ => Err(Error::Argument("not a request to corosync")),
    }
}

/// Prints the node's state whenever it differs from `last`, the state that was printed before.
/// Returns only when a call to corosync fails.
fn observe(options: &Options, last: &mut Option<Observation>) -> Result<(), Error> {
    let (votequorum, quorum) = (VoteQuorum::connect(options)?, Quorum::connect(options)?);
    quorum.track(TrackFlags::CURRENT | TrackFlags::CHANGES)?;
    // The sequence number of the last ring whose synchronization is over. libquorum sends its
    // quorum event at that moment.
    let mut synchronized = None;
    loop {
        let QuorumState { local, ring, view } = query(&votequorum)?;
        for event in quorum.queued_events() {
            if let quorum::Event::Quorum { ring, .. } = event? {
                synchronized = Some(ring.seq);
            }
        }
        let has = |flag| local.flags.contains(flag);
        let status = NodeStatus {
            quorate: view.quorate,
            ring: RingId {
                node: ring.node.0,
                seq: ring.seq,
            },
            members: view.members,
            votes: local.votes,
            expected_votes: local.expected_votes,
            highest_expected: local.highest_expected,
            total_votes: local.total_votes,
            quorum: local.quorum,
            flags: local.flags.0,
            qdevice: has(InfoFlags::QDEVICE_REGISTERED).then(|| Qdevice {
                name: local.qdevice_name.clone(),
                votes: local.qdevice_votes,
                alive: has(InfoFlags::QDEVICE_ALIVE),
                casts_vote: has(InfoFlags::QDEVICE_CAST_VOTE),
            }),
            ..NodeStatus::default()
        };
        let observation = Observation {
            status,
            is_synchronized: synchronized == Some(ring.seq),
        };
        // After a change, query again without waiting, because further changes may have followed.
        if last.as_ref() != Some(&observation) {
            // Serializing numbers and strings cannot fail, and the reader outlives this process.
            let _ = output::print(serde_json::to_string(&observation).unwrap_or_default());
            *last = Some(observation);
            continue;
        }
        wait::readable(quorum.descriptors(), Some(INTERVAL))?;
    }
}
