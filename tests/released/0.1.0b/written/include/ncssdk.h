#ifndef NCSSDK_H_DEFINED
#define NCSSDK_H_DEFINED 
#include <stdint.h>
#ifdef __cplusplus
extern "C" {
#endif
#ifndef NCS_OWN_TYPES
typedef uint8_t UINT8;
typedef uint32_t UINT32;
typedef uint8_t BYTE;
#endif
typedef uint32_t NCS_RETURN;
typedef uint32_t NCS_HANDLE;
typedef const void *NCS_KEY;
typedef int32_t NCS_STATE;
typedef int32_t NCS_ALERT;
typedef struct NCS_POOL_INFO NCS_POOL_INFO;
typedef void (NCS_EPOCH_CHANGE_CALLBACK)(NCS_HANDLE Handle, UINT32 GroupEpoch, UINT32 Members,
                                         UINT32 FailedMask, UINT32 MasterMask);
#ifdef __cplusplus
}
#endif
#define MAX_RDN_CHARS 128
#define MAX_DN_CHARS 256
#define MAX_NODES 32
#define NCS_MAX_KEY_LEN 32
#define NCS_DISPATCH_ONE 1
#define NCS_DISPATCH_ALL 2
#define NCS_DISPATCH_BLOCKING 3
typedef struct NCS_RESOURCE {
    UINT8 name[129];
    UINT32 loadWait;
    UINT32 unloadWait;
    UINT32 failOver;
    UINT32 failBack;
    UINT32 ignore_quorum;
    UINT32 revision;
    UINT8 fail_order[MAX_NODES];
    UINT8 *loadScript;
    UINT8 *unloadScript;
    UINT8 uniObjName[516];
    UINT32 incarnation;
    NCS_STATE state;
    NCS_ALERT alert;
    UINT32 location;
    UINT32 fromTo;
    UINT32 res_fail_cnt;
    BYTE dateAndTime[24];
} NCS_RESOURCE;
#define NCS_STATE_OFFLINE 1
#define NCS_STATE_COMATOSE 2
#define NCS_STATE_LOADING 3
#define NCS_STATE_UNLOADING 4
#define NCS_STATE_RUNNING 5
#define NCS_STATE_ALERT 6
#define NCS_STATE_UNASSIGNED 7
#define NCS_STATE_QUORUM_WAIT 8
#define NCS_STATE_NDS_SYNC 9
#define NCS_ALERT_ACK 0
#define NCS_ALERT_START 1
#define NCS_ALERT_FAILOVER 2
#define NCS_ALERT_FAILBACK 3
#define RESOURCE_ONLINE 1
#define RESOURCE_START_MANUAL 2
#define RESOURCE_FAILOVER_MANUAL 4
#define RESOURCE_FAILBACK_MANUAL 8
#define RESOURCE_FAILBACK_DISABLED 16
#define RESOURCE_FAILOVER_NEXT 256
#define RESOURCE_MASTER_SPECIAL 2147483648
#define NCS_SUCCESS 0
#define NCS_FAILURE 1
#define NCS_BAD_PARAMETER 2
#define NCS_NOT_SUPPORTED 3
#define NCS_NO_RESOURCES 4
#define NCS_TRYLOCK_HELD 5
#define NCS_ALLOC_ERROR 6
#define NCS_UNKNOWN 7
#define NCS_NOT_MEMBER 8
#define NCS_BAD_HANDLE 9
#ifdef __cplusplus
extern "C" {
#endif
NCS_RETURN NCS_Register(const char *AppName,
                        NCS_EPOCH_CHANGE_CALLBACK * EpochChange,
                        NCS_HANDLE *Handle);
NCS_RETURN NCS_Deregister(NCS_HANDLE Handle);
NCS_RETURN NCS_Query_Epoch(NCS_HANDLE Handle, UINT32 *GroupEpoch, UINT32 *Members);
NCS_RETURN NCS_Lock(NCS_HANDLE Handle,
                    NCS_KEY Key,
                    UINT32 KeyLen);
NCS_RETURN NCS_TryLock(NCS_HANDLE Handle,
                       NCS_KEY Key,
                       UINT32 KeyLen,
                       UINT32 *Holder);
NCS_RETURN NCS_UnLock(NCS_HANDLE Handle,
                      NCS_KEY Key,
                      UINT32 KeyLen);
NCS_RETURN NCS_Rebuild_Database(NCS_HANDLE Handle);
NCS_RETURN NCS_WherePools(NCS_HANDLE Handle,
                          UINT32 *NumPools,
                          NCS_POOL_INFO *PoolArray);
NCS_RETURN ncs_fd_get(NCS_HANDLE handle,
                      int *fd);
NCS_RETURN ncs_dispatch(NCS_HANDLE handle,
                        unsigned int flags);
#ifdef __cplusplus
}
#endif
#endif
