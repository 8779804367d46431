//! Holds calls of libncssdk (Novell's SDK) until a scenario's faults and `on_call` steps have
//! applied to them.
//!
//! The library implements these calls itself, so the daemons get no request to which a fault could
//! apply. Instead, a node has a socket for each function that the scenario *watches*, which means
//! that a fault or a step names it. The library connects to that socket at the start of a call, and
//! waits for the answer. [`quorate_proto::ncs_report`] describes the protocol.
//!
//! A call is decided in one pass of the event loop and answered in the next, so that a step's
//! signal reaches the program before the answer.

use std::collections::VecDeque;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::net::Shutdown;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;

use quorate_engine::NodeId;
use quorate_ipc::peer_credentials;
use quorate_scenario::fault::Call;

use crate::{Caller, DaemonError, SimDaemons, fault_injection};
use quorate_cluster::Cluster;

/// The watched functions, their sockets, and the callers that wait for permission to begin a call.
#[derive(Debug, Default)]
pub(crate) struct SdkCalls {
    watched: Vec<Call>,
    sockets: Vec<(Call, UnixListener)>,
    /// The calls to which the faults and `on_call` steps have not yet been applied, the oldest
    /// first.
    undecided: VecDeque<(Call, UnixStream)>,
    /// The answer that the next pass sends: the caller's socket, and the name of the error to
    /// inject, if any.
    decided: Option<(UnixStream, Option<&'static str>)>,
    /// The pid of the program that was answered last. The answer wakes that program, so the
    /// scheduler takes this value and waits for it to block again.
    pub(crate) woken: Option<u32>,
}

impl SdkCalls {
    /// Accepts the pending connections of callers, and queues their calls as undecided.
    pub(crate) fn accept(&mut self) {
        for (call, socket) in &self.sockets {
            while let Ok((caller, _)) = socket.accept() {
                self.undecided.push_back((*call, caller));
            }
        }
    }

    /// Returns whether any program waits for an answer. Only connections that `accept` has picked
    /// up count.
    pub(crate) fn are_waiting(&self) -> bool {
        self.decided.is_some() || !self.undecided.is_empty()
    }
}

impl SimDaemons {
    /// Makes libncssdk wait for the simulation's permission at the start of each of these calls, so
    /// that a scenario can make the call fail or run an `on_call` step first.
    ///
    /// # Errors
    ///
    /// If a socket cannot be created.
    pub fn watch_sdk_calls(&mut self, calls: Vec<Call>) -> Result<(), DaemonError> {
        self.sdk_calls.watched = calls;
        let nodes = Vec::from_iter(self.cluster.known_nodes());
        nodes
            .into_iter()
            .try_for_each(|node| self.listen_for_sdk_calls(node))
    }

    /// Creates a socket in the node's directory for each function that is watched on that node.
    pub(crate) fn listen_for_sdk_calls(&mut self, node: NodeId) -> Result<(), DaemonError> {
        let calls = self.sdk_calls.watched.iter().copied();
        for call in calls.filter(|call| call.node == node) {
            let path = self.run_dir(node);
            let socket = listen(&path, call.function.name);
            let socket = socket.map_err(|error| DaemonError::Directory { path, error })?;
            self.server.watch_unreported(socket.as_fd())?;
            self.sdk_calls.sockets.push((call, socket));
        }
        Ok(())
    }

    /// Serves a program that waits at the start of a call. That takes two calls of this function:
    /// the first runs the `on_call` steps and chooses the error to inject, if any, and the second
    /// sends the answer. Returns whether a program was waiting.
    pub(crate) fn serve_sdk_call<E: From<DaemonError>>(
        &mut self,
        on_call: &mut impl FnMut(&mut Cluster, &Call) -> Result<(), E>,
    ) -> Result<bool, E> {
        if let Some((mut caller, error)) = self.sdk_calls.decided.take() {
            let peer = peer_credentials(caller.as_fd());
            self.sdk_calls.woken = peer.ok().map(|peer| peer.pid as u32);
            // A step may have killed the caller.
            let _ = caller.write_all(error.unwrap_or_default().as_bytes());
            let _ = caller.shutdown(Shutdown::Both);
            return Ok(true);
        }
        self.sdk_calls.accept();
        let Some((call, caller)) = self.sdk_calls.undecided.pop_front() else {
            return Ok(false);
        };
        let peer = peer_credentials(caller.as_fd());
        if peer.is_ok_and(|peer| self.counters.caller_of(peer.pid as u32) == Caller::Invariant) {
            self.sdk_calls.decided = Some((caller, None));
            return Ok(true);
        }
        // Record what the program has done before this call, ahead of any step that the call
        // triggers.
        self.handle_ncs_reports();
        self.note_read_events();
        on_call(&mut self.cluster, &call)?;
        self.dispatch_all()?;
        let error = fault_injection::sdk_error(&mut self.cluster, call);
        self.sdk_calls.decided = Some((caller, error));
        Ok(true)
    }
}

/// Creates the non-blocking Unix socket `run_dir/function`.
fn listen(run_dir: &Path, function: &str) -> io::Result<UnixListener> {
    // The path of a socket must be short, so reach the directory through a descriptor.
    let directory = File::open(run_dir)?;
    let path = format!("/proc/self/fd/{}/{function}", directory.as_raw_fd());
    let socket = UnixListener::bind(&path)?;
    // The mode of the node's directory decides whether other users can connect.
    fs::set_permissions(path, Permissions::from_mode(0o666))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}
