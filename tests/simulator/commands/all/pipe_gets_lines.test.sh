#!/bin/bash
# The lines of a program reach a pipe at once, whole and in their order.
# shellcheck disable=SC2016 # The programs expand their own variables.
unset PYTHONUNBUFFERED
cc -w -include stdio.h -include stdlib.h -include unistd.h -x c - -o talker << 'END'
int main(int count, char **words)
{
    for (int line = 1; line <= 3; line++) {
        printf("out %d\n", line);
        if (count > 1 && *words[1] == 'a')
            abort();
        while (count > 1)
            pause();
        fprintf(stderr, "err %d\n", line);
    }
}
END
quorate serve --detach --name "lines-$$" --owner $$ > /dev/null

by_run() { quorate run -q --pace real -- "$@"; }
by_exec() { quorate exec --name "lines-$$" -- "$@"; }

case_crash_loses_no_line() {
    for way in by_run by_exec; do
        dies_of ABRT eval '$way ./talker abort 2> /dev/null | cat > piped'
        has 'out 1' piped
    done
}

case_reader_gets_line_while_program_runs() {
    for command in 'run -q --pace real' "exec --name lines-$$"; do
        read -ra words <<< "$command"
        mkfifo "${words[0]}"
        quorate "${words[@]}" -- ./talker wait > "${words[0]}" 2> /dev/null &
        exec 3< "${words[0]}"
        read -r -t 60 -u 3 line
        test "$line" = 'out 1'
        kill $!
        dies_of TERM wait $!
    done
}

case_two_streams_keep_their_order() {
    for way in by_run by_exec; do
        test "$($way ./talker 2>&1 | xargs)" = 'out 1 err 1 out 2 err 2 out 3 err 3'
    done
}

case_slow_reader_of_program_that_has_exited_loses_nothing() {
    for way in by_run by_exec; do
        test "$($way head -c 300000 /dev/zero | (sleep 0.5; wc -c))" = 300000
    done
}

case_report_does_not_change_order() {
    quorate run -q --junit report.xml -- sh -c './talker; ./talker' 2>&1 | cat > out
    test "$(xargs < out)" = "$(echo 'out 1 err 1 out 2 err 2 out 3 err 3'{,})"
}

case_parallel_runs_do_not_tear_lines() {
    for word in left right; do
        quorate run -q -- bash -c "for _ in {1..30000}; do echo $word; done" &
    done | while read -r line; do echo "$line"; done | sort | uniq -c > out
    test "$(xargs < out)" = '30000 left 30000 right'
}
