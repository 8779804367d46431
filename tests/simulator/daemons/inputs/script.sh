#!/bin/sh
# A start script, which puts a foreground program into the background.
./service "$@" foreground &
