"""`make simulate`: run simulations by seed, and print a command that replays each failure."""

import argparse
import gc
import logging
import os
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from itertools import count, islice
from pathlib import Path

from ottla.sim.cluster.timeline import Timeline
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.cluster.picture import draw
from tests.sim.scenarios.minimise import smallest
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.tally import Tally
from tests.sim.scenarios.worlds import WORLDS, Run

_REPORT_INTERVAL_S = 10.0
_OBJECTS_BETWEEN_COLLECTIONS = 50_000


def main() -> int:
    """Run the simulations and return the exit code: 1 if an invariant was violated."""
    options = _arguments()
    logging.disable()  # nodes log many errors because of the injected faults; only the checkers decide
    for world in WORLDS:
        seed = getattr(options, world)
        if seed is not None:
            return _run_one(_run(options, world, seed), options.picture)
    return _run_many(options)


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="make simulate",
        description="Simulate whole nodes and clusters with faults, and check their invariants.",
    )
    worlds = parser.add_argument_group("one history of a world").add_mutually_exclusive_group()
    for name, world in WORLDS.items():
        worlds.add_argument(f"--{name}", dest=name, type=int, metavar="SEED", help=world.summary)
    parser.add_argument("--without", type=_numbers, default="", help="lines of its plan to leave out: 2,5")
    parser.add_argument(
        "--seconds", type=float, default=0.0, help="virtual seconds of faults in each history"
    )
    parser.add_argument("--picture", type=Path, metavar="FILE", help="draw the cluster's history as SVG")
    parser.add_argument("--world", choices=WORLDS, help="seeds of this kind only")
    parser.add_argument("--first", type=int, default=1, help="the first seed (1)")
    parser.add_argument("--seeds", type=int, default=100, help="how many (100)")
    parser.add_argument("--last", type=float, metavar="SECONDS", help="seed after seed for so long, instead")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many at a time (one per core)")
    return parser.parse_args()


def _numbers(text: str) -> frozenset[int]:
    return frozenset(int(number) for number in text.split(",") if number)


def _run(options: argparse.Namespace, world: str, seed: int) -> Run:
    return Run(world, seed, options.seconds, options.without)


def _run_one(run: Run, picture: Path | None) -> int:
    """Run one simulation and print its planned faults and its result."""
    timeline = None if picture is None else Timeline()
    for number, fault in run.plan().items():
        _print(f"{number:3} {fault}")
    try:
        outcome = run.outcome(timeline)
    except Violation as violation:
        result = str(violation)
        is_ok = False
    else:
        is_ok = True
        faults = sum(outcome.faults.values())
        result = f"{outcome.operations} operations, {faults} faults, trace {outcome.trace}"
    _print(f"{run.world} {run.seed}: {result}")
    if picture is not None and timeline is not None:
        picture.write_text(draw(timeline, f"{run.world} {run.seed}: {result}"))
    return 0 if is_ok else 1


def _run_many(options: argparse.Namespace) -> int:
    """Run the simulations in parallel, and print the totals every ten seconds."""
    tally = Tally()
    started_s = time.monotonic()
    reported_s = started_s
    runs = _runs(options, started_s)
    with ProcessPoolExecutor(options.jobs, initializer=collect_garbage_rarely) as pool:
        pending = {pool.submit(_try, run) for run in islice(runs, options.jobs)}
        while pending:
            done, pending = wait(pending, return_when=FIRST_COMPLETED)
            pending |= {pool.submit(_try, run) for run in islice(runs, len(done))}
            for finished in done:
                _report(tally, finished)
            if time.monotonic() > reported_s + _REPORT_INTERVAL_S:
                reported_s = time.monotonic()
                _print(str(tally))
    _print(f"{tally}; in {time.monotonic() - started_s:.0f} s")
    return 1 if tally.failed else 0


def collect_garbage_rarely() -> None:
    """Collect garbage rarely: nearly all objects of a simulation live until it ends."""
    gc.freeze()
    gc.set_threshold(_OBJECTS_BETWEEN_COLLECTIONS)


def _runs(options: argparse.Namespace, started_s: float) -> Iterator[Run]:
    seeds = (
        range(options.first, options.first + options.seeds) if options.last is None else count(options.first)
    )
    for seed in seeds:
        for world in [options.world] if options.world else WORLDS:
            if options.last is not None and time.monotonic() > started_s + options.last:
                return
            yield _run(options, world, seed)


def _try(run: Run) -> Outcome | str:
    """Return the outcome, or a message that reports the violation and how to replay it."""
    logging.disable()
    try:
        return run.outcome()
    except Violation as violation:
        minimised = _minimised(run, violation.invariant)
        return f"{run.world} {run.seed}: {violation}\n  replay: {minimised.replay}"


def _minimised(run: Run, invariant: Invariant) -> Run:
    """Return the run with the fewest faults that still violates the same invariant."""
    planned = frozenset(run.plan())

    def still_fails(rest: Sequence[int]) -> bool:
        found = run.leaving_out(planned - set(rest)).violation()
        return found is not None and found.invariant is invariant

    return run.leaving_out(planned - set(smallest(sorted(planned), still_fails)))


def _report(tally: Tally, done: "Future[Outcome | str]") -> None:
    found = done.result()
    if isinstance(found, Outcome):
        tally.add(found)
    else:
        tally.failed += 1
        _print(found)


def _print(text: str) -> None:
    sys.stdout.write(text + "\n")
    sys.stdout.flush()
