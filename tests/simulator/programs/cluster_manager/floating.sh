#!/bin/sh
# floating.sh add|delete: gives this node the floating addresses, or takes them away.
ip address "$1" 203.0.113.100/24 dev eth0 && ip address "$1" 2001:db8:1::100/64 dev eth0 nodad
