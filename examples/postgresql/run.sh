#!/bin/bash
# Tests PostgreSQL under Pacemaker on three nodes. README.md explains the files.
#
#     ./run.sh async partition         loses acknowledged writes
#     ./run.sh sync partition          passes
#     ./run.sh sync partition --real   passes on real daemons
#     ./run.sh sync search --runs 20   tries random failures; further options go to quorate
set -eu
cd "$(dirname "$0")"
PATH=$PATH:/usr/sbin
refuse() { echo "run.sh: $*" >&2; exit 64; }

[[ "${1:-} ${2:-}" =~ ^a?sync\ (partition|search)$ ]] || refuse 'usage: run.sh async|sync partition|search [OPTION...]'
[ "$(id -u)" = 0 ] || refuse 'this example needs root: its agent switches to the account postgres, and the nodes of an ordinary user have only root'

missing=
need() { compgen -G "$1" > /dev/null || missing+=" $2"; }
need /usr/sbin/corosync corosync
need /usr/sbin/pacemakerd pacemaker
need /usr/sbin/crm_attribute pacemaker-cli-utils
need '/usr/lib/postgresql/*/bin/initdb' postgresql
need /usr/lib/ocf/resource.d/heartbeat/IPaddr2 resource-agents
need /usr/lib/ocf/resource.d/heartbeat/pgsqlms resource-agents-paf
[ -z "$missing" ] || refuse "install these packages first:$missing"

if [ "$2" = partition ]; then
    exec quorate run --scenario <(cat postgresql.toml partition.toml) "${@:3}" -- sh node.sh "$1"
fi
exec quorate search --scenario postgresql.toml --steps 3 --operations partition,power_off "${@:3}" -- sh node.sh "$1"
