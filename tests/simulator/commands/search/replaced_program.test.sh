#!/bin/bash
# The program of the command line takes the place of the one that a find has stored.
# shellcheck disable=SC2016 # The programs expand their own variables.
build broken 'exit(3)'
build good
cp broken daemon
cat > s.toml << 'END'
cluster.nodes = 2
program = [{ command = ["./daemon"], restart_after = "1s" }, { command = "sleep 99999", client = true }]
END
fails search --scenario s.toml --runs 1 --steps 1 --operations partition --finds finds
cp finds/*/scenario.toml found.toml
retry() { search --retry --runs 2 --scenario found.toml "$@"; }

case_fixed_build_passes() {
    passes retry -- ./good
    has "with './good' in place of './daemon'"
    has 'in 2 runs with other seeds'
    passes quorate run --scenario found.toml -- ./good
    lacks 'proves little'
}

case_broken_build_fails_although_stored_one_is_fixed() {
    cp good daemon
    fails retry -o again.toml -- ./broken
    has restart_after again.toml
    fails quorate run --scenario found.toml -- ./broken
}

case_unclear_replacement_needs_option_or_same_name() {
    sed -i '/^client/d' found.toml
    for command in retry 'quorate run --scenario found.toml'; do
        read -ra words <<< "$command"
        is_refused "${words[@]}" -- ./broken
        has 'pass --replace with one of these names: daemon, sleep'
        is_refused "${words[@]}" --replace typo -- ./broken
        fails "${words[@]}" --replace daemon -- ./broken
    done
    mkdir new
    mv daemon new
    fails retry -- new/daemon
}

case_all_three_commands_choose_alike() {
    cp good daemon
    mkdir new
    cp broken new/daemon
    for command in retry 'quorate run --scenario found.toml' 'search --finds finds --runs 0'; do
        read -ra words <<< "$command"
        fails "${words[@]}" -- env A=1 new/daemon
        fails "${words[@]}" --on 1,2 -- new/daemon
        fails "${words[@]}" --node 1,2 -- ./broken
    done
}

case_command_of_a_client_does_not_replace_the_server() {
    sed -i 's/^client = true/&\nname = "load"/' found.toml
    is_refused retry -- sleep 99999
    has 'one of these names: daemon, load'
}

case_program_of_last_command_line_is_not_preferred() {
    fails search --nodes 2 --runs 1 --steps 1 --operations partition -o two.toml --on 2 -- ./good -- ./broken
    is_refused search --retry --scenario two.toml -- ./daemon
    has 'one of these names: broken, good'
    is_refused quorate run --scenario two.toml -- ./daemon
}

case_programs_of_one_name_are_told_apart_by_their_nodes() {
    printf '#!/bin/sh\nexec ./$1\n' > role
    chmod +x role
    good='{ command = ["./role", "good"], nodes = [1] }'
    printf 'cluster.nodes = 2\nprogram = [%s]\n' "$good" > one.toml
    printf 'cluster.nodes = 2\nprogram = [%s, %s]\n' '{ command = ["./role", "broken"], nodes = [2] }' "$good" > both.toml
    fails search --scenario both.toml --runs 1 --steps 1 --operations partition --finds roles
    fails search --scenario one.toml --runs 0 --finds roles
    has 'still fails'
    fails search --scenario one.toml --runs 0 --finds roles --node 2 -- ./role broken
    has 'still fails'
    passes search --retry --runs 1 --scenario roles/*/ --node 2 -- ./role good
    is_refused search --retry --scenario roles/*/ -- ./role good
}

case_module_keeps_its_name_with_other_arguments() {
    echo 'import os; os.execl("./broken", "broken")' > app.py
    printf 'cluster.nodes = 2\nprogram = [{ command = "exec ./good" }, { command = ["python3", "-m", "app"] }]\n' > app.toml
    fails search --scenario app.toml --runs 1 --steps 1 --operations partition --finds modules
    sed -i 's/"app"/&, "-v"/' app.toml
    fails search --scenario app.toml --runs 0 --finds modules
    has "with 'python3 -m app -v' in place of"
}

case_renamed_program_of_scenario_needs_its_old_name() {
    sed -i '/^client/d' finds/*/scenario.toml
    sed -i 's/daemon/good/; s/, client = true//' s.toml
    fails search --finds finds --runs 0 --scenario s.toml
    has 'unclear whether'
    sed -i 's/restart_after/name = "daemon", &/' s.toml
    passes search --finds finds --runs 0 --scenario s.toml
}

case_other_cluster_must_fit_steps() {
    fails retry --nodes 3
    has 'node 3: daemon'
    is_refused retry --nodes 1
    has 'does not fit the present cluster'
    is_refused search --retry --scenario s.toml --nodes 3
}

case_regression_job_is_not_green_while_named_build_has_not_run() {
    cp good daemon
    fails search --finds finds --runs 0 --scenario s.toml -- ./good
    has 'not examined: it is unclear which program to replace; pass --replace'
    fails search --finds finds --runs 0 --scenario s.toml --replace daemon -- ./broken
    has 'still fails'
    fails search --finds finds --runs 0 --replace typo -- ./broken
    has 'not examined'
}

case_directory_of_finds_judges_present_build() {
    fails search --finds finds --runs 0 -- ./broken
    has 'still fails'
    passes search --finds finds --runs 0 -- ./good
    has 'in 100 runs with other seeds'
}

case_placement_on_all_nodes_comes_from_find() {
    fails search --finds finds --runs 0 -- sh -c 'touch ran$QUORATE_NODE; exec ./broken'
    ls ran1 ran2
}

case_pass_of_find_from_first_release_needs_other_seeds() {
    sed -i /^found_by/d found.toml
    passes quorate run --scenario found.toml -- ./good
    has 'in 100 runs with other seeds'
}
