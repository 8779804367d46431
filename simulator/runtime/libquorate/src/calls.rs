//! The C functions that change a cluster's nodes, network, votes and configuration, or advance its
//! virtual time.
//!
//! Each function sends one request to the cluster's process. Its body is a closure, which runs
//! again after each wait for that process (see the module `resumable`).
//!
//! The helpers `apply`, `ask` and `call_status` take the name of the C function as their first
//! argument, which becomes the prefix of the message that `quorate_error_text` returns.

use std::ffi::CStr;
use std::time::Duration;

use libc::{c_char, c_int};
use quorate_scenario::message::{Reply, Request};
use quorate_scenario::{
    Device, DeviceAction, ExpectedVotes, FlowControl, Key, NodeId, NodeNames, Operation, Signal,
    Signalling, Target, Votes,
};

use crate::error::Error;
use crate::registry;
use crate::resumable::call_status;
use crate::types::{quorate_error_t, quorate_t};

/// Makes the cluster run an operation, such as killing a node. The operation is built by a closure,
/// because no value with a destructor may exist while the function waits for the reply: the thread
/// may be cancelled there.
#[inline(always)]
fn apply(
    function: &str,
    cluster: *mut quorate_t,
    operation: impl Fn() -> Operation,
) -> quorate_error_t {
    ask(function, cluster, || Request::from(&operation()))
}

/// Builds the operation that applies `action` to a node's simulated quorum device.
fn qdevice_operation(node: u32, action: DeviceAction) -> Operation {
    let node = NodeId(node);
    Operation::Qdevice(Device { node, action })
}

/// Sends a request to the cluster, and returns only whether it has succeeded.
#[inline(always)]
fn ask(function: &str, cluster: *mut quorate_t, request: impl Fn() -> Request) -> quorate_error_t {
    call_status(function, || {
        registry::find(cluster)?.ask(&request()).map(drop)
    })
}

/// Converts a string argument from C. Fails if the argument is null or not UTF-8, with a message
/// that calls it `name`.
///
/// # Safety
///
/// `string` is null, or a NUL-terminated string that does not change during `'a`.
unsafe fn read_string<'a>(name: &str, string: *const c_char) -> Result<&'a str, Error> {
    if string.is_null() {
        return Err(Error::invalid(format!("{name} is NULL")));
    }
    // SAFETY: `string` is not null, so the caller guarantees a C string that lasts for `'a`.
    let bytes = unsafe { CStr::from_ptr(string) };
    bytes
        .to_str()
        .map_err(|_| Error::invalid(format!("{name} is not UTF-8")))
}

/// Starts corosync on a node. The node immediately forms a ring (a membership) of its own, and
/// joins the reachable nodes when virtual time advances.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is already up
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_up(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_up", cluster, || Operation::Up(vec![NodeId(node)]))
}

/// Kills corosync on a node, as SIGKILL does. The connections of the node's programs are closed,
/// and the other nodes form a new ring after the token and consensus timeouts.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is down
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_kill(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_kill", cluster, || {
        Operation::Kill(vec![NodeId(node)])
    })
}

/// Shuts corosync down cleanly on a node. The node tells the other nodes that it leaves, and is
/// down after two milliseconds of virtual time.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is down or
/// paused
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_leave(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_leave", cluster, || {
        Operation::Leave(vec![NodeId(node)])
    })
}

/// Kills corosync on a node, and starts it again before the other nodes notice the failure.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is down
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_restart(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_restart", cluster, || {
        Operation::Restart(vec![NodeId(node)])
    })
}

/// Cuts a node's power: kills corosync and the scenario's programs on the node at the same instant.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_power_off(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_power_off", cluster, || {
        Operation::PowerOff(vec![NodeId(node)])
    })
}

/// Restores a node's power: starts corosync and the scenario's programs on the node.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is not down
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_power_on(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_power_on", cluster, || {
        Operation::PowerOn(vec![NodeId(node)])
    })
}

