#!/bin/bash
# --confirm says what real daemons have done with a find.
# requires: ip
# shellcheck disable=SC2016 # The programs expand their own variables.

# confirm REAL [OPTIONS]: finds a loss of quorum. On real daemons, the invariant begins with the command REAL.
confirm() {
    cat > rule.sh << END
[ -z "\$QUORATE_REAL_DIR" ] || $1
quorate status > /dev/null || { echo "data is lost"; exit 1; }
END
    fails search --scenario s.toml --runs 4 --steps 3 --operations partition --confirm "${@:2}"
}
cat > s.toml << 'END'
invariant = "sh rule.sh"
settle = "100ms"
stalls = false
slow_children = false
cluster.nodes = 3
program = [{ command = "exec quorate record --log /dev/null", nodes = [2] }]
END

case_find_that_real_daemons_show_is_confirmed() {
    confirm 'touch ran-on-real-daemons'
    test -e ran-on-real-daemons
    grep -x 'quorate: 3 of 3 runs on real daemons failed' out
}

case_find_with_step_of_simulation_is_not_tried() {
    touch rule.sh
    fails search --scenario s.toml --operations clock_step --confirm --invariant 'test $(date +%Y) = 2026'
    has 'not tried on real daemons: only the simulation has clock_step'
}

case_failure_with_other_message_is_not_counted() {
    confirm '{ echo "the servers never met"; exit 1; }' --finds finds
    for file in out finds/*/find.json finds/.report/index.html; do
        has '0 of 3 runs on real daemons failed as the find does; 3 failed otherwise (invariant sh rule.sh does not hold: the servers never met)' "$file"
    done
}

case_failure_without_generated_steps_is_reported_also_for_stored_find() {
    confirm '{ echo "data is lost"; exit 1; }' --output found.toml
    has '3 of 3 runs on real daemons failed; that confirms nothing'
    fails search --scenario found.toml --retry --confirm
    has '3 of 3 runs on real daemons failed; that confirms nothing'
}
