# Runs the arguments on node 1 of `quorate run`, and carries out the program's calls of daemon_order() (tests/support/include/test.h).
set -eu -o pipefail
ctl() { "$QUORATE_COMMAND" ctl "$@"; }
replies=$QUORATE_NODE_DIR/replies
mkfifo "$replies"
"$@" <>"$replies" | while IFS= read -r line; do
    case $line in
    kill) ctl kill 1 ;;
    "kill "[0-9]) ctl kill "${line#kill }" ;;
    stop) ctl pause 1 ;;
    continue) ctl resume 1 ;;
    # The new ring forms during the sleep, which takes virtual time.
    "lose quorum") ctl partition 1; sleep 20 ;;
    "regain quorum") ctl heal; sleep 20 ;;
    *) printf '%s\n' "$line"; continue ;;
    esac
    echo done >"$replies"
done
