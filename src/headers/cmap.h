
/** The type of a value. */
typedef enum cmap_value_types {
    CMAP_VALUETYPE_INT8 = 1,
    CMAP_VALUETYPE_UINT8 = 2,
    CMAP_VALUETYPE_INT16 = 3,
    CMAP_VALUETYPE_UINT16 = 4,
    CMAP_VALUETYPE_INT32 = 5,
    CMAP_VALUETYPE_UINT32 = 6,
    CMAP_VALUETYPE_INT64 = 7,
    CMAP_VALUETYPE_UINT64 = 8,
    CMAP_VALUETYPE_FLOAT = 9,
    CMAP_VALUETYPE_DOUBLE = 10,
    /** Ends with a NUL byte, which the length includes. */
    CMAP_VALUETYPE_STRING = 11,
    CMAP_VALUETYPE_BINARY = 12
} cmap_value_types_t;

/** A map. */
typedef enum cmap_map {
    CMAP_MAP_DEFAULT = 0,
    /** The configuration, the state of corosync, and keys of programs. */
    CMAP_MAP_ICMAP = 0,
    /** Statistics; only the keys that begin with "stats.clear." can be set. */
    CMAP_MAP_STATS = 1
} cmap_map_t;
