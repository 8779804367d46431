
/*
 * Novell's Cluster Services SDK on a corosync cluster.
 *
 * Every declaration is marked:
 *
 *   [DOC]   name, parameters and meaning follow Novell's published guide.
 *   [OURS]  decided by Quorate, because the guide leaves it open or is not public.
 *
 * Programs that follow the guide can be recompiled. Compiled programs can't be used: Novell's header
 * is not public, so the values of constants and the layout of types are Quorate's.
 *
 * The guide also names functions without public prototypes. They are not declared: NCS_ListResources,
 * NCS_FindResource, NCS_ReadResource, NCS_ResourceControl, NCS_NumPools, NCS_WhatVolumes,
 * NCS_ClusterIPAddress.
 */

#ifdef __cplusplus
extern "C" {
#endif

/*
 * [OURS] UINT8, UINT32 and BYTE, which the guide uses without a definition. A program may have the same
 * typedefs (C11, C++). If it has other types of the same widths, it defines NCS_OWN_TYPES before it
 * includes this header.
 */
#ifndef NCS_OWN_TYPES
typedef uint8_t UINT8;
typedef uint32_t UINT32;
typedef uint8_t BYTE;
#endif

/** [DOC] A return code; [OURS] 32 bits, unsigned. */
typedef uint32_t NCS_RETURN;

/** [DOC] A registration; [OURS] 32 bits, never 0. */
typedef uint32_t NCS_HANDLE;

/** [DOC] A lock's name; [OURS] a pointer to const. */
typedef const void *NCS_KEY;

/** [DOC] A resource's state, one of NCS_STATE_*; [OURS] 32 bits, signed. */
typedef int32_t NCS_STATE;

/** [DOC] The decision that a resource waits for, one of NCS_ALERT_*; [OURS] 32 bits, signed. */
typedef int32_t NCS_ALERT;

/** [DOC] A storage pool. [OURS] Incomplete: its members are not public. */
typedef struct NCS_POOL_INFO NCS_POOL_INFO;

/**
 * [DOC] The epoch callback: called on every node in the cluster when any node joins or leaves. It is a
 * function type, not a pointer type.
 *
 * GroupEpoch rises by one for each node that joins or leaves. Members has a bit for each node in the
 * cluster, FailedMask for each node that failed since the last callback, MasterMask for the master. A
 * handler may ignore callbacks whose Handle is not the one that NCS_Register() returned.
 *
 * Members == 0 means that this node is leaving the cluster. The program deregisters and polls
 * NCS_Register() until it is accepted.
 *
 * [OURS] The epoch counts in this way on every node that keeps quorum. After all registrations have
 * ended, it jumps to 16 times the ring's sequence number. It is no fencing token, and can repeat or go
 * back in the cases that ncssdk_overview(3) lists.
 *
 * [OURS] Node N has the bit 1 << (N - 1). A node is in the cluster while its partition has quorum and a
 * majority of the node list; ncssdk_overview(3) has the rules for ties. With corosync 3.1 a node that was
 * shut down counts as failed. The first callback shows the current state.
 *
 * [OURS] A thread of the library runs the callbacks, one at a time and in order, unless ncs_fd_get() was
 * called. Any function of the SDK may be called in a callback; no other node waits for it. See
 * NCS_EPOCH_CHANGE_CALLBACK(3).
 */
typedef void (NCS_EPOCH_CHANGE_CALLBACK)(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members,
                                         UINT32 FailedMask, UINT32 MasterMask);

#ifdef __cplusplus
}
#endif
