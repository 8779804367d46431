#!/bin/bash
# The program takes for granted that its child has finished after a second.
cat > s.toml << 'END'
cluster.nodes = 1
expect.allow = ["no-connection"]
[[program]]
command = ["perl", "-MPOSIX", "-e", "for (;;) { fork or _exit(0); sleep 1; waitpid(-1, WNOHANG) > 0 or die }"]
END
exits 123 search --scenario s.toml --runs 30 --steps 3 --output found.toml
has 'slow_children = true' found.toml
head -n 2 found.toml | grep 'needs a slow child.*slow_children = false'
has 'needs a slow child'
exits 0 search --scenario s.toml --runs 6 --steps 3 --operations -sigstop

# This daemon is started again within `settle`, if the time of slow children does not count.
build daemon '' 'exit(0)'
cat > s.toml << 'END'
slow_children = true
cluster.nodes = 1
program = [{ command = "while ./daemon; do sleep 2; sleep 2.5; done" }]
step = [{ restart = 1 }]
END
exits 0 search --retry --runs 20 --scenario s.toml
