"""Tests that foreign-key joins produce their results, even if equal left-table values serialize to different
bytes."""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import count, product
from typing import Any

import pytest
from google.protobuf.struct_pb2 import Struct

from ottla.client import nullable
from ottla.client.schemas import Protobuf, SchemaRegistry
from ottla.streams import App, Topic, TopologyTestDriver

ORDERS, RESULTS = Topic("orders", key=str, value=int), Topic("results", key=str, value=str)
DRUGS = Topic("drugs", key=str, value=str)


@dataclass
class Dose:
    milligrams: float


class NewBytesEachTime:
    """A serde for which no value has the same bytes twice, as with encryption or after a new schema."""

    def __init__(self) -> None:
        self._numbers = count()

    def serialize(self, data: int) -> bytes:
        return b"%d %d" % (data, next(self._numbers))

    def deserialize(self, data: bytes | None) -> int:
        return int((data or b"").split()[0])


def _with_map(number: int) -> Struct:
    message = Struct()
    message.update({f"{number}-{each}": each for each in range(20)})
    return message


@pytest.mark.parametrize(
    ("type_", "create"),
    [
        (Dose, Dose),  # gets an int, which is read back as a float
        (set[int], lambda number: {number * each % 1_000 for each in range(20)}),
        (Protobuf(SchemaRegistry("mock://foreign-keys"), Struct), _with_map),
        (NewBytesEachTime(), int),
    ],
)
def test_every_change_to_either_table_produces_a_result(type_: Any, create: Callable[[int], Any]) -> None:
    app = App("ward")
    orders = app.stream(ORDERS).map_values(create, value=type_).to_table("doses")
    orders.join(app.table(DRUGS), lambda _, drug: drug, on=lambda _: "1", name="j", value=str).to(RESULTS)
    driver = TopologyTestDriver(app)
    driver.send(DRUGS, "old", key="1")
    for number in range(30):
        driver.send(ORDERS, number, key=str(number))
    driver.send(DRUGS, "new", key="1")
    assert [drug for _, drug in driver.read(RESULTS)] == 30 * ["old"] + 30 * ["new"]


@pytest.mark.parametrize("join", ["join", "left_join"])
@pytest.mark.parametrize("last", [0, 2])
def test_a_response_for_an_earlier_foreign_key_is_ignored(join: str, last: int) -> None:
    app, results = App("ward"), list[Any]()
    orders = (
        app.stream(ORDERS).flat_map_values(lambda n: [n, last], value=NewBytesEachTime()).to_table("doses")
    )
    joined = getattr(orders, join)(
        app.table(DRUGS), lambda _, drug: drug or "", on=lambda n: str(n) if n else None, name="j", value=str
    )
    joined.to_stream().filter(bool).foreach(lambda _, drug: results.append(drug))
    driver = TopologyTestDriver(app)
    driver.send(DRUGS, "first", key="1")
    driver.send(DRUGS, "second", key="2")
    driver.send(ORDERS, 1, key="ana")
    assert results == (["second"] if last else [])


def test_results_carry_only_the_headers_of_their_source_records() -> None:
    app, found = App("ward"), list[Any]()

    class Reader:
        def __init__(self, context: Any) -> None:
            self.process = lambda _key, _drug: found.append(context.headers)

    orders = app.stream(ORDERS).map_values(Dose).to_table("doses")
    joined = orders.join(app.table(DRUGS), lambda _, drug: drug, on=lambda _: "1", name="j", value=str)
    joined.to_stream().process(Reader)
    driver = TopologyTestDriver(app)
    driver.send(DRUGS, "old", key="1")
    driver.send(ORDERS, 5, key="ana", headers=[("ward", b"3")])
    assert [list(each) for each in found] == [[("ward", b"3")]]


@pytest.mark.integration
@pytest.mark.parametrize("join", ["join", "left_join"])
@pytest.mark.parametrize("type_", [int, float])
def test_the_final_result_reflects_the_last_value_even_if_responses_lag(join: str, type_: Any) -> None:
    """The tens of a value are its foreign key. 0 means none, and only the key 1 has a drug."""

    def drug_of(order: float) -> str | None:
        return str(int(order // 10)) if order >= 10 else None

    app = App("ward")
    backlogs: Topic[str, Any] = Topic("backlogs", key=str, value=list[type_ | None])
    orders = app.stream(backlogs).flat_map_values(list, value=nullable(type_)).to_table("doses")
    joined = getattr(orders, join)(
        app.table(DRUGS), lambda order, drug: f"{order:.0f} {drug}", on=drug_of, name="j", value=str
    )
    driver = TopologyTestDriver(app)
    driver.send(DRUGS, "aspirin", key="1")
    for backlog in product([None, 1, 2, 10, 11, 20, 21], repeat=3):
        driver.send(backlogs, [10], key="ana")
        driver.send(backlogs, list(backlog), key="ana")
        last, drug = backlog[-1], "aspirin" if backlog[-1] in (10, 11) else None
        has_result = last is not None and (drug is not None or join == "left_join")
        assert driver.query(joined).get("ana") == (f"{last} {drug}" if has_result else None), backlog


def test_no_tombstone_is_emitted_for_a_value_that_never_matched() -> None:
    app = App("ward")
    app.table(ORDERS).join(app.table(DRUGS), lambda _, drug: drug, on=str, name="j", value=str).to(RESULTS)
    driver = TopologyTestDriver(app)
    driver.send(ORDERS, 1, key="ana")
    assert driver.read(RESULTS) == []
