//! libvotequorum.

use std::ffi::c_char;
use std::os::fd::{AsRawFd, RawFd};

use quorate_client::raw::{self, EventBuffer};
use quorate_client::votequorum::Event;
use quorate_client::{NAME_LEN, RingId, VoteQuorum};

use crate::{
    Callback, Result, Ring, Session, array_of, bytes_of, export, export_common, get, insert,
    numbers, options, store,
};

#[derive(Clone, Copy)]
#[repr(C)]
struct Callbacks {
    quorum: Option<extern "C" fn(u64, u64, u32, u32, *const [u32; 2])>,
    expected_votes: Option<extern "C" fn(u64, u64, u32)>,
    nodes: Option<extern "C" fn(u64, u64, Ring, u32, *const u32)>,
}

#[repr(C)]
struct Info {
    numbers: [u32; 9],
    qdevice_name: [u8; NAME_LEN],
}

struct Handle {
    votes: VoteQuorum,
    callbacks: Callbacks,
}

impl Session for Handle {
    fn raw_fd(&self) -> RawFd {
        self.votes.as_raw_fd()
    }

    /// Only the raw event has the context of the tracking.
    fn next(&self, handle: u64, waits: bool) -> Result<Option<Callback>> {
        if waits {
            self.votes.wait(None)?;
        }
        let mut buffer = EventBuffer::new();
        let Some(event) = self.votes.next_event(&mut buffer)? else {
            return Ok(None);
        };
        let (raw::Event::Quorum { context, .. }
        | raw::Event::NodeList { context, .. }
        | raw::Event::ExpectedVotes { context, .. }
        | raw::Event::ExtraInfo { context, .. }) = event;
        let event = Event::from(event);
        let callbacks = self.callbacks;
        Ok(Some(Box::new(move || {
            call_back(handle, context, callbacks, event)
        })))
    }
}

fn call_back(handle: u64, context: u64, callbacks: Callbacks, event: Event) {
    match event {
        Event::Quorum { quorate, nodes } => {
            let nodes = Vec::from_iter(nodes.iter().map(|(node, state)| [node.0, state.code()]));
            if let Some(notify) = callbacks.quorum {
                notify(
                    handle,
                    context,
                    quorate.into(),
                    nodes.len() as u32,
                    nodes.as_ptr(),
                );
            }
        }
        Event::NodeList { ring, members } => {
            let members = numbers(&members);
            if let Some(notify) = callbacks.nodes {
                notify(
                    handle,
                    context,
                    ring.into(),
                    members.len() as u32,
                    members.as_ptr(),
                );
            }
        }
        Event::ExpectedVotes(votes) => {
            if let Some(notify) = callbacks.expected_votes {
                notify(handle, context, votes);
            }
        }
        Event::ExtraInfo { .. } => {}
    }
}

export_common!(Handle: votequorum_dispatch, votequorum_fd_get, votequorum_finalize, votequorum_context_get, votequorum_context_set);

export! {
    fn votequorum_initialize(handle: *mut u64, callbacks: &Callbacks) {
        let votes = VoteQuorum::connect(&options())?;
        store(handle, insert(Handle { votes, callbacks: *callbacks }, 0))
    }

    fn votequorum_getinfo(handle: u64, node: u32, target: *mut Info) {
        let info = get::<Handle>(handle)?.votes.info(node)?;
        let numbers = [
            info.node.0,
            info.state.code(),
            info.votes,
            info.expected_votes,
            info.highest_expected,
            info.total_votes,
            info.quorum,
            info.flags.0,
            info.qdevice_votes,
        ];
        store(target, Info { numbers, qdevice_name: array_of(&info.qdevice_name) })
    }

    fn votequorum_setexpected(handle: u64, votes: u32) {
        Ok(get::<Handle>(handle)?.votes.set_expected_votes(votes)?)
    }

    fn votequorum_setvotes(handle: u64, node: u32, votes: u32) {
        Ok(get::<Handle>(handle)?.votes.set_votes(node, votes)?)
    }

    fn votequorum_trackstart(handle: u64, context: u64, flags: u32) {
        Ok(get::<Handle>(handle)?.votes.track_start(context, flags)?)
    }

    fn votequorum_trackstop(handle: u64) {
        Ok(get::<Handle>(handle)?.votes.track_stop()?)
    }

    fn votequorum_qdevice_register(handle: u64, name: *const c_char) {
        Ok(get::<Handle>(handle)?.votes.qdevice_register(bytes_of(name))?)
    }

    fn votequorum_qdevice_unregister(handle: u64, name: *const c_char) {
        Ok(get::<Handle>(handle)?.votes.qdevice_unregister(bytes_of(name))?)
    }

    fn votequorum_qdevice_update(handle: u64, old: *const c_char, new: *const c_char) {
        Ok(get::<Handle>(handle)?.votes.qdevice_update(bytes_of(old), bytes_of(new))?)
    }

    fn votequorum_qdevice_poll(handle: u64, name: *const c_char, vote: u32, ring: Ring) {
        let ring = RingId { node: ring.node.into(), seq: ring.seq };
        Ok(get::<Handle>(handle)?.votes.qdevice_poll(bytes_of(name), vote != 0, ring)?)
    }

    fn votequorum_qdevice_master_wins(handle: u64, name: *const c_char, allow: u32) {
        Ok(get::<Handle>(handle)?.votes.qdevice_master_wins(bytes_of(name), allow != 0)?)
    }
}
