//! The state of nodes, and their directories for programs.

use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use libc::{c_char, c_int};
use quorate_scenario::DaemonState;
use quorate_scenario::message::{NodeStatus, Reply, Request, Status};

use crate::error::{Error, attempt, status};
use crate::types::{
    quorate_error_t, quorate_node, quorate_node_t, quorate_ring_id, quorate_running, quorate_t,
};
use crate::{redirect, registry};

pub(crate) fn all(cluster: *const quorate_t) -> Result<Status, Error> {
    let events_after = u64::MAX;
    match registry::find(cluster)?.ask(&Request::Status { events_after })? {
        Reply::Status(status) => Ok(*status),
        _ => Err(Error::system("unexpected reply from the cluster")),
    }
}

fn one(cluster: *const quorate_t, node: u32) -> Result<NodeStatus, Error> {
    let mut nodes = all(cluster)?.nodes.into_iter();
    nodes
        .find(|entry| entry.id == node)
        .ok_or_else(|| no_such(node))
}

fn no_such(node: u32) -> Error {
    Error::invalid(format!("node {node} is not in the cluster"))
}

/// Whether a node's partition is quorate, as the node sees it.
///
/// @return 1; 0, also if the node is down; -1 on error
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_is_quorate(cluster: *const quorate_t, node: u32) -> c_int {
    let quorate = attempt("quorate_is_quorate", || Ok(one(cluster, node)?.quorate));
    quorate.map_or(-1, c_int::from)
}

/// Returns the state of a node as it sees itself.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node, or `state` is NULL
///
/// # Safety
///
/// `state` is NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_get_node(
    cluster: *const quorate_t,
    node: u32,
    state: *mut quorate_node_t,
) -> quorate_error_t {
    status("quorate_get_node", || {
        if state.is_null() {
            return Err(Error::invalid("state is NULL"));
        }
        let known = one(cluster, node)?;
        let found = quorate_node {
            node_id: known.id,
            running: match known.state() {
                DaemonState::Up => quorate_running::QUORATE_UP,
                DaemonState::Leaving => quorate_running::QUORATE_LEAVING,
                DaemonState::Paused => quorate_running::QUORATE_PAUSED,
                DaemonState::Down => quorate_running::QUORATE_DOWN,
            },
            is_quorate: known.quorate.into(),
            members: u32::try_from(known.members.len()).unwrap_or(u32::MAX),
            ring_id: quorate_ring_id {
                nodeid: known.ring.node,
                seq: known.ring.seq,
            },
            node_votes: known.votes,
            node_expected_votes: known.expected_votes,
            highest_expected: known.highest_expected,
            total_votes: known.total_votes,
            quorum: known.quorum,
            flags: known.flags,
        };
        // SAFETY: `state` is writable, because it is not NULL.
        unsafe { state.write(found) };
        Ok(())
    })
}

/// Returns the members of a node's ring, ascending.
///
/// @param members receives the ids; those that do not fit are omitted
/// @param room the capacity of `members`
/// @param count receives the number of members
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node, or a pointer is NULL
///
/// # Safety
///
/// `members` is NULL or has room for `room` ids, `count` is NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_get_members(
    cluster: *const quorate_t,
    node: u32,
    members: *mut u32,
    room: usize,
    count: *mut usize,
) -> quorate_error_t {
    status("quorate_get_members", || {
        if count.is_null() || (members.is_null() && room > 0) {
            return Err(Error::invalid("members or count is NULL"));
        }
        let found = one(cluster, node)?.members;
        for (at, member) in found.iter().take(room).enumerate() {
            // SAFETY: there is room for `room` ids, and `at` is less.
            unsafe { members.add(at).write(*member) };
        }
        // SAFETY: `count` is writable, because it is not NULL.
        unsafe { count.write(found.len()) };
        Ok(())
    })
}

/// Returns the virtual time since the cluster was created.
///
/// @param us receives microseconds
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: `us` is NULL
///
/// # Safety
///
/// `us` is NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_get_time_us(
    cluster: *const quorate_t,
    us: *mut u64,
) -> quorate_error_t {
    status("quorate_get_time_us", || {
        if us.is_null() {
            return Err(Error::invalid("us is NULL"));
        }
        let now = all(cluster)?.time_us;
        // SAFETY: `us` is writable, because it is not NULL.
        unsafe { us.write(now) };
        Ok(())
    })
}

fn directory(cluster: *const quorate_t, node: u32) -> Result<PathBuf, Error> {
    let found = registry::find(cluster)?.run_dir(node)?;
    found.ok_or_else(|| no_such(node))
}

/// Returns the directory of a node's sockets, the value of QUORATE_RUN_DIR for programs on that node.
///
/// @param buffer receives the path
/// @param size the size of `buffer`
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node, `buffer` is NULL or too small
///
/// # Safety
///
/// `buffer` is NULL or has room for `size` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_run_dir(
    cluster: *const quorate_t,
    node: u32,
    buffer: *mut c_char,
    size: usize,
) -> quorate_error_t {
    status("quorate_run_dir", || {
        if buffer.is_null() {
            return Err(Error::invalid("buffer is NULL"));
        }
        let path = directory(cluster, node)?;
        let bytes = path.as_os_str().as_bytes();
        if bytes.len() >= size {
            let needed = bytes.len() + 1;
            return Err(Error::invalid(format!(
                "size: {size} is too small, expected {needed}"
            )));
        }
        // SAFETY: there is room for `size` bytes, which is more than the length of `bytes`.
        unsafe {
            buffer.copy_from_nonoverlapping(bytes.as_ptr().cast(), bytes.len());
            buffer.add(bytes.len()).write(0);
        }
        Ok(())
    })
}

/// Selects the node of this process and its future children, with Quorate's client libraries and with
/// corosync's: sets QUORATE_RUN_DIR and LD_PRELOAD in the environment. Like setenv(), it is not safe while
/// other threads use the environment. Existing connections are not affected. It can be called again for
/// other nodes and clusters.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_SYSTEM: corosync's libraries cannot be
/// redirected, and would reach the machine's corosync
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_use_node(cluster: *const quorate_t, node: u32) -> quorate_error_t {
    status("quorate_use_node", || {
        let run_dir = directory(cluster, node)?;
        // SAFETY: the caller ensures that no other thread uses the environment.
        unsafe { redirect::use_node(&run_dir) }.map_err(|error| {
            Error::system(format!(
                "corosync's libraries cannot be led to node {node}: {error}; start the test with \
                 LD_PRELOAD=$(pkg-config --variable=preload quorate)"
            ))
        })
    })
}
