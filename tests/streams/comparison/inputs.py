"""Generates topology inputs, including out-of-order records, late records, and null keys and values."""

import random
from collections.abc import Iterable, Iterator
from typing import NamedTuple


class Input(NamedTuple):
    """A record of one of the topics `left` and `right`."""

    topic: str
    key: str | None
    value: str | None
    timestamp: int

    def __str__(self) -> str:
        return "\t".join("-" if field is None else str(field) for field in self)


def inputs(seed: int, count: int) -> Iterator[Input]:
    chosen, latest_ms = random.Random(seed), 1_000
    for _ in range(count):
        latest_ms += chosen.choice((0, 5, 10, 20, 40, 90))
        yield Input(
            chosen.choice(("left", "right")),
            chosen.choice(("a", "a", "a", "b", "b", "ab", None)),
            chosen.choice(("a", "e", "b", "c", "b", None)),
            latest_ms - chosen.choice((0, 0, 0, 0, 15, 60, 170, 400)),
        )


def as_one_backlog(records: Iterable[Input]) -> list[Input]:
    """Make each record later than all before it in the other topic. A task then keeps their order."""
    latest_ms, backlog = {"left": 0, "right": 0}, []
    for record in records:
        timestamp = max(record.timestamp, latest_ms["right" if record.topic == "left" else "left"] + 1)
        latest_ms[record.topic] = max(latest_ms[record.topic], timestamp)
        backlog.append(record._replace(timestamp=timestamp))
    return backlog


RECORDED_INPUTS = list(inputs(seed=25, count=60))
"""The inputs for the recorded output."""
