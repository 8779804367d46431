# Runs qdevice_extra_info.c as a tracker on node 2 and as a device on node 1. Prints the device's output first.
set -eu
"$QUORATE_COMMAND" exec --node 2 -- "$@" watch >tracker &
# Virtual time passes only when the tracker waits for events.
sleep 1
"$@" device
wait $!
cat tracker
