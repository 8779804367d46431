#!/usr/bin/env python3
"""Runs locks.c through many histories with one build of libncssdk, and counts the histories that violate each rule."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import Any

from generator import History, draw_family

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
SONAME = "libncssdk.so.1"
# The log of real daemons lists neither changes of votes nor all the short rings that a cut causes.
REAL_OPERATIONS = "up,kill,leave,restart,pause,partition,power_off,sigkill,sigterm,sigstop"
REAL_STEPS = 5
MAJORITY_RULES = {"2-majority-evicted", "2-majority-epoch-jumped"}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="use only these scenarios, as in 'three'")
    add("--runs", type=int, default=100, help="the number of histories, which the scenarios share")
    add("--seed", type=int, default=1, help="the first seed")
    add("--jobs", type=int, default=os.cpu_count(), help="the number of scenarios that run at a time")
    add("--real", action="store_true", help="use real daemons")
    add("--regressions", action="store_true", help="run regressions/*.toml in place of searching from bases/*.toml")
    add("--generated", type=int, metavar="N", help="draw N configurations and their histories in place of bases/*.toml")
    add("--shrink", action="store_true", help="end each search at its first violation, and save a short scenario")
    add("--library", type=Path, default=ROOT / "build/lib", help=f"the directory with {SONAME} and libcmap")
    add("--quorate", default="quorate", help="the command")
    arguments = parser.parse_args()
    if not (arguments.library / SONAME).exists():
        parser.error(f"{arguments.library / SONAME} does not exist; run 'make', or pass --library")
    command = shutil.which(arguments.quorate)
    if not command:
        parser.error(f"'{arguments.quorate}' was not found; pass its path with --quorate")
    arguments.quorate = os.path.abspath(command)
    folder = "regressions" if arguments.regressions else "bases"
    files = sorted((HERE / folder).glob("*.toml"))
    known = [file.stem for file in files if not (arguments.real and needs_simulation(file))]
    if unknown := set(arguments.names) - set(known):
        parser.error(f"cannot run {', '.join(sorted(unknown))}; choose from {', '.join(known)}")
    arguments.scenarios = [Path(folder, f"{name}.toml") for name in arguments.names or known]
    if arguments.generated:
        if arguments.names or arguments.real or arguments.regressions or arguments.shrink:
            parser.error("--generated takes no NAME, and none of --real, --regressions and --shrink")
        arguments.scenarios = [Path(f"generated-{arguments.seed + index}") for index in range(arguments.generated)]
    if arguments.runs < len(arguments.scenarios):
        parser.error(f"--runs must be at least {len(arguments.scenarios)}, the number of scenarios")
    return arguments


def needs_simulation(scenario: Path) -> bool:
    """Whether the scenario names something that --real cannot do or log, such as triggers or dead members."""
    return any(key in scenario.read_text() for key in ("on_event", "[[fault]]", "dead-members", "quorumtool -e"))


def build(work: Path, library: Path) -> None:
    """Copies this directory and the library. The RPATH binds the program to that copy, also when you replay a find."""
    shutil.copytree(HERE, work, dirs_exist_ok=True, ignore=shutil.ignore_patterns("locks", ".*"))
    for soname in (SONAME, "libcmap.so.4", "libcorosync_common.so.4"):
        shutil.copy(library / soname, work)
        (work / Path(soname).stem).symlink_to(soname)
    flags = [f"CPPFLAGS=-I'{ROOT}/include'", f"LDFLAGS=-L. -Wl,--disable-new-dtags,-rpath,'{work}'"]
    subprocess.run(["make", "--silent", *flags], cwd=work, env={**os.environ, "MAKEFLAGS": ""}, check=True)
    subprocess.run([sys.executable, "-m", "compileall", "-q", work], check=True)


def generated_commands(quorate: str, directory: Path, runs: int) -> list[list[str]]:
    """Writes files and scenarios to `directory`, whose name is their seed. Each scenario is run, and then checked."""
    random = Random(directory.name)
    files = draw_family(random, directory, quorate)
    commands = []
    for run in range(runs):
        history = History(random, files)
        history.draw_steps()
        scenario = directory / f"{run}.toml"
        scenario.write_text(history.scenario(directory.parent / "locks"))
        log = str(directory / "last.jsonl")
        reloads = [f"{time:.3f}={directory / name}" for time, name in history.reloads]
        commands.append([quorate, "run", "--quiet", f"--scenario={scenario}", f"--log={log}", "--timeout=300"])
        commands.append([sys.executable, "-S", "check.py", str(directory / "0.conf"), log, *reloads])
    return commands


def commands(arguments: argparse.Namespace, scenario: Path, runs: int) -> list[list[str]]:
    common = [f"--scenario={scenario}", *(["--real"] if arguments.real else [])]
    if arguments.regressions:
        seeds = range(arguments.seed, arguments.seed + runs)
        return [[arguments.quorate, "run", *common, f"--seed={seed}", "--timeout=300"] for seed in seeds]
    # Searches with neighbouring seeds would share most of their histories.
    seed = arguments.seed * 1_000_000 + sum(scenario.stem.encode()) * 1000
    search = [arguments.quorate, "search", *common, f"--seed={seed}", f"--runs={runs}", "--jobs=1"]
    search.append(f"--output={scenario.stem}/found.toml")
    if arguments.real:
        return [[*search, f"--operations={REAL_OPERATIONS}", f"--steps={REAL_STEPS}"]]
    return [[*search, "--operations=all", "--timeout=300"]]


def why_nothing_is_proven(results: list[dict[str, Any]], library: Path) -> str | None:
    loaded = {path for result in results for path in result["libraries"]}
    if loaded != {str(library)}:
        return f"the programs loaded {sorted(loaded)} in place of --library; unset LD_PRELOAD"
    if not any(result["examined"].get("calm periods") for result in results):
        return "the cluster was never calm, so no deadline was checked; pass more --runs"
    return None


def play(arguments: argparse.Namespace, work: Path, index: int) -> tuple[bool, list[dict[str, Any]]]:
    """Runs one scenario's share of the histories. Returns whether all passed, and the results of check.py."""
    scenario = arguments.scenarios[index]
    runs = len(range(index, arguments.runs, len(arguments.scenarios)))
    directory = work / scenario.stem
    directory.mkdir()
    (directory / "results.jsonl").touch()
    environment = {
        **os.environ,
        # A wrapper such as pyenv's python3 would take longer than the history.
        "PATH": f"{Path(arguments.quorate).parent}:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "NCS_RESULTS": str(directory),
        "NCS_COUNT": "0" if arguments.shrink else "1",
    }
    if arguments.generated:
        due = generated_commands(arguments.quorate, directory, runs)
    else:
        due = commands(arguments, scenario, runs)
    with open(directory / "output.txt", "w") as output:
        statuses = [subprocess.call(words, cwd=work, env=environment, stdout=output, stderr=output) for words in due]
    results = [json.loads(line) for line in (directory / "results.jsonl").read_text().splitlines()]
    if any(statuses) or len(results) < runs:
        # The results include the runs that have shrunk the failure, so they must not be counted.
        print(f"{scenario}: a run failed or was not checked, so none is counted; see {output.name}", flush=True)
        return False, []
    # With some generated files no ring ever has quorum, so `main` asks that of all together.
    if not arguments.generated and (reason := why_nothing_is_proven(results, work / SONAME)):
        print(f"{scenario}: {reason}")
        return False, []
    if not (arguments.regressions or arguments.generated or results[0]["violations"]):
        # A search begins with an extra run without random steps.
        del results[0]
    failed = [result for result in results if result["violations"]]
    examples = {rule: f"  {text}\n    {one['log']}" for one in failed for rule, text in one["violations"].items()}
    if failed or not arguments.generated:
        print(f"{scenario}: {len(failed)} of {len(results)} histories failed", *examples.values(), sep="\n", flush=True)
    return not failed, results


