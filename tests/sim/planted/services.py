"""Planted bugs in the failure policy, which the simulated readers must catch."""

from functools import partial
from typing import Any

from ottla.client.consuming import subscription
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.failure_policy import FailurePolicy
from ottla.client.core.handled_ranges import HandledRanges
from ottla.client.core.progress_watch import ProgressWatch
from ottla.client.core.shared_backoff import SharedBackoff
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import PlantedBug, instead
from tests.sim.scenarios.worlds import PIPELINE, SERVICE


def _bug(name: str, invariants: list[Invariant], *replacement: Any) -> PlantedBug:
    return PlantedBug(f"service: {name}", invariants, partial(instead, *replacement), SERVICE)


def _unsafe(name: str, invariant: Invariant, *replacement: Any) -> PlantedBug:
    return PlantedBug(f"pipeline: {name}", [invariant], partial(instead, *replacement), PIPELINE)


async def _commit_nothing(*given: Any) -> None:
    pass


_PAUSE = RecordStream.pause_when_idle
_POLICY = [Invariant.FAILURE_POLICY]
BUGS = (
    _bug("an outage uses up attempts", _POLICY, FailurePolicy, "is_outage", lambda self, error: False),
    _bug("each key has its own back-off", _POLICY, SharedBackoff, "fail", lambda *given: None),
    _bug("a restart repeats handled records", _POLICY, HandledRanges, "covers", lambda *given: False),
    _bug("a stalled reader is ready", [Invariant.READINESS], ProgressWatch, "begin", lambda *given: None),
    _unsafe(
        "aborted records are read", Invariant.NO_ABORTED_READS, ConsumerSettings, "read_committed", False
    ),
    _unsafe("a group starts at the end", Invariant.LIVENESS, ConsumerSettings, "reset_to", lambda *given: -1),
    _unsafe("groups are classic", Invariant.LIVENESS, ConsumerSettings, "first_protocol", "classic"),
    _unsafe(
        "a revocation pauses all partitions",
        Invariant.LIVENESS,
        RecordStream,
        "pause_when_idle",
        lambda self, partitions: _PAUSE(self, None),
    ),
    _unsafe(
        "`latest` forgets its start",
        Invariant.CONSISTENT_READS,
        subscription,
        "commit_start",
        _commit_nothing,
    ),
)
