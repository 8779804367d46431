"""The fixtures `cluster` and `make_cluster`, the marker `cluster`, and the report of a failed test."""

from __future__ import annotations

import contextlib
import os
import weakref
from collections.abc import Callable, Generator, Iterator
from typing import Any

import pytest

from ._cluster import Cluster, session_options
from ._errors import NeedsSimulationError
from ._server import server_variables

# Not an item's stash, which pytest 6 lacks: every pytest of the environment loads this module.
_CLUSTERS: weakref.WeakKeyDictionary[pytest.Item, list[Cluster]] = weakref.WeakKeyDictionary()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("quorate")
    group.addoption("--quorate-seed", type=int, metavar="SEED", help="the seed of all test clusters")
    group.addoption("--quorate-real", action="store_true", help="use private corosync daemons, not simulated nodes")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "cluster(nodes, config, scenario, seed, real, allow): describes `cluster`")
    # A test can run pytest in its own process, after which the outer options apply again.
    outer = {"seed": None, "real": False, **session_options}
    config.add_cleanup(lambda: session_options.update(outer))
    session_options.update(seed=config.getoption("quorate_seed"), real=config.getoption("quorate_real"))
    # Output is not captured now. A server explains on this descriptor why a test hangs.
    if not server_variables:
        with contextlib.suppress(OSError):
            server_variables["QUORATE_TEST_STDERR"] = str(os.dup(2))


@pytest.fixture
def make_cluster(request: pytest.FixtureRequest) -> Iterator[Callable[..., Cluster]]:
    """Starts a cluster with the arguments of `quorate.Cluster`. It stops at the end of the test."""
    with contextlib.ExitStack() as running:

        def make(*arguments: Any, **options: Any) -> Cluster:
            __tracebackhide__ = True
            cluster = running.enter_context(Cluster(*arguments, **options))
            _CLUSTERS.setdefault(request.node, []).append(cluster)
            return cluster

        yield make


@pytest.fixture
def cluster(request: pytest.FixtureRequest, make_cluster: Callable[..., Cluster]) -> Cluster:
    """Three nodes, or what the marker `cluster` describes with the arguments of `quorate.Cluster`."""
    marker = request.node.get_closest_marker("cluster")
    return make_cluster() if marker is None else make_cluster(*marker.args, **marker.kwargs)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: Any) -> Generator[None, Any, None]:
    # Those of the user's own fixtures too, which may have a wider scope.
    others = [value for value in (getattr(item, "funcargs", None) or {}).values() if isinstance(value, Cluster)]
    clusters = dict.fromkeys([*_CLUSTERS.get(item, []), *others])
    crashes = [crash for it in clusters for crash in it._server.take_failures()] if call.when == "call" else []
    if crashes and (call.excinfo is None or call.excinfo.errisinstance((pytest.skip.Exception, NeedsSimulationError))):
        # Fail the test as an exception would, so that marks such as xfail apply.
        with pytest.raises(pytest.fail.Exception) as call.excinfo:
            pytest.fail("\n".join(crashes), pytrace=False)
        crashes = []
    report = (yield).get_result()
    if call.excinfo and call.excinfo.errisinstance(NeedsSimulationError) and item.config.getoption("quorate_real"):
        file, line, _ = item.reportinfo()
        report.outcome, report.longrepr = "skipped", (str(file), (line or 0) + 1, f"Skipped: {call.excinfo.value}")
    if crashes and report.failed:
        # A crash comes before the assertion that has probably failed because of it.
        report.longrepr = "\n".join([*crashes, report.longreprtext])
    if report.failed:
        for cluster in clusters:
            report.sections.append((f"quorate (repeat with --quorate-seed={cluster.seed})", cluster.report()))
