//! Every way in which a Rust program reads events reports the daemon's end, after the events that were queued.

use std::assert_matches;
use std::net::Shutdown;
use std::sync::mpsc;

use quorate_client::raw::{
    CallbackSet, CfgBuffer, CmapBuffer, CpgBuffer, EventBuffer, QuorumBuffer,
};
use quorate_client::{Cfg, Cmap, Cpg, Error, IpcError, Options, Quorum, VoteQuorum, Wait};
use quorate_ipc::Service;
use quorate_proto::votequorum::RingId;
use quorate_proto::{CsError, cfg, cmap, cpg, quorum, votequorum};
use quorate_testkit::Suite;
use quorate_testkit::daemon::{FakeDaemon, IpcType, MessageType};

const QUEUED: usize = 3;

fn event(service: Service) -> Vec<u8> {
    let ring = RingId { nodeid: 1, seq: 4 };
    let value = cmap::Value::default();
    match service {
        Service::VoteQuorum => votequorum::Event::ExpectedVotes {
            context: 0,
            expected_votes: 1,
        }
        .encode(),
        Service::Quorum => quorum::Event::Quorum {
            quorate: true,
            ring,
            members: &[1],
        }
        .encode(),
        Service::Cmap => cmap::Event {
            cookie: 0,
            name: b"key",
            change: 2,
            new: value,
            old: value,
        }
        .encode(),
        Service::Cfg => cfg::Event {
            flags: 0,
            error: CsError::CS_OK,
        }
        .encode(),
        Service::Cpg => cpg::Event::TotemConfchg { ring, nodes: &[1] }.encode(),
    }
}

/// A connection whose daemon has sent events and has ended.
fn abandoned(service: Service, ipc_type: IpcType) -> quorate_client::raw::Connection {
    let (accepted, clients) = mpsc::channel();
    let daemon = FakeDaemon::start(&[service], ipc_type, move |_, mut client| {
        client.accept();
        accepted.send(client).unwrap();
    });
    let options = Options {
        endpoint: daemon.endpoint(),
        timeout: None,
        busy_poll: false,
    };
    let mut connecting = options.start(service, CallbackSet::UNKNOWN).unwrap();
    let mut client = clients.recv().unwrap();
    let connection = connecting.advance().unwrap();
    (0..QUEUED).for_each(|_| client.send(MessageType::Event, &event(service)));
    // Not only closed: a child of another test may have a copy until it calls exec.
    client.stream.shutdown(Shutdown::Both).unwrap();
    connection
}

/// `read` returns whether there was an event.
fn assert_events_then_end(way: &str, mut read: impl FnMut() -> Result<bool, Error>) {
    for _ in 0..QUEUED {
        assert_matches!(read(), Ok(true), "{way}");
    }
    for _ in 0..2 {
        let end = read();
        assert_matches!(
            end,
            Err(Error::Ipc(IpcError::Disconnected)),
            "{way}: {end:?}"
        );
    }
}

macro_rules! sessions {
    ($suite:expr, $($Session:ident: $Buffer:ident;)*) => {$(
        for (ipc_type, transport) in IpcType::ALL {
            let service = Service::$Session;
            let name = format!("{}_{transport}_reports_end_after_events", service.name());
            let test = move || {
                let session = || $Session::from(abandoned(service, ipc_type));
                let mut buffer = $Buffer::default();
                let it = session();
                assert_events_then_end("events", || Ok(it.events().next().transpose()?.is_some()));
                let it = session();
                assert_events_then_end("queued_events", || Ok(it.queued_events().next().transpose()?.is_some()));
                let it = session();
                assert_events_then_end("next_event", || Ok(it.next_event(&mut buffer)?.is_some()));
                let it = session();
                assert_events_then_end("wait", || {
                    Ok(it.wait(None)? == Wait::Ready && it.next_event(&mut buffer)?.is_some())
                });
            };
            $suite.test_with(&name, &ipc_type.needs(), move || ipc_type.run_isolated(test));
        }
    )*};
}

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    sessions! {
        suite,
        VoteQuorum: EventBuffer;
        Quorum: QuorumBuffer;
        Cmap: CmapBuffer;
        Cfg: CfgBuffer;
        Cpg: CpgBuffer;
    }
}
