"""A broker whose disk has damaged one record."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from ottla.protocol.records.batch import MAGIC_AT, batches
from ottla.testing import Kafka, broker

TOPIC: Final = "doses"
INTACT: Final = [b"10 mg", b"20 mg", b"30 mg"]
"""The values before the damage."""
ERROR: Final = r"doses-0.*`ottla status`.*[Oo]ffset 3\b"
PLACES: Final = ("value", "header")


@contextmanager
def damaged_topic(directory: Path, place: str) -> Iterator[Kafka]:
    """Yield a broker with five batches in `TOPIC`, after flipping a bit in this part of the fourth."""
    with broker(log_dirs=str(directory)) as kafka:
        kafka.topic(name=TOPIC)
        for value in (*INTACT, b"40 mg", b"50 mg"):
            kafka.produce(TOPIC, value, key=value)

        with (directory / f"{TOPIC}-0/{0:020}.log").open("r+b") as file:
            data = file.read()
            position = data.rindex(b"40 mg") if place == "value" else [*batches(data)][3][0] + MAGIC_AT
            file.seek(position)
            file.write(bytes([data[position] ^ 8]))
        yield kafka
