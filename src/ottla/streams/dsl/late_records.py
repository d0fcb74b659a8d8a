"""Handling for records that arrive too late for a step."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Literal, TypeAlias

from ottla.streams import dsl
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, V
from ottla.streams.processors import stateless
from ottla.streams.topology.graph import Processor, TopologyError
from ottla.streams.topology.types import call_site, check_signature

Late: TypeAlias = "Literal['drop', 'dead_letter'] | Callable[[dsl.Stream[K, V]], object] | None"
"""How to handle late records: drop them, write them to the dead-letter topic, or pass them to further steps
as a stream.

With None, they go to the dead-letter topic, which the application must then have.
"""


def add_late_step(late: Late[Any, Any], records: Step, step: str, name: str, argument_of: str) -> None:
    """Configure how a step handles late records. Raises TopologyError if the user has made no choice.

    Args:
        records: The step's input, which determines the formats of the late records.
        step: The step's name in the topology.
        name: The step's name as the user knows it.
        argument_of: The call that takes `late`, for the error message.
    """
    topology = records.topology
    if callable(late):
        check_signature(late, "records")
        topology.add(Processor(f"{step}-late", (step,), stateless.pass_through, gets_late_records=True))
        late(dsl.Stream(replace(records, name=f"{step}-late", has_new_key=False)))
        return

    if late not in (None, "drop", "dead_letter"):
        raise ValueError(
            'late must be "drop", "dead_letter" or a function that takes the stream of late records, such as '
            "late=lambda records: records.to(topic)."
        )
    if late == "drop":
        return

    if not topology.has_dead_letter_topic:
        settings = f'dead_letter_topic="{topology.application_id}-dead-letters", retry_delays_ms=[]'
        raise TopologyError(
            f"{name} ({call_site()}) can get late records, and has no place for them. To keep them, add "
            f"late=lambda records: records.to(topic) to {argument_of}, or add {settings} to the App. To "
            f'lose them, add late="drop" to {argument_of}.'
        )
    topology.reports_late[step] = name


def check_late_is_supported(late: Late[Any, Any], *, can_be_late: bool, needs: str) -> None:
    """Raise TopologyError if `late` is set for a step that never has late records."""
    if late not in (None, "drop") and not can_be_late:
        raise TopologyError(f"Records are never late for this step ({call_site()}). `late` requires {needs}.")
