#!/bin/bash
options=(--finds finds --steps 2 --operations 'restart,partition')
build daemon 'exit(3)' 'exit(4)'
exits 123 search "${options[@]}" --runs 16 -- ./daemon

# The variants of the first find use up the time. The second find must still run.
build daemon 'if (system("mkdir once")) for (;;) {}' 'exit(4)'
exits 123 search "${options[@]}" --duration 1ms -- ./daemon
has 'no time for the other seeds'
has 'warning: not examined: finds/'
has 'still fails'
