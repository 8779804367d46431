//! The structures and constants of Novell's cluster SDK.
//!
//! Most of them describe a *resource*: a service that Novell's cluster starts by a load script,
//! stops by an unload script, and moves between nodes. An *alert* is a question about a resource
//! that an administrator must answer. No function of this library uses resources, but programs that
//! mention these names still compile.
//!
//! The doc comments of the exported items become `ncssdk.h`. In them, `[DOC]` marks what follows
//! Novell's guide, and `[OURS]` what Quorate has decided because the guide leaves it open.

use super::scalars::{BYTE, NCS_ALERT, NCS_STATE, UINT8, UINT32};
use std::mem::offset_of;

/// [OURS] The maximum length of a resource's name, without the terminating 0.
pub const MAX_RDN_CHARS: usize = 128;
/// [OURS] The maximum length of a distinguished name.
pub const MAX_DN_CHARS: usize = 256;
/// [DOC] The maximum number of nodes. [OURS] Also the highest supported node id.
pub const MAX_NODES: usize = 32;
/// [DOC] The maximum length of a lock's name in bytes. [OURS] The constant's name.
pub const NCS_MAX_KEY_LEN: usize = 32;

/// [DOC] The resource is offline.
pub const NCS_STATE_OFFLINE: NCS_STATE = 1;
/// [DOC] The resource failed and waits for an administrator.
pub const NCS_STATE_COMATOSE: NCS_STATE = 2;
/// [DOC] The resource's load script runs.
pub const NCS_STATE_LOADING: NCS_STATE = 3;
/// [DOC] The resource's unload script runs.
pub const NCS_STATE_UNLOADING: NCS_STATE = 4;
/// [DOC] The resource runs.
pub const NCS_STATE_RUNNING: NCS_STATE = 5;
/// [DOC] The resource waits for a reply to an alert.
pub const NCS_STATE_ALERT: NCS_STATE = 6;
/// [DOC] No node may run the resource.
pub const NCS_STATE_UNASSIGNED: NCS_STATE = 7;
/// [DOC] The resource waits for quorum.
pub const NCS_STATE_QUORUM_WAIT: NCS_STATE = 8;
/// [DOC] The resource's object is being synchronized.
pub const NCS_STATE_NDS_SYNC: NCS_STATE = 9;

/// [DOC] No alert: acknowledged.
pub const NCS_ALERT_ACK: NCS_ALERT = 0;
/// [DOC] Shall the resource start?
pub const NCS_ALERT_START: NCS_ALERT = 1;
/// [DOC] Shall the resource fail over?
pub const NCS_ALERT_FAILOVER: NCS_ALERT = 2;
/// [DOC] Shall the resource fail back?
pub const NCS_ALERT_FAILBACK: NCS_ALERT = 3;

/// [DOC] The resource is to be online.
pub const RESOURCE_ONLINE: UINT32 = 0x1;
/// [DOC] The resource starts only on an administrator's command.
pub const RESOURCE_START_MANUAL: UINT32 = 0x2;
/// [DOC] The resource fails over only on an administrator's command.
pub const RESOURCE_FAILOVER_MANUAL: UINT32 = 0x4;
/// [DOC] The resource fails back only on an administrator's command.
pub const RESOURCE_FAILBACK_MANUAL: UINT32 = 0x8;
/// [DOC] The resource does not fail back.
pub const RESOURCE_FAILBACK_DISABLED: UINT32 = 0x10;
/// [DOC] The resource fails over to the next node of its list.
pub const RESOURCE_FAILOVER_NEXT: UINT32 = 0x100;
/// [DOC] The resource is the master's own.
pub const RESOURCE_MASTER_SPECIAL: UINT32 = 0x8000_0000;

/// [DOC] A cluster resource, member by member. [OURS] The array sizes, and natural alignment.
///
/// No function in this header fills the structure. The guide's functions that fill it have no
/// public prototypes.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct NCS_RESOURCE {
    /// [DOC] The resource's name, NUL-terminated: MAX_RDN_CHARS + 1 bytes.
    pub name: [UINT8; 129],
    /// [DOC] How long the load script may take.
    pub loadWait: UINT32,
    /// [DOC] How long the unload script may take.
    pub unloadWait: UINT32,
    /// [DOC] How the resource fails over.
    pub failOver: UINT32,
    /// [DOC] How the resource fails back.
    pub failBack: UINT32,
    /// [DOC] Whether the resource starts without quorum.
    pub ignore_quorum: UINT32,
    /// [DOC] The revision of the resource's object.
    pub revision: UINT32,
    /// [DOC] The nodes that may run the resource, in order of preference.
    pub fail_order: [UINT8; MAX_NODES],
    /// [DOC] The load script.
    pub loadScript: *mut UINT8,
    /// [DOC] The unload script.
    pub unloadScript: *mut UINT8,
    /// [DOC] The name of the resource's object, in 16-bit characters: MAX_DN_CHARS * 2 + 4 bytes.
    pub uniObjName: [UINT8; 516],
    /// [DOC] How often the resource has changed its state.
    pub incarnation: UINT32,
    /// [DOC] The resource's state.
    pub state: NCS_STATE,
    /// [DOC] The decision that the resource waits for.
    pub alert: NCS_ALERT,
    /// [DOC] The node that runs the resource.
    pub location: UINT32,
    /// [DOC] Where the resource moves from and to.
    pub fromTo: UINT32,
    /// [DOC] How often the resource has failed.
    pub res_fail_cnt: UINT32,
    /// [DOC] When the resource's state last changed.
    pub dateAndTime: [BYTE; 24],
}

// Compiled C programs rely on these sizes and offsets.
const _: () = {
    assert!(size_of::<NCS_RESOURCE>() == 776 && align_of::<NCS_RESOURCE>() == 8);
    // cbindgen takes no expressions for an array's length.
    assert!(MAX_RDN_CHARS + 1 == 129 && MAX_DN_CHARS * 2 + 4 == 516);
    assert!(offset_of!(NCS_RESOURCE, loadWait) == 132);
    assert!(offset_of!(NCS_RESOURCE, fail_order) == 156);
    assert!(offset_of!(NCS_RESOURCE, loadScript) == 192);
    assert!(offset_of!(NCS_RESOURCE, uniObjName) == 208);
    assert!(offset_of!(NCS_RESOURCE, incarnation) == 724);
    assert!(offset_of!(NCS_RESOURCE, location) == 736);
    assert!(offset_of!(NCS_RESOURCE, dateAndTime) == 748);
    assert!(NCS_MAX_KEY_LEN == quorate_ncs::MAX_KEY);
};
