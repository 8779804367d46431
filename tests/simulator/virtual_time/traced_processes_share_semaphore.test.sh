#!/bin/bash
# requires: strace /usr/bin/python3
# The idle workers of the pool retry a shared semaphore, and each attempt wakes strace.
cat > pool.py << 'END'
from concurrent.futures import ProcessPoolExecutor
with ProcessPoolExecutor(4) as pool:
    print("sum", sum(pool.map(abs, [1, 2, 3])))
END
passes quorate run -q --pace idle --timeout 120 -- strace -f -o /dev/null /usr/bin/python3 pool.py
has 'sum 6'
