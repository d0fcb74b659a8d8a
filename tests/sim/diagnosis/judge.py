"""Runs `ottla status` repeatedly from every vantage point, from the onset of a failure and while it lasts."""

import asyncio
import math
from contextlib import suppress
from typing import Any

from ottla.cli.commands.status.subjects import cluster_reports
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.acls import create_acls
from ottla.sim.world import SimWorld
from tests.sim.availability.busy_cluster import PROMISE_S, BusyCluster
from tests.sim.availability.case import Case
from tests.sim.diagnosis.places import (
    FEW_PERMISSIONS,
    NURSE_READS,
    PLACES,
    Place,
    with_listeners_for_all_places,
)
from tests.sim.diagnosis.truth import claims, facts, sentences

_NOTICE_S = 4.0
"""How long the cluster may need to notice a change. A statement may be that much out of date."""
_PAUSE_S = 10.0
_RETRY_S = 2.0
"""How long clients may need to go on, if a failure has just ended."""
_FILE_REMOVAL_S = 12.0
"""The same for full disks, whose logs are reported as smaller before their files are removed."""


def judge(case: Case, seed: int) -> str:
    """Return the hash of all events. Raises AssertionError if a statement or an exit code is wrong."""
    world = SimWorld(seed)

    async def live() -> None:
        cluster = BusyCluster(
            world, case.settings, is_combined=case.is_combined, adapt=with_listeners_for_all_places
        )
        for broker in cluster.brokers:
            broker.disk.capacity_bytes = case.volume_bytes
        await cluster.start(case.release)
        await _Trial(cluster, case).run()

    return world.run(live())


class _Trial:
    def __init__(self, cluster: BusyCluster, case: Case) -> None:
        self._cluster = cluster
        self._case = case
        self._loop = cluster.world.loop
        has_fsync = "log.flush.interval.messages" not in case.settings
        self._last_true_s = {f"fsync is {has_fsync}": math.inf}
        self._last_without_size_s = -math.inf
        """When a volume has last reported no size. No user can check such a disk."""
        self._errors: dict[str, object] = {}

    async def run(self) -> None:
        await cluster_of(self._cluster.admin).call(create_acls([NURSE_READS]))
        await asyncio.sleep(1)
        for place in PLACES:
            self._cluster.world.network.cut((place.host, f"node-{number}") for number in place.blocked)
        recording = asyncio.create_task(self._record_facts())
        for place, code in zip(PLACES, await asyncio.gather(*map(self._look, PLACES)), strict=True):
            if code != (0 if place.reaches_all_brokers else 1):
                self._errors[f"{place.host}: the exit code for a healthy cluster"] = code
        failure = asyncio.create_task(self._inject_failure())
        await asyncio.gather(failure, *(self._watch(place, failure) for place in PLACES))
        assert recording.cancel(), recording.exception()
        assert not self._errors, "\n".join(f"{error}: {detail}" for error, detail in self._errors.items())

    async def _inject_failure(self) -> None:
        # A story also asserts how long clients pause. That is the subject of `tests/sim/availability`.
        with suppress(AssertionError):
            await self._case.story(self._cluster)

    async def _record_facts(self) -> None:
        while True:
            self._last_true_s |= dict.fromkeys(facts(self._cluster), self._loop.time())
            if any(broker.disk.usage("/")[0] == 0 for broker in self._cluster.brokers):
                self._last_without_size_s = self._loop.time()
            await asyncio.sleep(0.1)

    async def _watch(self, place: Place, failure: asyncio.Future[None]) -> None:
        """Look while the story runs, and once more after it."""
        is_last = False
        while not is_last:
            await asyncio.wait([failure], timeout=self._cluster.world.random.uniform(1, _PAUSE_S))
            is_last = failure.done()
            await self._look(place)

    async def _look(self, place: Place) -> int:
        start_s = self._loop.time()
        try:
            code, report = await self._loop.on(place.host, _status(place))
        except CallTimedOut:
            return 1
        await asyncio.sleep(0.2)  # for the facts of this moment
        for claim in claims(report):
            if self._last_true_s.get(claim, -math.inf) < start_s - _NOTICE_S:
                self._errors[f"{place.host}: it is false that {claim}"] = list(sentences(report))
        if code == 0:
            await self._check_exit_code_0(place, report, start_s)
        return code

    async def _check_exit_code_0(self, place: Place, report: dict[str, Any], start_s: float) -> None:
        if not place.reaches_all_brokers:
            self._errors[f"{place.host}: exit code 0 with an unreachable broker"] = report["nodes"]
        unknowable = {"the disks"} if self._last_without_size_s >= start_s - _NOTICE_S else set()
        if bool(set(report["notChecked"]) - unknowable) != (place is FEW_PERMISSIONS):
            self._errors[f"{place.host}: the list of forbidden checks"] = report["notChecked"]
        await asyncio.sleep(_FILE_REMOVAL_S if self._case.volume_bytes else _RETRY_S)
        stopped = self._cluster.traffic.stopped_since(start_s - PROMISE_S)
        if place is FEW_PERMISSIONS:  # this user sees one topic, and no disks
            stopped = {flow for flow in stopped if flow.startswith("triple") and not self._case.volume_bytes}
        if stopped:
            self._errors[f"{place.host}: exit code 0 with stopped clients"] = stopped


async def _status(place: Place) -> tuple[int, dict[str, Any]]:
    client = place.connect()
    try:
        report = await anext(cluster_reports(client))
    finally:
        await client.close()
    return report.exit_code, {**report.fields, "explanations": report.explanations}
