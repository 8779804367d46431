//! Malformed, slow and excessive clients of the control socket do not affect the others.

use std::assert_matches;
use std::fs::DirBuilder;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use quorate_control::{Client, ClientError, ClusterName, ErrorKind, Pace, Request, TestCluster};
use quorate_sim::scenario::Scenario;

/// The longest time that a test waits for anything.
const LIMIT: Duration = Duration::from_mins(2);

fn scenario() -> Scenario {
    let read = |name: &str| Err(name.to_owned());
    Scenario::parse("test", "cluster.nodes = 3", &read).unwrap()
}

/// A served cluster.
struct TestServer(TestCluster);

impl TestServer {
    fn start(test: &str) -> Self {
        Self::start_with(test, Pace::Manual)
    }

    fn start_with(test: &str, pace: Pace) -> Self {
        let name: ClusterName = format!("{test}-{}", std::process::id()).parse().unwrap();
        Self(TestCluster::start(&name, scenario(), pace).unwrap())
    }

    fn directory(&self) -> PathBuf {
        self.0.name().directory()
    }

    fn connect(&self) -> UnixStream {
        let stream = UnixStream::connect(self.directory().join(quorate_control::SOCKET)).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        stream.set_write_timeout(Some(LIMIT)).unwrap();
        stream
    }

    fn client(&self) -> Client {
        Client::find(self.0.name(), Some(LIMIT)).unwrap()
    }

    /// Checks that the server still handles requests.
    #[track_caller]
    fn assert_works(&self) {
        let mut client = self.client();
        client.change("kill = 3").unwrap();
        client.ask(&Request::Wait { limit_ms: 60_000 }).unwrap();
        assert_eq!(client.status(0).unwrap().nodes[0].members, [1, 2]);
        client.change("up = 3").unwrap();
        client.ask(&Request::Wait { limit_ms: 60_000 }).unwrap();
        assert_eq!(client.status(0).unwrap().nodes[0].members, [1, 2, 3]);
    }
}

fn answer(stream: &mut UnixStream) -> String {
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).unwrap();
    line
}

/// Checks that the server has closed the connection, possibly with unread data.
fn assert_closed(stream: &mut UnixStream) {
    match stream.read(&mut [0; 1]) {
        Ok(0) => {}
        Err(error) if error.kind() == io::ErrorKind::ConnectionReset => {}
        other => panic!("{other:?}"),
    }
}

#[test]
fn invalid_request_is_rejected() {
    let server = TestServer::start("nonsense");
    let mut stream = server.connect();
    for request in [
        &b"\n"[..],
        b"{}\n",
        b"\xff\xfe\0\n",
        b"{\"version\":3,\"request\":\"fly\"}\n",
        b"{\"version\":3,\"request\":\"advance\",\"us\":-1}\n",
        b"{\"version\":3,\"request\":\"change\",\"step\":\"kill = 3\",\"more\":1}\n",
        b"{\"version\":3,\"request\":\"change\",\"step\":\"]]]\"}\n",
        b"[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[\n",
    ] {
        stream.write_all(request).unwrap();
        let answer = answer(&mut stream);
        assert!(
            answer.contains("\"refused\"") && answer.contains("\"invalid\""),
            "{answer}"
        );
    }
    server.assert_works();
}

#[test]
fn unterminated_request_is_disconnected() {
    let server = TestServer::start("endless");
    let mut stream = server.connect();
    let part = [b'x'; 64 << 10];
    while stream.write_all(&part).is_ok() {}
    assert_eq!(
        stream.write(&part).unwrap_err().kind(),
        io::ErrorKind::BrokenPipe
    );
    server.assert_works();
}

#[test]
fn idle_connections_are_evicted() {
    let server = TestServer::start("limits");
    let mut connections: Vec<_> = (0..200).map(|_| server.connect()).collect();
    for half in connections.iter_mut().skip(100) {
        let _ = half.write_all(b"{\"version\":3,\"request\":\"sta");
    }
    server.assert_works();
    assert_closed(&mut connections[0]);
}

#[test]
fn oldest_wait_is_evicted() {
    let server = TestServer::start_with("waiters", Pace::Real(0.001));
    server.client().change("kill = 3").unwrap();
    let mut connections = Vec::new();
    for _ in 0..100 {
        // Each one asks before the next one connects, because a silent one would be evicted first.
        let mut one = server.connect();
        one.write_all(b"{\"version\":3,\"request\":\"wait\",\"limit_ms\":600000}\n")
            .unwrap();
        connections.push(one);
    }
    let mut client = server.client();
    assert!(!client.status(0).unwrap().idle);
    client.change("pause = 2").unwrap();
    assert_closed(&mut connections[0]);
}

