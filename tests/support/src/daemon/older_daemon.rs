//! A stand-in for earlier releases of corosync. Version 2 crashes on a request that it does not know,
//! and version 3 refuses it.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_ipc::Service;
use quorate_ipc::header::RequestHeader;
use quorate_proto::cmap::{Entry, GetReply, NextReply, Request};
use quorate_proto::{CsError, status};
use zerocopy::{FromBytes as _, IntoBytes as _};

use super::{CorrectReplies, FakeConnection, FakeDaemon, IpcType, MessageType};

/// The whole node list.
const NODE_ID: Entry<'static> = Entry {
    name: b"nodelist.node.0.nodeid",
    value_len: 4,
    value_type: 6,
};

/// A release of corosync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    V2_4_6,
    V3_0_4,
    V3_1_0,
}

impl Release {
    /// The number of a service's requests, by the release's `include/corosync/ipc_*.h`.
    fn requests(self, service: Service) -> i32 {
        match (service, self) {
            (Service::Quorum, Self::V3_1_0) => 5,
            (Service::Quorum, _) => 4,
            (Service::Cfg, Self::V2_4_6) => 8,
            (Service::Cfg, _) | (Service::Cmap, Self::V2_4_6) => 9,
            (Service::Cmap | Service::VoteQuorum, _) => 10,
            (Service::Cpg, _) => 13,
        }
    }

    /// Whether the release has a key below `runtime.`; only those in which releases differ are here.
    fn has_key(self, key: &[u8]) -> bool {
        key == b"runtime.force_gather" && self >= Self::V3_0_4
    }

    /// The reply to a request of cmap, if it is not that of every daemon.
    /// `listed` is the key that the connection's iteration has still to return.
    fn cmap_reply(self, request: &[u8], listed: &mut Option<Entry<'static>>) -> Option<Vec<u8>> {
        let missing = CsError::CS_ERR_NOT_EXIST;
        match Request::decode(request).ok()? {
            Request::Get { name, room, .. } if name == NODE_ID.name => {
                let id = 1_u32.to_ne_bytes();
                Some(GetReply::message(NODE_ID.value_type, &id, room))
            }
            Request::IterInit { prefix, .. } => {
                *listed = NODE_ID.name.starts_with(prefix).then_some(NODE_ID);
                None
            }
            Request::IterNext { .. } => {
                let next = listed.take().ok_or(CsError::CS_ERR_NO_SECTIONS);
                Some(NextReply::new(next).as_bytes().to_vec())
            }
            Request::Get { name, .. } if !self.has_key(name) => Some(GetReply::refusal(missing)),
            _ => None,
        }
    }
}

/// All five services of one quorate node. Once it has crashed, it ends every connection at its next request.
#[derive(Debug)]
pub struct OlderDaemon {
    /// Its sockets.
    pub daemon: FakeDaemon,
    crash: Arc<Mutex<Option<(Service, i32)>>>,
}

impl OlderDaemon {
    /// Starts it in a run directory.
    #[must_use]
    pub fn start(release: Release) -> Self {
        use Service::{Cfg, Cmap, Cpg, Quorum, VoteQuorum};
        let crash = Arc::new(Mutex::new(None));
        let shared = Arc::clone(&crash);
        let services = [VoteQuorum, Quorum, Cmap, Cfg, Cpg];
        let daemon = FakeDaemon::start(&services, IpcType::Rings, move |service, connection| {
            let crash = Arc::clone(&shared);
            std::thread::spawn(move || serve(release, service, connection, &crash));
        });
        Self { daemon, crash }
    }

    /// The service and the id of the request that has ended it.
    #[must_use]
    pub fn crash(&self) -> Option<(Service, i32)> {
        *self.crash.lock()
    }
}

fn serve(
    release: Release,
    service: Service,
    mut connection: FakeConnection,
    crash: &Mutex<Option<(Service, i32)>>,
) {
    let mut replies = CorrectReplies::default();
    let mut listed = None;
    connection.accept();
    while let Some(request) = connection.next_request() {
        let (header, _) =
            RequestHeader::read_from_prefix(&request).expect("a request has a header");
        if header.id >= release.requests(service) {
            if release > Release::V2_4_6 {
                connection.send(
                    MessageType::Reply,
                    &status(0, CsError::CS_ERR_INVALID_PARAM),
                );
                continue;
            }
            crash.lock().get_or_insert((service, header.id));
        }
        if crash.lock().is_some() {
            return;
        }
        let own = (service == Service::Cmap).then(|| release.cmap_reply(&request, &mut listed));
        let messages = match own.flatten() {
            Some(reply) => vec![(MessageType::Reply, reply)],
            None => replies.answer(service, &request),
        };
        for (message_type, message) in messages {
            connection.send(message_type, &message);
        }
    }
}