/// Sends a signal to a program that the cluster's scenario has started on a node.
///
/// @param program the program's name in the scenario, or NULL for all programs of the node
/// @param signal SIGKILL, SIGTERM, SIGSTOP or SIGCONT
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node or program, or another signal
///
/// # Safety
///
/// `program` is NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_signal(
    cluster: *mut quorate_t,
    node: u32,
    program: *const c_char,
    signal: c_int,
) -> quorate_error_t {
    call_status("quorate_signal", || {
        let cluster = registry::find(cluster)?;
        let signal = match signal {
            libc::SIGKILL => Signal::Kill,
            libc::SIGTERM => Signal::Term,
            libc::SIGSTOP => Signal::Stop,
            libc::SIGCONT => Signal::Cont,
            _ => {
                return Err(Error::invalid(format!(
                    "signal {signal}: expected SIGKILL, SIGTERM, SIGSTOP or SIGCONT"
                )));
            }
        };
        // SAFETY: the caller guarantees that `program` is null or a C string.
        let Target { node, program } = unsafe { read_target(node, program) }?;
        let operation = Operation::Signal(Signalling {
            node,
            signal,
            program,
        });
        cluster.ask(&Request::from(&operation)).map(drop)
    })
}

/// Starts a program of the cluster's scenario again on a node. A program that is still running is
/// left alone.
///
/// @param program the program's name in the scenario, or NULL for all programs of the node
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node or program
///
/// # Safety
///
/// `program` is NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_start_program(
    cluster: *mut quorate_t,
    node: u32,
    program: *const c_char,
) -> quorate_error_t {
    call_status("quorate_start_program", || {
        let cluster = registry::find(cluster)?;
        // SAFETY: the caller guarantees that `program` is null or a C string.
        let operation = Operation::StartProgram(unsafe { read_target(node, program) }?);
        cluster.ask(&Request::from(&operation)).map(drop)
    })
}

/// Converts the arguments that select the scenario's programs on a node. A null `program` selects
/// all of the node's programs.
///
/// # Safety
///
/// `program` is null or a string.
unsafe fn read_target(node: u32, program: *const c_char) -> Result<Target, Error> {
    // SAFETY: the caller guarantees that `program` is null or a C string, and it is copied at once.
    let read = || unsafe { read_string("program", program) }.map(str::to_owned);
    let program = (!program.is_null()).then(read);
    Ok(Target {
        node: NodeId(node),
        program: program.transpose()?,
    })
}

/// Suspends corosync on a node, as SIGSTOP does. Connections to the node stay open, but requests
/// get no reply. The other nodes continue without it after the token and consensus timeouts.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is not up
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_pause(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_pause", cluster, || {
        Operation::Pause(vec![NodeId(node)])
    })
}

/// Lets corosync continue on a node after quorate_pause(), as SIGCONT does.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is not paused
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_resume(cluster: *mut quorate_t, node: u32) -> quorate_error_t {
    apply("quorate_resume", cluster, || {
        Operation::Resume(vec![NodeId(node)])
    })
}

/// Turns on a node's flow control for some time, as a full send queue does. Meanwhile
/// cpg_mcast_joined() returns CS_ERR_TRY_AGAIN. Other calls on existing connections wait until flow
/// control ends, except the calls of libvotequorum.
///
/// @param ms how long flow control lasts, in milliseconds of virtual time
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is down
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_flow_control(
    cluster: *mut quorate_t,
    node: u32,
    ms: u32,
) -> quorate_error_t {
    apply("quorate_flow_control", cluster, || {
        let node = vec![NodeId(node)];
        let time = Duration::from_millis(ms.into());
        Operation::FlowControl(FlowControl { node, time })
    })
}

