"""Text of eight digits is rejected where an input holds `int`, but not in state or with `Long()`."""

from typing import Annotated, Any, NewType

import msgspec
import pytest

import ottla.client
from ottla.client import ConsumerRecord, Topic, UndecodableRecord, nullable
from ottla.streams import App, TopologyTestDriver
from ottla.streams.topology.stored_formats import store_formats

TEXT = b"10234567"
MISREAD = 3544388102241203767
PatientId = NewType("PatientId", int)


def read(type_: Any, data: bytes) -> Any:
    return Topic("ids", key=type_).deserialize(ConsumerRecord("ids", 0, 0, 0, data, None, ())).key


@pytest.mark.parametrize("data", [TEXT, b"00000000", b"99999999", b"-1234567"])
@pytest.mark.parametrize(
    "type_", [int, int | None, nullable(int), PatientId, Annotated[int, msgspec.Meta(ge=0)]]
)
def test_eight_digits_are_rejected_without_being_quoted(type_: Any, data: bytes) -> None:
    with pytest.raises(UndecodableRecord, match=r"looks like text.*Long\(\)") as error:
        read(type_, data)
    assert data.decode() not in str(error.value)


@pytest.mark.parametrize("number", [0, -1, 10234567, 2**63 - 1, -(2**63), MISREAD + 3, 1_800_000_000 * 10**9])
def test_other_numbers_are_read(number: int) -> None:
    assert read(int, number.to_bytes(8, signed=True)) == number


@pytest.mark.parametrize("how", ["stream", "table", "global_table"])
def test_an_application_rejects_the_text_in_its_inputs(how: str) -> None:
    app = App("ward")
    getattr(app, how)(Topic("beds", key=int, value=str))
    with pytest.raises(UndecodableRecord, match="looks like text"):
        TopologyTestDriver(app).send(Topic("beds"), b"3", key=TEXT)


def test_such_a_number_passes_through_repartitions_and_stores() -> None:
    def as_number(text: str) -> int:
        return int.from_bytes(text.encode())

    app = App("ward")
    counts = app.stream(Topic("visits", value=str)).group_by(as_number).count("counts")
    driver = TopologyTestDriver(app)
    for _ in range(2):
        driver.send(Topic("visits"), TEXT)
    assert list(driver.query(counts).items()) == [(MISREAD, 2)]


def test_long_reads_the_text_as_a_number_and_has_the_same_stored_format() -> None:
    def formats(key: Any) -> dict[str, str]:
        app = App("ward")
        app.stream(Topic("visits", key=key)).group_by_key().count("counts")
        return store_formats(app.topology, app.topology.subtopologies()[0])

    assert read(ottla.client.Long(), TEXT) == MISREAD
    assert formats(ottla.client.Long()) == formats(int) == {"counts": "KeyValueStore of integer, integer"}
