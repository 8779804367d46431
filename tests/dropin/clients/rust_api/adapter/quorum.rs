//! libquorum.

use std::os::fd::{AsRawFd, RawFd};

use quorate_client::quorum::Event;
use quorate_client::raw::{Connection, DaemonService};
use quorate_client::{Error, Quorum, TrackFlags};

use crate::{
    Callback, Result, Ring, Session, export, export_common, get, insert, numbers, options, store,
};

type Notify = Option<extern "C" fn(u64, u32, u64, u32, *const u32)>;

#[derive(Clone, Copy, Default)]
#[repr(C)]
struct Model1 {
    model: u32,
    quorum: Option<extern "C" fn(u64, u32, Ring, u32, *const u32)>,
    nodes: Option<extern "C" fn(u64, Ring, u32, *const u32, u32, *const u32, u32, *const u32)>,
}

struct Handle {
    quorum: Quorum,
    model_0: Notify,
    model_1: Model1,
}

impl Session for Handle {
    fn raw_fd(&self) -> RawFd {
        self.quorum.as_raw_fd()
    }

    fn next(&self, handle: u64, waits: bool) -> Result<Option<Callback>> {
        let event = if waits {
            self.quorum.events().next()
        } else {
            self.quorum.queued_events().next()
        };
        let (model_0, model_1) = (self.model_0, self.model_1);
        let callback = |event| Box::new(move || call_back(handle, model_0, model_1, event)) as _;
        Ok(event.transpose()?.map(callback))
    }
}

fn call_back(handle: u64, model_0: Notify, model_1: Model1, event: Event) {
    match event {
        Event::Quorum {
            quorate,
            ring,
            members,
        } => {
            let members = numbers(&members);
            let count = members.len() as u32;
            if let Some(notify) = model_0 {
                notify(handle, quorate.into(), ring.seq, count, members.as_ptr());
            }
            if let Some(notify) = model_1.quorum {
                notify(handle, quorate.into(), ring.into(), count, members.as_ptr());
            }
        }
        Event::NodeList {
            ring,
            members,
            joined,
            left,
        } => {
            let lists = [members, joined, left].map(|list| numbers(&list));
            let [members, joined, left] = lists.each_ref().map(|it| (it.len() as u32, it.as_ptr()));
            if let Some(notify) = model_1.nodes {
                notify(
                    handle,
                    ring.into(),
                    members.0,
                    members.1,
                    joined.0,
                    joined.1,
                    left.0,
                    left.1,
                );
            }
        }
    }
}

export_common!(Handle: quorum_dispatch, quorum_fd_get, quorum_finalize, quorum_context_get, quorum_context_set);

export! {
    // `Quorum::connect` selects model 0 only on an older daemon.
    fn quorum_initialize(handle: *mut u64, callbacks: &Notify, kind: *mut u32) {
        let limits = quorate_ipc::Options { max_msg_size: 1 << 20, timeout: None, busy_poll: false };
        let connection = Connection::connect(DaemonService::Quorum, &options().endpoint, limits);
        let quorum = Quorum::from(connection.map_err(Error::from)?);
        store(kind, quorum.select_model(0)?.into())?;
        let session = Handle { quorum, model_0: *callbacks, model_1: Model1::default() };
        store(handle, insert(session, 0))
    }

    fn quorum_model_initialize(
        handle: *mut u64,
        model: u32,
        callbacks: &Model1,
        kind: *mut u32,
        context: usize,
    ) {
        let quorum = Quorum::connect(&options())?;
        store(kind, quorum.select_model(model)?.into())?;
        store(handle, insert(Handle { quorum, model_0: None, model_1: *callbacks }, context))
    }

    fn quorum_getquorate(handle: u64, quorate: *mut i32) {
        store(quorate, get::<Handle>(handle)?.quorum.quorate()?.into())
    }

    fn quorum_trackstart(handle: u64, flags: u32) {
        Ok(get::<Handle>(handle)?.quorum.track(TrackFlags(flags))?)
    }

    fn quorum_trackstop(handle: u64) {
        Ok(get::<Handle>(handle)?.quorum.track_stop()?)
    }
}
