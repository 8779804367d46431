//! The thread that reads from the connections to corosync.

use super::Sdk;
use super::connections::{Connections, Start, leaving_nodes, quorum_input};
use super::core::{Core, Membership, Registration};
use super::survey::{Addresses, survey};
use crate::group::address;
use crate::{Address, Code, Input, Machine, Reason};
use quorate_client::raw::{CpgAddress, CpgBuffer, CpgEvent, EventBuffer, QuorumBuffer};
use quorate_client::{Error, IpcError, Options, ReplyError};
use quorate_proto::ncs_report::ReportKind;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time without progress after which the state is requested from another member.
const RETRY_TRANSFER_AFTER: Duration = Duration::from_secs(1);

/// How long a side without a majority waits for stopped processes of other sides.
const WAIT_FOR_PEERS: Duration = Duration::from_secs(1);

/// Interval for repeating messages and surveys that corosync has refused for the moment.
const RESEND_AFTER: Duration = Duration::from_millis(5);

/// A lock or handle is released if its thread has not collected it after `MAX_CHECKS` checks. On a
/// busy machine, threads that still wait for a result may need seconds to be scheduled.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const MAX_CHECKS: u32 = 100;

struct Reader<C: 'static> {
    /// Whether the reader has told a simulated cluster that it has work to do after a timeout.
    is_busy: bool,
    sdk: &'static Sdk<C>,
    connections: Arc<Connections>,
    membership: u64,
    cpg: CpgBuffer,
    quorum: QuorumBuffer,
    votes: EventBuffer,
    /// The last value of [`Machine::transfer_progress`]. `progressed` is when that value last
    /// changed or the transfer was retried.
    transfer_progress: Option<u32>,
    progressed: Instant,
    checked: Instant,
    addresses: Addresses,
    /// The ring in which the machine waits for other sides, and since when.
    peer_wait: Option<(u64, Instant)>,
}

impl<C: Copy + Send + 'static> Sdk<C> {
    /// The reader's main loop: runs one membership after the other, as long as registrations wait.
    pub(super) fn run_reader(&'static self, mut options: Options) {
        quorate_client::raw::mark_thread_as_ncssdk();
        loop {
            // After a panic the program is notified that its node has left.
            let result = catch_unwind(AssertUnwindSafe(|| self.run_membership(&options)));
            let refusal = result.unwrap_or(Err(Code::Failure)).err();
            let mut core = self.lock_core();
            self.end_membership(&mut core, refusal);
            core.reporter.send(|| ReportKind::Idle);
            options = core.next_options.take().unwrap_or(options);
            let is_requested = |registration| registration == Registration::Requested;
            let mut handles = core.handles.values();
            if !handles.any(|handle| is_requested(handle.registration)) {
                let reader = core.threads.reader.take();
                core.retire(reader);
                return;
            }
        }
    }

    /// Joins the group and reads until the last handle is removed or the node has left the cluster.
    fn run_membership(&'static self, options: &Options) -> Result<(), Code> {
        let (connections, start) = Connections::join(options)?;
        let connections = Arc::new(connections);
        let result = catch_unwind(AssertUnwindSafe(|| {
            let membership = self.begin_membership(&connections, start);
            Reader::new(self, Arc::clone(&connections), membership).run();
        }));
        connections.close();
        result.map_err(|_| Code::Failure)
    }

    fn begin_membership(&self, connections: &Arc<Connections>, start: Start) -> u64 {
        let mut core = self.lock_core();
        let id = core.new_membership();
        core.membership = Some(Membership {
            id,
            node: start.config.process.node,
            machine: Machine::new(start.config),
            connections: Arc::clone(connections),
            outbox: VecDeque::new(),
            is_backlogged: false,
            is_closing: false,
        });
        let quorum = Input::Quorum {
            ring: start.ring,
            quorate: true,
            nodes: &start.nodes,
        };
        self.feed(&mut core, quorum);
        self.feed(&mut core, Input::Votes(&start.votes));
        for &node in &start.leaving {
            self.feed(&mut core, Input::Leaving { node });
        }
        let requested = core.handles.iter().filter(|(_, handle)| {
            handle.registration == Registration::Requested && handle.membership.is_none()
        });
        for handle in requested.map(|(handle, _)| *handle).collect::<Vec<_>>() {
            self.request_membership(&mut core, handle);
        }
        id
    }

    /// Passes an input from corosync to the machine, unless the membership is over.
    fn receive(&self, input: Input<'_>) {
        let mut core = self.lock_core();
        if core.membership.as_ref().is_some_and(|it| !it.is_closing) {
            self.feed(&mut core, input);
        }
    }

    /// Releases the locks and handles that threads have not collected.
    fn expire_results(&self, core: &mut Core<C>) {
        for call in core.calls.values_mut().filter(|it| it.result.is_some()) {
            call.caller.missed_checks += 1;
        }
        for handle in core.handles.values_mut() {
            let is_over = handle.registration != Registration::Requested;
            handle.caller.missed_checks += u32::from(is_over);
        }
        self.withdraw_if(core, |call| call.caller.missed_checks > MAX_CHECKS);
        self.remove_if(core, |caller| caller.missed_checks > MAX_CHECKS);
    }
}

