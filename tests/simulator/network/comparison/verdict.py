"""Decides whether a run is one that Linux could have made, given several runs on Linux."""

import re
from typing import NamedTuple

# How much a call's end may differ from Linux's, in milliseconds and as a part of the call's time.
# The kernel's timers expire up to an eighth late.
MARGIN, PART = 350, 1 / 8
# The bytes that a blocked writer has got rid of may differ by this factor.
BUFFERS = 2.5
ROUND = 3300
TIMEOUTS = ["EAGAIN", "EINPROGRESS"]
UNFINISHED = "unfinished"


class Call(NamedTuple):
    result: str
    moved: int
    began: int
    ended: int

    def __str__(self):
        return f"{self.result}, {self.moved} bytes, {self.began} to {self.ended} ms"


def call_of(run, thread, number, length):
    calls = run.get(thread, [])
    if number < len(calls):
        return Call(*calls[number])
    return Call(UNFINISHED, 0, calls[-1][3] if calls else 0, length)


def margin(calls):
    return MARGIN + PART * max(call.ended - call.began for call in calls)


def has_same_data(one, other):
    if one.result != other.result:
        return False
    if one.result in ["ok", "closed"]:
        return one.moved == other.moved
    return min(one.moved, other.moved) * BUFFERS >= max(one.moved, other.moved)


def is_possible(call, samples, length):
    # A call that begins a little later may also end that much later.
    allowed = margin(samples) + min(abs(call.began - sample.began) for sample in samples)
    ends = [sample.ended for sample in samples]
    if not min(ends) - allowed <= call.ended <= max(ends) + allowed:
        return False
    # A call that ends at about the end of the history is unfinished in some runs.
    is_last = call.ended > length - allowed and UNFINISHED in [it.result for it in [call, *samples]]
    # Linux ends a socket's own timeout up to a quarter of a second late, so it can lose a close race.
    is_race = call.result in TIMEOUTS and any(abs(sample.ended - call.ended) < 250 for sample in samples)
    return is_last or (is_race and call.moved == 0) or any(has_same_data(call, sample) for sample in samples)


def with_latency(line, samples):
    """Returns what Linux does instead if a frame takes any time.

    A bridge delivers at once. So the rejection of a SYN by ICMP arrives while `connect` still holds
    the socket, and only that of the second SYN counts.
    """
    is_late = [it for it in samples if it.result == "ECONNREFUSED" and 1000 <= it.ended - it.began < 1200]
    return [it._replace(ended=it.began) for it in is_late if line.startswith("connect")]


def in_other_rounds(history, thread, samples):
    """Returns the earliest and the latest end of a call that has found no host at a node's address.

    The heartbeats keep asking for that address, in rounds of three seconds that end with the error.
    """
    calls_node = any(re.match(r"connect \S+[.:][123] ", line) for line in history.threads[thread][1])
    failed = [it for it in samples if calls_node and it.result == "EHOSTUNREACH" and it.ended - it.began < ROUND]
    return [it._replace(ended=it.began + time) for it in failed for time in [0, ROUND]]


def is_certain(calls):
    ends = [call.ended for call in calls]
    return all(call[:2] == calls[0][:2] for call in calls) and max(ends) - min(ends) <= margin(calls)


def compare(history, run, linux):
    """Returns the differences, and how many calls were compared.

    After a call that chance decides, the runs of its conversation have parted, so the rest of that
    conversation is not compared.
    """
    positions = []
    for thread, (_, lines) in history.threads.items():
        longest = max(len(it.get(thread, [])) for it in [run, *linux])
        for number in range(longest):
            calls = [call_of(it, thread, number, history.length) for it in [run, *linux]]
            positions.append((min(call.ended for call in calls), thread, number, lines[number], calls))
    differences, parted, count = [], set(), 0
    for _, thread, number, line, (call, *samples) in sorted(positions):
        conversation = thread.split(".")[0]
        if conversation in parted:
            continue
        count += 1
        if not is_possible(
            call, samples + with_latency(line, samples) + in_other_rounds(history, thread, samples), history.length
        ):
            seen = "".join(f"\n    Linux: {sample}" for sample in sorted(set(samples))[:6])
            differences.append(f"{thread}, call {number} ({line}): {call}{seen}")
            parted.add(conversation)
        elif not is_certain([call, *samples]):
            parted.add(conversation)
    return differences, count
