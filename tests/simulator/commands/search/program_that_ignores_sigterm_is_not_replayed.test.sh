#!/bin/bash
build daemon
exits 123 search --runs 1 -- env --ignore-signal=TERM ./daemon
has 'it had not stopped 10s after SIGTERM'
lacks stop_timeout
lacks 'replays failed'
lacks replaying
