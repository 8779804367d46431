#!/bin/bash
build locks 'exit(3)'
mkdir other
build other/queue
exits 123 search --nodes 2 --runs 1 --steps 1 --operations partition --finds finds -- ./locks
cd other || exit
printf '%s\n' 'cluster.nodes = 1' 'program = [{ command = ["./queue"] }]' > s.toml
exits 123 search --scenario s.toml --runs 0 --finds ../finds
has 'as stored, because it is a find of other programs (locks)'
has 'ended with 3'
exits 123 search --runs 0 --finds ../finds
rm ../locks
exits 123 search --scenario s.toml --runs 0 --finds ../finds
has 'not examined'
cp queue ../locks
exits 0 search --scenario s.toml --runs 0 --finds ../finds

exits 123 search --nodes 1 --runs 0 --finds ../finds -- ./queue
has 'not examined: the find does not fit'
exits 64 search --runs 0 --finds ../finds/* -- ./queue
mkdir empty
exits 0 search --runs 0 --finds empty -- ./queue
has 'warning: not examined: stored finds: empty contains none'
rm ../finds/*/find.json
exits 123 search --runs 0 --finds ../finds -- ./queue
