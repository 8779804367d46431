//! Calls of every function of every session.

use quorate_client::raw::{CallbackSet, Connecting, Connection};
use quorate_client::raw::{CmapBuffer, CpgBuffer, EventBuffer, QuorumBuffer, RingId};
use quorate_client::{Cmap, Cpg, Error, IpcError, Options, Quorum, Value, VoteQuorum, Wait};
use quorate_ipc::Service;
use quorate_testkit::daemon::FakeDaemon;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The timeout where no reply is expected.
pub(crate) const SHORT: Duration = Duration::from_millis(20);

/// The timeout where a reply is expected.
pub(crate) const LONG: Duration = Duration::from_mins(1);

/// Limit of events that a function's test takes; the daemon sends a few.
const EVENTS: usize = 1000;

type Call = fn(&Options) -> Result<(), Error>;

/// Calls a function on a new connection and takes events.
pub(crate) struct Function {
    pub(crate) name: &'static str,
    pub(crate) call: Call,
}

const fn function(name: &'static str, call: Call) -> Function {
    Function { name, call }
}

pub(crate) const FUNCTIONS: [Function; 23] = [
    function("info", |to| vote(to, |it| it.info(0).map(drop))),
    function("set_expected_votes", |to| {
        vote(to, |it| it.set_expected_votes(3))
    }),
    function("set_votes", |to| vote(to, |it| it.set_votes(1, 1))),
    function("track_start", |to| vote(to, |it| it.track_start(7, 2))),
    function("track_stop", |to| vote(to, VoteQuorum::track_stop)),
    function("qdevice_register", |to| vote(to, |it| register(it, to))),
    function("qdevice_unregister", |to| {
        vote(to, |it| it.qdevice_unregister(b"device"))
    }),
    function("qdevice_update", |to| {
        vote(to, |it| it.qdevice_update(b"device", b"other"))
    }),
    function("qdevice_poll", |to| {
        vote(to, |it| {
            it.qdevice_poll("device", true, RingId { nodeid: 1, seq: 4 }.into())
        })
    }),
    function("qdevice_master_wins", |to| {
        vote(to, |it| it.qdevice_master_wins("device", true))
    }),
    function("set_qdevice_extra_info", |to| {
        vote(to, |it| it.set_qdevice_extra_info(&[7; 4096]))
    }),
    function("qdevice_extra_info", |to| {
        vote(to, |it| it.qdevice_extra_info(1).map(drop))
    }),
    function("quorate", |to| quorum(to, |it| it.quorate().map(drop))),
    function("quorum track_start", |to| {
        quorum(to, |it| it.track(quorate_client::TrackFlags::CHANGES))
    }),
    function("get", |to| cmap(to, |it| it.get("key").map(drop))),
    function("set", |to| cmap(to, |it| it.set("key", Value::U64(7)))),
    function("delete", |to| cmap(to, |it| it.delete("key"))),
    function("keys", |to| cmap(to, |it| it.keys("key").map(drop))),
    function("track", |to| {
        let session = Cmap::connect(to)?;
        let mut buffer = CmapBuffer::new();
        let called = session.track("key");
        let drained = drain(
            |limit| session.wait(limit),
            || Ok(session.next_event(&mut buffer)?.is_some()),
        );
        called.and(drained)
    }),
    function("local_nodeid", |to| {
        cpg(to, |it| it.local_nodeid().map(drop))
    }),
    function("join", |to| cpg(to, |it| it.join(b"group"))),
    function("leave", |to| cpg(to, |it| it.leave(b"group"))),
    function("multicast", |to| {
        cpg(to, |it| {
            it.multicast(b"to all")?;
            it.wait(to.timeout).map(drop)
        })
    }),
];

pub(crate) fn options(daemon: &FakeDaemon, limit: Duration) -> Options {
    Options {
        endpoint: daemon.endpoint(),
        timeout: Some(limit),
        busy_poll: true,
    }
}

fn vote(to: &Options, call: impl Fn(&VoteQuorum) -> Result<(), Error>) -> Result<(), Error> {
    let session = unchecked::<VoteQuorum>(to.start(Service::VoteQuorum, CallbackSet::UNKNOWN))?;
    let mut buffer = EventBuffer::new();
    let called = call(&session);
    let drained = drain(
        |limit| session.wait(limit),
        || Ok(session.next_event(&mut buffer)?.is_some()),
    );
    called.and(drained)
}

/// A registration with the system's daemon outlasts the timeout, so another thread ends it by closing the session.
fn register(session: &VoteQuorum, to: &Options) -> Result<(), Error> {
    if to.endpoint != quorate_ipc::Endpoint::Corosync {
        return session.qdevice_register(b"device");
    }
    let limit = 2 * to.timeout.expect("all tests have a timeout");
    let (calling, has_returned) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            if has_returned.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
                session.close();
            }
        });
        let result = session.qdevice_register(b"device");
        drop(calling);
        result
    })
}

fn quorum(to: &Options, call: impl Fn(&Quorum) -> Result<(), Error>) -> Result<(), Error> {
    let session = unchecked::<Quorum>(to.start(Service::Quorum, CallbackSet::UNKNOWN))?;
    session.select_model(0)?;
    let mut buffer = QuorumBuffer::new();
    let called = call(&session);
    let drained = drain(
        |limit| session.wait(limit),
        || Ok(session.next_event(&mut buffer)?.is_some()),
    );
    called.and(drained)
}

fn cmap(to: &Options, call: impl Fn(&Cmap) -> Result<(), Error>) -> Result<(), Error> {
    call(&Cmap::connect(to)?)
}

fn cpg(to: &Options, call: impl Fn(&Cpg) -> Result<(), Error>) -> Result<(), Error> {
    let session = Cpg::connect(to)?;
    let mut buffer = CpgBuffer::default();
    let called = call(&session);
    let drained = drain(
        |limit| session.wait(limit),
        || Ok(session.next_event(&mut buffer)?.is_some()),
    );
    // The fake daemon does not mark a datagram as read, for which a drop would wait.
    session.close_at_once();
    called.and(drained)
}

/// Takes events until the timeout.
fn drain(
    wait: impl Fn(Option<Duration>) -> Result<Wait, Error>,
    mut take: impl FnMut() -> Result<bool, Error>,
) -> Result<(), Error> {
    for _ in 0..EVENTS {
        if !take()? && wait(Some(Duration::from_millis(1)))? == Wait::Nothing {
            return Ok(());
        }
    }
    panic!("a daemon of a few events kept a client busy");
}

/// Checks that an error is documented for a faulty daemon.
pub(crate) fn assert_harmless(error: &Error, context: &dyn std::fmt::Debug) {
    let expected = matches!(
        error,
        Error::Ipc(
            IpcError::Protocol(_)
                | IpcError::Disconnected
                | IpcError::Closed
                | IpcError::TimedOut
                | IpcError::FlowControl
                | IpcError::Refused(_)
                | IpcError::UnknownTransport(_)
                | IpcError::Untrusted(_)
                | IpcError::System { .. }
        ) | Error::Reply(_)
    );
    assert!(expected, "{context:?}: {error:?}");
}

/// A session that does not ask cmap for the daemon's features, so that it has one connection.
fn unchecked<S: From<Connection>>(connecting: Result<Connecting, Error>) -> Result<S, Error> {
    let mut connecting = connecting?;
    loop {
        match connecting.advance() {
            Err(quorate_client::IpcError::Pending(pause)) => pause.wait(),
            connection => return Ok(connection?.into()),
        }
    }
}
