"""Measure how long each failure interrupts applications: `python -m bench.failover`.

The cluster has three controllers and three brokers with production settings. Each result is the longest time
during the failure in which a partition delivers no records from a producer to a consumer. Power, network and
disk failures require root, iproute2, nftables and xfsprogs.

The results are published in docs/performance.md.
"""

import argparse
import math
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import NamedTuple

from tests.system.availability import failures
from tests.system.availability.deployment import BROKERS, CONTROLLERS, Deployment, deployed
from tests.system.availability.machines import why_impossible
from tests.system.availability.traffic import PAUSE_MAX_S, steady_traffic

from bench.harness.contenders import ApacheKafka


class Case(NamedTuple):
    """A row of the results."""

    title: str
    failure: Callable[[Deployment], AbstractContextManager[None]]
    needs_machines: bool = False
    watch_s: float = 3
    """How long to watch for the failure to start interrupting clients."""


class Result(NamedTuple):
    """The outcome of one run of a case."""

    pauses_s: dict[str, float]
    """The longest pause, by client library."""
    halted_brokers: int


CASES = {
    "restart": Case("A broker is stopped", failures.shutdown),
    "crash": Case("A broker crashes", failures.crash),
    "controller": Case("The active controller crashes", failures.controller_crash),
    "freeze": Case("A broker freezes for 4 s", failures.short_freeze),
    "power": Case("A broker loses power", failures.power_loss, needs_machines=True),
    "power-both": Case(
        "A broker and the active controller lose power",
        partial(failures.power_loss, with_controller=True),
        needs_machines=True,
    ),
    "cut": Case(
        "A broker is cut from the controllers", failures.cut_from_controllers, needs_machines=True, watch_s=15
    ),
    "hang": Case("A leader's disk hangs", failures.hanging_disk, needs_machines=True),
    "full": Case("All disks fill up", failures.full_disks, needs_machines=True),
}
_APACHE_NODES = {"ottla": (), "apache": BROKERS + CONTROLLERS}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"of {', '.join(CASES)}; all by default")
    parser.add_argument("--runs", type=int, default=1, help="how often each failure occurs")
    parser.add_argument("--only", choices=_APACHE_NODES, help="measure only Ottla, or only Apache Kafka")
    options = parser.parse_args()

    if unknown := set(options.cases) - set(CASES):
        parser.error(f"unknown cases: {', '.join(sorted(unknown))}")
    cases = [CASES[name] for name in options.cases or CASES]
    if any(case.needs_machines for case in cases) and (reason := why_impossible()):
        possible = " ".join(name for name, case in CASES.items() if not case.needs_machines)
        parser.error(f"{reason}. These cases can run: {possible}")
    if options.only != "ottla" and (reason := ApacheKafka.prepare()):
        parser.error(f"Apache Kafka can't run: {reason}. To leave it out, add `--only ottla`")

    for server in [options.only] if options.only else _APACHE_NODES:
        _report(server, cases, options.runs)


def _report(server: str, cases: Sequence[Case], runs: int) -> None:
    """Run all cases on one cluster, and print a line for each."""
    on_machines = any(case.needs_machines for case in cases)
    with (
        tempfile.TemporaryDirectory() as directory,
        deployed(Path(directory), apache=_APACHE_NODES[server], on_machines=on_machines) as deployment,
    ):
        for case in cases:
            for _ in range(runs):
                print(f"{server:8}{case.title:48}{_describe(_measure(deployment, case))}", flush=True)


def _measure(deployment: Deployment, case: Case) -> Result:
    with steady_traffic(deployment) as by_library:
        since_s = time.monotonic()
        with case.failure(deployment):
            watch_s = time.monotonic() - since_s + case.watch_s
            pauses_s = {
                library: traffic.longest_pause_s(since_s, watch_s) for library, traffic in by_library.items()
            }
            return Result(pauses_s, len(deployment.halted_brokers))


def _describe(result: Result) -> str:
    pauses = [
        f"{library}: more than {PAUSE_MAX_S} s" if math.isinf(pause_s) else f"{library}: {pause_s:.1f} s"
        for library, pause_s in result.pauses_s.items()
    ]
    return ", ".join([*pauses, f"halted brokers: {result.halted_brokers}"])


if __name__ == "__main__":
    main()
