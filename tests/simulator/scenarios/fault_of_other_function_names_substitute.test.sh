#!/bin/bash
names() {
    printf 'cluster.nodes = 1\nfault = [{ function = "%s", error = "CS_ERR_TRY_AGAIN" }]' "$1" > s.toml
    exits 64 quorate run --scenario s.toml -- true
    has "$2"
}
names cpg_mcast_joined 'flow_control = {'
names cmap_get_uint32 'use "cmap_get"'
names cpg_model_initialize 'use "cpg_initialize"'
names quorum_dispatch hold_events
