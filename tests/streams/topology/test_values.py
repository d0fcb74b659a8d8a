"""Tests that state either reads back equal or fails its record, and that functions that need awaiting are
rejected."""

import asyncio
import math
from collections.abc import Callable, Iterator, MutableMapping
from dataclasses import dataclass, field
from datetime import timedelta
from decimal import Decimal
from functools import partial
from threading import Lock
from typing import Any, cast
from uuid import uuid4

import pytest
from google.protobuf.struct_pb2 import ListValue, Struct, Value
from pydantic import BaseModel, Field

from ottla.client import Admin, Double, Integer, Producer, nullable
from ottla.client.schemas import Protobuf, SchemaRegistry
from ottla.streams import (
    App,
    Context,
    Failure,
    SessionStateStore,
    StateStore,
    TimeWindows,
    Topic,
    TopologyError,
    TopologyTestDriver,
    VersionedStateStore,
    Windowed,
    WindowStateStore,
    log_and_continue,
)
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.stores.key_value import log_nothing
from ottla.streams.topology.graph import Store
from ottla.streams.topology.stored_types import open_checked
from tests.client.running import run
from tests.streams.queries.test_queries import get
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

PULSES = Topic("pulses", key=nullable(str), value=int)
OUT = Topic("out", key=nullable(str), value=str)
MINUTE = timedelta(minutes=1)
LISTS = StateStore("lists", key=str, value=list[int])


@pytest.mark.parametrize(
    ("type_", "good", "bad"),
    [(float, 1.5, math.nan), (float, 1.5, math.inf), (dict, {"70": 1}, {70: 3}), (list, [1], [(1, 2)])],
)
def test_an_aggregate_that_would_not_round_trip_fails_only_its_own_record(
    type_: Any, good: Any, bad: Any
) -> None:
    failures: list[Failure] = []

    def note(failure: Failure) -> Any:
        failures.append(failure)
        return "continue"

    app = App("ward", error_handler=note, retry_delays_ms=[])
    grouped = app.stream(PULSES).group_by_key()
    totals = grouped.aggregate("totals", type_, lambda _, pulse: good if pulse else bad, value=type_)
    driver = TopologyTestDriver(app)
    for pulse in (1, 0, 1):
        driver.send(PULSES, pulse, key="ana")
    assert [each.record and each.record.offset for each in failures] == [1]
    assert driver.query(totals)["ana"] == good


def test_a_dictionary_keeps_numeric_keys_if_its_type_declares_them() -> None:
    app = App("ward")
    grouped = app.stream(PULSES).group_by_key()
    counts = grouped.aggregate(
        "n", dict[int, int], lambda n, pulse: n | {pulse: n.get(pulse, 0) + 1}, value=dict[int, int]
    )
    driver = TopologyTestDriver(app)
    for _ in range(3):
        driver.send(PULSES, 70, key="ana")
    assert driver.query(counts)["ana"] == {70: 3}


def test_java_number_serdes_produce_the_same_bytes_as_java() -> None:
    assert Integer().serialize(-2) == bytes.fromhex("fffffffe")
    assert Double().serialize(36.5) == bytes.fromhex("4042400000000000")
    assert Integer().deserialize(bytes.fromhex("00000048")) == 72
    assert math.isnan(Double().deserialize(Double().serialize(math.nan)))


@pytest.mark.parametrize(("serde", "number"), [(Integer(), 2**31), (Integer(), 1.0), (Double(), 2**53 + 1)])
def test_a_number_that_a_java_serde_would_alter_is_rejected(serde: Any, number: float) -> None:
    with pytest.raises(TypeError):
        serde.serialize(number)


# --- the objects of stores -------------------------------------------------------------------------


@dataclass
class Calling:
    """A processor that passes its context and each value to a function."""

    function: Callable[[Context[Any, Any], int], object]
    context: Context[Any, Any]

    def process(self, key: object, pulse: int) -> object:
        return self.function(self.context, pulse)


def stored_after(store: Any, *functions: Callable[[Context[Any, Any], int], object]) -> list[Any]:
    """Process the values 1 and 2 with a chain of processors that share `store`, and return its values."""
    app, found = App("ward", error_handler=log_and_continue, retry_delays_ms=[]), list[Any]()
    stream = app.stream(PULSES)
    last = stream.filter(lambda pulse: pulse == 0)
    last.process(partial(Calling, lambda context, _: found.extend(context.store(store).values())), store)
    stream = stream.filter(bool)
    for function in functions:
        stream = stream.process(partial(Calling, function), store).filter(bool)
    driver = TopologyTestDriver(app)
    for pulse in (1, 2, 0):
        driver.send(PULSES, pulse, key="ana")
    return found


