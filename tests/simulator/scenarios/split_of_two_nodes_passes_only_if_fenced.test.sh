#!/bin/bash
cc fencer.c -lquorum -o fencer
cat > fence.sh << 'END'
sleep $((QUORATE_NODE * 3))
quorate fence -o off -n $((3 - QUORATE_NODE))
END
cat > s.toml << 'END'
settle = "2s"
cluster = { nodes = 2, quorum = { two_node = 1 } }
program = [{ command = ["./fencer"], restart_after = "1s" }]
END
split() { cat s.toml; printf '[[step]]\npartition = [[1], [2]]\n%b\n' "${1:-}"; }
split > split.toml
split '[expect]\nviolations = 0' > none.toml
split '[expect]\nviolations = "any"' > any.toml
split '[[step]]\nafter = "8s"\npower_off = 2' > by-step.toml

export FENCE='sh fence.sh'
for daemons in --real --seed=1; do
    exits 0 quorate run "$daemons" --scenario split.toml
    lacks 'only one side acts'
done
exits 123 quorate run --scenario none.toml
exits 123 quorate run --scenario by-step.toml

FENCE=true
exits 123 quorate run --scenario split.toml
has fence_quorate
exits 0 quorate run --scenario any.toml
lacks VIOLATION
sed -i 1d s.toml
exits 123 search --scenario s.toml --finds finds --runs 10
has fence_quorate
exits 123 search --scenario s.toml --finds finds --runs 0
has 'still fails'

FENCE='sh fence.sh'
sed -i 's/\* 3/* 15/' fence.sh
exits 0 search --scenario s.toml --finds finds --runs 30
has 'no longer fails'
