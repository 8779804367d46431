#!/bin/bash
build daemon 'exit(3)'
exits 123 search --operations partition --runs 5 --finds finds -- ./daemon
build daemon 'for (;;) {}'
exits 0 search --operations partition --duration 1ms --finds finds -- ./daemon
has '--duration is over'
has 'warning: not examined: finds/'
