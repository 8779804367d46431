#!/bin/bash
# The times of files follow the clock of the node that has changed them.
# shellcheck disable=SC2016 # The programs expand their own variables.
scenario() { printf '%s\n' 'cluster.nodes = 2' 'expect.allow = ["no-connection"]' "$@" > s.toml; }
run() { passes quorate run -q --scenario s.toml "$@"; }

case_each_change_has_date_of_its_moment() {
    for keys in 'schedule = "plain"' 'date = "2001-01-01T00:00:00Z"' 'setup = [{ clock_step = { node = 1, by = "-1h" } }]'; do
        scenario "$keys"
        rm -rf d link
        run -- python3 file_times.py
    done
    scenario 'lose_writes = true'
    run -- sh -c 'cd $QUORATE_NODE_DIR && python3 "$OLDPWD/file_times.py"'
}

case_other_node_and_later_clock_step_leave_time_of_writer() {
    scenario 'date = "2030-01-01T00:00:00Z"' 'setup = [{ clock_step = { node = 2, by = "+1h" } }]' \
        'step = [{ at = "20s", clock_step = { node = 2, by = "+1h" } }, { at = "40s", heal = true }]'
    run --node all -- sh -c 'sleep 10; echo > before$QUORATE_NODE; sleep 20; echo > after$QUORATE_NODE; sleep 5
        echo $(TZ=UTC stat -c %y before1 after1 before2 after2 | cut -c 12-19) > seen$QUORATE_NODE'
    has '00:00:10 00:00:30 01:00:10 02:00:30' seen1
    cmp seen1 seen2
}

case_older_file_keeps_its_time_and_none_is_left_in_future() {
    scenario
    echo > old
    stat -c '%y %z' old > expected
    run -- sh -ec 'echo > first; test first -nt old; sleep 3600; stat -c "%y %z" old > seen
        mkdir new; echo > new/written; touch new/touched; cp -p new/written new/copy; touch -d "1 hour" new/set
        test ! new/copy -ot new/written; test new/set -nt new/copy'
    cmp expected seen
    test -z "$(find new -newermt '1 minute')"
}

case_file_of_test_ages_from_virtual_time_at_which_it_was_written() {
    quorate serve --detach --name "files-$$" --owner $$ --pace manual > /dev/null
    quorate ctl --name "files-$$" advance 1h
    # Before Linux 6.13, the kernel's time of files needs a moment to advance.
    sleep 0.05; echo > heartbeat; sleep 0.05
    quorate ctl --name "files-$$" advance 10m
    passes quorate exec --name "files-$$" -- python3 -c 'import os, time; print(round(time.time() - os.path.getmtime("heartbeat")))'
    test "$(cat out)" = 600
}

case_seed_repeats_times() {
    scenario 'date = "2030-01-01T00:00:00Z"'
    for round in 1 2 3; do
        run -- sh -c 'cd $QUORATE_NODE_DIR; for i in 1 2 3; do date > $i; mkdir d$i; sleep 0.0$i; done; stat -c "%y %z" . *'
        mv out "times$round"
    done
    cmp times1 times2
    cmp times1 times3
}

case_time_fits_content_after_power_cut() {
    cat > service <<'END'
cd $QUORATE_NODE_DIR
test -e file && { echo $(cat file) $(TZ=UTC stat -c %y file . | cut -c 12-19) >> $OLDPWD/seen; exec sleep 600; }
sleep 2; echo old > file; sync file; sleep 5; echo new 1<> file; exec sleep 600
END
    scenario 'date = "2030-01-01T00:00:00Z"' 'lose_writes = true' 'program = [{ command = "sh service", nodes = 1 }]' \
        'step = [{ at = "10s", power_off = 1 }, { at = "20s", power_on = 1 }]'
    for seed in 1 2 3 4 5 6 7 8; do run --seed $seed; done
    test "$(sort -u seen)" = $'new 00:00:07 00:00:02\nold 00:00:02 00:00:02'
}

case_only_sync_of_changed_file_takes_time() {
    scenario 'lose_writes = true'
    run -- python3 syncs.py
}

case_program_under_inherited_seccomp_filter_gets_estimate() {
    cc -o confine confine.c
    scenario
    run -- sh -c './confine sh -c "sleep 100; echo; sleep 50; echo \$((\$(date +%s) - \$(stat -c %Y file))) >&2" > file'
    grep -qx '5[01]' out
}

case_timestamp_of_packet_has_date_of_node() {
    scenario
    run -- python3 packet_time.py
}

case_many_files_keep_their_times() {
    scenario
    run -- python3 many_files.py
}

