#!/bin/bash
build daemon
exits 0 search --runs 12 --node all --operations -pause,-kill -- ./daemon
has 'not tried: kill, pause'
test "$(grep -cE ' (pause|kill) [0-9]' out || :)" = 0
exits 64 search --operations kill,-kill -- ./daemon
exits 64 search --operations -typo -- ./daemon

exits 123 search --runs 3 --operations partition -- quorate status
has 'partition 0'
