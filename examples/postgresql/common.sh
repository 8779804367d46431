#!/bin/sh
# What node.sh and client.sh share.
if [ "$(stat -c %d:%i "${QUORATE_NODE_DIR:-/nonexistent}/var/lib/postgresql" /var/lib/postgresql 2> /dev/null | uniq -d)" = "" ]; then
    echo "$0 runs only on the nodes of run.sh" >&2
    exit 126
fi

# The newest installed version, and the floating address of cib.xml.
bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
primary='host=192.0.2.100 port=5432 user=postgres connect_timeout=2 sslmode=disable gssencmode=disable'

sql() { timeout 5 "$bin/psql" -XqAt "$primary target_session_attrs=read-write" -c "$1" 2> /dev/null; }
