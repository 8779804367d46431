//! libcpg.

use std::cell::RefCell;
use std::os::fd::{AsRawFd, RawFd};
use std::time::Duration;
use std::{slice, vec};

use quorate_client::CsError::*;
use quorate_client::cpg::{Event, Guarantee, Member, Reason};
use quorate_client::{CPG_ATOMIC_MAX, Cpg, Wait};

use crate::{
    Callback, Failure, Result, Ring, Session, array_of, export, export_common, get, insert,
    numbers, options, remove, store,
};

const ITERATION_NAME_ONLY: u32 = 1;

#[repr(C)]
struct Name {
    len: u32,
    bytes: [u8; 128],
}

impl Name {
    fn new(text: &str) -> Self {
        Self {
            len: text.len() as u32,
            bytes: array_of(text),
        }
    }

    /// A name that is too long is filled up with zeros.
    fn to_vec(&self) -> Vec<u8> {
        let mut bytes = self.bytes.to_vec();
        bytes.resize(self.len as usize, 0);
        bytes
    }
}

/// The node, the process and the reason.
type Address = [u32; 3];

#[repr(C)]
struct Description {
    group: Name,
    node: u32,
    pid: u32,
}

type Descriptions = RefCell<vec::IntoIter<(String, Member)>>;

type OnChange =
    extern "C" fn(u64, &Name, *const Address, usize, *const Address, usize, *const Address, usize);

#[derive(Clone, Copy, Default)]
#[repr(C)]
struct Callbacks {
    message: Option<extern "C" fn(u64, &Name, u32, u32, *mut u8, usize)>,
    change: Option<OnChange>,
}

#[derive(Clone, Copy, Default)]
#[repr(C)]
struct Model {
    model: u32,
    callbacks: Callbacks,
    ring: Option<extern "C" fn(u64, Ring, u32, *const u32)>,
    flags: u32,
}

struct Handle {
    cpg: Cpg,
    model: Model,
}

impl Session for Handle {
    fn raw_fd(&self) -> RawFd {
        self.cpg.as_raw_fd()
    }

    fn next(&self, handle: u64, waits: bool) -> Result<Option<Callback>> {
        let was_ready = matches!(self.cpg.wait(Some(Duration::ZERO)), Ok(Wait::Ready));
        let event = if waits {
            self.cpg.events().next()
        } else {
            self.cpg.queued_events().next()
        };
        let model = self.model;
        Ok(match event.transpose()? {
            Some(event) => Some(Box::new(move || call_back(handle, model, event))),
            // In C, a fragment counts as an event.
            None if was_ready => Some(Box::new(|| ())),
            None => None,
        })
    }
}

fn address(member: Member, reason: Reason) -> Address {
    let number = match reason {
        Reason::Join => 1,
        Reason::Leave => 2,
        Reason::NodeDown => 3,
        Reason::NodeUp => 4,
        Reason::ProcessDown => 5,
        Reason::Unknown(number) => number,
    };
    [member.node.0, member.pid, number]
}

fn call_back(handle: u64, model: Model, event: Event) {
    match event {
        Event::Deliver {
            group,
            from,
            mut data,
        } => {
            let len = data.len();
            // C programs terminate a message in place.
            data.push(0);
            if let Some(notify) = model.callbacks.message {
                notify(
                    handle,
                    &Name::new(&group),
                    from.node.0,
                    from.pid,
                    data.as_mut_ptr(),
                    len,
                );
            }
        }
        Event::Confchg {
            group,
            members,
            left,
            joined,
        } => {
            let members = Vec::from_iter(members.into_iter().map(|it| (it, Reason::Unknown(0))));
            let lists = [members, left, joined].map(|list| {
                Vec::from_iter(
                    list.into_iter()
                        .map(|(member, reason)| address(member, reason)),
                )
            });
            let [members, left, joined] = lists.each_ref().map(|list| (list.as_ptr(), list.len()));
            if let Some(notify) = model.callbacks.change {
                let group = Name::new(&group);
                notify(
                    handle, &group, members.0, members.1, left.0, left.1, joined.0, joined.1,
                );
            }
        }
        Event::TotemConfchg { ring, nodes } => {
            let nodes = numbers(&nodes);
            if let Some(notify) = model.ring {
                notify(handle, ring.into(), nodes.len() as u32, nodes.as_ptr());
            }
        }
    }
}

fn open(handle: *mut u64, model: Model, context: usize) -> Result {
    let cpg = Cpg::connect(&options())?;
    store(handle, insert(Handle { cpg, model }, context))
}

