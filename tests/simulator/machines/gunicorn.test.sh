#!/bin/bash
# gunicorn kills a worker whose heartbeat file is older than 30 seconds.
# requires: gunicorn
echo 'def app(environment, respond): pass' > app.py
printf '%s\n' 'cluster.nodes = 3' 'expect.allow = ["no-connection"]' \
    'program = [{ command = "exec gunicorn --bind unix:socket app:app", nodes = 1 }]' \
    'step = [{ after = "5s", partition = [[1], [2, 3]] }, { after = "5m", heal = true }]' > s.toml
passes quorate run --scenario s.toml
test "$(grep -c 'Booting worker' out)" = 1
lacks TIMEOUT