case_change_after_look_gets_later_time_which_is_not_in_future() {
    scenario
    run -- python3 -c 'import os, pathlib, time
os.chdir(os.environ["QUORATE_NODE_DIR"])
times = []
for number in range(20):
    pathlib.Path(str(number)).touch()
    times.append(os.path.getmtime("."))
assert times == sorted(set(times)) and times[-1] < time.time(), times'
}

case_each_change_by_test_shows_while_time_stands_still() {
    quorate serve --detach --name "still-$$" --owner $$ --pace manual > /dev/null
    mkfifo written read
    quorate exec --name "still-$$" -- python3 -c 'import os
for _ in range(3):
    open("written").read()
    print(os.path.getmtime("config"), flush=True)
    open("read", "w").close()' > seen &
    for round in 1 2 3; do
        # Before Linux 6.13, the kernel's time of files needs a moment to advance.
        sleep 0.05; echo $round > config; echo > written; cat read
    done
    wait $!
    test "$(sort -u seen | wc -l)" = 3
}

case_walk_shows_times_of_stat() {
    cc -o walk walk.c
    scenario
    run -- sh -c 'sleep 100; mkdir tree; echo > tree/file; ./walk tree'
}

case_sync_keeps_store_to_mapping_that_has_left_time_unchanged() {
    cat > service.py <<'END'
import mmap, os, time
os.chdir(os.environ["QUORATE_NODE_DIR"])
file = os.open("file", os.O_CREAT | os.O_RDWR)
print("found", os.read(file, 3), flush=True)
os.pwrite(file, b"...", 0)
memory = mmap.mmap(file, 3)
for letter in b"ab":
    memory.write_byte(letter)
    os.fsync(file)
memory.write_byte(ord("c"))
time.sleep(600)
END
    scenario 'lose_writes = true' 'program = [{ command = "exec python3 service.py", nodes = 1 }]' \
        'step = [{ at = "2s", power_off = 1 }, { at = "20s", power_on = 1 }]'
    for seed in 1 2 3 4 5 6 7 8; do run --seed $seed; grep -o "b'[a-c.]\+'" out >> seen; done
    test "$(sort -u seen | xargs)" = 'bab. babc'
}

case_sync_keeps_copy_with_same_time_and_truncation_of_other_file() {
    cat > service <<'END'
cd $QUORATE_NODE_DIR
test -e copy && { echo $(cat copy) $(wc -c < log) >> $OLDPWD/seen; exec sleep 600; }
echo content > source; echo entry > log; sync log
for round in 1 2; do cp -p source copy; sync copy .; done
: > log; sync .; exec sleep 600
END
    scenario 'lose_writes = true' 'program = [{ command = "sh service", nodes = 1 }]' \
        'step = [{ at = "2s", power_off = 1 }, { at = "20s", power_on = 1 }]'
    for seed in 1 2 3 4 5 6 7 8; do run --seed $seed; done
    test "$(sort -u seen)" = 'content 0'
}

case_clock_does_not_depend_on_where_output_goes() {
    scenario
    program='import os, time; print(flush=True); os.fstat(1); print(time.monotonic_ns())'
    quorate run -q --scenario s.toml -- python3 -c "$program" > file
    quorate run -q --scenario s.toml -- python3 -c "$program" | cmp file -
}

case_write_to_reused_descriptor_leaves_closed_stream_alone() {
    scenario
    run -- python3 -c 'import ctypes, os
libc = ctypes.CDLL(None)
libc.fopen.restype = ctypes.c_void_p
stream = ctypes.c_void_p(libc.fopen(b"closed", b"w"))
libc.fputs(b"x", stream)
libc.fclose(stream)
os.utime("closed", (2**32, 2**32))
os.write(os.open("next", os.O_CREAT | os.O_WRONLY), b"x")
assert os.path.getmtime("closed") == 2**32'
}

case_clock_does_not_depend_on_age_of_machines_file() {
    scenario
    for path in /etc/passwd /proc/self/stat; do
        run -- sh -c "(test -e $path); (test -e $path); date +%N"
        mv out "seen-${path##*/}"
    done
    cmp seen-passwd seen-stat
}

case_time_that_test_has_set_stays_when_real_time_passes_it() {
    quorate serve --detach --name "set-$$" --owner $$ --pace manual > /dev/null
    touch -d "@$(($(date +%s) + 1)).5" config
    quorate ctl --name "set-$$" advance 1h
    sleep 2
    passes quorate exec --name "set-$$" -- stat -c %y config
    has "$(stat -c %y config)"
}