def _set_then_append(store: MutableMapping[Any, list[int]], key: Any, pulse: int) -> None:
    pulses = store[key] = store.get(key, [])
    pulses.append(pulse)


def _append_to_all(store: MutableMapping[Any, list[int]], key: Any, pulse: int) -> None:
    store.setdefault(key, [])
    for pulses in store.values():
        pulses.append(pulse)


@pytest.mark.parametrize(
    "change",
    [lambda store, key, pulse: store.setdefault(key, []).append(pulse), _set_then_append, _append_to_all],
)
@pytest.mark.parametrize(
    ("store", "key"),
    [
        (LISTS, "ana"),
        (StateStore("lists", key=list[str], value=list[int], ttl=MINUTE), ["ana"]),
        (VersionedStateStore("lists", key=str, value=list[int], history=MINUTE), "ana"),
        (
            WindowStateStore("lists", key=str, value=list[int], size=MINUTE, retention=MINUTE),
            Windowed("ana", 0, 60_000),
        ),
        (SessionStateStore("lists", key=str, value=list[int], retention=MINUTE), Windowed("ana", 0, 5)),
    ],
)
def test_in_place_changes_to_a_stored_value_are_saved(store: Any, key: Any, change: Any) -> None:
    assert stored_after(store, lambda context, pulse: change(context.store(store), key, pulse)) == [[1, 2]]


def test_changes_made_by_a_failed_record_are_not_saved() -> None:
    def append(context: Context[Any, Any], pulse: int) -> None:
        context.store(LISTS).setdefault("ana", []).append(pulse)
        assert pulse == 2

    assert stored_after(LISTS, append) == [[2]]


def test_a_value_that_is_mutated_and_then_deleted_stays_deleted() -> None:
    def append_and_delete(context: Context[Any, Any], pulse: int) -> None:
        context.store(LISTS).setdefault("ana", []).append(pulse)
        context.store(LISTS).pop("ana").append(pulse)

    assert stored_after(LISTS, append_and_delete) == []


def test_changes_are_visible_between_processors_that_share_a_store() -> None:
    def first(context: Context[Any, Any], pulse: int) -> None:
        context.store(LISTS).setdefault("ana", []).append(pulse)
        context.forward("ana", pulse)
        context.store(LISTS)["ana"].append(100 * pulse)

    def second(context: Context[Any, Any], pulse: int) -> None:
        context.store(LISTS)["ana"].append(10 * pulse)

    assert stored_after(LISTS, first, second) == [[1, 10, 100, 2, 20, 200]]


def test_changes_to_thousands_of_values_in_one_scan_are_saved() -> None:
    def fill_or_change(context: Context[Any, Any], pulse: int) -> None:
        store = context.store(LISTS)
        if pulse == 1:
            store.update((str(number), [1]) for number in range(3_000))
            return
        for pulses in list(store.values()):
            pulses.append(2)

    assert stored_after(LISTS, fill_or_change) == [[1, 2]] * 3_000


class CountingSerde:
    """Encodes lists of small numbers, and counts how often."""

    encodings = 0

    def serialize(self, value: list[int] | None) -> bytes:
        self.encodings += 1
        return bytes(value or ())

    def deserialize(self, data: bytes | None) -> list[int]:
        return list(data or ())


def test_a_version_query_encodes_only_the_value_for_its_key() -> None:
    serde = CountingSerde()
    history = VersionedStateStore[str, list[int]]("history", key=str, value=serde, history=MINUTE)

    def query_all(context: Context[Any, Any], pulse: int) -> None:
        for key in map(str, range(200)):
            context.store(history)[key] = [pulse]
            context.store(history).version(key)

    assert stored_after(history, query_all) == [[2]] * 200
    assert serde.encodings < 20 * 200


def test_forward_does_not_encode_values_in_a_store_that_no_later_step_shares() -> None:
    serde = CountingSerde()
    own = StateStore[str, list[int]]("own", key=str, value=serde)

    def forward_all(context: Context[Any, Any], pulse: int) -> None:
        context.store(own).update((str(number), [pulse]) for number in range(200))
        for key, pulses in context.store(own).items():
            context.forward(key, pulses)

    app = App("ward")
    forwarded = app.stream(PULSES).process(partial(Calling, forward_all), own, LISTS)
    forwarded.filter(bool).process(partial(Calling, lambda *_: None), LISTS)
    TopologyTestDriver(app).send(PULSES, 1, key="ana")
    assert serde.encodings < 5 * 200


