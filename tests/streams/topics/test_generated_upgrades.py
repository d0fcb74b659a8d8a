"""Tests that random changes between two deployments behave as docs/streams/operations.md promises.

If the new version refuses to start, the test follows the advice in the error, and expects correct results.
"""

from collections import Counter
from dataclasses import dataclass, replace
from random import Random
from typing import Any

import pytest

from ottla.client import Admin
from ottla.protocol.ids import TopicPartition
from ottla.streams import App, Table, Topic, TopologyError
from ottla.streams.program.reset import reset
from ottla.streams.topology.reset_advice import RESET_WARNING
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.seeded import blocks

pytestmark = pytest.mark.integration

PATIENTS = Topic("patients", key=str, value=str)
DIETS = Topic("diets", key=str, value=str)
CALLS = Topic("calls", key=str, value=str)
OCCUPIED = Topic("occupied", key=str, value=int)
CALL_COUNTS = Topic("call-counts", key=str, value=int)

BEFORE = {"ana": "icu", "ben": "icu", "eva": "icu", "leo": "east", "mia": "west"}
AFTER = {"ana": "east", "ben": "icu", "max": "west"}
"""The patients' wards. The second deployment changes every ward, so each one has a fresh result."""


@dataclass(frozen=True)
class Version:
    """An application that counts patients by ward. A name of None omits the name, or the whole step."""

    is_optimized: bool = False
    is_from_stream: bool = False
    table: str | None = "patients"
    middle: str | None = None
    """The step between the table and its aggregation."""
    middle_store: str | None = None
    diets: str | None = None
    count: str | None = "occupied"
    call_count: str | None = None
    """A stream aggregation that comes first, so it shifts all generated names."""

    def create(self) -> App:
        optimization: Any = "all" if self.is_optimized else "none"
        app = App("ward", bootstrap_servers=SERVERS, topology_optimization=optimization, state_store="memory")
        calls = app.stream(CALLS)
        if self.call_count:
            calls.group_by_key().count(self.call_count).to(CALL_COUNTS)

        if self.is_from_stream:
            patients = app.stream(PATIENTS).to_table(self.table or "latest")
        else:
            patients = app.table(PATIENTS, name=self.table)
        wards = self._add_middle(app, patients)
        if self.count:
            wards.group_by(str, key=str).count(self.count).to(OCCUPIED)
        return app

    def _add_middle(self, app: App, patients: Table[str, str]) -> Table[str, str]:
        """Add a step that leaves the wards as they are."""
        name = self.middle_store
        match self.middle:
            case "filter":
                return patients.filter(bool, name=name and f"filter-{name}")
            case "map_values":
                return patients.map_values(str.lower, value=str, name=name and f"map-{name}")
            case "left_join":
                diets = app.table(DIETS, name=self.diets)
                return patients.left_join(
                    diets, lambda ward, _: ward, value=str, name=name and f"join-{name}"
                )
        return patients


_CHOICES: dict[str, list[Any]] = {
    "table": [None, "patients", "residents"],
    "middle": [None, "filter", "map_values", "left_join"],
    "middle_store": [None, "a", "b"],
    "diets": [None, "diets", "meals"],
    "count": [None, "occupied", "beds"],
    "call_count": [None, "calls", "rings"],
}


def random_upgrade(random: Random) -> tuple[Version, Version]:
    old = Version(
        is_optimized=random.random() < 0.5,
        is_from_stream=random.random() < 0.25,
        **{name: random.choice(choices) for name, choices in _CHOICES.items()},
    )
    changes = {
        name: random.choice([choice for choice in _CHOICES[name] if choice != getattr(old, name)])
        for name in random.sample(list(_CHOICES), random.randint(1, 3))
    }
    return old, replace(old, **changes)


def runbook_requires_reset(old: Version, new: Version) -> bool:
    """Return whether an aggregation is new together with a store that can't reload its rows from a topic."""
    if new.count in (None, old.count):
        return False
    if new.middle in ("filter", "map_values") and new.middle_store:
        return (old.middle, old.middle_store) != (new.middle, new.middle_store)
    return new.is_from_stream and old.table != new.table


async def run_reset(version: Version) -> None:
    app = version.create()
    await reset(app.topology, app.settings, execute=True)


async def rewind(topic: str) -> None:
    async with Admin(bootstrap_servers=SERVERS) as admin:
        await admin.alter_group_offsets("ward", {TopicPartition(topic, 0): 0})


async def start_as_advised(node: SimulatedNode, version: Version) -> list[str]:
    """Start a version, and follow the advice in its errors until it runs. Returns that advice."""
    followed: list[str] = []
    while True:
        try:
            await node.start(version.create())
        except TopologyError as error:
            message = str(error)
        else:
            return followed

        node.processes.clear()
        assert "reset" not in followed, message
        assert len(followed) < len((PATIENTS, DIETS, "reset")), message
        if "run `reset`" in message:
            assert RESET_WARNING in message
            assert "ename" not in message
            followed.append("reset")
            await run_reset(version)
        else:
            followed.append("rewind")
            await rewind(message.partition("--input-topic ")[2].split()[0])


