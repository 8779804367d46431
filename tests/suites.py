#!/usr/bin/env python3
"""Runs the suites that `cargo test` leaves out, several at once, and adds up their results.

Cargo would run one suite after another, and the last tests of each would leave the processors idle.
Arguments other than --group are passed to each suite.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent

#: A suite belongs to the first group whose pattern matches the path of its source.
GROUPS = {"packages": "packaging|released", "simulator": "simulator|^crates/test/", "dropin": ""}

#: These suites keep a processor busy, so only two run at once. The others mostly wait.
HEAVY = ["sim", "dropin", "packaging"]


@dataclass
class Suite:
    name: str
    source: str
    program: str
    package: Path


@dataclass
class Result:
    output: str
    passed: int
    failed: int
    skipped: int


def cargo(*arguments: str) -> list[Any]:
    """Runs cargo, and returns the JSON messages that it prints."""
    ended = subprocess.run(["cargo", *arguments], cwd=ROOT, stdout=subprocess.PIPE, check=False)
    if ended.returncode != 0:
        sys.exit(ended.returncode)
    return [json.loads(line) for line in ended.stdout.splitlines()]


def is_suite(target: Any) -> bool:
    # `make check-instrumented` runs the suite "instrumented".
    return target["kind"] == ["test"] and not target["test"] and target["name"] != "instrumented"


def build() -> Iterator[Suite]:
    (metadata,) = cargo("metadata", "--no-deps", "--format-version=1")
    targets = (target for package in metadata["packages"] for target in package["targets"])
    options = [f"--test={target['name']}" for target in targets if is_suite(target)]
    for message in cargo("test", "--workspace", "--no-run", "--message-format=json-render-diagnostics", *options):
        if message["reason"] == "compiler-artifact" and is_suite(target := message["target"]):
            source = os.path.relpath(target["src_path"], ROOT)
            yield Suite(target["name"], source, message["executable"], Path(message["manifest_path"]).parent)


def group_of(suite: Suite) -> str:
    return next(group for group, pattern in GROUPS.items() if re.search(pattern, suite.source))


def run(suite: Suite, arguments: list[str]) -> Result:
    # A file, unlike a pipe, does not make this wait for a process that a failed test has left behind.
    with tempfile.TemporaryFile("a+", errors="replace") as log:
        status = subprocess.call(
            [suite.program, *arguments], cwd=suite.package, stdin=subprocess.DEVNULL, stdout=log, stderr=log
        )
        log.seek(0)
        output = f"== {suite.source}\n{log.read()}"
    summaries = re.findall(r"^test result: \w+\. (\d+) passed; (\d+) failed; (\d+) ignored", output, re.MULTILINE)
    passed, failed, skipped = map(int, summaries[-1]) if summaries else (0, 0, 0)
    if not summaries or (status != 0 and failed == 0):
        output += f"{suite.source} ended with {status}, and did not say which test has failed\n"
        failed += 1
    return Result(output, passed, failed, skipped)


def run_all(suites: list[Suite], at_once: int, arguments: list[str]) -> Iterator[Result]:
    with ThreadPoolExecutor(at_once) as pool:
        try:
            for future in as_completed([pool.submit(run, suite, arguments) for suite in suites]):
                print(future.result().output, flush=True)
                yield future.result()
        finally:
            pool.shutdown(cancel_futures=True)


def summarize(results: list[Result]) -> bool:
    """Repeats what was skipped and what has failed, so that it is in the last lines. Returns whether all is well."""
    for result in results:
        print(*re.findall(r"^skipped \(.*\n", result.output, re.MULTILINE), sep="", end="")
    for result in results:
        if result.failed:
            # A suite that has crashed prints no list of failures.
            reasons = result.output.partition("\nfailures:\n")[2]
            print(reasons or "\n".join(result.output.splitlines()[-30:]))
    passed = sum(result.passed for result in results)
    failed = sum(result.failed for result in results)
    skipped = sum(result.skipped for result in results)
    if passed + failed == 0 or (skipped and os.environ.get("QUORATE_REQUIRE_ALL") == "1"):
        print("no test ran, or tests were skipped although QUORATE_REQUIRE_ALL is set")
        failed += 1
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return failed == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--group", choices=GROUPS, help="run only the suites of this group")
    options, arguments = parser.parse_known_args()
    suites = [suite for suite in build() if options.group in (None, group_of(suite))]
    suites.sort(key=lambda suite: [*HEAVY, "released", suite.name].index(suite.name))

    began = time.monotonic()
    results = list(run_all([suite for suite in suites if suite.name in HEAVY], 2, arguments))
    results += run_all([suite for suite in suites if suite.name not in HEAVY], 5, arguments)
    print(f"the tests took {time.monotonic() - began:.0f} s")
    return 0 if summarize(results) else 1


if __name__ == "__main__":
    sys.exit(main())
