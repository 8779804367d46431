//! Our own server with a service that a test defines.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Limits, Server, ServerEvent};

use super::fake_daemon::private;
use crate::scratch::Scratch;

/// A server in a thread, with the service votequorum.
#[derive(Debug)]
pub struct TestServer {
    scratch: Scratch,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl TestServer {
    /// Calls this function for each request.
    ///
    /// # Panics
    ///
    /// When the server can't be made.
    #[must_use]
    pub fn start(answer: impl FnMut(&mut Server, ConnId, &[u8]) + Send + 'static) -> Self {
        Self::start_authorizing(|| Ok(()), answer)
    }

    /// Starts a server that calls `authorize` for each client and refuses it with the returned errno.
    ///
    /// # Panics
    ///
    /// When the server can't be made.
    #[must_use]
    pub fn start_authorizing(
        authorize: impl Fn() -> Result<(), i32> + Send + 'static,
        mut answer: impl FnMut(&mut Server, ConnId, &[u8]) + Send + 'static,
    ) -> Self {
        let scratch = Scratch::new("test-server");
        let [run, rings] = ["run", "rings"].map(|name| private(&scratch.path().join(name)));
        let mut server = Server::new(&rings, Limits::default()).expect("a server can be made");
        server
            .bind_dir(&run, Service::VoteQuorum)
            .expect("a private directory has room for a socket");
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let thread = std::thread::spawn(move || {
            while !stopped.load(Ordering::Acquire) {
                let limit = Some(Duration::from_millis(20));
                for occurrence in server
                    .poll(limit, |_| authorize())
                    .expect("the server works")
                {
                    if let ServerEvent::Request { conn, bytes } = occurrence {
                        answer(&mut server, conn, &bytes);
                    }
                }
            }
        });
        Self {
            scratch,
            stop,
            thread: Some(thread),
        }
    }

    /// The directory of its socket.
    #[must_use]
    pub fn run_dir(&self) -> PathBuf {
        self.scratch.path().join("run")
    }

    /// Shuts down like corosync: clients receive a hangup.
    ///
    /// # Panics
    ///
    /// If the service has panicked, or the server has not removed its files.
    pub fn stop(&mut self) {
        self.stop.store(true, Ordering::Release);
        let Some(thread) = self.thread.take() else {
            return;
        };
        let ended = thread.join();
        if !std::thread::panicking() {
            ended.expect("the service does not panic");
            for name in ["run", "rings"] {
                let left = std::fs::read_dir(self.scratch.path().join(name));
                assert_eq!(left.map(Iterator::count).ok(), Some(0), "left in {name}");
            }
        }
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        self.stop();
    }
}
