#!/bin/bash
# Its sessions are dropped, and have no unread messages to wait for.
printf 'cluster.nodes = 3\nstep = [{ check = "timeout 0.5 quorate status --json" }]\n' > status.toml
passes quorate run -q --scenario status.toml
