#!/bin/bash
# With --finds, each distinct failure becomes one find, which is named for its cause.
# shellcheck disable=SC2016 # The programs expand their own variables.
search_both() { fails search --finds finds --runs 16 --steps 2 --operations restart,partition -- ./daemon; }

case_crashes_are_told_apart_by_place() {
    build daemon 'drop_lease()' 'drop_session()'
    search_both
    test "$(count_finds)" = 2
    for file in scenario.toml output.txt timeline.html; do
        has '#0 drop_lease at daemon.c:11' finds/daemon-drop-lease-*/$file
        has '#1 main at daemon.c' finds/daemon-drop-session-*/$file
    done
}

case_crashes_in_one_helper_are_told_apart_by_caller() {
    build daemon 'die()' 'die()'
    search_both
    test "$(count_finds)" = 2
}

case_exits_are_told_apart_by_syslog() {
    greeting='write(1, "hello\n", 6); usleep(100)'
    build daemon "$greeting"'; syslog(LOG_ERR, "lease lost"); exit(1)' "$greeting"'; reconnect(); syslog(LOG_ERR, "session lost"); exit(1)'
    search_both
    has 'lease lost' finds/*/find.json
    has 'session lost' finds/*/find.json
}

case_python_failures_are_told_apart_by_last_line() {
    cat > property.py << 'END'
import os
assert not os.path.exists(os.environ["QUORATE_NODE_DIR"] + "/session"), "the session\nis lost"
assert not os.path.exists(os.environ["QUORATE_NODE_DIR"] + "/lease")
END
    build daemon 'system("touch $QUORATE_NODE_DIR/lease")' 'system("touch $QUORATE_NODE_DIR/session")'
    fails search --finds finds --runs 32 --steps 1 --operations restart,partition --invariant '/usr/bin/python3 -S property.py' -- ./daemon
    test "$(count_finds)" = 2
    has '"gist": "AssertionError: the session is lost"' finds/*/find.json
    has '"gist": "assert not os.path' finds/*/find.json
}

case_one_misuse_is_one_find_that_real_daemons_cannot_show() {
    build daemon '' 'pause()'
    echo 'cluster.nodes = 3' > s.toml
    fails search --scenario s.toml --node all --finds finds --runs 8 --steps 1 --operations restart -- ./daemon
    test "$(count_finds)" = 1
    fails search --scenario s.toml --node all --finds finds --runs 0 --confirm -- ./daemon
    has 'only the simulation has the check that a program reconnects' finds/*/find.json
}

case_new_bug_on_stored_history_gets_own_find() {
    options=(--finds finds --steps 2 --operations partition --runs 6)
    build daemon 'drop_lease()'
    fails search "${options[@]}" -- ./daemon
    build daemon 'drop_session()'
    for _ in 1 2; do
        fails search "${options[@]}" -- ./daemon
        has 'still fails, but with another failure'
        test "$(count_finds)" = 2
    done
    has '#0 drop_lease' finds/daemon-drop-lease-*/output.txt
    has '#0 drop_session' finds/daemon-drop-session-*/output.txt
}

case_find_has_wrapped_name_final_repair_and_own_cause() {
    cat > once.sh << 'END'
mkdir "$QUORATE_NODE_DIR/started" || exit 3
exec sleep 999999
END
    cat > s.toml << 'END'
eventually = "true"
cluster.nodes = 3
program = [{ command = ["sh", "-c", "exec sh once.sh"] }]
expect.allow = ["no-connection"]
END
    fails search --scenario s.toml --operations power_off --runs 2 --finds finds
    has 'these steps fail: expected once.sh to succeed'
    grep '2\. power on node . (final repair)' out
    printed=$(grep -o 'node .: sh: ended with 3 at .*' out)
    fails quorate run --scenario finds/*/scenario.toml
    test "$printed" = "$(grep -o 'node .: sh: ended with 3 at .*' out)"
}
