"""Test clusters for programs that use corosync.

with quorate.Cluster(nodes=3) as cluster:
    daemon = cluster.node(1).spawn(["./daemon"])
    cluster.partition([1], [2, 3])
    cluster.wait_until(lambda: "stopped" in daemon.output)

Under pytest, the fixtures `cluster` and `make_cluster` start and stop clusters.
"""

from ._cluster import Cluster
from ._errors import Error, InvalidError, NeedsSimulationError, NotExaminedWarning, StateError, WaitTimeoutError
from ._node import Node, NodeStatus
from ._process import Process

__all__ = [
    "Cluster",
    "Error",
    "InvalidError",
    "NeedsSimulationError",
    "Node",
    "NodeStatus",
    "NotExaminedWarning",
    "Process",
    "StateError",
    "WaitTimeoutError",
]
