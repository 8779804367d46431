#!/bin/bash
# A find keeps its properties and expectations, until the command line has their successors.
build daemon
echo 'test -e fixed' > rule.sh
printf '%s\n' 'cluster.nodes = 2' 'main.command = ["./daemon"]' > s.toml

case_missing_property_comes_from_find() {
    for property in invariant check; do
        fails search --finds $property --$property 'test -e fixed' -- ./daemon
        fails search --finds $property --runs 0 --invariant true --junit report.xml -- ./daemon
        has "it ran with its stored $property 'test -e fixed'"
        has '<failure' report.xml
    done
}

case_same_command_as_other_kind_of_property_replaces_nothing() {
    fails search --finds finds --invariant 'sh rule.sh' -- ./daemon
    touch fixed
    passes search --finds finds --runs 0 --eventually 'sh rule.sh' -- ./daemon
    has "it ran with its stored invariant"
}

case_renamed_script_is_not_examined_until_it_is_given() {
    fails search --finds finds --invariant 'sh rule.sh' -- ./daemon
    touch fixed
    mv rule.sh renamed.sh
    fails search --finds finds --runs 0 --junit report.xml -- ./daemon
    has 'not examined'
    has '<failure' report.xml
    passes search --finds finds --runs 0 --invariant 'sh renamed.sh' -- ./daemon
    has "'sh renamed.sh' has replaced it"
    passes search --retry --runs 1 --scenario finds/* --invariant 'sh renamed.sh'
    passes quorate run --scenario finds/* --invariant 'sh renamed.sh'
}

case_other_rule_with_same_tool_replaces_nothing_until_stored_rule_is_retired() {
    touch fixed
    for property in invariant check; do
        fails search --finds $property --$property 'test -e obsolete' -- ./daemon
        fails search --finds $property --runs 0 --$property 'test -e fixed' -- ./daemon
        has retire
        sed -i s/obsolete/fixed/ $property/*/scenario.toml
        passes search --finds $property --runs 0 --$property 'test -e fixed' -- ./daemon
    done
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
