//! A daemon whose clients are served by a function of the test.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_ipc::{Endpoint, Service};
use quorate_proto::votequorum::Request;

use super::connection::{FakeConnection, abstract_name};
use super::correct_replies::CorrectReplies;
use super::credentials::without_peer_credentials;
use super::fault::SelectFault;
use crate::namespace::in_own_network;
use crate::requirements::Requirements;
use crate::scratch::Scratch;

/// Transport and location of the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpcType {
    /// Shared memory, at the abstract socket of the system's corosync. Requires root and a private network
    /// namespace.
    SystemRings,
    /// Shared memory, in a run directory.
    Rings,
    /// Like `Rings`, but the client cannot find out the daemon's user, and so maps nothing.
    UnknownUserRings,
    /// Datagram sockets.
    Sockets,
    /// None: the handshake never succeeds.
    Nothing,
}

impl IpcType {
    /// The transports that clients distinguish, with their names.
    pub const ALL: [(Self, &'static str); 4] = [
        (Self::SystemRings, "system_rings"),
        (Self::Rings, "rings"),
        (Self::UnknownUserRings, "unknown_user_rings"),
        (Self::Sockets, "sockets"),
    ];

    /// Requirements of tests with such a daemon.
    pub fn needs(self) -> Requirements {
        match self {
            Self::SystemRings => Requirements::of("root"),
            _ => Requirements::none(),
        }
    }

    /// Runs `act` where such a daemon can be started.
    pub fn run_isolated(self, act: impl FnOnce() + Send) {
        match self {
            Self::SystemRings => in_own_network(act),
            Self::UnknownUserRings => without_peer_credentials(act),
            _ => act(),
        }
    }

    /// Whether messages use rings.
    #[must_use]
    pub fn has_rings(self) -> bool {
        matches!(
            self,
            Self::SystemRings | Self::Rings | Self::UnknownUserRings
        )
    }

    /// Whether a client survives truncated files.
    #[must_use]
    pub fn allows_truncation(self) -> bool {
        matches!(self, Self::UnknownUserRings | Self::Sockets)
    }
}

/// Services implemented by functions. Each serves one client at a time.
#[derive(Debug)]
pub struct FakeDaemon {
    _scratch: Scratch,
    stop: Arc<AtomicBool>,
    endpoint: Endpoint,
    services: Vec<(SocketAddr, JoinHandle<()>)>,
}

impl FakeDaemon {
    /// Calls the function with each client; when it returns, the connection is closed.
    ///
    /// # Panics
    ///
    /// If the sockets can't be created.
    #[must_use]
    pub fn start(
        services: &[Service],
        ipc_type: IpcType,
        script: impl Fn(Service, FakeConnection) + Send + Sync + 'static,
    ) -> Self {
        let scratch = match ipc_type {
            IpcType::UnknownUserRings => Scratch::in_shm("fake-daemon"),
            _ => Scratch::new("fake-daemon"),
        };
        private(&scratch.path().join("run"));
        let home = private(&scratch.path().join("rings"));
        let stop = Arc::new(AtomicBool::new(false));
        let script = Arc::new(script);
        let run_dir = scratch.path().join("run");
        let services = services.iter().map(|service| {
            let address = match ipc_type {
                IpcType::SystemRings => abstract_name(service.name().as_bytes()),
                _ => SocketAddr::from_pathname(run_dir.join(service.name())).expect("it fits"),
            };
            // A child of another test may have a copy of the last daemon's socket until it calls exec.
            let bind = || UnixListener::bind_addr(&address).map_err(|error| error.to_string());
            let listener = crate::wait_until("a new socket", bind);
            let (stop, script) = (Arc::clone(&stop), Arc::clone(&script));
            let (home, service) = (home.clone(), *service);
            let serve = move || {
                while let Ok((stream, _)) = listener.accept() {
                    if stop.load(Ordering::Acquire) {
                        break;
                    }
                    if let Some(connection) =
                        FakeConnection::read_handshake(stream, &home, service.name(), ipc_type)
                    {
                        script(service, connection);
                    }
                }
            };
            (address, std::thread::spawn(serve))
        });
        let services = services.collect();
        let endpoint = match ipc_type {
            IpcType::SystemRings => Endpoint::Corosync,
            _ => Endpoint::RunDir(run_dir),
        };
        Self {
            _scratch: scratch,
            stop,
            endpoint,
            services,
        }
    }

    /// Address for clients.
    #[must_use]
    pub fn endpoint(&self) -> Endpoint {
        self.endpoint.clone()
    }

    /// Makes a program connect to this daemon.
    pub fn set_run_dir(&self, command: &mut Command) {
        match &self.endpoint {
            Endpoint::RunDir(run_dir) => command.env("QUORATE_RUN_DIR", run_dir),
            _ => command.env_remove("QUORATE_RUN_DIR"),
        };
    }
}

impl Drop for FakeDaemon {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        for (address, thread) in std::mem::take(&mut self.services) {
            // Wakes the accepting thread.
            let _ = UnixStream::connect_addr(&address);
            let ended = thread.join();
            if !std::thread::panicking() {
                ended.expect("the script does not panic");
            }
        }
    }
}

/// Serves an accepted client correctly apart from the faults that `select_fault` returns.
pub fn serve_client(
    connection: &mut FakeConnection,
    service: Service,
    select_fault: &mut SelectFault<'_>,
) {
    let mut replies = CorrectReplies::default();
    while let Some(request) = connection.next_request() {
        for (message_type, message) in replies.answer(service, &request) {
            match select_fault(message_type, &message) {
                None => connection.send(message_type, &message),
                Some(fault) if fault.send(connection, message_type, &message) => {
                    limit_wait_of_registration(connection, service, &request);
                }
                Some(_) => return,
            }
        }
    }
}

/// The registration of a quorum device outlasts the client's timeout, so a lost reply would block
/// it for ever. After a fault in that reply, the daemon therefore disconnects a silent client.
fn limit_wait_of_registration(connection: &FakeConnection, service: Service, request: &[u8]) {
    const SILENCE: Duration = Duration::from_secs(5);
    let is_registration = matches!(Request::decode(request), Ok(Request::Register { .. }));
    if service == Service::VoteQuorum && is_registration {
        let limited = connection.stream.set_read_timeout(Some(SILENCE));
        limited.expect("the timeout is not zero");
    }
}

/// Creates a directory of mode 0700.
pub(super) fn private(path: &Path) -> PathBuf {
    DirBuilder::new()
        .mode(0o700)
        .create(path)
        .unwrap_or_else(|why| panic!("{}: {why}", path.display()));
    path.to_path_buf()
}
