#!/bin/bash
cat > property.py << 'END'
import os
assert not os.path.exists(os.environ["QUORATE_NODE_DIR"] + "/session"), "the session\nis lost"
assert not os.path.exists(os.environ["QUORATE_NODE_DIR"] + "/lease")
END
# shellcheck disable=SC2016 # the daemon's shell expands the variable
build daemon 'system("touch $QUORATE_NODE_DIR/lease")' 'system("touch $QUORATE_NODE_DIR/session")'
exits 123 search --finds finds --runs 16 --steps 1 --operations restart,partition --invariant '/usr/bin/python3 -S property.py' -- ./daemon
test "$(count_finds)" = 2
has '"gist": "AssertionError: the session is lost"' finds/*/find.json
has '"gist": "assert not os.path' finds/*/find.json
