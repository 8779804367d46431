"""usage: shows.py HOLDER [WAITER...]: fails unless the standbys of these nodes are shown in these roles."""

import json
import os
import subprocess
import sys
from pathlib import Path

shared = Path(os.environ["QUORATE_SHARED_DIR"])
holder, *waiters = [{"node": int(node), "pid": int((shared / f"pid{node}").read_text())} for node in sys.argv[1:]]
group = json.loads(subprocess.check_output(["quorate", "status", "--locks", "--json"]))["ncssdk"]
assert group["locks"] == [{"key": r"job\n\xff\x00", "holder": holder, "waiters": waiters}], group

lines = [f"epoch {group['epoch']}, master node 3", r'lock "job\n\xff\x00"']
lines.append("    holder: node {node}, pid {pid}".format(**holder))
lines += ["    waiter: node {node}, pid {pid}".format(**waiter) for waiter in waiters]
text = subprocess.check_output(["quorate", "status", "--locks"], text=True)
assert text.splitlines()[-len(lines) :] == lines, text
