#!/bin/bash
set -o pipefail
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

for command in 'run -q --pace real' "exec --name lines-$$"; do
    read -ra quorate <<< "quorate $command"

    # A crash loses no line.
    "${quorate[@]}" -- ./talker abort 2> /dev/null | cat > out || test $? = 134
    has 'out 1'

    # The reader gets the line while the program runs.
    rm -f fifo
    mkfifo fifo
    "${quorate[@]}" -- ./talker wait > fifo 2> /dev/null &
    exec 3< fifo
    read -r -t 60 -u 3 line
    test "$line" = 'out 1'
    kill $!
    wait $! || test $? = 143

    # The two streams keep their order.
    "${quorate[@]}" -- ./talker 2>&1 | cat > out
    test "$(xargs < out)" = 'out 1 err 1 out 2 err 2 out 3 err 3'

    # A reader that is slow, and a program that exits meanwhile, lose nothing.
    test "$("${quorate[@]}" -- head -c 300000 /dev/zero | (sleep 0.5; wc -c))" = 300000
done

# A report does not change the order.
quorate run -q --junit report.xml -- sh -c './talker; ./talker' 2>&1 | cat > out
test "$(xargs < out)" = "$(echo 'out 1 err 1 out 2 err 2 out 3 err 3'{,})"

# Parallel runs, as under make -j, do not tear each other's lines.
for word in left right; do
    quorate run -q -- bash -c "for _ in {1..30000}; do echo $word; done" &
done | while read -r line; do echo "$line"; done | sort | uniq -c > out
test "$(xargs < out)" = '30000 left 30000 right'
