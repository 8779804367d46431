//! Takes from programs the rights to set the machine's clock and to reboot the machine.
//!
//! Unlike the preload library's refusals, this also holds static programs and direct system calls.
//! A private node has a user namespace, in which it regains the right to reboot itself.

use std::io;

use rustix::thread::{
    CapabilitySet, capabilities, remove_capability_from_bounding_set, set_capabilities,
    set_no_new_privs,
};

const DROPPED: CapabilitySet = CapabilitySet::SYS_TIME.union(CapabilitySet::SYS_BOOT);

/// Whether this thread could pass one of those rights on.
fn are_held() -> bool {
    capabilities(None).is_ok_and(|sets| (sets.permitted | sets.inheritable).intersects(DROPPED))
}

/// Drops the rights for this thread and its future children.
pub fn drop_for_machine() -> io::Result<()> {
    if !are_held() {
        return Ok(());
    }
    // Root would regain the rights in the bounding set with each new program.
    let is_bounded = DROPPED
        .iter()
        .all(|one| remove_capability_from_bounding_set(one).is_ok());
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
