#!/bin/bash
# start.sh WAY PROGRAM...: takes the program through the loss of a node.
way=$1
shift
ulimit -c 0
run=(quorate run -q --timeout 300 --scenario)
words=$(printf '"%s", ' "$@")
pytest=("$SOURCE/build/venv/bin/pytest" -q -p no:cacheprovider -p quorate.pytest_plugin)
export PYTHONPATH=$SOURCE/python PYTHONDONTWRITEBYTECODE=1 WORDS=$*

in_c() {
    test -e lose_node || cc -o lose_node lose_node.c -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lquorate || return
    rm -f service.pid
    # The program keeps its standard error after the test, so that is no pipe.
    QUORATE_NODE_DIR=$PWD LD_PRELOAD=$PWD/sdk/lib/libquorate_preload.so ./lose_node "$@" &> printed
    local status=$? service
    cat printed
    service=$(cat service.pid)
    if [[ $(readlink "/proc/$service/exe") == "$PWD/service" ]]; then kill -KILL "$service"; fi
    return $status
}

served() {
    local ctl=(quorate ctl --name "verdict-$$")
    echo "program = [{ nodes = [1], command = [$words]${PROGRAM_KEYS:+, $PROGRAM_KEYS} }]" > served.toml
    if [[ $SCENARIO ]]; then cat "$SCENARIO"; else echo 'cluster.nodes = 3'; fi >> served.toml
    quorate serve ${ALLOW:+--allow "$ALLOW"} --detach --name "verdict-$$" --owner $$ --pace manual --scenario served.toml > /dev/null &&
        "${ctl[@]}" wait --connected 1 && "${ctl[@]}" leave 3 && "${ctl[@]}" wait || return
    test -z "$RESTARTS" || { "${ctl[@]}" restart 1 && "${ctl[@]}" wait; } || return
    "${ctl[@]}" stop
}

# Prints SCENARIO with the steps that the tests take.
with_steps() {
    echo "expect.allow = [${ALLOW:+\"$ALLOW\"}]"
    echo 'step = [{ connected = 1 }, { leave = 3 }, { restart = 1 }]'
    cat "$SCENARIO"
}

case $way in
run_steps) with_steps | "${run[@]}" - --stop-at-end -- "$@" ;;
search_steps) with_steps > steps.toml && quorate search --seed 1 --runs 3 --steps 2 --jobs 1 --timeout 300 --scenario steps.toml -- "$@" ;;
after_dashes) "${run[@]}" loss.toml --stop-at-end -- "$@" ;;
all_nodes) "${run[@]}" loss.toml --node all -- "$@" ;;
on) "${run[@]}" loss.toml --stop-at-end --on 2 -- "$@" -- ./service foreground ;;
main) echo "main.command = [$words]" | cat - loss.toml | "${run[@]}" - ;;
program) echo "program = [{ nodes = [1], command = [$words] }]" | cat - loss.toml | "${run[@]}" - ;;
preload) LD_PRELOAD=$PWD/sdk/lib/libquorate_preload.so QUORATE_SCENARIO=callbacks.toml QUORATE_OPTIONS=--stop-at-end "$@" ;;
search) quorate search --seed 1 --runs 3 --steps 2 --jobs 1 --timeout 300 --operations partition -- "$@" ;;
pytest) "${pytest[@]}" ;;
rust) "$RUST_TEST" "$@" ;;
strict_pytest) "${pytest[@]}" -W error ;;
c) in_c "$@" ;;
serve) served "$@" ;;
real) "${run[@]}" loss.toml --real --stop-at-end -- "$@" ;;
real_pytest) "${pytest[@]}" --quorate-real ;;
*) exit 64 ;;
esac
