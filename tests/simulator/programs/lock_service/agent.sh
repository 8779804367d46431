#!/bin/sh
# A resource agent for the program in STANDBY.
case $1 in
start) setsid "$STANDBY" > /dev/null 2>&1 & echo $! > /run/standby.pid ;;
stop) test ! -e /run/standby.pid || { kill "$(cat /run/standby.pid)"; rm /run/standby.pid; } ;;
monitor) test -e /run/standby.pid || exit 7 ;;
meta-data) echo '<resource-agent name="agent"><version>1.0</version><parameters/><actions/></resource-agent>' ;;
*) exit 3 ;;
esac
