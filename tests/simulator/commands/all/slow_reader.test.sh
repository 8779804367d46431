#!/bin/bash
# At the end of a run, a slow reader loses no output without a message.
mkfifo pipe

case_reader_that_keeps_reading_gets_all_that_follows_sigterm() {
    echo 'trap "seq 40000; exit 0" TERM; touch ready; sleep 600 & wait' > farewell
    quorate run -q -- sh farewell > pipe &
    run=$!
    while read -r line; do
        ((line % 4000)) || { sleep 0.1; echo "$line"; }
    done < pipe > lines &
    await test -e ready
    kill $run
    wait $run
    wait $!
    grep -x 40000 lines
}

case_reader_that_has_stopped_is_not_awaited_and_loss_is_reported() {
    exec 3<> pipe
    quorate run -q -- sh -c 'seq 18000; touch ready' > pipe 2> out &
    await test -e ready
    until ! kill $! 2> /dev/null; do sleep 0.5; done
    status=0
    wait $! || status=$?
    test $status != 0
    has 'bytes of standard output are lost'
}

case_timeout_ends_run_whose_reader_has_stopped() {
    exec 3<> pipe
    fails sh -c 'quorate run -q --timeout 1 -- yes > pipe'
}