def summarize(results: list[dict[str, Any]]) -> None:
    examined: Counter[str] = Counter()
    histories: Counter[str] = Counter()
    for result in results:
        examined.update(result["examined"])
        if result["examined"].get("ghosts"):
            histories["have a ghost in the group"] += 1
        histories.update(f"violate {rule}" for rule in result["violations"])
        histories.update(f"have a listed exception to {rule}" for rule in result["exceptions"])
    print(f"examined {len(results)} histories", *(f"{count} {what}" for what, count in examined.items()), sep=", ")
    for text, count in sorted(histories.items()):
        print(f"{count:6} {text}")
    harmed = sum(bool(MAJORITY_RULES & {*result["violations"], *result["exceptions"]}) for result in results)
    print(f"{harmed:6} evict a healthy majority or make its epoch jump, listed exceptions included")


def main() -> int:
    arguments = parse_arguments()
    work = Path(tempfile.mkdtemp(prefix="ncs-locks-")).resolve()
    build(work, arguments.library)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        outcomes = list(pool.map(lambda index: play(arguments, work, index), range(len(arguments.scenarios))))
    results = [result for _, results in outcomes for result in results]
    summarize(results)
    if reason := results and why_nothing_is_proven(results, work / SONAME):
        print(reason)
    elif all(has_passed for has_passed, _ in outcomes):
        shutil.rmtree(work)
        return 0
    print(f"The program, the library and the logs remain in {work}.")
    return 1


if __name__ == "__main__":
    sys.exit(main())
