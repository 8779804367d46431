#!/bin/bash
build daemon 'exit(3)'
touch hold
nohup quorate search --seed 1 --timeout 5m --operations partition --output found.toml -- ./daemon &> out &
await test -e held
kill -HUP $!
rm hold
wait $! || test $? = 123
has '10 of 10 replays failed'
