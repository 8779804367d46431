#!/bin/sh
# rows.sh JOURNAL_MODE SYNCHRONOUS: commits rows to a database of the node, and then writes each number to the outside world.
# It first prints "lost" if a number that was written there has no row, and "corrupt" if sqlite says so.
cd "$QUORATE_NODE_DIR" || exit
committed=$QUORATE_SHARED_DIR/committed
last=$(tail -n 1 "$committed" 2>/dev/null)
[ "$(sqlite3 db 'PRAGMA integrity_check' 2>&1)" = ok ] || { echo corrupt; rm -f db db-*; }
rows=$(sqlite3 db 'SELECT count(*) FROM t' 2>/dev/null)
[ "${rows:-0}" -ge "${last:-0}" ] || echo lost
echo "${rows:=0}" >"$committed"
{
    echo '.output /dev/null'
    echo "PRAGMA synchronous = $2; PRAGMA journal_mode = $1; PRAGMA wal_autocheckpoint = 20;"
    echo '.output'
    echo 'CREATE TABLE IF NOT EXISTS t (n INTEGER PRIMARY KEY, text); CREATE INDEX IF NOT EXISTS i ON t (text);'
    for _ in 1 2 3 4 5 6 7 8 9 10 11 12; do
        echo 'INSERT INTO t (text) VALUES (hex(randomblob(300)));'
        echo 'SELECT count(*) FROM t;'
    done
} | sqlite3 -bail db >>"$committed" || exit
exec sleep infinity
