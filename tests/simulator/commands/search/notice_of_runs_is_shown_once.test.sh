#!/bin/bash
printf '#include <unistd.h>\nint main(void) { return usleep(300000); }' | cc -static -xc - -o sleeper
build daemon
exits 0 search --runs 3 --operations partition -- sh -c './sleeper; exec ./daemon'
test "$(grep -c 'waits in real time' out)" = 1
