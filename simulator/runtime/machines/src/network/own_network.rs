//! Creates the network namespaces of nodes that are not private, for the key `own_network`.
//!
//! An ordinary user needs a user namespace for that, and keeps their ids in it. All nodes share that
//! one, so that a program can run `quorate exec` on another node.

use std::fs;

use nix::sched::CloneFlags;
use nix::unistd::{Pid, getegid, geteuid, getpid, gettid};

use crate::error::Error;
use crate::namespaces::Namespaces;
use crate::namespaces::mounts::c_string;
use crate::namespaces::nsenter::{OpenNamespaces, namespace};
use crate::namespaces::sys::Call;

#[derive(Debug)]
pub struct OwnNetworks {
    user: Option<Namespaces>,
}

impl OwnNetworks {
    /// # Errors
    ///
    /// If the kernel refuses the user namespace.
    pub fn new() -> Result<Self, Error> {
        let map_ids = |process: Pid| {
            let (user, group) = (geteuid(), getegid());
            let write = |file: &str, text: &str| fs::write(format!("/proc/{process}/{file}"), text);
            write("setgroups", "deny")?;
            write("gid_map", &format!("{group} {group} 1"))?;
            write("uid_map", &format!("{user} {user} 1"))
        };
        let flags = CloneFlags::CLONE_NEWUSER;
        let user = (!geteuid().is_root()).then(|| Namespaces::start(flags, flags, &[], map_ids));
        user.transpose().map(|user| Self { user })
    }

    /// Creates the network of one boot of a node, which has only the loopback interface.
    ///
    /// # Errors
    ///
    /// If the kernel refuses the namespace.
    pub fn create(&self) -> Result<Namespaces, Error> {
        let mut kinds = CloneFlags::CLONE_NEWNET;
        let mut calls = vec![Call::NewNetwork, Call::LoopbackUp];
        if let Some(user) = &self.user {
            let path = format!("/proc/{}/ns/user", user.id());
            kinds |= CloneFlags::CLONE_NEWUSER;
            calls.insert(0, Call::Enter(c_string(path.as_ref())?));
            // A program could not open the namespaces of a process that has more capabilities.
            calls.push(Call::DropCapabilities);
        }
        Namespaces::start(CloneFlags::empty(), kinds, &calls, |_| Ok(()))
    }
}

/// Moves this process, which must have only one thread, into the network with this
/// [address](Namespaces::network_address).
///
/// # Errors
///
/// If the network has ended or is out of reach.
pub fn join_network(address: &str) -> Result<(), Error> {
    // The command moves to a second thread if its stack is small.
    if gettid() != getpid() {
        return Err(Error::new("the stack is too small", "run 'ulimit -s 8192'"));
    }
    let (process, identity) = address.split_once(' ').unwrap_or_default();
    let is_member = |process| namespace(process, "net").is_some_and(|its| its == identity);
    if is_member("self") {
        return Ok(());
    }
    let (Ok(id), true) = (process.parse(), is_member(process)) else {
        let reason = "it cannot be entered from a private node, a container or a confined program";
        return Err(Error::new("its network", reason));
    };
    let mut kinds = CloneFlags::CLONE_NEWNET;
    let has_other_user = namespace(process, "user") != namespace("self", "user");
    kinds.set(CloneFlags::CLONE_NEWUSER, has_other_user);
    let joined = OpenNamespaces::of(id, kinds)?.join();
    joined.map_err(|errno| Error::new("its network", errno.desc()))
}
