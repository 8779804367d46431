//! Moves this process into a new network namespace, for the scenario key `own_network`.
//!
//! The namespace has only the loopback interface, which gets the addresses of all nodes. The
//! requests to the kernel are those of rtnetlink(7), so that ip(8) need not be installed.

use std::collections::BTreeSet;
use std::fs;
use std::net::IpAddr;
use std::os::fd::{AsRawFd as _, OwnedFd};

use nix::errno::Errno;
use nix::sched::{CloneFlags, unshare};
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket,
};
use nix::unistd::{getegid, geteuid, getpid, gettid};
use rustix::thread::{CapabilitySet, CapabilitySets, set_capabilities};

use crate::error::{Error, Stage};

/// The index of the interface `lo` in every network namespace.
const LOOPBACK: u32 = 1;
/// The size of `struct nlmsghdr`.
const HEADER: usize = 16;

/// Moves this process, which must have only one thread, into a new network in which `addresses`
/// are local. An ordinary user needs a user namespace for that, and keeps their ids in it.
///
/// # Errors
///
/// If the kernel refuses a namespace or an address.
pub fn enter_own_network(addresses: &BTreeSet<IpAddr>) -> Result<(), Error> {
    // The command moves to a second thread if its stack is small.
    if gettid() != getpid() {
        return Err(Error::new("the stack is too small", "run 'ulimit -s 8192'"));
    }
    let (user, group) = (geteuid(), getegid());
    if user.is_root() {
        unshare(CloneFlags::CLONE_NEWNET)
            .map_err(|errno| Error::refused(Stage::AsRoot, "create a network namespace", errno))?;
        return configure(addresses, Stage::AsRoot);
    }
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNET)
        .map_err(|errno| Error::refused(Stage::Create, "create namespaces", errno))?;
    for (file, text) in [
        ("setgroups", "deny".to_owned()),
        ("gid_map", format!("{group} {group} 1")),
        ("uid_map", format!("{user} {user} 1")),
    ] {
        fs::write(format!("/proc/self/{file}"), text).map_err(Error::of_id_map)?;
    }
    configure(addresses, Stage::Privileges)?;
    // Programs lose the new capabilities in `exec`. If this process kept them, the kernel would
    // not let the programs open its descriptors in `/proc`, such as that of the preload library.
    let none = CapabilitySets {
        effective: CapabilitySet::empty(),
        permitted: CapabilitySet::empty(),
        inheritable: CapabilitySet::empty(),
    };
    set_capabilities(None, none).map_err(|error| Error::new("cannot drop capabilities", error))
}

/// Sets the loopback interface up, and gives it the addresses.
fn configure(addresses: &BTreeSet<IpAddr>, stage: Stage) -> Result<(), Error> {
    let not_up = |errno| Error::refused(stage, "set the interface lo up", errno);
    let kernel = socket(
        AddressFamily::Netlink,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::NetlinkRoute,
    );
    let kernel = kernel.map_err(not_up)?;
    // This is `struct ifinfomsg`: no family or type, the interface, its flags, and their mask.
    let up = libc::IFF_UP as u32;
    let link = [0, LOOPBACK, up, up].map(u32::to_ne_bytes).concat();
    request(&kernel, libc::RTM_SETLINK, &link).map_err(not_up)?;
    for address in addresses.iter().filter(|address| !address.is_loopback()) {
        request(&kernel, libc::RTM_NEWADDR, &address_message(*address))
            .map_err(|errno| Error::refused(stage, format!("add the address {address}"), errno))?;
    }
    Ok(())
}

/// Returns a `struct ifaddrmsg` with the attribute `IFA_LOCAL`. The prefix is as long as the
/// address, because the kernel takes the whole subnet of a loopback interface for local.
fn address_message(address: IpAddr) -> Vec<u8> {
    let (family, bytes) = match address {
        IpAddr::V4(address) => (libc::AF_INET, address.octets().to_vec()),
        IpAddr::V6(address) => (libc::AF_INET6, address.octets().to_vec()),
    };
    let prefix = 8 * bytes.len() as u8;
    // Without this flag, no socket could bind to an IPv6 address in the first moments.
    let flags = libc::IFA_F_NODAD as u8;
    let mut message = vec![family as u8, prefix, flags, libc::RT_SCOPE_UNIVERSE];
    message.extend(LOOPBACK.to_ne_bytes());
    message.extend((4 + bytes.len() as u16).to_ne_bytes());
    message.extend(libc::IFA_LOCAL.to_ne_bytes());
    message.extend(bytes);
    message
}

/// Sends one request, and returns the error number with which the kernel acknowledges it.
fn request(kernel: &OwnedFd, kind: u16, body: &[u8]) -> Result<(), Errno> {
    let flags = (libc::NLM_F_REQUEST | libc::NLM_F_ACK) as u16;
    let mut message = Vec::from(((HEADER + body.len()) as u32).to_ne_bytes());
    message.extend(kind.to_ne_bytes());
    message.extend(flags.to_ne_bytes());
    message.resize(HEADER, 0);
    message.extend(body);
    send(kernel.as_raw_fd(), &message, MsgFlags::empty())?;
    let mut reply = [0; HEADER + 4];
    recv(kernel.as_raw_fd(), &mut reply, MsgFlags::empty())?;
    let [.., a, b, c, d] = reply;
    match i32::from_ne_bytes([a, b, c, d]) {
        0 => Ok(()),
        negated => Err(Errno::from_raw(-negated)),
    }
}