/// Splits the network into groups of nodes that cannot reach each other. The nodes that are not
/// named form one more group.
///
/// @param groups node ids, with commas within a group and spaces between groups, as in "1,2 3"
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: malformed groups, no such node, or a node named twice
///
/// # Safety
///
/// `groups` is NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_partition(
    cluster: *mut quorate_t,
    groups: *const c_char,
) -> quorate_error_t {
    call_status("quorate_partition", || {
        let cluster = registry::find(cluster)?;
        let group = |word| {
            NodeNames::default()
                .group(word)
                .map_err(|error| Error::invalid(error.to_string()))
        };
        // SAFETY: the caller guarantees that `groups` is null or a C string.
        let groups = unsafe { read_string("groups", groups) }?;
        let groups: Result<_, _> = groups.split_whitespace().map(group).collect();
        let operation = Operation::Partition(groups?);
        cluster.ask(&Request::from(&operation)).map(drop)
    })
}

/// Removes all network partitions.
///
/// @return QUORATE_OK
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_heal(cluster: *mut quorate_t) -> quorate_error_t {
    apply("quorate_heal", cluster, || Operation::Heal)
}

/// Changes the votes of a node, like 'corosync-quorumtool -n NODE -v VOTES' on that node. The other
/// nodes learn of the change when virtual time advances.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is not up, or
/// votequorum refuses the change
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_set_votes(
    cluster: *mut quorate_t,
    node: u32,
    votes: u32,
) -> quorate_error_t {
    apply("quorate_set_votes", cluster, || {
        let node = NodeId(node);
        let on = None;
        Operation::SetVotes(Votes { node, votes, on })
    })
}

/// Changes the cluster's expected votes, like 'corosync-quorumtool -e VOTES' on the given node.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is not up, or
/// votequorum refuses the change
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_set_expected(
    cluster: *mut quorate_t,
    node: u32,
    votes: u32,
) -> quorate_error_t {
    apply("quorate_set_expected", cluster, || {
        let node = NodeId(node);
        Operation::SetExpected(ExpectedVotes { node, votes })
    })
}

/// Makes the simulated quorum device of a node vote or abstain. Starts the device if it is not
/// running.
///
/// @param vote 0 makes the device abstain, and any other value makes it vote
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: the node is not up
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_qdevice_vote(
    cluster: *mut quorate_t,
    node: u32,
    vote: c_int,
) -> quorate_error_t {
    apply("quorate_qdevice_vote", cluster, || {
        qdevice_operation(node, DeviceAction::Start { vote: vote != 0 })
    })
}

/// Terminates the simulated quorum device of a node without unregistering it.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: no device is running
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_qdevice_stop(
    cluster: *mut quorate_t,
    node: u32,
) -> quorate_error_t {
    apply("quorate_qdevice_stop", cluster, || {
        qdevice_operation(node, DeviceAction::Stop)
    })
}

/// Unregisters and terminates the simulated quorum device of a node.
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_STATE: no device is running
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_qdevice_unregister(
    cluster: *mut quorate_t,
    node: u32,
) -> quorate_error_t {
    apply("quorate_qdevice_unregister", cluster, || {
        qdevice_operation(node, DeviceAction::Unregister)
    })
}

/// Installs a new corosync.conf on all nodes. The first running node, and the other nodes of its
/// ring, then reload the file.
///
/// @param file the path of the new corosync.conf
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: the file cannot be read or is invalid;
/// QUORATE_ERR_STATE: no node is up
///
/// # Safety
///
/// `file` is NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_reload(
    cluster: *mut quorate_t,
    file: *const c_char,
) -> quorate_error_t {
    call_status("quorate_reload", || {
        let cluster = registry::find(cluster)?;
        // SAFETY: the caller guarantees that `file` is null or a C string.
        let file = unsafe { read_string("file", file) }?;
        let content = std::fs::read(file);
        let content = content.map_err(|error| Error::invalid(format!("{file}: {error}")))?;
        cluster.ask(&Request::reload(file, content)).map(drop)
    })
}

