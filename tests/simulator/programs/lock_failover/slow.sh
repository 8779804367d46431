#!/bin/sh
# A resource agent that takes long to stop.
case $1 in
start) touch /run/slow ;;
stop) sleep 18; rm -f /run/slow ;;
monitor) test -e /run/slow || exit 7 ;;
meta-data) echo '<resource-agent name="agent"><version>1.0</version><parameters/><actions/></resource-agent>' ;;
*) exit 3 ;;
esac
