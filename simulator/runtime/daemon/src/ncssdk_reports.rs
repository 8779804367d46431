//! Reads the [reports](quorate_proto::ncs_report) in which libncssdk describes a program's calls
//! and callbacks.
//!
//! libncssdk implements Novell's Cluster Services SDK on corosync. Its locks and epochs (numbered
//! memberships) exist only inside the library, so the daemons cannot see them in its requests. The
//! library therefore writes a line for each call, return and callback into a FIFO of the cluster.
//! The lines feed the log, the scenario's expectations and the summary of a search.

use std::collections::BTreeMap;
use std::fs::{File, Permissions};
use std::io::{self, Read as _};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_engine::NodeId;
use quorate_proto::ncs_report::{FIFO, Report, ReportKind};
use quorate_scenario::client_event::ClientEvent;
use quorate_scenario::log::{Epoch, LogEvent, NcsCall};
use rustix::fs::{CWD, Mode, mkfifoat};

use crate::SimDaemons;

/// What libncssdk is doing in one process, according to the library's reports.
#[derive(Debug)]
pub struct NcsProcess {
    /// The calls of libncssdk that have not returned, by thread id, each with the virtual time of
    /// its start.
    pub calls: BTreeMap<u32, (NcsCall, Duration)>,
    /// The ids of libncssdk's own threads that have unfinished work, each with the real time at
    /// which it reported that work.
    pub busy: BTreeMap<u32, Instant>,
    /// Whether `NCS_Register` has succeeded, and `NCS_Deregister` has not been called since.
    pub is_registered: bool,
    /// The virtual time at which an epoch with `Members == 0` told the process that it is out of
    /// the cluster. `None` before that, and once the process has registered again.
    pub evicted_at: Option<Duration>,
    /// The real time at which the process's latest report was handled.
    pub reported_at: Instant,
}

#[derive(Debug)]
pub(crate) struct NcsReports {
    fifo: File,
    /// The lines that were read from the FIFO but not yet handled. They wait until programs are
    /// served, so that their place in the log does not depend on the machine's timing.
    unhandled: Vec<u8>,
    processes: BTreeMap<(NodeId, u32), NcsProcess>,
}

impl NcsReports {
    /// Creates and opens the FIFO in the cluster's directory `cluster`.
    pub(crate) fn create(cluster: &Path) -> io::Result<Self> {
        let path = cluster.join(FIFO);
        mkfifoat(CWD, &path, Mode::RUSR | Mode::WUSR)?;
        // Open it for writing too: without a writer, the FIFO would always be readable.
        let fifo = File::options()
            .read(true)
            .write(true)
            .custom_flags(libc::O_NONBLOCK)
            .open(path)?;
        // The mode of the cluster's directory decides whether other users can reach the FIFO.
        fifo.set_permissions(Permissions::from_mode(0o666))?;
        Ok(Self {
            fifo,
            unhandled: Vec::new(),
            processes: BTreeMap::new(),
        })
    }

    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.fifo.as_fd()
    }

    pub(crate) fn has_unhandled(&self) -> bool {
        !self.unhandled.is_empty()
    }

    /// Moves the pending lines from the FIFO to `unhandled`. The library writes each line with a
    /// single call, so no partial line is read.
    pub(crate) fn read(&mut self) {
        let mut buffer = [0; 1024];
        while let Ok(length @ 1..) = self.fifo.read(&mut buffer) {
            self.unhandled.extend_from_slice(&buffer[..length]);
        }
    }
}

impl SimDaemons {
    /// Returns the processes that have used libncssdk, by node and process id. The caller removes
    /// the processes that have ended.
    pub fn ncs_processes(&mut self) -> &mut BTreeMap<(NodeId, u32), NcsProcess> {
        &mut self.ncs_reports.processes
    }

    /// Reads and handles libncssdk's new reports. Returns whether there were any.
    pub(crate) fn handle_ncs_reports(&mut self) -> bool {
        self.ncs_reports.read();
        let lines = std::mem::take(&mut self.ncs_reports.unhandled);
        let text = String::from_utf8_lossy(&lines);
        for report in text.lines().filter_map(Report::parse) {
            self.handle_ncs_report(report);
        }
        !lines.is_empty()
    }

    fn handle_ncs_report(&mut self, report: Report) {
        let node = NodeId(report.node);
        let now = Instant::now();
        // Find the record of the process, or create it at the process's first report.
        let entry = self.ncs_reports.processes.entry((node, report.process));
        let process = entry.or_insert(NcsProcess {
            calls: BTreeMap::new(),
            busy: BTreeMap::new(),
            is_registered: false,
            evicted_at: None,
            reported_at: now,
        });
        process.reported_at = now;
        match report.kind {
            ReportKind::Call { function, key } => {
                // A process counts as deregistered from the start of that call, whatever its
                // result.
                process.is_registered &= function != "NCS_Deregister";
                let call = NcsCall { function, key };
                process
                    .calls
                    .insert(report.thread, (call.clone(), self.cluster.now()));
                self.counters.ncs_call(&call.function);
                self.cluster.record_on(node, LogEvent::NcsCall(call));
            }
            ReportKind::Return(result) => {
                // A return names no function: it belongs to the call that this thread has begun.
                if let Some((call, _)) = process.calls.remove(&report.thread) {
                    if call.function == "NCS_Register" && result == "NCS_SUCCESS" {
                        process.is_registered = true;
                        process.evicted_at = None;
                    }
                    self.counters.ncs_return(node, &result);
                    self.cluster
                        .record_on(node, LogEvent::NcsReturn { call, result });
                }
            }
            ReportKind::Epoch([epoch, members, failed, master]) => {
                // An epoch without members tells the process that it is out of the cluster.
                if members == 0 {
                    process.evicted_at = Some(self.cluster.now());
                }
                // The library reports nodes as bit masks. The master is 0 if its mask is empty.
                let epoch = Epoch {
                    epoch,
                    members: nodes_of(members),
                    failed: nodes_of(failed),
                    master: nodes_of(master).pop().unwrap_or(0),
                };
                self.counters.epoch(&epoch);
                if let Some(deliveries) = &mut self.deliveries {
                    let event = ClientEvent::from(&epoch);
                    deliveries.called_back(node, event, self.cluster.steps_begun);
                }
                self.cluster.record_on(node, LogEvent::Epoch(epoch));
            }
            ReportKind::Busy => drop(process.busy.insert(report.thread, now)),
            ReportKind::Idle => drop(process.busy.remove(&report.thread)),
        }
    }
}

/// Returns the node ids in a bit mask, whose lowest bit stands for node 1.
fn nodes_of(mask: u32) -> Vec<u32> {
    (1..=u32::BITS)
        .filter(|node| mask & (1 << (node - 1)) != 0)
        .collect()
}
