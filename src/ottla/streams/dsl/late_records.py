"""What happens to the records that are too late for a step."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Literal, TypeAlias, get_args

from ottla.client.core.settings import check_choice
from ottla.streams import dsl
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, V
from ottla.streams.processors import stateless
from ottla.streams.topology.failures import LateRecord
from ottla.streams.topology.graph import Processor, ProcessorContext, RecordHandler, TopologyError
from ottla.streams.topology.types import call_site, check_takes

LateAction = Literal["drop", "dead_letter"]
Late: TypeAlias = "LateAction | Callable[[dsl.Stream[K, V]], object]"
"""Drop late records, write them to the dead-letter topic, or add steps to a stream of them."""


def add_late_step(late: Late[Any, Any], records: Step, step: str, name: str) -> None:
    """Add the step that gets the late records of another step.

    Args:
        records: The input of the other step, which has the formats of the late records.
        step: The name of the other step in the topology.
        name: The name by which the user knows the other step.
    """
    if callable(late):
        check_takes(late, "records")
    else:
        check_choice("late", late, get_args(LateAction))
    if late == "drop":
        return
    if late == "dead_letter" and not records.topology.has_dead_letter_topic:
        raise TopologyError(
            f"{name} ({call_site()}) has late='dead_letter', but the application has no dead-letter topic. "
            "Set dead_letter_topic."
        )
    start = stateless.pass_through if callable(late) else partial(_write_dead_letters, name)
    records.topology.add(Processor(f"{step}-late", (step,), start, gets_late_records=True))
    if callable(late):
        late(dsl.Stream(replace(records, name=f"{step}-late", has_new_key=False)))


def check_can_be_late(late: Late[Any, Any], *, can_be_late: bool, needs: str) -> None:
    """Raise TopologyError if `late` is set for a step that never has late records."""
    if late != "drop" and not can_be_late:
        raise TopologyError(f"No record is late for this step ({call_site()}). `late` needs {needs}.")


def _write_dead_letters(name: str, context: ProcessorContext) -> RecordHandler:
    def process(key: Any, value: Any, timestamp: int) -> None:
        context.write_dead_letter(LateRecord(f"The record is too late for {name}."))

    return process
