"""Bugs in the policy for failures. The simulated readers must find them."""

from functools import partial
from typing import Any

from ottla.client.consuming.record_queue import RecordQueue
from ottla.client.core.failure_policy import FailurePolicy
from ottla.client.core.progress_watch import ProgressWatch
from ottla.client.core.shared_backoff import SharedBackoff
from ottla.sim.invariants import Invariant
from ottla.sim.worlds import SERVICE
from tests.sim.planted.planting import PlantedBug, instead


def _bug(name: str, invariants: list[Invariant], *replacement: Any) -> PlantedBug:
    return PlantedBug(f"service: {name}", invariants, partial(instead, *replacement), SERVICE)


_POLICY = [Invariant.FAILURE_POLICY]
BUGS = (
    _bug("an outage uses up attempts", _POLICY, FailurePolicy, "is_outage", lambda self, error: False),
    _bug("each key has its own back-off", _POLICY, SharedBackoff, "fail", lambda *given: None),
    _bug(
        "a restart repeats handled records", _POLICY, RecordQueue, "was_handled_before", lambda *given: False
    ),
    _bug("a stalled reader is ready", [Invariant.READINESS], ProgressWatch, "begin", lambda *given: None),
)