export_common!(Handle: cpg_dispatch, cpg_fd_get, cpg_finalize, cpg_context_get, cpg_context_set);

export! {
    fn cpg_initialize(handle: *mut u64, callbacks: Option<&Callbacks>) {
        let callbacks = callbacks.copied().unwrap_or_default();
        open(handle, Model { callbacks, ..Model::default() }, 0)
    }

    fn cpg_model_initialize(handle: *mut u64, _version: u32, model: &Model, context: usize) {
        open(handle, *model, context)
    }

    // `Cpg::join` always asks for the present ring.
    fn cpg_join(handle: u64, group: &Name) {
        let session = get::<Handle>(handle)?;
        match session.model.flags {
            0 => Ok(session.cpg.join_with(&group.to_vec(), 0)?),
            _ => Ok(session.cpg.join(group.to_vec())?),
        }
    }

    fn cpg_leave(handle: u64, group: &Name) {
        Ok(get::<Handle>(handle)?.cpg.leave(group.to_vec())?)
    }

    fn cpg_mcast_joined(handle: u64, guarantee: u32, parts: *const libc::iovec, count: u32) {
        let cpg = &get::<Handle>(handle)?.cpg;
        let bytes = |part: &libc::iovec| unsafe {
            slice::from_raw_parts(part.iov_base.cast::<u8>(), part.iov_len)
        };
        match unsafe { slice::from_raw_parts(parts, count as usize) } {
            [whole] => Ok(cpg.multicast(bytes(whole))?),
            parts => Ok(cpg.multicast_parts(Guarantee(guarantee), parts.iter().map(bytes))?),
        }
    }

    // The original's memory would belong to a connection of its own.
    fn cpg_zcb_alloc(_handle: u64, len: usize, memory: *mut *mut u8) {
        store(memory, vec![0; len].leak().as_mut_ptr())
    }

    fn cpg_zcb_free(_handle: u64, _memory: *mut u8) {
        Ok(())
    }

    fn cpg_zcb_mcast_joined(handle: u64, _guarantee: u32, message: *const u8, len: usize) {
        Ok(get::<Handle>(handle)?.cpg.multicast(unsafe { slice::from_raw_parts(message, len) })?)
    }

    fn cpg_local_get(handle: u64, node: *mut u32) {
        store(node, get::<Handle>(handle)?.cpg.local_nodeid()?.0)
    }

    fn cpg_membership_get(handle: u64, group: &Name, target: *mut Address, count: *mut u32) {
        let members = get::<Handle>(handle)?.cpg.members(group.to_vec())?;
        for (at, member) in members.iter().enumerate() {
            store(target.wrapping_add(at), address(*member, Reason::Unknown(0)))?;
        }
        store(count, members.len() as u32)
    }

    fn cpg_max_atomic_msgsize_get(handle: u64, size: *mut u32) {
        get::<Handle>(handle)?;
        store(size, CPG_ATOMIC_MAX as u32)
    }

    fn cpg_flow_control_state_get(handle: u64, is_enabled: *mut u32) {
        store(is_enabled, (!get::<Handle>(handle)?.cpg.has_room()?).into())
    }

    fn cpg_iteration_initialize(handle: u64, kind: u32, group: Option<&Name>, iteration: *mut u64) {
        let cpg = &get::<Handle>(handle)?.cpg;
        let mut entries = match group.map(Name::to_vec) {
            Some(group) => {
                let name = String::from_utf8_lossy(&group);
                let members = cpg.members(&group)?.into_iter();
                members.map(|member| (name.to_string(), member)).collect()
            }
            None => cpg.groups()?,
        };
        if kind == ITERATION_NAME_ONLY {
            entries.dedup_by(|(first, _), (second, _)| first == second);
            entries.iter_mut().for_each(|(_, member)| *member = Member { node: 0.into(), pid: 0 });
        }
        store(iteration, insert(Descriptions::new(entries.into_iter()), 0))
    }

    fn cpg_iteration_next(iteration: u64, target: *mut Description) {
        let next = get::<Descriptions>(iteration)?.borrow_mut().next();
        let (group, Member { node, pid }) = next.ok_or(Failure(CS_ERR_NO_SECTIONS))?;
        store(target, Description { group: Name::new(&group), node: node.0, pid })
    }

    fn cpg_iteration_finalize(iteration: u64) {
        remove(iteration)
    }
}
