#!/usr/bin/env python3
"""Compares the nodes' network with plain Linux, on random histories. See tests/METHODS.md."""

import argparse
import dataclasses
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import runs
from histories import History, draw
from verdict import compare

# A history gets more samples of Linux only if the first do not explain a run.
SAMPLES, MOST_SAMPLES = 3, 12
# Quorate's seeds for a history without and with filters. Each pair has both sizes of buffers.
SEEDS = {False: [1, 5], True: [0, 2]}
# The seconds between the beginnings of two runs in real time, whose start takes the most CPU time.
STAGGER = 0.15


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quorate", default="quorate", help="the command under test")
    parser.add_argument("--seeds", type=int, nargs=2, metavar=("FIRST", "COUNT"), help="default: the recorded ones")
    parser.add_argument("--recordings", type=Path, help="the directory that keeps the runs on Linux")
    parser.add_argument("--no-linux", action="store_true", help="use only the recorded runs on Linux")
    parser.add_argument("--only-linux", action="store_true", help="only record runs on Linux")
    parser.add_argument("--real", action="store_true", help="compare --real in place of the simulation")
    parser.add_argument("--jobs", type=int, default=30, help="how many runs in real time there are at once")
    return parser.parse_args()


class Comparison:
    def __init__(self, arguments, work):
        self.arguments, self.player = arguments, work / "player"
        self.recordings = arguments.recordings or work
        self.real_time = ThreadPoolExecutor(arguments.jobs)
        self.simulating = threading.Semaphore(os.cpu_count() + 1)
        self.starting = threading.Lock()
        subprocess.run(["cc", "-O1", "-pthread", runs.HERE / "player.c", "-o", self.player], check=True)

    def load(self, seed):
        """A recording has its history, so that it outlives changes of the generator."""
        path = self.recordings / f"{seed}.json"
        if not path.exists():
            return draw(seed), []
        recording = json.loads(path.read_text())
        return History(**recording["history"]), recording["linux"]

    def in_real_time(self, function, *arguments):
        def staggered():
            with self.starting:
                time.sleep(STAGGER)
            return function(*arguments)

        return self.real_time.submit(staggered)

    def sample(self, seed, history, linux, count):
        if self.arguments.no_linux or len(linux) >= count:
            return
        started = [self.in_real_time(runs.on_linux, history, self.player, it) for it in range(len(linux), count)]
        linux += [run.result() for run in started]
        recording = {"history": dataclasses.asdict(history), "linux": linux}
        (self.recordings / f"{seed}.json").write_text(json.dumps(recording, separators=(",", ":")) + "\n")

    def run_quorate(self, history):
        common = history, self.player, self.arguments.quorate
        seeds = [["--seed", str(seed)] for seed in SEEDS[history.has_filters]]
        if self.arguments.real:
            return [self.in_real_time(runs.in_quorate, *common, ["--real", *seeds[0]]).result()]
        with self.simulating:
            return [runs.in_quorate(*common, seed) for seed in seeds]

    def judge(self, seed):
        """Returns the outcome of a history, and how many of its calls were compared."""
        history, linux = self.load(seed)
        self.sample(seed, history, linux, SAMPLES)
        if self.arguments.only_linux:
            return "recorded", 0
        try:
            own = self.run_quorate(history)
        except runs.NoVerdictError as reason:
            print(f"seed {seed} has no verdict: {str(reason).strip()}", flush=True)
            return "without a verdict", 0
        except RuntimeError as error:
            print(f"seed {seed} differs: {error}", flush=True)
            return "different", 0
        if any(compare(history, run, linux)[0] for run in own):
            self.sample(seed, history, linux, MOST_SAMPLES)
        for run in own:
            differences, count = compare(history, run, linux)
            if differences:
                print(f"seed {seed} differs:", *differences, sep="\n  ", flush=True)
                return "different", count
        return "equal", count


def main():
    arguments = parse_arguments()
    if arguments.seeds:
        seeds = range(arguments.seeds[0], sum(arguments.seeds))
    else:
        seeds = sorted(int(path.stem) for path in arguments.recordings.glob("*.json"))
    with tempfile.TemporaryDirectory() as work, ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(Comparison(arguments, Path(work)).judge, seeds))
    outcomes = [outcome for outcome, _ in results]
    counts = ", ".join(f"{outcomes.count(it)} {it}" for it in sorted(set(outcomes)))
    print(f"histories: {counts}; {sum(count for _, count in results)} calls compared")
    return "different" in outcomes or outcomes.count("without a verdict") * 10 > len(outcomes)


if __name__ == "__main__":
    sys.exit(main())
