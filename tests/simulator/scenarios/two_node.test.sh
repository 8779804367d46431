#!/bin/bash
# With two_node, both sides of a split are quorate, so a run passes only if the programs fence.
cc fencer.c -lquorum -o fencer
cat > pair.toml << 'END'
cluster = { nodes = 2, quorum = { two_node = 1 } }
program = [{ command = ["./fencer"], restart_after = "1s" }]
END

# fence_after SECONDS: node 1 fences its peer after this time, and node 2 after twice as long.
fence_after() { export FENCE="sleep \$((QUORATE_NODE * $1)); quorate fence -o off -n \$((3 - QUORATE_NODE))"; }
never_fence() { export FENCE=true; }

# split [MORE]: prints a scenario with a partition, followed by these lines.
split() { printf 'settle = "2s"\n%s\n[[step]]\npartition = [[1], [2]]\n%b\n' "$(cat pair.toml)" "${1:-}"; }

case_fenced_split_passes_without_warning_also_on_real_daemons() {
    fence_after 3
    for daemons in --real --seed=1; do
        passes quorate run "$daemons" --scenario <(split)
        lacks 'only one side acts'
    done
}

case_fenced_split_fails_if_violations_are_ruled_out() {
    fence_after 3
    fails quorate run --scenario <(split '[expect]\nviolations = 0')
}

case_power_cut_by_step_is_no_fencing() {
    fence_after 3
    fails quorate run --scenario <(split '[[step]]\nafter = "8s"\npower_off = 2')
}

case_unfenced_split_fails_and_names_fence_agent() {
    never_fence
    fails quorate run --scenario <(split)
    has fence_quorate
}

case_unfenced_split_passes_if_any_violations_are_expected() {
    never_fence
    passes quorate run --scenario <(split '[expect]\nviolations = "any"')
    lacks VIOLATION
}

case_search_finds_missing_fencing_and_accepts_slow_fencing() {
    never_fence
    fails search --scenario pair.toml --finds finds --runs 10
    has fence_quorate
    fails search --scenario pair.toml --finds finds --runs 0
    has 'still fails'
    fence_after 15
    passes search --scenario pair.toml --finds finds --runs 30
    has 'no longer fails'
}
