#!/bin/bash
# Replaces the files that reset the machine by regular files. Source it in a mount namespace.
mkdir -p dev/shm
touch dev/{null,watchdog,watchdog1} sysrq-trigger watchdog
mount --bind /dev/null dev/null
mount -t tmpfs none dev/shm
mount --rbind dev /dev
if [ -e /proc/sysrq-trigger ]; then
    mount --bind sysrq-trigger /proc/sysrq-trigger
fi
ln -sf /dev/watchdog1 link