def test_a_nested_change_to_a_value_is_saved_after_a_scan() -> None:
    notes = StateStore("notes", key=str, value=SeenWithNotes)

    def fill_or_change(context: Context[Any, Any], pulse: int) -> None:
        store = context.store(notes)
        if pulse == 1:
            store.update((str(number), SeenWithNotes(number)) for number in range(2_500))
            return
        kept = [each.notes for each in store.values() if each.pulse % 100 == 0]
        for each in kept:
            each.append("called")

    assert sum(len(each.notes) for each in stored_after(notes, fill_or_change)) == 25


@pytest.mark.integration
@pytest.mark.parametrize(
    ("type_", "fields", "part_of", "change"),
    [
        (
            Struct,
            {"fields": {"a": {}}},
            lambda each: each.fields["a"],
            lambda part: part.list_value.append(1),
        ),
        (Struct, {}, lambda each: each.fields, lambda part: part.get_or_create("a")),
        (ListValue, {"values": [{}]}, lambda each: each.values[0], lambda part: part.list_value.append(1)),
        (Value, {"list_value": {}}, lambda each: each.list_value.values, lambda part: part.add()),
        (Value, {}, lambda each: each.list_value, lambda part: part.append(1)),
    ],
)
def test_a_nested_change_to_a_message_is_saved_after_a_scan(
    type_: Any, fields: dict[str, Any], part_of: Callable[[Any], Any], change: Callable[[Any], object]
) -> None:
    messages = StateStore("messages", key=str, value=Protobuf(SchemaRegistry(f"mock://{type_}"), type_))
    unchanged = type_(**fields)

    def fill_or_change(context: Context[Any, Any], pulse: int) -> None:
        store = context.store(messages)
        if pulse == 1:
            store.update((str(number), type_(**fields)) for number in range(1_100))
            return
        kept = [part_of(each) for number, each in enumerate(store.values()) if number % 100 == 0]
        for each in kept:
            change(each)

    assert sum(each != unchanged for each in stored_after(messages, fill_or_change)) == 11


@dataclass
class Patient:
    name: str
    visits: int = field(default=0, compare=False)


def test_a_change_is_saved_even_if_the_object_still_compares_equal() -> None:
    patients = StateStore("patients", key=str, value=Patient)

    def visit(context: Context[Any, Any], _pulse: int) -> None:
        context.store(patients).setdefault("ana", Patient("ana")).visits += 1

    assert [each.visits for each in stored_after(patients, visit)] == [2]


def test_a_change_from_none_to_nan_fails_its_record() -> None:
    temperatures, finished = StateStore("temperatures", key=str, value=list[float | None]), []

    def change(context: Context[Any, Any], pulse: int) -> None:
        found = context.store(temperatures).setdefault("ana", [None])
        found[0] = None if pulse == 1 else math.nan
        context.forward("ana", pulse)
        finished.append(pulse)

    assert stored_after(temperatures, change, lambda *_: None) == [[None]]
    assert finished == [1]


def test_a_reordered_dictionary_is_saved() -> None:
    recent = StateStore("recent", key=str, value=dict[int, int])

    def move_to_end(context: Context[Any, Any], pulse: int) -> None:
        pulses = context.store(recent).setdefault("ana", {1: 0, 2: 0, 3: 0})
        pulses[pulse] = pulses.pop(pulse)

    assert [list(each) for each in stored_after(recent, move_to_end)] == [[3, 1, 2]]


@pytest.mark.parametrize("step", ["process", "process_values"])
def test_a_later_step_cannot_change_a_store_through_a_forwarded_object(step: str) -> None:
    def append(context: Any, pulse: int) -> None:
        pulses = context.store(LISTS).setdefault("ana", [])
        pulses.append(pulse)
        context.forward(*(["ana"] if step == "process" else []), pulses)

    app = App("ward")
    lists = getattr(app.stream(PULSES), step)(partial(Calling, append), LISTS)
    lists.map_values(lambda pulses: f"{pulses.pop()} after {pulses}").to(OUT)
    driver = TopologyTestDriver(app)
    for pulse in (1, 2):
        driver.send(PULSES, pulse, key="ana")
    assert driver.read(OUT) == [("ana", "1 after []"), ("ana", "2 after [1]")]


