#ifndef CORODEFS_H_DEFINED
#define CORODEFS_H_DEFINED 
#include <netinet/in.h>
#define TOTEMIP_ADDRLEN (sizeof(struct in6_addr))
#ifndef HAVE_SMALL_MEMORY_FOOTPRINT
#define PROCESSOR_COUNT_MAX 384
#else
#define PROCESSOR_COUNT_MAX 16
#endif
enum corosync_service_types {
    CMAP_SERVICE,
    CFG_SERVICE,
    CPG_SERVICE,
    QUORUM_SERVICE,
    PLOAD_SERVICE,
    VOTEQUORUM_SERVICE,
    MON_SERVICE,
    WD_SERVICE
};
#endif
