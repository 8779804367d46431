//! The C functions that report the state of a cluster, and that connect programs to its nodes.

use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use libc::{c_char, c_int};
use quorate_scenario::DaemonState;
use quorate_scenario::message::{NodeStatus, Reply, Request, Status};

use crate::error::Error;
use crate::resumable::{call_result, call_status};
use crate::types::{
    quorate_error_t, quorate_node, quorate_node_t, quorate_ring_id, quorate_running, quorate_t,
};
use crate::{redirect, registry};

/// Asks the cluster for its time and the state of all its nodes.
fn cluster_status(cluster: *const quorate_t) -> Result<Status, Error> {
    // No event has a higher number, so the reply contains no events.
    let events_after = u64::MAX;
    match registry::find(cluster)?.ask(&Request::Status { events_after })? {
        Reply::Status(status) => Ok(*status),
        _ => Err(Error::system("unexpected reply from the cluster")),
    }
}

/// Asks the cluster for the state of one node. Fails if there is no such node.
fn node_status(cluster: *const quorate_t, node: u32) -> Result<NodeStatus, Error> {
    let mut nodes = cluster_status(cluster)?.nodes.into_iter();
    let status = nodes.find(|status| status.id == node);
    status.ok_or_else(|| unknown_node(node))
}

fn unknown_node(node: u32) -> Error {
    Error::invalid(format!("node {node} is not in the cluster"))
}

/// Returns whether a node's partition is quorate, as the node itself sees it.
///
/// @return 1 if the partition is quorate; 0 if it is not, or the node is down; -1 on error
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_is_quorate(cluster: *const quorate_t, node: u32) -> c_int {
    let is_quorate = || Ok(node_status(cluster, node)?.quorate);
    call_result("quorate_is_quorate", is_quorate).map_or(-1, c_int::from)
}

/// Stores a node's own view of its membership and votes in `state`.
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
    call_status("quorate_get_node", || {
        if state.is_null() {
            return Err(Error::invalid("state is NULL"));
        }
        let status = node_status(cluster, node)?;
        let found = quorate_node {
            node_id: status.id,
            running: match status.state() {
                DaemonState::Up => quorate_running::QUORATE_UP,
                DaemonState::Leaving => quorate_running::QUORATE_LEAVING,
                DaemonState::Paused => quorate_running::QUORATE_PAUSED,
                DaemonState::Down => quorate_running::QUORATE_DOWN,
            },
            is_quorate: status.quorate.into(),
            members: u32::try_from(status.members.len()).unwrap_or(u32::MAX),
            ring_id: quorate_ring_id {
                nodeid: status.ring.node,
                seq: status.ring.seq,
            },
            node_votes: status.votes,
            node_expected_votes: status.expected_votes,
            highest_expected: status.highest_expected,
            total_votes: status.total_votes,
            quorum: status.quorum,
            flags: status.flags,
        };
        // SAFETY: the caller guarantees that `state` is writable unless it is NULL, which was
        // checked.
        unsafe { state.write(found) };
        Ok(())
    })
}

/// Returns the ids of the nodes that are in a node's ring (its current membership), in ascending
/// order.
///
/// @param members receives the ids; ids that do not fit are omitted
/// @param room the number of ids for which `members` has room
/// @param count receives the number of members, which may exceed `room`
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
    call_status("quorate_get_members", || {
        if count.is_null() || (members.is_null() && room > 0) {
            return Err(Error::invalid("members or count is NULL"));
        }
        let found = node_status(cluster, node)?.members;
        for (at, member) in found.iter().take(room).enumerate() {
            // SAFETY: the caller guarantees room for `room` ids, and `at` is less than `room`.
            unsafe { members.add(at).write(*member) };
        }
        // SAFETY: the caller guarantees that `count` is writable unless it is NULL, which was
        // checked.
        unsafe { count.write(found.len()) };
        Ok(())
    })
}

/// Returns the virtual time that has passed since the cluster was created.
///
/// @param us receives the time in microseconds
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
    call_status("quorate_get_time_us", || {
        if us.is_null() {
            return Err(Error::invalid("us is NULL"));
        }
        let now = cluster_status(cluster)?.time_us;
        // SAFETY: the caller guarantees that `us` is writable unless it is NULL, which was checked.
        unsafe { us.write(now) };
        Ok(())
    })
}

/// Returns the directory with a node's sockets. Fails if there is no such node.
fn run_dir_of(cluster: *const quorate_t, node: u32) -> Result<PathBuf, Error> {
    let found = registry::find(cluster)?.run_dir(node)?;
    found.ok_or_else(|| unknown_node(node))
}

/// Returns the directory of a node's sockets. A program connects to the node if this directory is
/// the value of QUORATE_RUN_DIR in its environment.
///
/// @param buffer receives the path, terminated by a NUL
/// @param size the size of `buffer` in bytes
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
    call_status("quorate_run_dir", || {
        if buffer.is_null() {
            return Err(Error::invalid("buffer is NULL"));
        }
        let path = run_dir_of(cluster, node)?;
        let bytes = path.as_os_str().as_bytes();
        if bytes.len() >= size {
            let needed = bytes.len() + 1;
            return Err(Error::invalid(format!(
                "size: {size} is too small, expected {needed}"
            )));
        }
        // SAFETY: the caller guarantees room for `size` bytes, and the path with its NUL is no
        // longer.
        unsafe {
            buffer.copy_from_nonoverlapping(bytes.as_ptr().cast(), bytes.len());
            buffer.add(bytes.len()).write(0);
        }
        Ok(())
    })
}

/// Selects the node to which this process and its future children connect, both with Quorate's
/// client libraries and with corosync's. Existing connections are not affected. You can call the
/// function again to select another node or cluster.
///
/// The function sets QUORATE_RUN_DIR, QUORATE_HOSTNAME and LD_PRELOAD in the environment. Like
/// setenv(), it is not safe while other threads use the environment.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_SYSTEM: corosync's libraries
/// cannot be redirected, and would reach the machine's corosync
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_use_node(cluster: *const quorate_t, node: u32) -> quorate_error_t {
    call_status("quorate_use_node", || {
        let run_dir = run_dir_of(cluster, node)?;
        // SAFETY: the caller ensures that no other thread uses the environment.
        unsafe { redirect::use_node(&run_dir) }.map_err(|error| {
            Error::system(format!(
                "corosync's libraries cannot be led to node {node}: {error}; start the test with \
                 LD_PRELOAD=$(pkg-config --variable=preload quorate)"
            ))
        })
    })
}
