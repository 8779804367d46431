//! The interface of `Server`: binding, pausing, holding, closing, idle checks.

use quorate_ipc::server::{ClientInfo, ConnId, Limits, Server, ServerEvent};
use quorate_ipc::{Connection, Credentials, Endpoint, Error, Options, Service};
use quorate_testkit::Suite;
use std::assert_matches;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{JoinHandle, spawn};
use std::time::Duration;

fn main() -> ExitCode {
    Suite::declared().run()
}

/// A private run directory, which also holds the rings.
struct RunDir(PathBuf);

impl RunDir {
    fn new() -> Self {
        static DIRS: AtomicUsize = AtomicUsize::new(0);
        let n = DIRS.fetch_add(1, Ordering::Relaxed);
        let path = std::env::temp_dir().join(format!("quorate-drive-{}-{n}", std::process::id()));
        DirBuilder::new().mode(0o700).create(&path).unwrap();
        Self(path)
    }

    fn server(&self) -> Server {
        Server::new(&self.0, Limits::default()).unwrap()
    }

    fn connect(&self, service: Service) -> JoinHandle<Result<Connection, Error>> {
        let endpoint = Endpoint::RunDir(self.0.clone());
        let options = Options {
            max_msg_size: 8192,
            timeout: Some(Duration::from_secs(20)),
            busy_poll: true,
        };
        spawn(move || Connection::connect(service, &endpoint, options))
    }
}

impl Drop for RunDir {
    fn drop(&mut self) {
        let left = fs::read_dir(&self.0).unwrap().count();
        fs::remove_dir_all(&self.0).unwrap();
        assert!(std::thread::panicking() || left == 0);
    }
}

/// Waits for the next event.
fn next(server: &mut Server, authorize: impl Fn(&ClientInfo) -> Result<(), i32>) -> ServerEvent {
    loop {
        let mut events = server
            .poll(Some(Duration::from_secs(20)), &authorize)
            .unwrap();
        assert!(events.len() <= 1, "{events:?}");
        if let Some(event) = events.pop() {
            return event;
        }
    }
}

fn accept(server: &mut Server) -> (ConnId, Credentials) {
    match next(server, |_| Ok(())) {
        ServerEvent::Connected { conn, client } => (conn, client.credentials),
        other => panic!("{other:?}"),
    }
}

fn connected(
    dir: &RunDir,
    server: &mut Server,
    service: Service,
) -> (ConnId, Credentials, Connection) {
    let client = dir.connect(service);
    let (conn, credentials) = accept(server);
    (conn, credentials, client.join().unwrap().unwrap())
}

/// A votequorum server and a connected client.
fn votequorum(dir: &RunDir) -> (Server, ConnId, Connection) {
    let mut server = dir.server();
    server.bind_dir(&dir.0, Service::VoteQuorum).unwrap();
    let (conn, _, client) = connected(dir, &mut server, Service::VoteQuorum);
    (server, conn, client)
}

/// libqb's weakness 8: a deferred reply to a disconnected client uses freed memory.
#[quorate_testkit::test]
fn messages_to_disconnected_client_are_dropped() {
    let dir = RunDir::new();
    let (mut server, gone, client) = votequorum(&dir);
    let call = spawn(move || client.call(&[0; 16], &mut [0; 64]).map(drop));
    let first = next(&mut server, |_| Ok(()));
    assert_matches!(first, ServerEvent::Request { conn, .. } if conn == gone);
    assert_eq!(
        (server.unanswered(gone), server.is_drained(gone)),
        (1, false)
    );
    server.close(gone);
    assert_matches!(call.join().unwrap(), Err(Error::Disconnected));

    let (conn, _, client) = connected(&dir, &mut server, Service::VoteQuorum);
    assert_ne!(conn, gone);
    server.reply(gone, [1; 24]);
    server.event(gone, [1; 24]);
    server.skip_reply(gone);
    server.set_flow_control(gone, 1);
    server.close(gone);
    assert!(server.is_drained(gone) && server.client_info(gone).is_none());
    assert_eq!(server.connections(), [conn]);
    assert!(server.is_drained(conn));
    let call = spawn(move || client.call(&[0; 16], &mut [0; 64]));
    assert_matches!(next(&mut server, |_| Ok(())), ServerEvent::Request { .. });
    server.reply(conn, [2; 24]);
    assert_eq!(call.join().unwrap().unwrap(), 24);
    // The thread has dropped the client.
    let last = next(&mut server, |_| Ok(()));
    assert_matches!(
        last,
        ServerEvent::Disconnected {
            why: Error::Disconnected,
            ..
        }
    );
}

