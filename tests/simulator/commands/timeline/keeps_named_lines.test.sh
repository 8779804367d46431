#!/bin/bash
cat > s.toml << 'END'
cluster.nodes = 1
program = [{ command = 'seq -f "issues ticket t%06g" 25000; seq -f "stores %g" 60; exec sleep 1000', client = true }]
step = [{ check = "echo t000030 is lost since: stores 31; false", within = "0s" }]
END
fails quorate run -q --scenario s.toml --log log
for form in --width=150 --svg=- --html=-; do
    passes quorate timeline log $form
    grep -E 'named|clue' out > named
    has 'issues ticket t000030' named
    has 'stores 31' named
    lacks 't000031'
done
