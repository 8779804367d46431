//! The `cpg_iteration_*` functions, by which a program lists process groups and their members.
//!
//! An *iteration* is such a list with a position in it. The daemon keeps the list, and returns one
//! entry per request. `cpg_iteration_next` gets only the iteration's handle, so a table in this
//! file maps that handle to the connection and to the daemon's id for the list.
//!
//! `guarded` and `status` run a closure with signals and cancellation blocked, as each use of the
//! table requires.

use super::calls::read_name;
use super::service::{Session, name};
use super::types::{cpg_handle_t, cpg_iteration_description_t, cpg_iteration_handle_t, cpg_name};
use crate::arguments::IterationType;
use crate::corotypes::{CsError, cs_error_t};
use crate::guard::{guarded, status};
use crate::handles::{Handles, try_box};
use quorate_client::process;
use std::sync::atomic::AtomicBool;

/// C's `CPG_ITERATION_ONE_GROUP`, which asks for a list of one group's members.
const ONE_GROUP: IterationType = 2;
/// C's `CPG_ITERATION_ALL`, which asks for a list of all groups' members.
const ALL_GROUPS: IterationType = 3;

/// Maps the handles that `cpg_iteration_initialize` has returned to the daemon's lists.
static ITERATIONS: Handles<Iteration> = Handles::new();

#[derive(Clone, Copy)]
struct Iteration {
    /// The handle of the connection on which the list was requested.
    session: cpg_handle_t,
    /// The daemon's id for the list.
    number: u64,
}

/// Runs in each forked child, and forgets the references into `ITERATIONS` that the parent's other
/// threads held. Those threads do not exist in the child.
extern "C" fn reset_ref_counts() {
    ITERATIONS.reset_ref_counts();
}

/// Frees the iterations of a session that has been finalized.
pub(super) fn free_iterations(session: cpg_handle_t) {
    status(|| {
        ITERATIONS.remove_if(|iteration| iteration.session == session);
        Ok(())
    });
}

/// Makes a list of groups or members, as they are now.
///
/// @param iteration_type CPG_ITERATION_NAME_ONLY: all groups; CPG_ITERATION_ONE_GROUP: the members
/// of `group`; CPG_ITERATION_ALL: the members of all groups
/// @param group NULL unless the list is of one group
/// @param cpg_iteration_handle receives the list, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `cpg_iteration_handle` is NULL, unknown `iteration_type`,
/// or `group` does not match the type; CS_ERR_NAME_TOO_LONG; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY;
/// CS_ERR_TIMEOUT; CS_ERR_NO_MEMORY
///
/// # Safety
///
/// `group` must be NULL or readable, `cpg_iteration_handle` NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_iteration_initialize(
    handle: cpg_handle_t,
    iteration_type: IterationType,
    group: *const cpg_name,
    cpg_iteration_handle: *mut cpg_iteration_handle_t,
) -> cs_error_t {
    // Type 1 is `CPG_ITERATION_NAME_ONLY`. `ONE_GROUP` requires a group, and the others forbid one.
    let is_known = (1..=ALL_GROUPS).contains(&iteration_type);
    let has_group = !group.is_null();
    if cpg_iteration_handle.is_null() || !is_known || has_group != (iteration_type == ONE_GROUP) {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    let group = if has_group {
        // SAFETY: the caller passes a `group` that is NULL or readable.
        match unsafe { read_name(group) } {
            Ok(name) => name,
            Err(error) => return error,
        }
    } else {
        &[]
    };
    // Let the daemon make the list, and then give the daemon's id a handle for the program.
    let started = Session::request(handle, |cpg| cpg.iteration_start(iteration_type, group));
    let inserted = started.and_then(|number| {
        guarded(|| {
            static HAS_FORK_HANDLER: AtomicBool = AtomicBool::new(false);
            process::run_in_children(reset_ref_counts, &HAS_FORK_HANDLER);
            let session = handle;
            ITERATIONS.insert(try_box(Iteration { session, number })?)
        })
    });
    match inserted {
        Ok(iteration) => {
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe { cpg_iteration_handle.write(iteration) };
            CsError::CS_OK
        }
        Err(error) => error,
    }
}

/// Returns the next entry of a list.
///
/// @param description receives the entry, on success only
///
/// @return CS_OK; CS_ERR_NO_SECTIONS: there are no more entries, and the next call returns the
/// first entry again; CS_ERR_INVALID_PARAM: `description` is NULL; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `description` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_iteration_next(
    handle: cpg_iteration_handle_t,
    description: *mut cpg_iteration_description_t,
) -> cs_error_t {
    if description.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    let iteration = match guarded(|| Ok(*ITERATIONS.get(handle)?)) {
        Ok(iteration) => iteration,
        Err(error) => return error,
    };
    Session::status(iteration.session, |cpg| {
        let entry = cpg.iteration_next(iteration.number)?;
        let entry = cpg_iteration_description_t {
            group: name(entry.group.get().unwrap_or_default()),
            nodeid: entry.nodeid,
            pid: entry.pid,
        };
        // SAFETY: not NULL, and otherwise writable by this function's contract.
        unsafe { description.write(entry) };
        Ok(())
    })
}

/// Frees a list.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cpg_iteration_finalize(handle: cpg_iteration_handle_t) -> cs_error_t {
    match guarded(|| Ok(*ITERATIONS.remove(handle)?)) {
        Ok(Iteration { session, number }) => {
            Session::status(session, |cpg| cpg.iteration_end(number))
        }
        Err(error) => error,
    }
}
