//! Fake corosync daemons for tests of clients, with sockets in a private directory.
//!
//! [`TestServer`] is our own server with a service that the test defines; [`Relay`] is a proxy in front
//! of it. [`FakeDaemon`] writes every byte itself and can violate any rule of the protocol.

mod connection;
mod correct_replies;
mod credentials;
mod fake_daemon;
mod fault;
mod older_daemon;
mod relay;
mod rings;
mod test_server;

pub use connection::{Channel, FakeConnection};
pub use correct_replies::CorrectReplies;
pub use fake_daemon::{FakeDaemon, IpcType, serve_client};
pub use fault::{BAD_WORDS, Fault, FaultTime, MessageType, SelectFault};
pub use older_daemon::{OlderDaemon, Release};
pub use relay::{Relay, Stream};
pub use rings::{Chunk, Ring, Rings, header};
pub use test_server::TestServer;
