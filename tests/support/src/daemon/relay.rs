//! A relay for the stream socket between a client and a daemon. Both still share the rings.

use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;

use quorate_ipc::handshake::{ConnectionRequest, ConnectionResponse};
use quorate_ipc::server::{ConnId, Server};

use super::fake_daemon::private;
use super::test_server::TestServer;

/// An [`TestServer`] daemon behind a relay.
#[derive(Debug)]
pub struct Relay {
    listener: UnixListener,
    daemon: TestServer,
}

/// The relay's two ends of the stream.
#[derive(Debug)]
pub struct Stream {
    /// Socket to the client.
    pub client: UnixStream,
    /// Socket to the daemon.
    pub daemon: UnixStream,
}

impl Relay {
    /// Starts a relay and a daemon that calls this function for each request.
    ///
    /// # Panics
    ///
    /// If it can't be created.
    #[must_use]
    pub fn start(answer: impl FnMut(&mut Server, ConnId, &[u8]) + Send + 'static) -> Self {
        let daemon = TestServer::start(answer);
        let run_dir = private(&daemon.run_dir().with_file_name("relay"));
        let listener = UnixListener::bind(run_dir.join("votequorum")).expect("a new socket");
        Self { listener, daemon }
    }

    /// The directory of the relay's socket.
    #[must_use]
    pub fn run_dir(&self) -> PathBuf {
        self.daemon.run_dir().with_file_name("relay")
    }

    /// Relays the handshake of the client that `connect` creates. Returns the stream's ends.
    ///
    /// # Panics
    ///
    /// When the client does not come, or its thread panics.
    pub fn connect<T: Send>(&self, connect: impl FnOnce() -> T + Send) -> (T, Stream) {
        std::thread::scope(|scope| {
            let session = scope.spawn(connect);
            let (mut client, _) = self.listener.accept().expect("the client comes");
            let mut daemon = UnixStream::connect(self.daemon.run_dir().join("votequorum"))
                .expect("the daemon listens");
            Stream::pass(&mut client, &mut daemon, size_of::<ConnectionRequest>());
            Stream::pass(&mut daemon, &mut client, size_of::<ConnectionResponse>());
            let session = session.join().expect("the client connects");
            (session, Stream { client, daemon })
        })
    }
}

impl Stream {
    /// Relays this number of bytes from the client.
    ///
    /// # Panics
    ///
    /// When either end is gone.
    pub fn forward(&mut self, len: usize) {
        Self::pass(&mut self.client, &mut self.daemon, len);
    }

    fn pass(from: &mut UnixStream, to: &mut UnixStream, len: usize) {
        let mut bytes = vec![0; len];
        from.read_exact(&mut bytes).expect("bytes come");
        to.write_all(&bytes).expect("bytes can be passed on");
    }
}
