"""Tests that common Python idioms in a plugin either work or are rejected with advice."""

import asyncio
import json
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar, Literal

import fastavro
import pytest

from ottla.config.settings import Configurable
from ottla.connect import ConfigException, ConnectError, Retry, Sink, Source, SourceRecord, setting
from ottla.connect.api.errors import explain
from ottla.testing import SinkDriver, SourceDriver


def record(value: object, **others: Any) -> SourceRecord:
    return SourceRecord(topic="t", value=value, **others)


def read(source: type[Source], count: int) -> list[Any]:
    with SourceDriver(source, {}) as driver:
        return [each.value for each in driver.read(count)]


def test_instances_do_not_share_a_mutable_default() -> None:
    class Lab(Configurable):
        wards: list[str] = []  # noqa: RUF012
        _seen: set[int] = set()  # noqa: RUF012

    first, second = Lab.from_properties({}), Lab.from_properties({})
    assert (first.wards, first._seen) == ([], set())
    assert first.wards is not second.wards
    assert first._seen is not second._seen


def test_an_underscore_attribute_is_not_a_setting() -> None:
    class Lab(Configurable):
        _connection: "NotImported"  # type: ignore[name-defined]  # noqa: F821
        _count: int = 0
        _SHARED: ClassVar[list[int]] = []

    assert Lab.from_properties({".count": "1"})._count == 0


def test_a_subclass_changes_a_default_without_an_annotation() -> None:
    class Lab(Configurable):
        port: int = setting(default=1, key="lab.port")

    class Other(Lab):
        port = 2

    assert (Other.from_properties({}).port, Other.from_properties({"lab.port": "3"}).port) == (2, 3)


@pytest.mark.parametrize("annotation", [list[int], list[Path], Literal[1, 2], "NotImported"])
def test_an_unsupported_setting_type_is_rejected(annotation: object) -> None:
    lab: Any = type("Lab", (Configurable,), {"__annotations__": {"ports": annotation}})
    with pytest.raises(ConfigException, match=r"Lab\.ports is a setting"):
        lab.from_properties({"ports": "1"})


def test_a_second_dataclass_decorator_is_rejected_because_it_drops_checks() -> None:
    @dataclass
    class Lab(Configurable):
        port: int = setting(default=1, at_least=1)

    with pytest.raises(ConfigException, match="Remove @dataclass"):
        Lab.from_properties({"port": "0"})


def _generator(_: object) -> Iterator[None]:
    yield


async def _async_generator(_: object) -> AsyncIterator[None]:
    yield


@pytest.mark.parametrize(
    ("base", "body", "advice"),
    [
        (Sink, {"__init__": lambda _: None}, "in `open`"),
        (Sink, {"__annotations__": {"flush": bool}, "flush": True}, "Rename it"),
        (Source, {"__annotations__": {"task": str}}, "Rename it"),
        (Sink, {"write": _generator}, "must not `yield`"),
        (Sink, {"flush": _async_generator}, "must not `yield`"),
        (Source, {"run": _async_generator}, "must not `yield`"),
    ],
)
def test_an_unusable_class_is_rejected(base: type, body: dict[str, Any], advice: str) -> None:
    with pytest.raises(ConfigException, match=advice):
        type("Lab", (base,), body)


def test_a_missing_method_is_reported() -> None:
    with pytest.raises(ConfigException, match="must define the method write"):
        SinkDriver(type("Lab", (Sink,), {}), {})


class Taking(Source):
    """Takes numbers from a system that is away after the first one."""

    _taken: int = 0

    def poll(self) -> Iterator[SourceRecord]:
        self._taken += 1
        yield record(self._taken)
        raise Retry("It is away.")


class TakingAsynchronously(Source):
    _taken: int = 0

    async def poll(self) -> AsyncIterator[SourceRecord]:
        self._taken += 1
        yield record(self._taken)
        raise Retry("It is away.")


@pytest.mark.parametrize("source", [Taking, TakingAsynchronously])
def test_records_yielded_before_poll_raises_retry_are_kept(source: type[Source]) -> None:
    assert read(source, 2) == [1, 2]


class Reusing(Source):
    def poll(self) -> Iterator[SourceRecord]:
        row, offset = {"beds": [0]}, {"id": 0}
        for number in (1, 2):
            row["beds"][0] = offset["id"] = number
            yield record(row, source_partition={}, source_offset=offset)


class ReusingInRun(Source):
    async def run(self) -> None:
        row = {"beds": [0]}
        for number in (1, 2):
            row["beds"][0] = number
            await self.task.enqueue(record(row))


@pytest.mark.parametrize("source", [Reusing, ReusingInRun])
def test_a_source_may_mutate_a_value_after_emitting_it(source: type[Source]) -> None:
    assert read(source, 2) == [{"beds": [1]}, {"beds": [2]}]


def test_a_generator_may_mutate_an_offset_after_yielding_it() -> None:
    with SourceDriver(Reusing, {}) as driver:
        assert driver.read(1)[0].source_offset == {"id": 1}


class WithoutAwait(Source):
    def run(self) -> None:
        _ = self.task.send(record(1))


class WithOwnLoop(Source):
    def run(self) -> None:
        async def send() -> None:
            await self.task.send(record(1))

        asyncio.run(send())


@pytest.mark.parametrize("source", [WithoutAwait, WithOwnLoop])
def test_using_the_task_from_a_thread_suggests_the_blocking_api(source: type[Source]) -> None:
    driver = SourceDriver(source, {})
    with pytest.raises(ConnectError, match=r"self\.blocking"), driver:
        driver.read(1)


@pytest.mark.parametrize("library_function", [json.loads, fastavro.parse_schema])
def test_an_error_inside_a_library_points_to_the_plugin_line(library_function: Any) -> None:
    with pytest.raises(ValueError, match=r"Expecting|private") as caught:
        library_function("private")
    assert explain(caught.value).endswith(f"(test_mistakes.py, line {caught.tb.tb_lineno})")
