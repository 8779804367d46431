#!/bin/bash
# A directory of finds can hold a find of another program, here of `locks` in a search of `queue`.
build locks 'exit(3)'
fails search --nodes 2 --runs 1 --steps 1 --operations partition --finds finds -- ./locks
mkdir other
build other/queue
cd other || exit
printf '%s\n' 'cluster.nodes = 1' 'program = [{ command = ["./queue"] }]' > s.toml

case_find_runs_as_stored() {
    fails search --scenario s.toml --runs 0 --finds ../finds
    has 'as stored, because it is a find of other programs (locks)'
    has 'ended with 3'
    fails search --runs 0 --finds ../finds
    cp queue ../locks
    passes search --scenario s.toml --runs 0 --finds ../finds
}

case_find_without_its_program_is_not_examined() {
    rm ../locks
    fails search --scenario s.toml --runs 0 --finds ../finds
    has 'not examined'
}

case_find_that_does_not_fit_cluster_is_not_examined() {
    fails search --nodes 1 --runs 0 --finds ../finds -- ./queue
    has 'not examined: the find does not fit'
}

case_find_without_description_fails_search() {
    rm ../finds/*/find.json
    fails search --runs 0 --finds ../finds -- ./queue
}

case_single_find_is_refused_as_directory_of_finds() {
    is_refused search --runs 0 --finds ../finds/* -- ./queue
}

case_missing_directory_is_refused_and_empty_one_warns() {
    is_refused search --runs 0 --finds empty -- ./queue
    has .gitkeep
    mkdir empty
    touch empty/.gitkeep
    passes search --runs 0 --finds empty -- ./queue
    has 'warning: not examined: stored finds: empty contains none'
}