def test_an_asynchronous_step_sees_a_stored_object_as_it_was_when_forwarded() -> None:
    def collect(context: Context[Any, Any], pulse: int) -> None:
        pulses = context.store(LISTS).setdefault("ana", [])
        pulses.append(pulse)
        if len(pulses) == 2:
            context.forward("ana", pulses)
            pulses.clear()

    async def describe(pulses: list[int]) -> str:
        return str(pulses)

    app = App("ward")
    app.stream(PULSES).process(partial(Calling, collect), LISTS).map_values_async(describe).to(OUT)
    driver = TopologyTestDriver(app)
    for pulse in (1, 2):
        driver.send(PULSES, pulse, key="ana")
    assert driver.read(OUT) == [("ana", "[1, 2]")]


def test_a_processor_with_a_store_can_forward_an_uncopyable_object() -> None:
    def append(context: Context[Any, Any], pulse: int) -> None:
        context.store(LISTS).setdefault("ana", []).append(pulse)
        context.forward("ana", Lock())

    assert stored_after(LISTS, append) == [[1, 2]]


# --- functions of the wrong kind -------------------------------------------------------------------


async def is_high(*_: object) -> bool:
    return False


def yields(*_: object) -> Iterator[bool]:
    yield False


STEPS: dict[str, Callable[[Any, Any], object]] = {
    "filter": lambda app, function: app.stream(PULSES).filter(function),
    "filter_not": lambda app, function: app.stream(PULSES).filter_not(function),
    "split": lambda app, function: app.stream(PULSES).split(function),
    "peek": lambda app, function: app.stream(PULSES).peek(function),
    "foreach": lambda app, function: app.stream(PULSES).foreach(function),
    "filter of a table": lambda app, function: app.table(PULSES).filter(function).to_stream().foreach(print),
}
OTHER_STEPS: dict[str, Callable[[Any, Any], object]] = {
    "map_values": lambda app, function: app.stream(PULSES).map_values(function),
    "map": lambda app, function: app.stream(PULSES).map(function),
    "reduce": lambda app, function: app.stream(PULSES).group_by_key().reduce("r", function),
    "join": lambda app, function: app.stream(PULSES).join(app.table(OUT), function),
    "timestamp": lambda app, function: app.stream(PULSES, timestamp=function),
}


@pytest.mark.parametrize("function", [is_high, partial(is_high, 1)])
@pytest.mark.parametrize("step", STEPS | OTHER_STEPS)
def test_an_async_def_is_rejected_when_the_step_is_added(step: str, function: Any) -> None:
    with pytest.raises(TypeError, match="Only map_values_async awaits"):
        (STEPS | OTHER_STEPS)[step](App("ward"), function)


@pytest.mark.parametrize("function", [is_high, yields])
@pytest.mark.parametrize("step", [*STEPS, "process"])
def test_a_function_that_returns_deferred_work_fails_the_record(step: str, function: Any) -> None:
    app = App("ward")
    if step == "process":
        app.stream(PULSES).process(partial(Calling, function))
    else:
        STEPS[step](app, lambda *_: function())
    with pytest.raises(TypeError, match="A function returned"):
        TopologyTestDriver(app).send(PULSES, 72, key="ana")


@pytest.mark.parametrize(
    "add",
    [
        lambda app, function: app.stream(PULSES).map_values(function).filter(lambda _: False),
        lambda app, function: (
            app.stream(PULSES).map(lambda key, _: (key, function())).foreach(lambda *_: None)
        ),
        lambda app, function: app.stream(PULSES).left_join(app.table(OUT), function),
        lambda app, function: app.table(PULSES).map_values(function),
    ],
)
def test_an_unawaited_coroutine_fails_the_record_even_if_it_is_never_encoded(
    add: Callable[[App, Any], object],
) -> None:
    app = App("ward")
    add(app, lambda *_: is_high())
    with pytest.raises(TypeError, match="must be awaited"):
        TopologyTestDriver(app).send(PULSES, 72, key="ana")


def test_the_error_for_a_plain_function_in_an_async_step_suggests_map_values() -> None:
    app, function = App("ward"), cast(Any, str)
    app.stream(PULSES).map_values_async(function).to(OUT)
    with pytest.raises(TypeError, match="use `map_values` for a plain function"):
        TopologyTestDriver(app).send(PULSES, 72, key="ana")


@dataclass(frozen=True)
class Diagnosis:
    symptoms: frozenset[str]


class Prescription(BaseModel):
    drugs: set[str]


@pytest.mark.parametrize(
    "key", [frozenset[str], tuple[int, Diagnosis], Diagnosis | None, Prescription, list[Prescription]]
)
def test_keys_containing_sets_are_rejected_because_their_bytes_vary_between_processes(key: Any) -> None:
    pulses = App("ward").stream(PULSES)
    with pytest.raises(TopologyError, match="sorted tuple"):
        pulses.group_by(lambda _: key(), key=key).count("counts")
    with pytest.raises(TopologyError, match="sorted tuple"):
        pulses.process(partial(Calling, print), StateStore("seen", key=key, value=int))