/// Sets or deletes a cmap key on a node, like 'corosync-cmapctl -s'.
///
/// @param value the new value, which is stored as a number if it can be parsed as one, and
/// otherwise as a string; NULL deletes the key
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node, or an invalid key name;
/// QUORATE_ERR_STATE: the node is not up, or the key is read-only
///
/// # Safety
///
/// `key` and `value` are NULL or strings.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_set_key(
    cluster: *mut quorate_t,
    node: u32,
    key: *const c_char,
    value: *const c_char,
) -> quorate_error_t {
    call_status("quorate_set_key", || {
        let cluster = registry::find(cluster)?;
        // SAFETY: the caller guarantees that `key` is null or a C string.
        let key = unsafe { read_string("key", key) }?;
        // SAFETY: the caller guarantees that `value` is null or a C string.
        let value = (!value.is_null()).then(|| unsafe { read_string("value", value) });
        let value = value.transpose()?;
        let operation = Operation::SetKey(Key::new(NodeId(node), key, value));
        cluster.ask(&Request::from(&operation)).map(drop)
    })
}

/// Runs one operation that is written as a step of a scenario, as in "fault_on = \"busy\"". See
/// quorate-scenario(5) for the operations.
///
/// @param step the text of the step, which must not have the keys at, after, pace or expect
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: the step is invalid; QUORATE_ERR_STATE: the cluster's
/// state does not permit the operation
///
/// # Safety
///
/// `step` is NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorate_do(
    cluster: *mut quorate_t,
    step: *const c_char,
) -> quorate_error_t {
    call_status("quorate_do", || {
        let cluster = registry::find(cluster)?;
        // SAFETY: the caller guarantees that `step` is null or a C string.
        cluster.run_step(unsafe { read_string("step", step) }?)
    })
}

/// Advances virtual time to the cluster's next scheduled event, and runs that event.
///
/// @return QUORATE_OK; QUORATE_ERR_STATE: no event is scheduled
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_step(cluster: *mut quorate_t) -> quorate_error_t {
    call_status("quorate_step", || {
        match registry::find(cluster)?.ask(&Request::Step)? {
            Reply::Done {
                happened: false, ..
            } => Err(Error::state("there is no scheduled event")),
            _ => Ok(()),
        }
    })
}

/// Advances virtual time, and runs all events of the cluster that become due.
///
/// @param ms the time to advance in milliseconds, at most a day
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: more than a day
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_advance_ms(cluster: *mut quorate_t, ms: u64) -> quorate_error_t {
    let us = ms.saturating_mul(1000);
    ask("quorate_advance_ms", cluster, || Request::Advance { us })
}

/// Advances virtual time until the cluster is idle: failed or partitioned nodes have been noticed,
/// and restarted or reconnected nodes have joined. Other connected programs handle each event
/// before the next event happens, and are idle when the function returns. The function does not
/// wait for the calling process and its ancestors.
///
/// Afterwards, all events for the calling process are ready to be dispatched. If the process uses
/// libncssdk, its epoch callbacks have run, or are ready for ncs_dispatch().
///
/// @param limit_ms the timeout in milliseconds of real time
///
/// @return QUORATE_OK; QUORATE_ERR_TIMEOUT: another program is not idle
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_wait_idle(
    cluster: *mut quorate_t,
    limit_ms: u64,
) -> quorate_error_t {
    ask("quorate_wait_idle", cluster, || Request::Wait { limit_ms })
}

/// Waits until programs have a number of connections to a node, and then waits as
/// quorate_wait_idle() does. The connections of the calling process and its ancestors are not
/// counted.
///
/// Call this function after you start a program, because no other function waits for a program's
/// first connection.
///
/// @param connections the minimum number of connections; a program has a separate connection for
/// each service that it uses (votequorum, quorum, cmap, cfg and cpg)
/// @param limit_ms the timeout in milliseconds of real time
///
/// @return QUORATE_OK; QUORATE_ERR_INVALID: no such node; QUORATE_ERR_TIMEOUT: there are not enough
/// connections, or a program is not idle
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorate_wait_connected(
    cluster: *mut quorate_t,
    node: u32,
    connections: u32,
    limit_ms: u64,
) -> quorate_error_t {
    ask("quorate_wait_connected", cluster, || {
        Request::WaitConnected {
            node,
            connections,
            limit_ms,
        }
    })
}
