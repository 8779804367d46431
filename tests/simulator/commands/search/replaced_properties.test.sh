#!/bin/bash
# A find keeps its properties, and keeps its expectations until a scenario has others.
build daemon
echo 'test -e fixed' > rule.sh
printf '%s\n' 'cluster.nodes = 2' 'main.command = ["./daemon"]' > s.toml

case_missing_property_comes_from_find() {
    fails search --finds finds --invariant 'test -e fixed' -- ./daemon
    fails search --finds finds --runs 0 --invariant true --junit report.xml -- ./daemon
    has "it ran with its stored invariant 'test -e fixed'"
    has '<failure' report.xml
}

case_same_command_as_other_kind_of_property_replaces_nothing() {
    fails search --finds finds --invariant 'sh rule.sh' -- ./daemon
    touch fixed
    passes search --finds finds --runs 0 --eventually 'sh rule.sh' -- ./daemon
    has "it ran with its stored invariant"
}

# Each row has what the user does, the invariant that is then given, and the outcome.
case_no_command_lets_find_lose_its_property() {
    # shellcheck disable=SC2016 # The script expands its argument.
    echo 'test "$1" = alive || test -e fixed' > rules.sh
    fails search --finds finds --invariant 'sh rules.sh safe' -- ./daemon
    while IFS='|' read -r -u 3 change given outcome; do
        eval "$change"
        find=$(echo finds/*)
        for command in "quorate run --scenario $find" "search --retry --runs 1 --scenario $find" 'search --runs 0 --finds finds'; do
            read -ra words <<< "$command"
            if [[ $outcome != gone ]]; then
                "$outcome" "${words[@]}" --invariant "$given"
            elif [[ $command = *--finds* ]]; then
                fails "${words[@]}" --invariant "$given"
                has "not examined: $find/scenario.toml:$(grep -n ^invariant "$find/scenario.toml" | cut -d : -f 1):"
            else
                is_refused "${words[@]}" --invariant "$given"
                has "the script of 'sh rules.sh safe' is gone"
            fi
        done
    done 3<< 'END'
true|sh rules.sh alive|fails
true|true|fails
mkdir new; echo true > new/rules.sh|sh new/rules.sh safe|fails
mv rules.sh new|sh new/rules.sh alive|gone
cp new/rules.sh other.sh|sh other.sh safe|gone
true|sh new/rules.sh safe|fails
touch fixed|sh new/rules.sh safe|passes
END
}

case_script_is_gone_if_given_program_runs_in_another_directory() {
    mkdir below
    mv rule.sh below
    fails search --finds finds --invariant 'sh below/rule.sh' -- ./daemon
    cd below || exit
    touch fixed
    passes quorate run --scenario ../finds/* --invariant 'sh rule.sh' -- ../daemon
}

case_stored_rule_runs_until_it_is_edited() {
    touch fixed
    fails search --finds finds --invariant 'test -e obsolete' -- ./daemon
    fails search --finds finds --runs 0 --invariant 'test -e fixed' -- ./daemon
    sed -i s/obsolete/fixed/ finds/*/scenario.toml
    passes search --finds finds --runs 0 --invariant 'test -e fixed' -- ./daemon
}

case_find_that_has_lost_its_failed_check_is_not_examined() {
    cat s.toml - <<< 'step = [{ check = "sh rule.sh" }]' > checked.toml
    cat s.toml - <<< 'step = [{ check = "sh rule.sh other" }]' > other.toml
    fails search --scenario checked.toml --finds finds
    touch fixed
    fails search --scenario other.toml --finds finds --runs 0
    has "not examined: it failed in the check 'sh rule.sh'"
    mkdir new
    mv rule.sh new
    fails search --finds finds --runs 0
    has 'not examined'
    sed -i 's|rule.sh|new/&|' checked.toml
    passes search --scenario checked.toml --finds finds --runs 0
}

case_corrected_step_counts_only_if_scenario_is_given() {
    cat s.toml - <<< 'step = [{ kill = 2, expect = { node = 1, quorate = true } }]' > wrong.toml
    cat s.toml - <<< 'step = [{ leave = 2, expect = { node = 1, quorate = false } }]' > right.toml
    fails search --scenario wrong.toml --finds finds
    passes search --scenario right.toml --finds finds --runs 0
    fails search --finds finds --runs 0 -- ./daemon
}

case_corrected_final_expectation_counts() {
    echo 'step = [{ leave = 2 }]' >> s.toml
    cat s.toml - <<< 'expect.received_exactly = []' > wrong.toml
    cat s.toml - <<< 'expect.received = [{ event = "quorum" }]' > right.toml
    fails search --scenario wrong.toml --finds finds
    passes search --scenario right.toml --finds finds --runs 0
    has 'with the present [expect]'
}
