//! libcfg.

use std::ffi::c_char;
use std::net::IpAddr;
use std::os::fd::{AsRawFd, RawFd};

use quorate_client::Cfg;
use quorate_client::cfg::{Event, NodeLink, ShutdownFlags};

use crate::{
    Callback, Result, Session, allocated, array_of, bytes_of, export, export_common, get, insert,
    options, store,
};

type OnShutdown = extern "C" fn(u64, u32);

#[repr(C)]
struct Address {
    len: u32,
    /// A `struct sockaddr_in`, with room for a `struct sockaddr_in6`.
    socket: [u8; 28],
}

#[repr(C)]
struct Link {
    /// Whether it is enabled, connected and dynamic.
    flags: [u8; 3],
    mtu: u32,
    source: [u8; 256],
    destination: [u8; 256],
}

#[repr(C)]
struct NodeStatus {
    version: u32,
    node: u32,
    /// Whether it is reachable, remote and external.
    flags: [u8; 3],
    onwire_versions: [u8; 3],
    links: [Link; 8],
}

impl From<Option<&NodeLink>> for Link {
    fn from(link: Option<&NodeLink>) -> Self {
        Self {
            flags: link.map_or([0; 3], |link| {
                [1, link.connected.into(), link.dynamic.into()]
            }),
            mtu: link.map_or(0, |link| link.mtu),
            source: array_of(link.map_or("", |link| &link.source)),
            destination: array_of(link.map_or("", |link| &link.destination)),
        }
    }
}

impl From<IpAddr> for Address {
    fn from(address: IpAddr) -> Self {
        let IpAddr::V4(address) = address else {
            panic!("the tests' clusters use IPv4, not {address}");
        };
        let mut socket = [0; 28];
        socket[..2].copy_from_slice(&(libc::AF_INET as u16).to_ne_bytes());
        socket[4..8].copy_from_slice(&address.octets());
        let len = size_of::<libc::sockaddr_in>() as u32;
        Self { len, socket }
    }
}

struct Handle {
    cfg: Cfg,
    on_shutdown: Option<OnShutdown>,
}

impl Session for Handle {
    fn raw_fd(&self) -> RawFd {
        self.cfg.as_raw_fd()
    }

    fn next(&self, handle: u64, waits: bool) -> Result<Option<Callback>> {
        let event = if waits {
            self.cfg.events().next()
        } else {
            self.cfg.queued_events().next()
        };
        let on_shutdown = self.on_shutdown;
        let call_back = move |event| {
            if let (Event::Shutdown(flags), Some(notify)) = (event, on_shutdown) {
                notify(handle, flags.0);
            }
        };
        Ok(event
            .transpose()?
            .map(|event| Box::new(move || call_back(event)) as _))
    }
}

/// An array of strings that the program frees. The global allocator is malloc.
fn allocated_array<'a>(texts: impl Iterator<Item = &'a String>) -> *mut *mut c_char {
    Vec::from_iter(texts.map(|text| allocated(text)))
        .leak()
        .as_mut_ptr()
}

export_common!(Handle: corosync_cfg_dispatch, corosync_cfg_fd_get, corosync_cfg_finalize);

export! {
    fn corosync_cfg_initialize(handle: *mut u64, on_shutdown: Option<&OnShutdown>) {
        let cfg = Cfg::connect(&options())?;
        store(handle, insert(Handle { cfg, on_shutdown: on_shutdown.copied() }, 0))
    }

    fn corosync_cfg_local_get(handle: u64, node: *mut u32) {
        store(node, get::<Handle>(handle)?.cfg.local_nodeid()?.0)
    }

    fn corosync_cfg_ring_status_get(
        handle: u64,
        names: *mut *mut *mut c_char,
        states: *mut *mut *mut c_char,
        count: *mut u32,
    ) {
        let links = get::<Handle>(handle)?.cfg.link_status()?;
        store(names, allocated_array(links.iter().map(|(name, _)| name)))?;
        store(states, allocated_array(links.iter().map(|(_, state)| state)))?;
        store(count, links.len() as u32)
    }

    fn corosync_cfg_node_status_get(handle: u64, node: u32, version: u32, target: *mut NodeStatus) {
        let status = get::<Handle>(handle)?.cfg.node_status(node)?;
        let link = |number| status.links.iter().find(|link| link.number == number).into();
        let versions = &status.onwire_versions;
        let converted = NodeStatus {
            version,
            node: status.node.0,
            flags: [status.reachable, status.remote, status.external].map(u8::from),
            onwire_versions: [*versions.start(), *versions.end(), status.onwire_version],
            links: std::array::from_fn(link),
        };
        store(target, converted)
    }

    fn corosync_cfg_get_node_addrs(
        handle: u64,
        node: u32,
        room: usize,
        count: *mut u32,
        target: *mut Address,
    ) {
        let addresses = get::<Handle>(handle)?.cfg.node_addresses(node)?;
        for (at, address) in addresses.iter().take(room).enumerate() {
            store(target.wrapping_add(at), Address::from(*address))?;
        }
        store(count, addresses.len() as u32)
    }

    fn corosync_cfg_kill_node(handle: u64, node: u32, reason: *const c_char) {
        Ok(get::<Handle>(handle)?.cfg.kill_node(node, bytes_of(reason))?)
    }

    fn corosync_cfg_reopen_log_files(handle: u64) {
        Ok(get::<Handle>(handle)?.cfg.reopen_log_files()?)
    }

    fn corosync_cfg_trackstart(handle: u64, _flags: u8) {
        Ok(get::<Handle>(handle)?.cfg.track()?)
    }

    fn corosync_cfg_trackstop(handle: u64) {
        Ok(get::<Handle>(handle)?.cfg.track_stop()?)
    }

    fn corosync_cfg_try_shutdown(handle: u64, flags: u32) {
        Ok(get::<Handle>(handle)?.cfg.try_shutdown(ShutdownFlags(flags))?)
    }

    fn corosync_cfg_replyto_shutdown(handle: u64, agree: u32) {
        Ok(get::<Handle>(handle)?.cfg.reply_to_shutdown(agree != 0)?)
    }
}
