//! Takes from programs the capabilities to set the machine's clock and to reboot the machine.
//!
//! The preload library refuses these calls too, but only dropping the capabilities also stops
//! static programs and direct system calls. A private node has a user namespace of its own, in
//! which it regains the capability to reboot itself.

use std::io;

use rustix::thread::{
    CapabilitySet, capabilities, remove_capability_from_bounding_set, set_capabilities,
    set_no_new_privs,
};

const DROPPED: CapabilitySet = CapabilitySet::SYS_TIME.union(CapabilitySet::SYS_BOOT);

/// Returns whether this thread could pass `CAP_SYS_TIME` or `CAP_SYS_BOOT` on to a program.
fn are_held() -> bool {
    capabilities(None).is_ok_and(|sets| (sets.permitted | sets.inheritable).intersects(DROPPED))
}

/// Drops `CAP_SYS_TIME` and `CAP_SYS_BOOT` for this thread and its future children.
pub fn drop_clock_and_reboot() -> io::Result<()> {
    if !are_held() {
        return Ok(());
    }
    // Root regains the capabilities of the bounding set whenever it executes a program. If that set
    // cannot be reduced, `no_new_privs` prevents the gain.
    let is_bounded = DROPPED
        .iter()
        .all(|capability| remove_capability_from_bounding_set(capability).is_ok());
    if !is_bounded {
        set_no_new_privs(true)?;
    }
    let mut sets = capabilities(None)?;
    for set in [
        &mut sets.effective,
        &mut sets.permitted,
        &mut sets.inheritable,
    ] {
        set.remove(DROPPED);
    }
    Ok(set_capabilities(None, sets)?)
}
