#!/bin/bash
# A mistake in a scenario is reported with its remedy.

case_power_on_of_running_node_names_power_off() {
    printf 'cluster.nodes = 3\nstep = [{ power_on = 2 }]\n' > fenced.toml
    is_refused quorate run -q --scenario fenced.toml
    has 'power_off = 2'
}

case_progress_while_ended_without_progress_warns() {
    printf 'cluster.nodes = 1\nprogress_while_ended = true\n' > useless.toml
    passes quorate run -q --scenario useless.toml
    has 'examine nothing without the property progress'
}

case_two_commands_that_begin_with_cd_are_no_mistake() {
    build daemon
    printf 'cluster.nodes = 1\nprogram = [{ command = "cd . && exec ./daemon" }, { command = "cd . && exec ./daemon" }]\n' > cd.toml
    passes quorate run --scenario cd.toml
    has 'daemon'
}

case_fault_of_other_function_names_substitute() {
    names() {
        printf 'cluster.nodes = 1\nfault = [{ function = "%s", error = "CS_ERR_TRY_AGAIN" }]' "$1" > s.toml
        is_refused quorate run --scenario s.toml -- true
        has "$2"
    }
    names cpg_mcast_joined 'flow_control = {'
    names cmap_get_uint32 'use "cmap_get"'
    names cpg_model_initialize 'use "cpg_initialize"'
    names quorum_dispatch hold_events
}
