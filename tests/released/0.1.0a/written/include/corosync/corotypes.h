#ifndef COROTYPES_H_DEFINED
#define COROTYPES_H_DEFINED 
#include <stdint.h>
#include <errno.h>
#include <time.h>
#include <sys/time.h>
typedef int64_t cs_time_t;
#define CS_FALSE 0
#define CS_TRUE (!CS_FALSE)
#define CS_TIME_END ((cs_time_t)0x7FFFFFFFFFFFFFFFULL)
#define CS_MAX(x,y) (((x) > (y)) ? (x) : (y))
#define CS_PRI_NODE_ID "%" PRIu32
#define CS_PRI_NODE_ID_PADDED "%10" PRIu32
#define CS_PRI_RING_ID_SEQ "%" PRIx64
#define CS_PRI_RING_ID "%" PRIx32 ".%" PRIx64
#define CS_IPC_TIMEOUT_MS -1
#define CS_TIME_MS_IN_SEC 1000ULL
#define CS_TIME_US_IN_SEC 1000000ULL
#define CS_TIME_NS_IN_SEC 1000000000ULL
#define CS_TIME_US_IN_MSEC 1000ULL
#define CS_TIME_NS_IN_MSEC 1000000ULL
#define CS_TIME_NS_IN_USEC 1000ULL
static inline uint64_t cs_timestamp_get(void)
{
#ifdef CLOCK_MONOTONIC
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * CS_TIME_NS_IN_SEC + (uint64_t)now.tv_nsec;
#else
    struct timeval now;
    gettimeofday(&now, 0);
    return (uint64_t)now.tv_sec * CS_TIME_NS_IN_SEC + (uint64_t)now.tv_usec * CS_TIME_NS_IN_USEC;
#endif
}
#define CS_MAX_NAME_LENGTH 256
#define CS_TRACK_CURRENT 1
#define CS_TRACK_CHANGES 2
#define CS_TRACK_CHANGES_ONLY 4
enum cs_error {
    CS_OK = 1,
    CS_ERR_LIBRARY = 2,
    CS_ERR_VERSION = 3,
    CS_ERR_INIT = 4,
    CS_ERR_TIMEOUT = 5,
    CS_ERR_TRY_AGAIN = 6,
    CS_ERR_INVALID_PARAM = 7,
    CS_ERR_NO_MEMORY = 8,
    CS_ERR_BAD_HANDLE = 9,
    CS_ERR_BUSY = 10,
    CS_ERR_ACCESS = 11,
    CS_ERR_NOT_EXIST = 12,
    CS_ERR_NAME_TOO_LONG = 13,
    CS_ERR_EXIST = 14,
    CS_ERR_NO_SPACE = 15,
    CS_ERR_INTERRUPT = 16,
    CS_ERR_NAME_NOT_FOUND = 17,
    CS_ERR_NO_RESOURCES = 18,
    CS_ERR_NOT_SUPPORTED = 19,
    CS_ERR_BAD_OPERATION = 20,
    CS_ERR_FAILED_OPERATION = 21,
    CS_ERR_MESSAGE_ERROR = 22,
    CS_ERR_QUEUE_FULL = 23,
    CS_ERR_QUEUE_NOT_AVAILABLE = 24,
    CS_ERR_BAD_FLAGS = 25,
    CS_ERR_TOO_BIG = 26,
    CS_ERR_NO_SECTIONS = 27,
    CS_ERR_CONTEXT_NOT_FOUND = 28,
    CS_ERR_TOO_MANY_GROUPS = 30,
    CS_ERR_SECURITY = 100,
};
enum cs_dispatch_flags {
    CS_DISPATCH_ONE = 1,
    CS_DISPATCH_ALL = 2,
    CS_DISPATCH_BLOCKING = 3,
    CS_DISPATCH_ONE_NONBLOCKING = 4,
};
typedef enum cs_error cs_error_t;
struct cs_name {
    uint16_t length;
    uint8_t value[CS_MAX_NAME_LENGTH];
};
typedef struct cs_name cs_name_t;
struct cs_version {
    char releaseCode;
    unsigned char majorVersion;
    unsigned char minorVersion;
};
typedef struct cs_version cs_version_t;
typedef enum cs_dispatch_flags cs_dispatch_flags_t;
#ifdef __cplusplus
extern "C" {
#endif
const char *cs_strerror(cs_error_t err);
cs_error_t qb_to_cs_error(int result);
cs_error_t hdb_error_to_cs(int res);
#ifdef __cplusplus
}
#endif
#endif
