#!/bin/bash
# An invariant makes the same calls as the program, and makes them earlier. Faults and on_call must
# still hit the program's.
quorate export sdk
cc "$SOURCE/examples/ncs_lock.c" -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o ncs_lock

# scenario COMMAND LINE...
scenario() {
    printf '%s\n' 'cluster.nodes = 1' "invariant = '$1'" "${@:2}" \
        "program = [{ command = 'sleep 30; touch \$QUORATE_NODE_DIR/awake; $1 || exit 9' }]" > s.toml
}

case_fault_hits_program() {
    while read -r function error command; do
        scenario "$command" 'step = [{ after = "1s", heal = true }, { after = "60s", heal = true }]' \
            "fault = [{ function = '$function', nth = 1, error = '$error' }]"
        exits 9 quorate run --scenario s.toml < /dev/null
    done << END
votequorum_initialize CS_ERR_LIBRARY quorate status
votequorum_getinfo CS_ERR_LIBRARY quorate status
NCS_Register NCS_FAILURE ./ncs_lock key true
END
}

case_on_call_waits_for_program() {
    while read -r function command; do
        scenario "$command" 'expect.exit_code = 0' \
            "step = [{ heal = true }, { on_call.function = '$function', heal = true, within = '1ms', check = 'ls \$QUORATE_NODE_DIR/awake' }]"
        passes quorate run --scenario s.toml < /dev/null
    done << END
votequorum_getinfo quorate status
NCS_Register ./ncs_lock key true
END
}

case_events_of_invariant_are_not_held() {
    printf '%s\n' 'cluster.nodes = 1' 'invariant = "./ncs_lock key true"' 'step = [{ heal = true }]' \
        'fault = [{ service = "cpg", hold_events = true }]' 'expect.allow = ["untested"]' > s.toml
    passes quorate run --scenario s.toml
}
