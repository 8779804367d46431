#!/bin/bash
options=(--finds finds --steps 2 --operations 'restart,partition')
build daemon 'exit(3)' 'exit(4)'
exits 123 search "${options[@]}" --runs 16 -- ./daemon

# The variants of the first find never end. The second find and a new history must still run.
build daemon 'if (system("mkdir once")) for (;;) {}' 'exit(4)'
exits 123 search --finds finds --operations up --duration 2s -- ./daemon
has 'no time for 20 more seeds'
has 'warning: not examined: finds/'
has 'still fails'
lacks 'covered by 0 runs'

# Shrinking gets no time here, and the next search does it.
rm -r finds
build daemon 'exit(3)'
options=(--finds finds --nodes 2 --operations partition)
exits 123 search "${options[@]}" --duration 1ms -- ./daemon
has 'not shrunk yet'
exits 123 search "${options[@]}" --runs 0 -- ./daemon
has '10 of 10 replays' finds/*/find.json
