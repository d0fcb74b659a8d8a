"""Crosses writers, converters, transformations and readers, and judges each cell."""

import time
from dataclasses import dataclass

from ottla.client import UndecodableRecord
from ottla.connect import ConnectError
from tests.system.meaning.facts import Hl7, differences, is_anywhere_in
from tests.system.meaning.readers import READERS, Reading
from tests.system.meaning.steps import NO_STEP, Step, steps_for
from tests.system.meaning.stops import reason_to_stop
from tests.system.meaning.writers import WRITERS

_STOPS = (ConnectError, UndecodableRecord)


@dataclass(frozen=True)
class Cell:
    writer: str
    converter: str
    step: Step
    side: str
    """Where the step runs: in the `source` or in the `sink`."""
    reader: str
    part: str

    @property
    def expected(self):
        return getattr(self.step.facts, self.part)

    @property
    def reader_is_sink(self):
        return READERS[self.reader].sink is not None

    @property
    def is_key_in_value(self):
        return is_anywhere_in(self.step.facts.key, self.step.facts.value)

    def __str__(self):
        step = self.step.name if self.step.name == NO_STEP else f"{self.step.name} in the {self.side}"
        return f"{self.writer} > {self.converter} > {step} > {self.part} in {self.reader}"


def cells_of(world, writer, converter):
    """Yield each cell for one writer and converter."""
    original = WRITERS[writer].facts(world)
    for step in steps_for(original):
        sides = ["sink"] if step.chain else []
        sides += ["source"] if WRITERS[writer].has_transformations or not step.chain else []
        for side in sides:
            for name, reader in READERS.items():
                for part in reader.parts:
                    cell = Cell(writer, converter, step, side, name, part)
                    if (reader.sink or side == "source") and _is_worth_reading(cell, original):
                        yield cell


def _is_worth_reading(cell, original):
    """After a step, read the key if the step has changed it, and otherwise the value."""
    if cell.expected is None:
        return False
    if not cell.step.chain:
        return True
    if cell.reader == "MLLP" and not isinstance(cell.expected, Hl7):
        return False

    facts = cell.step.facts
    is_new_key = facts.key != original.key
    return is_new_key if cell.part == "key" else not is_new_key or facts.value != original.value


def problems_of(world, cell):
    """Return how a cell has changed its record, stopped without a reason, or passed despite one."""
    reason = reason_to_stop(cell)
    try:
        changes = _changes_in(world, cell)
    except _STOPS as error:
        if reason is not None and reason.explains(error):
            return []
        return [f"{cell}: stopped with {str(error)!r}"]

    if reason is not None and not changes:
        return [f"{cell}: passed, although stops.py says: {reason.why}"]
    return [f"{cell}: {change}" for change in changes]


def _changes_in(world, cell):
    step = cell.step
    source_chain, sink_chain = (step.chain, []) if cell.side == "source" else ([], step.chain)
    began_ms = time.time_ns() // 1_000_000
    record = WRITERS[cell.writer].write(world, cell.converter, source_chain)
    written_ms = step.facts.written_ms or range(began_ms, time.time_ns() // 1_000_000 + 1)
    seen = READERS[cell.reader].read(
        Reading(world, record, cell.converter, sink_chain, step.facts, cell.part)
    )

    changes = list(differences(seen.expected, seen.arrived, f"the {cell.part}"))
    if seen.headers is not None:
        changes += differences(step.facts.headers, seen.headers, "the header")
    if seen.timestamp_ms is not None and seen.timestamp_ms not in written_ms:
        changes.append(f"the timestamp is {seen.timestamp_ms - written_ms.start} ms off")
    return changes