def upgrade(old: Version, new: Version) -> list[str]:
    """Deploy both versions and check the results. Returns the repairs that were needed in between."""
    repairs: list[str] = []

    async def check(node: SimulatedNode) -> None:
        await node.create(*(topic.name for topic in (PATIENTS, DIETS, CALLS, OCCUPIED, CALL_COUNTS)))
        await node.send(PATIENTS, **BEFORE)
        await node.send(DIETS, ana="vegan", leo="soft")
        await node.send(CALLS, ana="water")
        await (await node.start(old.create())).stop()

        if runbook_requires_reset(old, new):
            repairs.append("reset")
            await run_reset(new)
        await node.send(PATIENTS, **AFTER)
        await node.send(DIETS, ana="soft", eva="vegan")
        await node.send(CALLS, ana="blanket")
        repairs.extend(await start_as_advised(node, new))

        if new.count:
            assert dict(await node.read(OCCUPIED)) == Counter((BEFORE | AFTER).values()), (old, new, repairs)
        if new.call_count:
            has_all_calls = new.call_count == old.call_count or "reset" in repairs
            assert (await node.read(CALL_COUNTS))[-1] == ("ana", 2 if has_all_calls else 1), (old, new)

    with_a_node(check)
    return repairs


@pytest.mark.parametrize("seed", blocks(120, quick=1))
def test_a_random_upgrade_is_correct_or_becomes_correct_after_following_the_advice(seed: int) -> None:
    upgrade(*random_upgrade(Random(seed)))


def test_a_renamed_table_needs_a_reset_if_it_is_aggregated() -> None:
    assert upgrade(Version(), Version(table="residents")) == ["reset"]


def test_an_optimized_table_can_be_renamed() -> None:
    assert upgrade(Version(is_optimized=True), Version(is_optimized=True, table="residents")) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "changes"),
    [
        (Version(is_from_stream=True), {"table": "residents"}),
        (Version(middle="filter"), {"middle_store": "a"}),
        (Version(middle="left_join", middle_store="a"), {"table": "residents"}),
        (Version(is_optimized=True), {"table": "residents", "count": "beds"}),
    ],
    ids=["to_table", "new store", "table of a stored join", "optimized table and its count"],
)
def test_an_aggregation_that_no_longer_matches_its_table_needs_a_reset(old: Version, changes: Any) -> None:
    assert upgrade(old, replace(old, **changes)) == ["reset"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "changes"),
    [
        (Version(is_optimized=True, table=None), {"call_count": "calls"}),
        (Version(middle="left_join"), {"middle": None}),
        (Version(), {"middle": "left_join"}),
        (Version(middle="left_join", middle_store="a"), {"middle_store": "b"}),
        (Version(is_optimized=True), {"table": "residents", "middle": "left_join"}),
    ],
    ids=["unrelated step", "removed join", "added join", "renamed join", "renamed copy and added join"],
)
def test_a_change_that_preserves_the_aggregated_rows_needs_no_repair(old: Version, changes: Any) -> None:
    assert upgrade(old, replace(old, **changes)) == []


@pytest.mark.slow
def test_renaming_an_optimized_table_can_be_rolled_back() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PATIENTS.name, CALLS.name)
        for number, table in enumerate(["patients", "residents", "patients"]):
            await node.send(PATIENTS, ana="icu", **{f"patient-{number}": "icu"})
            await (await node.start(Version(is_optimized=True, table=table).create())).stop()
        assert dict(await node.read(OCCUPIED)) == {"icu": 4}

    with_a_node(check)


@pytest.mark.slow
def test_a_removed_aggregation_cannot_be_added_back_with_a_new_table() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PATIENTS.name, CALLS.name)
        await node.send(PATIENTS, **BEFORE)
        for version in Version(), Version(count=None):
            await node.send(PATIENTS, ana="icu")
            await (await node.start(version.create())).stop()
        assert await start_as_advised(node, Version(table="residents")) == ["reset"]
        assert dict(await node.read(OCCUPIED)) == Counter(BEFORE.values())

    with_a_node(check)


@dataclass(frozen=True)
class CountingUpdates(Version):
    """An application that counts the updates of a table, as a stream."""

    def create(self) -> App:
        app = App("ward", bootstrap_servers=SERVERS, state_store="memory")
        updates = app.table(PATIENTS, name=self.table).to_stream()
        if self.count:
            updates.group_by(str, key=str).count(self.count).to(OCCUPIED)
        return app


@pytest.mark.parametrize(
    ("old_count", "advice"), [("occupied", "reset"), pytest.param(None, "rewind", marks=pytest.mark.slow)]
)
def test_a_rewind_is_advised_only_if_no_stream_aggregation_would_double_count(
    old_count: str | None, advice: str
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PATIENTS.name, OCCUPIED.name)
        await node.send(PATIENTS, **BEFORE)
        await (await node.start(CountingUpdates(count=old_count).create())).stop()

        followed = await start_as_advised(node, CountingUpdates(table="residents"))
        assert dict(await node.read(OCCUPIED)) == Counter(BEFORE.values())
        assert followed == [advice]

    with_a_node(check)
