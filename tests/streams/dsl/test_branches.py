"""Tests that a step that mutates its value doesn't affect other steps that receive the same record."""

from dataclasses import dataclass
from threading import Lock
from types import SimpleNamespace
from typing import Any

import pytest

from ottla.streams import App, Topic, TopologyTestDriver


@dataclass
class Stay:
    bed: int
    name: str = ""


STAYS, WARD, RESEARCH = (Topic(name, key=str, value=Stay) for name in ("stays", "ward", "research"))


def add_name(stay: Stay) -> Stay:
    stay.name = "Jane Doe"
    return stay


def assert_only_the_ward_gets_the_name(app: App) -> None:
    driver = TopologyTestDriver(app)
    driver.send(STAYS, Stay(1), key="a")
    assert driver.read(WARD) == [("a", Stay(1, "Jane Doe"))]
    assert driver.read(RESEARCH) == [("a", Stay(1))]


@pytest.mark.parametrize("kind", ["stream", "table"])
def test_a_later_branch_gets_the_unchanged_value(kind: str) -> None:
    app = App("ward")
    stays = getattr(app, kind)(STAYS)
    stays.map_values(add_name).to(WARD)
    stays.to(RESEARCH)
    assert_only_the_ward_gets_the_name(app)


def test_an_earlier_asynchronous_branch_gets_the_unchanged_value() -> None:
    async def wait(stay: Stay) -> Stay:
        return stay

    app = App("ward")
    stays = app.stream(STAYS)
    stays.map_values_async(wait).to(RESEARCH)
    stays.map_values(add_name).to(WARD)
    assert_only_the_ward_gets_the_name(app)


def test_branches_share_only_the_uncopyable_parts_of_a_value() -> None:
    app = App("ward")
    guarded: Any = app.stream(STAYS).map_values(lambda stay: SimpleNamespace(stay=stay, lock=Lock()))
    guarded.map_values(lambda value: add_name(value.stay)).to(WARD)
    guarded.map_values(lambda value: value.stay).to(RESEARCH)
    assert_only_the_ward_gets_the_name(app)


class ForwardTwice:
    def __init__(self, context: Any) -> None:
        self.context = context

    def process(self, key: str, stay: Stay) -> None:
        self.context.forward("ward", stay)
        self.context.forward("research", stay)


@pytest.mark.parametrize(
    "repeat",
    [
        lambda stays: stays.flat_map(lambda key, stay: [("ward", stay), ("research", stay)]),
        lambda stays: stays.process(ForwardTwice),
    ],
)
def test_results_from_the_same_record_are_independent(repeat: Any) -> None:
    app = App("ward")
    ward, research = repeat(app.stream(STAYS)).with_key().split(lambda key, stay: key == "ward")
    ward.map_values(add_name).select_key(lambda stay: "a").to(WARD)
    research.select_key(lambda stay: "a").to(RESEARCH)
    assert_only_the_ward_gets_the_name(app)


def test_a_branch_cannot_mutate_an_object_cached_by_an_earlier_step() -> None:
    cached = Stay(1)
    app = App("ward")
    stays = app.stream(STAYS).map_values(lambda stay: cached)
    stays.to(RESEARCH)
    stays.map_values(add_name).to(WARD)
    assert_only_the_ward_gets_the_name(app)
    assert cached == Stay(1)
