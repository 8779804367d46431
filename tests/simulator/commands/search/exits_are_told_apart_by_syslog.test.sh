#!/bin/bash
greeting='write(1, "hello\n", 6); usleep(100)'
build daemon "$greeting"'; syslog(LOG_ERR, "lease lost"); exit(1)' "$greeting"'; syslog(LOG_ERR, "session lost"); exit(1)'
exits 123 search --finds finds --runs 16 --steps 2 --operations restart,partition -- ./daemon
has 'lease lost' finds/*/find.json
has 'session lost' finds/*/find.json
