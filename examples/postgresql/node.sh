#!/bin/sh
# Boots a node: prepares its database as an administrator would, and starts Pacemaker.
# The argument is the kind of replication, async or sync.
set -eu
# shellcheck source=examples/postgresql/common.sh
. ./common.sh
replication=$1
home=/var/lib/postgresql
seed=$QUORATE_SHARED_DIR/seed

as_postgres() { (cd / && setpriv --reuid postgres --regid postgres --clear-groups "$@"); }

create_seed() {
    as_postgres "$bin/initdb" --no-sync --no-locale --auth trust --wal-segsize 1 $home/new > /dev/null
    as_postgres "$bin/postgres" --single -j -D $home/new -c exit_on_error=on -c log_checkpoints=off postgres < schema.sql > /dev/null
    cat postgresql.conf > $home/new/postgresql.conf
    if [ "$replication" = sync ]; then
        echo "synchronous_standby_names = 'ANY 1 (*)'" >> $home/new/postgresql.conf
    fi
    mv $home/new "$seed.new"
    mv "$seed.new" "$seed"
}

# Makes the copy in new/ this node's database. A node must never replicate from itself.
install_copy() {
    echo "primary_conninfo = '$primary application_name=node$QUORATE_NODE'" > $home/new/postgresql.auto.conf
    printf '%s\n' "host replication all node$QUORATE_NODE reject" 'host replication all 192.0.2.100/32 reject' \
        'host all,replication all all trust' 'local all all trust' > $home/new/pg_hba.conf
    if [ "$1" = standby ]; then
        # The agent reads a node's role from the way in which its database has last stopped.
        as_postgres touch $home/new/standby.signal
        as_postgres "$bin/pg_ctl" --silent -D $home/new --log /dev/null start
        as_postgres "$bin/pg_ctl" --silent -D $home/new stop
    fi
    rm -rf $home/data
    mv $home/new $home/data
}

first_boot() {
    [ "$QUORATE_NODE" != 1 ] || create_seed
    until [ -d "$seed" ]; do sleep 0.2; done
    cp -a "$seed" $home/new
    if [ "$QUORATE_NODE" = 1 ]; then install_copy primary; else install_copy standby; fi
    sed "s|@BINDIR@|$bin|" cib.xml > /var/lib/pacemaker/cib/cib.xml
}

# A former primary can have records that its successor lacks, and then cannot follow it. So a node
# that returns copies the present primary. If there is none, its own data may be the newest.
later_boot() {
    until corosync-quorumtool -s > /dev/null 2>&1; do sleep 1; done
    if sql 'select' && as_postgres timeout 60 "$bin/pg_basebackup" --no-sync --checkpoint fast -d "$primary" -D $home/new; then
        echo 'has copied the primary'
        install_copy standby
    fi
}

mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/cores /var/log/pacemaker /run/resource-agents
install -d -o postgres $home /run/postgresql /var/log/postgresql
rm -rf $home/new
if [ -e /var/lib/pacemaker/cib/cib.xml ]; then later_boot; else first_boot; fi
exec pacemakerd