impl<C: Copy + Send + 'static> Reader<C> {
    fn new(sdk: &'static Sdk<C>, connections: Arc<Connections>, membership: u64) -> Self {
        Self {
            sdk,
            membership,
            cpg: CpgBuffer::new(),
            quorum: QuorumBuffer::new(),
            votes: EventBuffer::new(),
            transfer_progress: None,
            progressed: Instant::now(),
            checked: Instant::now(),
            addresses: Addresses::default(),
            peer_wait: None,
            is_busy: false,
            connections,
        }
    }

    fn run(mut self) {
        loop {
            if self.serve().is_err() {
                self.lose_daemon();
            }
            let Some(limit) = self.run_timers() else {
                return;
            };
            if self.connections.wait(limit).is_err() {
                self.lose_daemon();
            }
        }
    }

    /// Feeds the machine all events that have arrived, then an expired wait for peers and a due
    /// survey.
    fn serve(&mut self) -> Result<(), Error> {
        // The time is checked first, so that a process that was stopped reads the answers before it
        // gives up on them.
        let expired = self
            .peer_wait
            .filter(|(_, since)| since.elapsed() >= WAIT_FOR_PEERS);
        self.read()?;
        let Some((due_survey, awaited)) = self.requests_of_machine() else {
            return Ok(());
        };
        if expired.is_some_and(|(ring, _)| Some(ring) == awaited) {
            self.sdk.receive(Input::Silence);
        }
        match due_survey.map(|ring| self.take_survey(ring)) {
            // The survey stays due if corosync is busy or refuses a request.
            None
            | Some(Err(
                Error::Ipc(IpcError::FlowControl | IpcError::TimedOut)
                | Error::Reply(ReplyError::Rejected(_)),
            )) => Ok(()),
            Some(result) => result,
        }
    }

    /// The ring whose survey is due, and the ring in which the machine waits for other sides.
    fn requests_of_machine(&self) -> Option<(Option<u64>, Option<u64>)> {
        let core = self.sdk.lock_core();
        let machine = &core.membership.as_ref()?.machine;
        Some((machine.due_survey(), machine.awaits_peers()))
    }

    fn take_survey(&mut self, ring: u64) -> Result<(), Error> {
        let cmap = &self.connections.cmap;
        let survey = survey(ring, cmap, &self.connections.votes)?;
        for (node, ip) in self.addresses.refresh(cmap, &survey.joins)? {
            self.sdk.receive(Input::NodeAddress { node, ip });
        }
        // If another ring has formed meanwhile, the machine must know, because the survey may be of
        // that ring.
        self.read()?;
        self.sdk.receive(Input::Survey(&survey));
        Ok(())
    }

    /// Reads all events that have arrived.
    fn read(&mut self) -> Result<(), Error> {
        while self.read_quorum()? | self.read_votes()? | self.read_cpg()? {}
        Ok(())
    }

    fn read_cpg(&mut self) -> Result<bool, Error> {
        let Some(event) = self.connections.cpg.next_event(&mut self.cpg)? else {
            return Ok(false);
        };
        match event {
            CpgEvent::Deliver(message) => {
                let from = Address {
                    node: message.nodeid,
                    pid: message.pid,
                };
                let bytes = message.data;
                self.sdk.receive(Input::Deliver { from, bytes });
            }
            CpgEvent::Confchg {
                members,
                left,
                joined,
                ..
            } => {
                let members: Vec<_> = members.iter().map(address).collect();
                let (left, joined) = (with_reasons(left)?, with_reasons(joined)?);
                self.sdk.receive(Input::Configuration {
                    members: &members,
                    left: &left,
                    joined: &joined,
                });
            }
            CpgEvent::TotemConfchg { ring, nodes } => {
                let ring = ring.seq;
                self.sdk.receive(Input::Ring { ring, nodes });
            }
            CpgEvent::Fragment => {}
        }
        Ok(true)
    }

    fn read_quorum(&mut self) -> Result<bool, Error> {
        let Some(event) = self.connections.quorum.next_event(&mut self.quorum)? else {
            return Ok(false);
        };
        self.sdk.receive(quorum_input(event));
        Ok(true)
    }

    fn read_votes(&mut self) -> Result<bool, Error> {
        let Some(event) = self.connections.votes.next_event(&mut self.votes)? else {
            return Ok(false);
        };
        for node in leaving_nodes(event) {
            self.sdk.receive(Input::Leaving { node });
        }
        Ok(true)
    }

    /// Ends the membership because the daemon has exited or violated the protocol.
    fn lose_daemon(&self) {
        let mut core = self.sdk.lock_core();
        self.sdk.feed(&mut core, Input::DaemonLost);
        if let Some(membership) = &mut core.membership {
            membership.is_closing = true;
        }
    }

    /// Flushes the outbox, runs the timers that are due, and returns the timeout for the next wait.
    /// Returns `Some(None)` for no timeout, and `None` once the membership is over.
    fn run_timers(&mut self) -> Option<Option<Duration>> {
        let mut core = self.sdk.lock_core();
        core.membership.as_mut()?.flush();
        if self.checked.elapsed() >= CHECK_INTERVAL {
            self.checked = Instant::now();
            self.sdk.expire_results(&mut core);
        }
        let here = |id: Option<u64>| id == Some(self.membership);
        let is_used = core.handles.values().any(|handle| here(handle.membership));
        let membership = core.membership.as_mut()?;
        let has_output = !membership.outbox.is_empty();
        membership.is_closing |= !is_used && !has_output;
        if membership.is_closing {
            return None;
        }
        let is_survey_due = membership.machine.due_survey().is_some();
        let awaited = membership.machine.awaits_peers();
        let progress = membership.machine.transfer_progress();
        if self.peer_wait.map(|(ring, _)| ring) != awaited {
            self.peer_wait = awaited.map(|ring| (ring, Instant::now()));
        }
        let is_requested = |registration| registration == Registration::Requested;
        let is_collected = |registration| registration == Registration::Registered;
        let mut handles = core.handles.values();
        let is_uncollected = core.calls.values().any(|call| call.result.is_some())
            || handles.any(|it| !is_requested(it.registration) && !is_collected(it.registration));
        if self.transfer_progress != progress {
            self.transfer_progress = progress;
            self.progressed = Instant::now();
        } else if progress.is_some() && self.progressed.elapsed() >= RETRY_TRANSFER_AFTER {
            self.progressed = Instant::now();
            self.sdk.feed(&mut core, Input::RetryTransfer);
        }
        let is_busy = has_output || is_survey_due || awaited.is_some();
        if self.is_busy != is_busy {
            self.is_busy = is_busy;
            core.reporter.send(|| {
                if is_busy {
                    ReportKind::Busy
                } else {
                    ReportKind::Idle
                }
            });
        }
        let timeouts = [
            (has_output || is_survey_due, RESEND_AFTER),
            (is_uncollected || awaited.is_some(), CHECK_INTERVAL),
            (
                progress.is_some(),
                RETRY_TRANSFER_AFTER.saturating_sub(self.progressed.elapsed()),
            ),
        ];
        let next = timeouts.into_iter().filter(|(is_set, _)| *is_set);
        Some(next.map(|(_, timeout)| timeout).min())
    }
}

fn with_reasons(list: &[CpgAddress]) -> Result<Vec<(Address, Reason)>, Error> {
    list.iter()
        .map(|member| {
            let reason = Reason::try_from(member.reason.get()).map_err(|_| {
                ReplyError::Malformed("a CPG configuration change has an unknown reason")
            })?;
            Ok((address(member), reason))
        })
        .collect()
}
