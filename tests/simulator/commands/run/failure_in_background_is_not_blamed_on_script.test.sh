#!/bin/bash
build client '' 'exit(1)'
printf 'cluster.nodes = 3\nstep = [{ after = "1m", restart = 1 }]\nexpect.exit_code = 0\n' > restart.toml
exits 123 quorate run -q --stop-at-end --scenario restart.toml --tap tap -- sh -c './client & sleep 5'
has 'sh: a process in its background ended with 1 at 60s'
# shellcheck disable=SC2016 # The message has these quotes.
has 'can `kill` it and `wait` for it'
lacks 'it ended with 1' tap
