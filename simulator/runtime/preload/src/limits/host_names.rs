//! Resolves the host names of the simulated nodes, and their addresses back to those names.
//!
//! A name server might answer with a live node, or not at all. So the original gets the node's
//! address as a number, which it converts without a lookup, and the result then gets the name.

use std::cell::Cell;
use std::ffi::CStr;
use std::net::IpAddr;

use libc::{addrinfo, c_char, c_int, c_void, hostent, size_t, sockaddr, socklen_t};
use quorate_preload_protocol::reports::{Fact, NodeName};

use super::addresses;
use super::cluster_file::ADDRESSES;
use super::report::report;
use crate::processes::environment::{self, is_check, run_dir};
use crate::sockets::inet::parse;
use crate::support::interpose::interpose;
use crate::support::text::Text;

pub(crate) struct Host {
    pub(crate) name: Text,
    address: Text,
}

impl Host {
    pub(crate) fn find(is_wanted: impl Fn(&NodeName<'_>) -> bool) -> Option<Self> {
        run_dir()?;
        let found = ADDRESSES.find(|line| {
            let node = NodeName::parse(std::str::from_utf8(line).ok()?).filter(&is_wanted)?;
            Some(Self {
                name: Text::new(format_args!("{}", node.name)),
                address: Text::new(format_args!("{}", node.address)),
            })
        });
        found.ok()?
    }

    /// Like `find`, but leaves out the nodes that this process cannot reach. Outside the nodes' own
    /// networks, an address of corosync.conf might be a live node's.
    fn reachable(is_wanted: impl Fn(&NodeName<'_>) -> bool) -> Option<Self> {
        let is_inside = addresses::has_own_network();
        let is_reached = |address: IpAddr| {
            if is_inside {
                !address.is_loopback()
            } else {
                NodeName::is_shared(address)
            }
        };
        Self::find(|it| is_reached(it.address) && is_wanted(it)).or_else(|| {
            let address = NodeName::PRIVATE;
            let is_own =
                |it: &NodeName<'_>| it.node == environment::node() && !is_reached(it.address);
            let own = Self::find(|it| is_own(it) && is_wanted(&NodeName { address, ..*it }))?;
            let address = Text::new(format_args!("{address}"));
            Some(Self { address, ..own })
        })
    }

    /// # Safety
    ///
    /// `name` must be null or a NUL-terminated string.
    unsafe fn named(name: *const c_char) -> Option<Self> {
        // SAFETY: the caller passes null, which is checked, or a string.
        let name = unsafe { CStr::from_ptr(name.as_ref()?) }.to_str().ok()?;
        Self::reachable(|node| node.name.eq_ignore_ascii_case(name) && name != "localhost")
    }

    /// # Safety
    ///
    /// `address` must have `len` readable bytes.
    unsafe fn at(address: *const c_void, len: socklen_t) -> Option<Self> {
        // SAFETY: the caller passes `len` bytes.
        let bytes = unsafe { std::slice::from_raw_parts(address.cast::<u8>(), len as usize) };
        let address = IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?);
        Self::reachable(|node| node.address == address)
    }

    fn number(&self) -> *const c_char {
        self.address.as_c_str().as_ptr()
    }

    /// Copies the name to `room`, and puts it into an entry. Returns `entry`.
    ///
    /// # Safety
    ///
    /// `entry` must be null or valid, and `room` must have space for the name and a NUL.
    unsafe fn label(self, entry: *mut hostent, room: *mut c_char) -> *mut hostent {
        // SAFETY: the caller guarantees both.
        unsafe {
            entry
                .as_mut()
                .map(|entry| entry.h_name = libc::strcpy(room, self.name.as_c_str().as_ptr()))
        };
        entry
    }
}

thread_local! {
    /// The name in the result of this thread's last lookup that is not reentrant.
    static NAME: Cell<[c_char; size_of::<Text>()]> = const { Cell::new([0; size_of::<Text>()]) };
}

/// Adds the addresses `hosts`, to which `name` has resolved, to those that programs must not reach,
/// if corosync.conf lists `name` as a host. If such a name has no address, reports it as
/// unreachable.
///
/// # Safety
///
/// `name` must be null or a NUL-terminated string.
unsafe fn resolved(name: *const c_char, hosts: impl Iterator<Item = IpAddr>) -> Option<()> {
    // SAFETY: the caller passes null, which is checked, or a NUL-terminated string.
    let name = unsafe { CStr::from_ptr(name.as_ref()?) }.to_str().ok()?;
    if name.parse::<IpAddr>().is_err() && addresses::has_host(name) == Ok(true) {
        let mut hosts = hosts.peekable();
        if hosts.peek().is_none() && !is_check() {
            report(Fact::Unreachable(name));
        }
        hosts.for_each(addresses::add_host);
    }
    Some(())
}

/// Calls the original `gethostbyname` for a name that is not a node's.
///
/// # Safety
///
/// `name` must be a NUL-terminated string.
unsafe fn look_up_other(name: *const c_char) -> Option<*mut hostent> {
    run_dir()?;
    // SAFETY: the caller passes a valid name. The result is null, or has a null-terminated list of
    // IPv4 addresses.
    unsafe {
        let host = gethostbyname::original()?(name);
        let entry = |at| {
            (*host.as_ref()?.h_addr_list.add(at))
                .cast::<[u8; 4]>()
                .as_ref()
        };
        resolved(
            name,
            (0..).map_while(entry).map(|bytes| IpAddr::from(*bytes)),
        );
        Some(host)
    }
}

interpose! {
    missing libc::EAI_FAIL;

    fn getaddrinfo(name: *const c_char, service: *const c_char, hints: *const addrinfo, list: *mut *mut addrinfo) -> c_int {
        run_dir()?;
        // SAFETY: the program's arguments are valid for `getaddrinfo`, and the list is read only if
        // the original has succeeded in making it. `freeaddrinfo` frees the canonical name.
        unsafe {
            if hints.as_ref().is_some_and(|hints| hints.ai_flags & libc::AI_NUMERICHOST != 0) {
                return None;
            }
            let host = Host::named(name);
            let result = getaddrinfo::original()?(host.as_ref().map_or(name, Host::number), service, hints, list);
            let first = if result == 0 { (*list).as_mut() } else { None };
            match (host, first) {
                (Some(host), Some(first)) if !first.ai_canonname.is_null() => {
                    libc::free(first.ai_canonname.cast());
                    first.ai_canonname = libc::strdup(host.name.as_c_str().as_ptr());
                }
                (Some(_), _) => {}
                (None, first) => {
                    let entries = std::iter::successors(first.as_deref(), |entry| entry.ai_next.as_ref());
                    resolved(name, entries.filter_map(|entry| Some(parse(entry.ai_addr, entry.ai_addrlen)?.ip())));
                }
            }
            Some(result)
        }
    }

    fn getnameinfo(
        address: *const sockaddr, len: socklen_t, name: *mut c_char, size: socklen_t, service: *mut c_char, service_size: socklen_t, flags: c_int
    ) -> c_int {
        // SAFETY: the program's arguments are valid for `getnameinfo`, so `name` has `size` bytes
        // unless it is null.
        unsafe {
            let ip = parse(address, len).filter(|_| flags & libc::NI_NUMERICHOST == 0 && !name.is_null())?.ip();
            let host = Host::reachable(|node| node.address == ip).filter(|host| host.name.as_str().len() < size as usize)?;
            libc::strcpy(name, host.name.as_c_str().as_ptr());
            Some(if service.is_null() { 0 } else { getnameinfo::original()?(address, len, std::ptr::null_mut(), 0, service, service_size, flags & !libc::NI_NAMEREQD) })
        }
    }
}

/// Defines replacements for the functions that return a `hostent`, and for their reentrant forms.
/// Each finds a [`Host`], and has an address family. The expression after `else` serves other hosts.
macro_rules! interpose_lookups {
    ($($name:ident $reentrant:ident($($argument:ident: $type:ty),*) => $host:expr, $family:expr, else $other:expr;)*) => {$(
        interpose! {
            missing libc::ENOSYS;

            fn $reentrant(
                $($argument: $type,)* entry: *mut hostent, buffer: *mut c_char, size: size_t, found: *mut *mut hostent, error: *mut c_int
            ) -> c_int {
                // SAFETY: the program's arguments are valid, and the original sets `found`.
                unsafe {
                    let host = $host?;
                    // The name goes to the end of the buffer. The original refuses a rest that is too small.
                    let rest = size.saturating_sub(host.name.as_str().len() + 1);
                    let result = gethostbyname2_r::original()?(host.number(), $family, entry, buffer, rest, found, error);
                    host.label(*found, buffer.add(rest));
                    Some(result)
                }
            }
        }
        interpose! {
            missing std::ptr::null_mut::<hostent>();

            fn $name($($argument: $type),*) -> *mut hostent {
                // SAFETY: the program's arguments are valid, and the result is null or an entry.
                unsafe {
                    $host.map_or_else(|| $other, |host| {
                        let entry = gethostbyname2::original()?(host.number(), $family);
                        Some(host.label(entry, NAME.with(Cell::as_ptr).cast()))
                    })
                }
            }
        }
    )*};
}

interpose_lookups! {
    gethostbyname gethostbyname_r(name: *const c_char) => Host::named(name), libc::AF_INET, else look_up_other(name);
    gethostbyname2 gethostbyname2_r(name: *const c_char, family: c_int) => Host::named(name), family, else None;
    gethostbyaddr gethostbyaddr_r(address: *const c_void, len: socklen_t, family: c_int) => Host::at(address, len), family, else None;
}