#[quorate_testkit::test]
fn event_larger_than_message_size_disconnects() {
    let dir = RunDir::new();
    let (mut server, conn, _client) = votequorum(&dir);
    server.event(conn, [0; 8192]);
    assert_eq!(server.connections(), [conn]);
    server.event(conn, [0; 8193]);
    let last = next(&mut server, |_| Ok(()));
    assert_matches!(
        last,
        ServerEvent::Disconnected {
            why: Error::TooBig { .. },
            ..
        }
    );
}

/// Like a daemon stopped by SIGSTOP.
#[quorate_testkit::test]
fn paused_socket_answers_after_resume() {
    let (dir, active) = (RunDir::new(), RunDir::new());
    let mut server = dir.server();
    let paused = server.bind_dir(&dir.0, Service::Cfg).unwrap();
    server.bind_dir(&active.0, Service::Cfg).unwrap();
    let (conn, _, client) = connected(&dir, &mut server, Service::Cfg);

    server.set_paused(paused, true).unwrap();
    let call = spawn(move || client.call(&[0; 16], &mut [0; 64]));
    let late = dir.connect(Service::Cfg);
    let (other_conn, _, other) = connected(&active, &mut server, Service::Cfg);
    drop(other);
    let left = next(&mut server, |_| Ok(()));
    assert_matches!(left, ServerEvent::Disconnected { conn, .. } if conn == other_conn);
    for _ in 0..20 {
        let limit = Some(Duration::from_millis(2));
        assert!(server.poll(limit, |_| Ok(())).unwrap().is_empty());
    }
    assert!(!call.is_finished() && !late.is_finished());

    server.set_paused(paused, false).unwrap();
    let mut connected = 0;
    while !call.is_finished() || connected == 0 {
        let limit = Some(Duration::from_millis(20));
        for event in server.poll(limit, |_| Ok(())).unwrap() {
            match event {
                ServerEvent::Request { .. } => server.reply(conn, [1; 24]),
                ServerEvent::Connected { .. } => connected += 1,
                ServerEvent::Disconnected { .. } => {}
            }
        }
    }
    assert_eq!(call.join().unwrap().unwrap(), 24);
    late.join().unwrap().unwrap();
}

#[quorate_testkit::test]
fn one_server_listens_in_several_run_directories() {
    let (one, two) = (RunDir::new(), RunDir::new());
    let mut server = one.server();
    let cmap = server.bind_dir(&one.0, Service::Cmap).unwrap();
    let other_cmap = server.bind_dir(&two.0, Service::Cmap).unwrap();
    let cfg = server.bind_dir(&two.0, Service::Cfg).unwrap();
    let mut clients = Vec::new();
    for (dir, service, id) in [
        (&one, Service::Cmap, cmap),
        (&two, Service::Cmap, other_cmap),
        (&two, Service::Cfg, cfg),
    ] {
        let (conn, _, client) = connected(dir, &mut server, service);
        let info = server.client_info(conn).unwrap();
        assert_eq!((info.listener, info.service), (id, service));
        clients.push(client);
    }
    // An unbound socket refuses new clients; established connections stay.
    server.unbind(other_cmap);
    let refused = two.connect(Service::Cmap).join().unwrap().unwrap_err();
    assert_eq!(refused.errno(), Some(libc::ECONNREFUSED));
    assert_eq!(server.connections().len(), 3);
}

#[quorate_testkit::test]
fn refused_client_receives_errno() {
    let dir = RunDir::new();
    let mut server = dir.server();
    server.bind_dir(&dir.0, Service::Cfg).unwrap();
    for errno in [libc::EACCES, libc::EAGAIN, libc::ENOSYS] {
        let client = dir.connect(Service::Cfg);
        while !client.is_finished() {
            let limit = Some(Duration::from_millis(5));
            let events = server.poll(limit, |_| Err(errno)).unwrap();
            assert!(events.is_empty());
        }
        match client.join().unwrap() {
            Err(Error::Refused(why)) => assert_eq!(why.raw_os_error(), Some(errno)),
            other => panic!("{other:?}"),
        }
    }
    assert!(server.all_drained());
}

