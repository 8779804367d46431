"""Compares what the application saw with what happened, by the rules of docs/novell-sdk.md.

Each registration is followed through the rings of its node. A callback is correct if any ring explains it. A *path*
is the list of a node's visits from the ring of one callback to the ring of the next, both included.

Deadlines apply only in calm periods: corosync serves the node, and the process is not stopped.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import combinations
from math import inf

from application import Call, Callback, Registration
from cluster import Cluster, Event, Span, Visit, joined, left, sequence_number, stayed

# These three limits are on the page of guarantees.
WAIT_FOR_STOPPED = 1.0
RETRY_PAUSE = 0.005
COMPARABLE_SEQUENCE = 2**27

# The name of a rule, which begins with the number of its guarantee, and what happened.
Problem = tuple[str, str]


@dataclass
class Tolerance:
    # How much later the log may list an event than it happened.
    lag: float
    # How long the library may take if it has nothing to wait for.
    deadline: float
    # For how long after its start corosync may refuse its first connection, although it has quorum.
    slow_start: float


# The deadline is shorter than one wait for a stopped process, and longer than the stalls of a search.
# The key `stalls` of quorate-scenario(5) describes the slow starts.
SIMULATED = Tolerance(lag=0.0, deadline=0.9, slow_start=3.0)
REAL = Tolerance(lag=0.5, deadline=2.5, slow_start=0.0)


def rise(old: Callback, new: Callback) -> int:
    """Returns (int32_t)(new - old)."""
    return (new.epoch - old.epoch + 2**31) % 2**32 - 2**31


def single_steps(path: list[Visit]) -> list[list[Visit]]:
    return [path[index : index + 2] for index in range(len(path) - 1)]


def reported_steps(path: list[Visit]) -> list[list[Visit]]:
    """Cuts a path at the rings that all staying nodes were told of. The library may overlook the other rings."""
    together = stayed(path)
    inner = [index for index in range(1, len(path) - 1) if together <= path[index].ring.reported_on]
    return [path[start : end + 1] for start, end in zip([0, *inner], [*inner, len(path) - 1])]


def changes(steps: list[list[Visit]]) -> int:
    return sum(len(left(step)) + len(joined(step)) for step in steps)


def has_hidden_return(path: list[Visit]) -> bool:
    """Whether the first of the "remaining exceptions" applies: a node returned in a broken ring, and rings followed."""
    for index in range(1, len(path) - 2):
        is_broken = not stayed(path) <= path[index].ring.reported_on
        returned = joined(path[index - 1 : index + 1])
        if is_broken and any(returned & earlier.ring.members for earlier in path[:index]):
            return True
    return False


def has_lost_quorum(path: list[Visit], span: Span) -> bool:
    return any(span.start < time <= span.end and not quorate for visit in path for time, quorate in visit.reports)


class Judge:
    def __init__(
        self, cluster: Cluster, registrations: list[Registration], addresses: list[int], tolerance: Tolerance
    ) -> None:
        """`addresses` lists all node ids, from the lowest address to the highest."""
        self.cluster = cluster
        self.attempts = registrations
        self.registrations = [registration for registration in registrations if registration.callbacks]
        self.looks: list[Registration] = []
        self.rank = addresses.index
        self.lag = tolerance.lag
        self.deadline = tolerance.deadline
        self.slow_start = tolerance.slow_start
        self.split = cluster.first_split()
        self.calm = {
            node: [(visit, span) for visit in visits for span in cluster.calm(node, visit)]
            for node, visits in cluster.visits.items()
        }
        self.violations: list[tuple[float, str, str]] = []
        # The rules that a listed exception has suspended for a majority.
        self.exceptions: set[str] = set()
        self.examined: Counter[str] = Counter()

    def check(self, events: list[Event]) -> None:
        for registration in self.registrations:
            self.follow(registration)
        # A callback without a ring is already a violation, and the remaining rules need the rings.
        self.registrations = [one for one in self.registrations if one.callbacks[-1].visits]
        for registration in self.registrations:
            self.check_eviction(registration)
            self.check_callbacks_arrive(registration)
            self.check_queries(registration)
        self.check_epochs()
        self.check_exclusion()
        for registration in self.attempts:
            for call in registration.calls:
                self.check_result(registration, call)
                self.check_duration(registration, call)
        self.check_retries(events)
        self.examined["looks"] = len(self.looks)
        self.examined["ghosts"] = self.cluster.ghost_count
        if self.cluster.quorums and not all(self.examined[what] for what in ("callbacks", "locks")):
            text = "the run lacks a callback or a granted lock; check that the programs can register"
            self.violations.append((self.cluster.end, "nothing-examined", text))

    def fail(self, time: float, who: Registration, rule: str, text: str) -> None:
        self.violations.append((time, rule, f"{who} {text}"))

    # Callbacks

    def follow(self, who: Registration) -> None:
        """Finds the rings of all callbacks, and reports the callbacks that no ring explains."""
        old = None
        for new in who.callbacks:
            self.examined["callbacks"] += 1
            options = list(self.explain_next(who, old, new) if old else self.explain_first(who, new))
            if not options or new.time > who.evicted:
                self.fail(new.time, who, "2-callback-without-ring", f"got {new}, which fits no ring with quorum")
                return
            best = min((problems for _, problems in reversed(options)), key=len)
            visits = {visit for visit, problems in options if len(problems) == len(best)}
            new.visits = sorted(visits, key=lambda visit: visit.span.start)
            for rule, text in best:
                if rule == "exception":
                    self.exceptions.add(text)
                else:
                    self.fail(new.time, who, rule, f"got {new}, {text}")
            old = new

    def fits(self, visit: Visit, callback: Callback) -> bool:
        return visit.ring.members == callback.members and visit.valid_since() <= callback.time + self.lag

    def is_alone(self, who: Registration) -> bool:
        """Whether all other registrations had ended when this one began."""
        span = Span(who.span.start - self.deadline, who.callbacks[0].time + self.lag)
        others = (other for other in self.attempts if other is not who)
        return not any(other.span.overlaps(span) and other.calls[0].result != "not-member" for other in others)

    def explain_first(self, who: Registration, new: Callback) -> Iterator[tuple[Visit, list[Problem]]]:
        problems = []
        if len(new.master) != 1 or not new.master <= new.members:
            problems.append(("5-wrong-master", "but the master must be one of the members"))
        elif self.is_alone(who) and new.master != {max(new.members, key=self.rank)}:
            problems.append(("5-wrong-master", "but the first master must have the highest address"))
        for visit in self.cluster.visits[who.node]:
            if self.fits(visit, new) and visit.span.end >= who.span.start - self.lag:
                yield visit, problems

    def explain_next(self, who: Registration, old: Callback, new: Callback) -> Iterator[tuple[Visit, list[Problem]]]:
        for first in old.visits:
            visits = first.until(new.time + self.lag)
            is_vague = has_hidden_return(visits)
            for index, last in enumerate(visits):
                if index > 0 and self.fits(last, new):
                    path = visits[: index + 1]
                    problems = list(self.survival_problems(who, path, visits[index + 1 :]))
                    problems += self.change_problems(path, old, new, is_vague)
                    problems += self.master_problems(path, old, new, is_vague)
                    yield last, problems

    def survival_problems(self, who: Registration, path: list[Visit], later: list[Visit]) -> Iterator[Problem]:
        """Says why the process must not be registered at the end of the path. `later` leads on to the callback."""
        span = Span(path[0].valid_since(), path[-1].valid_since())
        own = [visit.ring for visit in path if visit.quorate_since() < inf]
        if not path[-1].reports:
            # The library decides on a ring that broke before its report only in the next ring with quorum.
            own += [visit.ring for visit in later if visit.quorate_since() < inf][:1]
        for _, rival in self.cluster.rivals(who.node, span):
            # The guarantee assumes that any two rings with quorum have a node in common.
            if all(ring.members & rival.members for ring in own) and not self.cluster.is_excused(span):
                yield "1-not-evicted", f"although {rival} had quorum without its node"
                return
        # A process may be too late to ask about a lone ring of two nodes.
        certain = [visit for visit in path if not visit.is_doubtful]
        if has_lost_quorum(certain, Span(max(span.start, who.callbacks[0].time + self.lag), span.end)):
            yield "1-not-evicted", "although its node had lost quorum"

    def change_problems(self, path: list[Visit], old: Callback, new: Callback, is_vague: bool) -> Iterator[Problem]:
        if not self.cluster.is_majority(path):
            return
        certain = reported_steps(path)
        possible = single_steps(path)
        least = max(changes(certain), 1)
        most = changes(possible)
        step = rise(old, new)
        must_fail = {node for part in certain for node in left(part)} & old.members - self.cluster.clean_leavers
        may_fail = {node for part in possible for node in left(part)}
        if is_vague and most < step <= most + 2:
            yield "exception", "2-majority-epoch-jumped"
        elif not least <= step <= most:
            rule = "2-majority-epoch-jumped" if step > most or step < 0 else "2-change-not-counted"
            yield rule, f"after epoch {old.epoch} and {most} joins and leaves up to {path[-1].ring}"
        elif not must_fail <= new.failed <= may_fail:
            yield "2-wrong-failed-mask", f"with failed nodes {sorted(new.failed)} in place of {sorted(may_fail)}"

    def master_problems(self, path: list[Visit], old: Callback, new: Callback, is_vague: bool) -> Iterator[Problem]:
        # The possible masters in each ring of the path, whichever of the rings before it the library was told of.
        masters = [set(old.master)]
        for end in range(1, len(path)):
            masters.append(set())
            for start in range(end):
                if is_vague or len(reported_steps(path[start : end + 1])) == 1:
                    nodes = stayed(path[start : end + 1])
                    masters[end] |= {node if node in nodes else max(nodes, key=self.rank) for node in masters[start]}
        if len(new.master) != 1 or not new.master <= masters[-1]:
            yield "5-wrong-master", f"but after {old} the master must be among {sorted(masters[-1])}"

    def protection(self, who: Registration, first: Visit, time: float) -> str | None:
        """Returns the rule that forbids an eviction at `time` of a process that last heard of `first`, if any."""
        span = Span(first.valid_since(), time + self.lag)
        path = first.until(span.end)
        if first.daemon.end <= span.end or has_lost_quorum(path, Span(max(span.start, who.span.start), span.end)):
            return None
        if self.cluster.is_majority(path):
            return "2-majority-evicted"
        if any(visit.is_open for visit in path):
            return None
        is_one_way = len(path) <= 2 and not (left(path) and joined(path))
        if is_one_way and path[-1].quorate_since() < inf and span.end < self.split:
            return "2-survivor-evicted"
        return None

    def check_eviction(self, who: Registration) -> None:
        if who.evicted == inf:
            return
        self.examined["evictions"] += 1
        visits = who.callbacks[-1].visits
        rules = [self.protection(who, visit, who.evicted) for visit in visits]
        if rules[0] and all(rules):
            path = visits[0].until(who.evicted + self.lag)
            if has_hidden_return(path):
                self.exceptions.add(rules[0])
            else:
                text = f"was evicted, although {sorted(stayed(path))} stayed together and kept quorum"
                self.fail(who.evicted, who, rules[0], f"{text} from {path[0].ring} to {path[-1].ring}")

    def patience(self, who: Registration, time: float) -> float:
        """Returns how long the process may have to wait at `time`."""
        visits = who.last_callback(time).visits if who.callbacks else []
        if visits and all(self.cluster.is_majority(visit.until(time)) for visit in visits):
            return self.deadline
        return self.deadline + WAIT_FOR_STOPPED

    def calm_parts(self, who: Registration, span: Span, holes: list[Span]) -> Iterator[tuple[Visit, Span]]:
        for visit, calm in self.calm.get(who.node, []):
            for part in Span(max(calm.start, span.start), min(calm.end, span.end)).without(who.stops + holes):
                yield visit, part

    def check_callbacks_arrive(self, who: Registration) -> None:
        for visit, part in self.calm_parts(who, who.active(), []):
            due = part.start + self.patience(who, part.start)
            if due >= part.end:
                continue
            self.examined["calm periods"] += 1
            known = who.last_callback(due)
            paths = [first.until(visit.span.start) for first in known.visits]
            if not visit.reports[-1][1]:
                self.fail(due, who, "1-not-evicted", f"is still registered in {visit.ring}, which has no quorum")
            elif all(changes(reported_steps(path)) for path in paths):
                self.fail(due, who, "2-callback-missing", f"has no callback for {visit.ring}, and remains at {known}")
        orphaned = Span(who.callbacks[-1].visits[-1].daemon.end, min(who.active().end, self.cluster.end))
        for part in orphaned.without(who.stops):
            if part.end - part.start > self.deadline + WAIT_FOR_STOPPED:
                self.fail(part.start, who, "1-not-evicted", "stays registered, although its corosync has ended")

    # Epochs

    def check_queries(self, who: Registration) -> None:
        for query in who.queries:
            same = [callback for callback in who.callbacks if callback.epoch == query.epoch]
            # A query can be ahead of the callbacks.
            running = Span(query.time, min(who.active().end, self.cluster.end)).without(who.stops)
            is_due = any(part.end - part.start > self.deadline for part in running)
            if (same or is_due) and not any(callback.members == query.members for callback in same):
                self.fail(query.time, who, "3-two-meanings", f"queried {query}, which none of its callbacks reports")

    def check_epochs(self) -> None:
        seen = [(who, callback) for who in self.registrations for callback in who.callbacks]
        seen.sort(key=lambda pair: pair[1].visits[0].span.start)
        # The step ring_seq skips so many rings that the epochs of different registrations are no longer comparable.
        leaps = [time for time, ring in self.cluster.quorums if sequence_number(ring.name) >= COMPARABLE_SEQUENCE]
        limit = min([self.split, *leaps]) - self.lag
        for (other, old), (who, new) in combinations(seen, 2):
            if max(old.time, new.time) >= limit:
                continue
            if old.epoch == new.epoch and (old.members, old.master) != (new.members, new.master):
                self.fail(new.time, who, "3-two-meanings", f"got {new}, but {other} got {old}")
            if old.visits[-1].span.start < new.visits[0].span.start and rise(old, new) < 0:
                self.fail(new.time, who, "3-epoch-went-back", f"got {new}, but {other} got {old} in an earlier ring")
        for other, who in combinations(self.registrations, 2):
            for time in self.meetings(who, other, who.active(), other.active()):
                mine = who.last_callback(time)
                theirs = other.last_callback(time)
                if (mine.epoch, mine.master) != (theirs.epoch, theirs.master):
                    self.fail(time, who, "3-disagreement", f"is at {mine}, but {other} is at {theirs}")

    def meetings(self, who: Registration, other: Registration, mine: Span, theirs: Span) -> Iterator[float]:
        """Yields times within both spans at which two processes have shared a calm ring for long enough to agree."""
        both = Span(max(mine.start, theirs.start), min(mine.end, theirs.end))
        wait = self.deadline + WAIT_FOR_STOPPED
        if both.end - both.start > wait:
            for visit, part in self.calm_parts(who, both, self.hindrances(other)):
                if other.node in visit.ring.members and part.end - part.start > wait:
                    yield part.start + wait

    # Locks and calls

    def hindrances(self, who: Registration) -> list[Span]:
        """Returns when the process was stopped or slow."""
        spans = filter(who.span.overlaps, who.stops + self.cluster.congestion[who.node])
        return [Span(max(span.start, who.span.start), min(span.end, who.span.end)) for span in spans]

    def is_doomed(self, who: Registration, time: float) -> bool:
        """Whether the process may be about to be evicted."""
        since = who.last_callback(time).visits[0].valid_since()
        is_dropped = bool(self.cluster.rivals(who.node, Span(since, time + self.lag)))
        return is_dropped or self.protection(who, who.callbacks[-1].visits[0], time) is None

    def check_exclusion(self) -> None:
        holds = [
            (Span(call.span.end, min(unlock.start, who.active().end)), call.key, who)
            for who in self.registrations
            for call, unlock in who.requests()
            if call.result == "success"
        ]
        self.examined["locks"] += len(holds)
        holds.sort(key=lambda hold: hold[0].start)
        for (old, old_key, other), (new, key, who) in combinations(holds, 2):
            if key != old_key or new.start + self.lag >= old.end or new.start >= new.end:
                continue
            if not self.may_overlap(who, other, new, old):
                self.fail(new.start, who, "1-two-holders", f"got the lock '{key}' while {other} held it")

    def may_overlap(self, who: Registration, other: Registration, mine: Span, theirs: Span) -> bool:
        """Whether two processes may hold one lock in these spans, of which `mine` begins later."""
        if any(self.meetings(who, other, mine, theirs)):
            return False
        both = Span(mine.start, min(mine.end, theirs.end))
        if who.node != other.node and self.cluster.is_excused(Span(other.span.start, both.end)):
            return True
        # One of the two must be about to be evicted. That is judged by what follows too, and not only by the rings.
        for _, own in self.calm_parts(who, both, self.cluster.device_changes):
            for _, common in self.calm_parts(other, own, []):
                if common.end - common.start > self.deadline + WAIT_FOR_STOPPED:
                    return False
        return self.is_doomed(other, mine.start) or self.is_doomed(who, mine.start)

    def claims(self, who: Registration, call: Call) -> Iterator[Span]:
        """Yields the times in which other processes may have held or requested the lock of a call."""
        for other in self.attempts:
            if other is who or not other.callbacks:
                continue
            end = self.noticed(other, min(other.span.end, other.evicted))
            for last in other.callbacks[-1].visits[-1:]:
                rivals = self.cluster.rivals(other.node, Span(last.valid_since(), self.split))
                end = min([end] + [time for time, _ in rivals if self.split >= call.span.end])
            if end + self.deadline >= call.span.start:
                for request, unlock in other.requests():
                    if request.key == call.key:
                        yield Span(request.span.start - self.lag, min(end, self.noticed(other, unlock.end)))

    def noticed(self, who: Registration, time: float) -> float:
        """Returns when the other nodes can know what a process did at `time`: once a ring is calm again."""
        calm = [span for spans in self.calm.values() for _, span in spans if span.end > time]
        time = max(time, min((span.start for span in calm), default=inf))
        return next(Span(time).without(self.cluster.congestion[who.node]), Span(inf)).start

    def check_result(self, who: Registration, call: Call) -> None:
        time = min(call.span.end, self.cluster.end)
        text = f"got '{call.result}' from {call.function}"
        if call.has_spun:
            self.fail(time, who, "6-spin", f"used a second of CPU time in {call.function}")
        if call.result.startswith("error"):
            self.fail(time, who, "unexpected-error", text)
        elif call.result in ("success", "held") and who.evicted < call.span.start < who.quit:
            self.fail(time, who, "1-handle-still-valid", f"{text} after its eviction")
        elif call.result in ("held", "timed-out"):
            self.examined[f"results '{call.result}'"] += 1
            patience = self.deadline if call.result == "held" else self.patience(who, time)
            recent = Span(call.span.start - patience, time)
            if self.is_served(who, recent) and not any(map(recent.overlaps, self.claims(who, call))):
                self.fail(time, who, "1-lock-not-released", f"{text}, although no process holds '{call.key}'")
        elif call.result == "not-member" and call.function == "NCS_Register":
            recent = Span(call.span.start - self.deadline, time + self.lag)
            if self.is_served(who, recent) and not self.may_meet_slow_start(who, call):
                self.fail(time, who, "4-registration-refused", f"{text} in a calm ring with quorum")
        elif call.result == "not-member":
            running = Span(time, min(who.active().end, self.cluster.end)).without(who.stops)
            if any(part.end - part.start > self.deadline for part in running):
                self.fail(time, who, "1-not-evicted", f"{text}, but no callback with Members == 0")

    def may_meet_slow_start(self, who: Registration, call: Call) -> bool:
        """Whether this NCS_Register can have made the first connection to a corosync that has just started."""
        starts = (visit.daemon.start for visit in self.cluster.visits[who.node])
        started = max(start for start in starts if start <= call.span.start)
        attempts = (other.calls[0].span for other in self.attempts if other.node == who.node and other is not who)
        is_first = not any(started < attempt.start and attempt.end <= call.span.start for attempt in attempts)
        return is_first and call.span.start < started + self.slow_start

    def is_served(self, who: Registration, span: Span) -> bool:
        """Whether all of `span` is calm, in a ring with quorum."""
        return any(part == span and visit.reports[-1][1] for visit, part in self.calm_parts(who, span, []))

    def check_duration(self, who: Registration, call: Call) -> None:
        self.examined["calls"] += 1
        span = Span(call.span.start, min(call.span.end, who.span.end, self.cluster.end))
        if span.end - span.start <= self.deadline:
            return
        # The limit of a timed wait is far below the deadline, and applies in any state of the cluster.
        if call.function == "ncs_timed_lock" and not any(map(span.overlaps, who.stops)):
            self.fail(span.start, who, "4-limit-ignored", f"waited {span.end - span.start:.1f} s in ncs_timed_lock")
        claims = list(self.claims(who, call)) if call.function == "NCS_Lock" else []
        for visit, part in self.calm_parts(who, span, claims):
            if call.function == "NCS_Register":
                is_late = self.is_registration_late(who, visit, part)
            else:
                is_late = part.end - part.start > self.patience(who, part.start)
            if is_late:
                text = f"waited {part.end - part.start:.1f} s in {call.function}({call.key}) without a reason"
                self.fail(part.start, who, "4-call-delayed", text)

    def is_registration_late(self, who: Registration, visit: Visit, span: Span) -> bool:
        peers = [other for other in self.attempts if other is not who and other.node in visit.ring.members]
        slow = [other for other in peers if any(map(span.overlaps, self.hindrances(other)))]
        running = [other.active() for other in peers if other not in slow]
        can_ask = any(active.start <= span.start and span.end <= active.end for active in running)
        has_ghost = self.cluster.has_ghost(visit)
        if has_ghost and not can_ask:
            return False
        # A stopped observer is never asked, but a new group waits for it.
        holes = [] if can_ask else [hindrance for other in slow + self.looks for hindrance in self.hindrances(other)]
        limit = self.deadline + WAIT_FOR_STOPPED * (len(slow) + has_ghost)
        return any(part.end - part.start > limit for part in span.without(holes))

    def check_retries(self, events: list[Event]) -> None:
        """Only the log of a simulated cluster lists corosync's replies."""
        refused: dict[int, float] = {}
        for event in events:
            if event.get("reply") == "CS_ERR_TRY_AGAIN":
                self.examined["retries"] += 1
                time = event["time"]
                if time - refused.get(event["client"], -inf) < RETRY_PAUSE:
                    text = f"a process on node {event['node']} repeated a refused request without a pause"
                    self.violations.append((time, "6-spin", text))
                refused[event["client"]] = time
