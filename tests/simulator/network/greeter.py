"""greeter.py ADDRESS...: listens at its node's address, and greets the next node until the run ends."""

import os
import socket
import sys
import time
from pathlib import Path

node, addresses = int(os.environ["QUORATE_NODE"]), sys.argv[1:]
own, following = addresses[node - 1], addresses[node % len(addresses)]
family = socket.AF_INET6 if ":" in own else socket.AF_INET
listener = socket.create_server((own, 7000), family=family)
while (peer := socket.socket(family)).connect_ex((following, 7000)):
    time.sleep(1)
Path(os.environ["QUORATE_SHARED_DIR"], f"greeted{node}").touch()
time.sleep(100000)