#[test]
fn stop_removes_directory() {
    let server = TestServer::start("end");
    let directory = server.directory();
    let again = TestCluster::start(server.0.name(), scenario(), Pace::Manual);
    assert!(again.is_err(), "the name is taken");
    drop(server);
    assert!(!directory.exists());
}

#[test]
fn unread_replies_do_not_block_server() {
    let server = TestServer::start("deaf");
    let mut client = server.connect();
    client.set_nonblocking(true).unwrap();
    let request = b"{\"version\":3,\"request\":\"status\"}\n".repeat(1000);
    // Until the buffers of both sides are full.
    while client.write(&request).is_ok() {}
    server.assert_works();
}

#[test]
fn disconnect_during_wait_is_ignored() {
    let server = TestServer::start("leaver");
    for request in [
        "{\"version\":3,\"request\":\"wait\",\"limit_ms\":600000}\n",
        "{\"version\":3,\"request\":\"status\"}\n",
    ] {
        let mut stream = server.connect();
        // With a paused node the cluster is never idle, and the wait does not end.
        server.client().change("pause = 3").unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        drop(stream);
        server.client().change("resume = 3").unwrap();
    }
    server.assert_works();
}

#[test]
fn advance_beyond_limit_is_rejected() {
    let server = TestServer::start("limit");
    let mut client = server.client();
    client.ask(&Request::Advance { us: 1 << 30 }).unwrap();
    let error = client.ask(&Request::Advance { us: u64::MAX }).unwrap_err();
    let ClientError::Refused(refusal) = error else {
        panic!("{error}");
    };
    assert_eq!(refusal.kind, ErrorKind::Invalid);
    server.assert_works();
}

#[test]
fn refusal_escapes_text_of_files() {
    let server = TestServer::start("escapes");
    let text = "quorum {\n expected_votes: \u{1b}[2J\u{9b}2J\u{202e}\n}\n";
    let request = Request::Change {
        step: "reload = \"corosync.conf\"".to_owned(),
        files: [("corosync.conf".to_owned(), text.into())].into(),
    };
    let error = server.client().ask(&request).unwrap_err().to_string();
    assert!(error.contains("\\u001b[2J\\u009b2J\\u202e"), "{error}");
    assert!(!error.contains(char::is_control), "{error}");
}

/// A late reply must not be taken for the reply to the next request.
#[test]
fn late_reply_is_discarded() {
    let directory = std::env::temp_dir().join(format!("quorate-late-{}", std::process::id()));
    DirBuilder::new().mode(0o700).create(&directory).unwrap();
    let slow = UnixListener::bind(directory.join(quorate_control::SOCKET)).unwrap();
    let (send_reply, reply_due) = mpsc::channel();
    let answering = thread::spawn(move || {
        let mut stream = slow.accept().unwrap().0;
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        answer(&mut stream);
        reply_due.recv_timeout(LIMIT).unwrap();
        let _ = stream.write_all(b"{\"reply\":\"done\",\"time_us\":1,\"happened\":true}\n");
        stream
    });
    // It applies to the first reply as well, which must be in time.
    let limit = Some(Duration::from_secs(2));
    let client = Client::connect(&directory, limit);
    std::fs::remove_dir_all(&directory).unwrap();
    let mut client = client.unwrap();
    let error = client.change("kill = 3").unwrap_err();
    assert_matches!(error, ClientError::Timeout(_), "{error}");
    send_reply.send(()).unwrap();
    let _open = answering.join().unwrap();
    let error = client.change("up = 3").unwrap_err();
    assert_matches!(error, ClientError::Connection(_), "{error}");
}

#[test]
fn writable_directory_is_untrusted() {
    let server = TestServer::start("open");
    let directory = server.directory();
    for mode in [0o722, 0o720, 0o777] {
        std::fs::set_permissions(&directory, PermissionsExt::from_mode(mode)).unwrap();
        let error = Client::find(server.0.name(), Some(LIMIT)).unwrap_err();
        assert_matches!(error, ClientError::Untrusted(_), "{error}");
    }
    std::fs::set_permissions(&directory, PermissionsExt::from_mode(0o700)).unwrap();
    server.assert_works();
}
