#!/bin/bash
# requires: user-namespaces corosync ip corosync-cmapctl
# shellcheck disable=SC2016 # The inner shell expands it.
script='for key in rrp_mode ip_dscp netmtu transport; do corosync-cmapctl -s totem.$key str x; echo $key $?; done'
quorate run -q --nodes 1 --real -- sh -c "$script" > real
quorate run -q --nodes 1 -- sh -c "$script" | diff real -
