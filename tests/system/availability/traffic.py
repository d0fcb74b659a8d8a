"""Run an application with each client library and measure its pauses."""

import json
import math
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from tests.support.paths import ROOT, sources
from tests.support.waiting import wait_until
from tests.system.availability import application
from tests.system.availability.deployment import PARTITIONS, Deployment
from tests.system.availability.machines import DIES_WITH_PARENT

PAUSE_MAX_S = 45
"""A longer pause is not waited for, and counts as infinite."""


@dataclass(frozen=True)
class Traffic:
    """The records of one application. All times are those of `time.monotonic`."""

    topic: str
    output: Path

    @property
    def acknowledged(self) -> set[int]:
        return {number for number, _ in self._events("acknowledged")}

    def has_flowed_since(self, since_s: float) -> bool:
        """Return whether the consumer has received a record of each partition."""
        return all(self._arrivals(since_s))

    def wait_until_flowing(self, timeout_s: float = 60) -> None:
        now_s = time.monotonic()
        errors = self.output.with_suffix(".err")
        wait_until(
            lambda: self.has_flowed_since(now_s),
            f"records of each partition of {self.topic}",
            timeout_s=timeout_s,
            interval_s=0.5,
            details=errors.read_text,
        )

    def longest_pause_s(self, since_s: float, watch_s: float) -> float:
        """Return the longest time in which the consumer has received no record of one partition.

        Watches for `watch_s` from `since_s` on, and then until the current pause ends.
        """
        wait_until(
            lambda: self.has_flowed_since(since_s + watch_s) or self._longest_gap_s(since_s) > PAUSE_MAX_S,
            timeout_s=watch_s + 2 * PAUSE_MAX_S,
            interval_s=0.5,
        )
        gap_s = self._longest_gap_s(since_s)
        return gap_s if gap_s <= PAUSE_MAX_S else math.inf

    def _longest_gap_s(self, since_s: float) -> float:
        now_s = time.monotonic()
        return max(
            later - earlier
            for times in self._arrivals(since_s)
            for earlier, later in pairwise([since_s, *times, now_s])
        )

    def _arrivals(self, since_s: float) -> list[list[float]]:
        """Return the times at which the consumer has received the records of each partition."""
        arrivals: list[list[float]] = [[] for _ in PARTITIONS]
        for number, time_s in self._events("received"):
            if time_s > since_s:
                arrivals[application.partition_of(number)].append(time_s)
        return arrivals

    def _events(self, wanted: str) -> Iterator[tuple[int, float]]:
        *complete_lines, _ = self.output.read_text().split("\n")
        for event, number, time_s in map(str.split, complete_lines):
            if event == wanted:
                yield int(number), float(time_s)


@contextmanager
def steady_traffic(deployment: Deployment) -> Iterator[dict[str, Traffic]]:
    """Start the applications on new topics. Yields their traffic by library, once it flows."""
    with ExitStack() as stack:
        by_library = {
            library: stack.enter_context(_running(library, deployment))
            for library in (application.OTTLA, application.LIBRDKAFKA)
        }
        for traffic in by_library.values():
            traffic.wait_until_flowing()
        deployment.wait_until_in_sync("__consumer_offsets")
        yield by_library


@contextmanager
def _running(library: str, deployment: Deployment) -> Iterator[Traffic]:
    topic = deployment.create_topic()
    traffic = Traffic(topic, deployment.cluster.directory / f"{topic}.out")
    launcher = DIES_WITH_PARENT if deployment.machines else ()
    command = [
        *launcher,
        sys.executable,
        "-m",
        application.__name__,
        library,
        topic,
        json.dumps(deployment.application),
    ]
    environment = os.environ | {"PYTHONPATH": sources()}
    with (
        traffic.output.open("ab") as output,
        traffic.output.with_suffix(".err").open("ab") as errors,
        subprocess.Popen(command, cwd=ROOT, env=environment, stdout=output, stderr=errors) as process,
    ):
        try:
            yield traffic
        finally:
            process.kill()
