#!/bin/bash
printf 'cluster.nodes = 3\nstep = [{ power_on = 2 }]\n' > fenced.toml
exits 64 quorate run -q --scenario fenced.toml
has 'power_off = 2'

printf 'cluster.nodes = 1\nprogress_while_ended = true\n' > useless.toml
exits 0 quorate run -q --scenario useless.toml
has 'examine nothing without the property progress'

# Two commands that begin with cd are no mistake.
build daemon
printf 'cluster.nodes = 1\nprogram = [{ command = "cd . && exec ./daemon" }, { command = "cd . && exec ./daemon" }]\n' > cd.toml
exits 0 quorate run --scenario cd.toml
has 'daemon'