def test_a_value_is_subtracted_from_its_group_even_if_an_equal_key_serializes_differently() -> None:
    app, doses = App("ward"), Topic("doses", key=str, value=Decimal)
    counts = app.table(doses).group_by(lambda dose: dose, key=Decimal).count("counts")
    driver = TopologyTestDriver(app)
    for dose in ("1.5", "1.50", "2"):
        driver.send(doses, Decimal(dose), key="ana")
    assert [(str(dose), count) for dose, count in driver.query(counts).range() if count] == [("2", 1)]


def test_equal_protobuf_maps_serialize_identically() -> None:
    topic = Topic("structs", value=Protobuf(SchemaRegistry(f"mock://{uuid4()}"), Struct))
    topic.register_blocking()
    fields = {str(number): Value(number_value=number) for number in range(50)}
    orders = (fields, dict(reversed(fields.items())))
    assert len({topic.value.serialize(Struct(fields=each)) for each in orders}) == 1


def test_a_null_key_survives_a_repartition_for_a_left_join_with_a_global_table() -> None:
    app, beds = App("ward"), Topic("beds", key=int, value=str)
    pulses = app.stream(PULSES).repartition("again")
    pulses.left_join(app.global_table(beds), lambda pulse, bed: f"{pulse} {bed}", on=int).to(OUT)
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 72)
    assert driver.read(OUT) == [(None, "72 None")]


# --- with a broker ---------------------------------------------------------------------------------


@dataclass
class Seen:
    pulse: int = 0


@dataclass
class SeenWithWard:
    ward: str
    pulse: int = 0


@dataclass
class SeenWithNotes:
    pulse: int = 0
    notes: list[str] = field(default_factory=list)


class Reading(BaseModel):
    pulse: int = Field(alias="bpm")


async def _write_pulse(bootstrap: str) -> Topic[str, int]:
    pulses = Topic(f"pulses-{uuid4().hex}", key=str, value=int)
    async with Admin(bootstrap_servers=bootstrap) as admin, Producer(bootstrap_servers=bootstrap) as producer:
        await admin.create_topic(pulses, 1)
        await producer.send(pulses, 72, key="ana")
    return pulses


def test_a_new_field_in_stored_values_needs_a_default(ottla_servers: str) -> None:
    async def work() -> None:
        pulses = await _write_pulse(ottla_servers)

        def version(initial: Any) -> tuple[App, Any]:
            app = App(
                pulses.name,
                bootstrap_servers=ottla_servers,
                error_handler=log_and_continue,
                retry_delays_ms=[],
            )
            windows = (
                app.stream(pulses)
                .group_by_key()
                .windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop")
            )
            return app, windows.aggregate("seen", lambda: initial, lambda old, _: old, value=type(initial))

        async def run_until_stored(initial: Any) -> None:
            app, seen = version(initial)
            async with app:
                await wait_until_async(lambda: list(app.query(seen).values()), equals=[initial], timeout_s=20)

        await run_until_stored(Seen())
        with pytest.raises(TopologyError, match=r"seen can't read its stored state: .* `ward`"):
            async with version(SeenWithWard("A"))[0]:
                await asyncio.Event().wait()
        await run_until_stored(SeenWithNotes())

    run(work)


def test_adding_a_field_to_a_key_is_rejected_even_if_it_has_a_default() -> None:
    def store(key: Any) -> Store:
        return StateStore("counts", key=key, value=int).definition

    storage = MemoryStorage()
    open_checked(store(Seen), storage, log_nothing).put(Seen(72), 1, 0)
    assert open_checked(store(Seen), storage, log_nothing).get(Seen(72)).value == 1
    with pytest.raises(TopologyError, match="The keys of the step counts have different fields"):
        open_checked(store(SeenWithNotes), storage, log_nothing)


def test_a_table_of_pydantic_values_can_be_queried_over_http(ottla_servers: str) -> None:
    async def work() -> None:
        pulses, (port,) = await _write_pulse(ottla_servers), free_ports(1)
        app = App(pulses.name, bootstrap_servers=ottla_servers, application_server=f"127.0.0.1:{port}")
        readings = (
            app.stream(pulses).map_values(lambda pulse: Reading(bpm=pulse), value=Reading).to_table("last")
        )
        async with app:
            await wait_until_async(lambda: "ana" in app.query(readings))
            assert await asyncio.to_thread(get, port, "last/ana") == '{"bpm":72}\n'

    run(work)