#[quorate_testkit::test]
fn credentials_carry_process_user_and_group() {
    let dir = RunDir::new();
    let mut server = dir.server();
    server.bind_dir(&dir.0, Service::Cfg).unwrap();
    // SAFETY: these take nothing and cannot fail.
    let (uid, gid) = unsafe { (libc::getuid(), libc::getgid()) };
    let pid = std::process::id() as i32;
    let (_, credentials, client) = connected(&dir, &mut server, Service::Cfg);
    assert_eq!(credentials, Credentials { pid, uid, gid });
    drop(client);
    next(&mut server, |_| Ok(()));
}

#[quorate_testkit::test("root")]
fn credentials_carry_real_user_and_group() {
    let dir = RunDir::new();
    let mut server = dir.server();
    server.bind_dir(&dir.0, Service::Cfg).unwrap();
    let endpoint = Endpoint::RunDir(dir.0.clone());
    let client = spawn(move || {
        // SAFETY: the raw calls change this thread's ids, not the process's.
        unsafe {
            assert_eq!(libc::syscall(libc::SYS_setresgid, 12346, -1, -1), 0);
            assert_eq!(libc::syscall(libc::SYS_setresuid, 12345, -1, -1), 0);
        }
        let options = Options {
            max_msg_size: 8192,
            timeout: Some(Duration::from_secs(20)),
            busy_poll: true,
        };
        Connection::connect(Service::Cfg, &endpoint, options)
    });
    let (_, credentials) = accept(&mut server);
    // Effective ids would be 0; corosync checks the real ones.
    assert_eq!((credentials.uid, credentials.gid), (12345, 12346));
    client.join().unwrap().unwrap();
}

/// While replies and events are held, the connection is idle. After the release they arrive in order.
#[quorate_testkit::test]
fn held_messages_arrive_after_release() {
    let dir = RunDir::new();
    let (mut server, conn, client) = votequorum(&dir);
    server.record_sent();

    server.hold_events(conn, true);
    let event = |n: u8| [n; 24];
    server.event(conn, event(1));
    server.event(conn, event(2));
    let mut buffer = [0; 64];
    assert!(client.take_event(&mut buffer).unwrap().is_none());
    assert!(server.is_drained(conn) && server.all_drained());
    assert_eq!(server.unread_events(conn), 2);
    server.hold_events(conn, false);
    assert!(!server.is_drained(conn) && !server.all_drained());
    for n in [1, 2] {
        assert_eq!(server.unread_events(conn), 3 - usize::from(n));
        let taken = client.take_event(&mut buffer).unwrap();
        assert_eq!(taken, Some(24));
        assert_eq!(buffer[..24], event(n));
    }
    assert!(server.is_drained(conn));

    server.hold_replies(conn, true);
    let call = spawn(move || client.call(&[0; 16], &mut [0; 64]));
    let request = next(&mut server, |_| Ok(()));
    assert_matches!(request, ServerEvent::Request { .. });
    assert!(!server.has_held_reply(conn) && !server.is_drained(conn));
    server.reply(conn, event(3));
    assert!(server.has_held_reply(conn) && server.is_drained(conn));
    assert!(!call.is_finished());
    server.hold_replies(conn, false);
    assert_eq!(call.join().unwrap().unwrap(), 24);

    let sent = server.take_sent();
    let sent: Vec<_> = sent
        .iter()
        .map(|sent| (sent.event, sent.bytes[0]))
        .collect();
    assert_eq!(sent, [(true, 1), (true, 2), (false, 3)]);
    assert!(server.take_sent().is_empty());
    let last = next(&mut server, |_| Ok(()));
    assert_matches!(last, ServerEvent::Disconnected { unread: 0, .. });
}

/// A disconnect reports how many events the client has not read.
#[quorate_testkit::test]
fn disconnect_reports_unread_events() {
    let dir = RunDir::new();
    let (mut server, conn, client) = votequorum(&dir);
    for n in 1..=3 {
        server.event(conn, [n; 24]);
    }
    client.take_event(&mut [0; 64]).unwrap();
    drop(client);
    let last = next(&mut server, |_| Ok(()));
    assert_matches!(last, ServerEvent::Disconnected { unread: 2, .. });
}
