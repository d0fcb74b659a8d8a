"""Digits and JSON are rejected where an input holds `int`, but not in state or with `Long()`."""

from random import Random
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


JSON_TEXTS = [b'{"id":7}', b'{"n":77}', b'{"n": 7}', b'"123456"', b'"-12345"', b'"A-1234"', b"[12,345]"]
JSON_TEXTS += [b'["1234"]', b"1234.567", b"1.25e+10", b"1234567\n", b" 1234567"]
JSON_TEXTS += [b'"garcia"', b'"A-123B"', b'"bed 12"', b'"icu/07"']


@pytest.mark.parametrize("data", [*JSON_TEXTS, b"7", b"A-1", b'"7"', b'{"id":1234}', b"123456789"])
def test_text_of_any_length_is_rejected_with_the_types_that_read_it(data: bytes) -> None:
    with pytest.raises(UndecodableRecord, match=r"looks like text.*`str`.*dataclass") as error:
        read(int, data)
    assert "1234" not in str(error.value)


def test_a_binary_integer_of_another_size_is_not_called_text() -> None:
    with pytest.raises(UndecodableRecord, match=r"got 4 bytes, but an integer takes 8\W*$"):
        read(int, (7).to_bytes(4))


@pytest.mark.parametrize("ends", [b'""', b"{}", b"[]", b"19"])
def test_random_ids_are_read_even_if_they_start_and_end_like_json(ends: bytes) -> None:
    random = Random(1)
    for _ in range(1000):
        data = ends[:1] + random.randbytes(6) + ends[1:]
        assert read(int, data) == int.from_bytes(data)


def test_a_text_key_keeps_its_quotes() -> None:
    assert read(str, b'"chest pain"') == '"chest pain"'
