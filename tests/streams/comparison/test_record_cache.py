"""Tests that a topology's final tables don't depend on the record cache size or on commit timing."""

from collections.abc import Callable, Iterable
from datetime import timedelta
from functools import partial
from itertools import islice
from random import Random
from typing import Any

import pytest

from ottla.streams import App, SessionWindows, SlidingWindows, Table, TimeWindows, Topic, TopologyTestDriver
from ottla.streams.processors import aggregating
from ottla.streams.processors.tables import forward_expired
from ottla.streams.tasks.record_cache import RecordCache
from ottla.streams.tasks.task import StreamTask
from ottla.streams.testing.topology_test_driver import Driver
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.results import Output
from ottla.testing.streams import SimulatedTestDriver
from tests.sim.planted.planting import Plant, instead
from tests.streams.comparison.inputs import Input, as_one_backlog, inputs
from tests.streams.comparison.timings import add_async_steps
from tests.streams.comparison.topologies import COUNTS, LEFT, OUT, RIGHT, TOPOLOGIES, both, ms
from tests.support.seeded import EFFORT

_CACHE_BYTES = (1, 1_000, 2_500, 10_000_000)
_SEEDS = range(60)
_RECORDING_EACH_CHANGE = ("table_aggregate", "table_reduce")
"""These topologies append each change to a string, so their results show the cache."""
_TABLES = ("table", "to_table", "reduce")
_KEYS = ("a", "b", "ab")

Build = Callable[[App], None]
FinalTables = dict[tuple[str, bytes | None], bytes | None]
"""The last value by topic and key."""


class RarelyCommittingDriver(TopologyTestDriver):
    """Commits each task at random points. Results arrive in their order, but after a random delay."""

    def __init__(self, app: App, random: Random) -> None:
        super().__init__(app)
        self._random = random
        self.commit_chance = self.arrival_chance = 1.0
        self._on_their_way: list[Output] = []

    def _commit(self, task: StreamTask) -> list[Output]:
        self._finish_calls(task)
        task.evict(0 if self._random.random() < self.commit_chance else task.cache.bytes_max)
        self._finish_calls(task)
        self._on_their_way += map(Output._make, task.effects.take()[0])
        if self._random.random() >= self.arrival_chance:
            return []
        arrived, self._on_their_way = self._on_their_way, []
        return arrived

    def commit(self) -> None:
        """Commit and process results until all tasks are idle."""
        self.commit_chance = self.arrival_chance = 1
        while self._on_their_way or any(task.cache.size_bytes for task in self._tasks):
            for task in self._tasks:
                self._process(self._commit(task))


def random_tables(seed: int, app: App) -> None:
    """Build a random chain of table steps. Its results are written, and are also grouped and counted."""
    random = Random(seed)
    table = _first_table(random, app, LEFT)
    others = [RIGHT]
    for number in range(random.randint(0, 3)):
        name = random.choice((f"step-{number}", None))
        match random.choice(("filter", "map", "suppress", "join", "foreign key")):
            case "filter":
                table = table.filter(lambda value: value[-1] not in "e2", name=name)
            case "map":
                table = table.map_values(lambda value: value[-1], value=str, name=name)
            case "suppress" if others:
                table = table.suppress(f"step-{number}", time_limit=ms(60))
                others.clear()
            case "join" if others:
                join = random.choice((table.join, table.left_join, table.outer_join))
                table = join(_first_table(random, app, others.pop()), both, value=str, name=name)
            case "foreign key" if others:
                join = random.choice((table.join, table.left_join))
                other = _first_table(random, app, others.pop())
                table = join(other, both, on=_foreign_key, value=str, name=f"step-{number}")
                break
    _write(random, table)


def random_windows(seed: int, app: App) -> None:
    """Build a random aggregation of windows."""
    random = Random(seed)
    windows = random.choice(
        (
            TimeWindows(ms(100), grace=ms(50)),
            TimeWindows(ms(100), advance=ms(40), grace=timedelta(0)),
            SlidingWindows(ms(60), grace=ms(50)),
            SessionWindows(ms(30), grace=ms(100)),
        )
    )
    grouped: Any = app.stream(LEFT).group_by_key()
    table = grouped.windowed_by(
        windows, emit=random.choice(("update", "update", "close")), late="drop"
    ).reduce("all", both)
    if random.random() < 0.3:
        table = table.suppress("final")
    if random.random() < 0.3:
        table = table.filter(lambda value: value[-1] != "e", name="filtered")
    _write(random, table)


def random_expiry(seed: int, app: App) -> None:
    """Build a table whose keys expire, and whose old values no later step needs."""
    _table(Random(seed).choice(_TABLES), app, LEFT, ttl=ms(150)).to(OUT)


def _first_table(random: Random, app: App, topic: Topic[Any, Any]) -> Table[Any, Any]:
    ttl = random.choice((None, None, ms(150)))
    return _table(random.choice(_TABLES), app, topic, ttl=ttl)


def _table(kind: str, app: App, topic: Topic[Any, Any], ttl: timedelta | None) -> Table[Any, Any]:
    name = f"{topic.name}-table"
    match kind:
        case "table":
            return app.table(topic, name=name, ttl=ttl)
        case "to_table":
            return app.stream(topic).to_table(name, ttl=ttl)
    return app.stream(topic).group_by_key().reduce(name, lambda all_, value: f"{all_[-1]}{value}", ttl=ttl)


def _foreign_key(value: str) -> str | None:
    return value[-1] if value[-1] in _KEYS else None


def _write(random: Random, table: Table[Any, Any]) -> None:
    table.to_stream(deletions=True).map(lambda key, value: (str(key), value)).to(OUT)
    if random.random() < 0.7:
        groups = table.group_by(lambda value: value[-1], key=str)
        groups.count("groups").to(Topic("groups", key=str, value=int))


def _send(driver: Driver, app: App, records: Iterable[Input]) -> None:
    topics = {topic for part in app.topology.subtopologies() for topic in part.topics}
    for topic, key, value, timestamp in records:
        if topic in topics:
            driver.send(LEFT if topic == "left" else RIGHT, value, key=key, timestamp_ms=timestamp)


def _final_tables(driver: Driver, topics: Iterable[str], earlier: FinalTables | None = None) -> FinalTables:
    """Apply the unread results to the `earlier` tables.

    Counts of 0 are left out: with a cache, a group that was empty at each commit never appears.
    """
    last = dict(earlier or {})
    last |= {(topic, key): value for topic in topics for key, value in driver.read(Topic(topic))}
    return {key: value for key, value in last.items() if value not in (None, COUNTS.value.serialize(0))}


def _run(build: Build, seed: int, cache_bytes: int) -> tuple[list[FinalTables], int]:
    """Return the tables after each burst of records, and the number of results.

    The tables at the end alone would hide a lost change whose key changes again.
    """
    random = Random(seed)
    app = App("app", statestore_cache_max_bytes=cache_bytes)
    build(app)
    if seed % 10 == 0:
        add_async_steps(app.topology, "steps")
    timing = Random()
    driver = RarelyCommittingDriver(app, timing)
    records = inputs(seed, count=60)
    tables: list[FinalTables] = [{}]
    while burst := list(islice(records, random.randint(1, 20))):
        timing.seed(random.random())  # the same with any cache: the order after a repartition affects a ttl
        driver.commit_chance = random.choice((0, 0.1, 0.4))
        driver.arrival_chance = random.choice((0.1, 0.4, 1))
        _send(driver, app, burst)
        driver.commit()
        topics = [topic for topic in driver.written if not topic.startswith("app-")]
        tables.append(_final_tables(driver, topics, earlier=tables[-1]))
    return tables, sum(len(driver.written[topic]) for topic in topics)


def _differs(build: Build, seed: int) -> bool:
    return _run(build, seed, Random(-seed).choice(_CACHE_BYTES))[0] != _run(build, seed, 0)[0]


@pytest.mark.integration
@pytest.mark.parametrize("generate", [random_tables, random_windows, random_expiry])
@pytest.mark.parametrize("seeds", [_SEEDS, pytest.param(range(60, 600 * EFFORT), marks=pytest.mark.slow)])
def test_caching_does_not_change_the_final_tables_of_random_topologies(
    generate: Callable[[int, App], None], seeds: range
) -> None:
    assert [seed for seed in seeds if _differs(partial(generate, seed), seed)] == []


def test_caching_does_not_change_the_final_tables_of_the_compared_topologies() -> None:
    names = [name for name in TOPOLOGIES if name not in _RECORDING_EACH_CHANGE]
    assert [name for seed, name in enumerate(names) if _differs(TOPOLOGIES[name], seed)] == []


@pytest.mark.integration
@pytest.mark.parametrize(
    "name",
    [
        *("count", "cogroup", "tumbling", "sliding", "session_reduce", "table_with_store", "to_table"),
        *(
            "table_filter_with_store",
            "table_count_by_value",
            "table_join_with_store",
            "foreign_key_left_join",
        ),
    ],
)
def test_caching_reduces_the_output_of_every_kind_of_table(name: str) -> None:
    build = TOPOLOGIES[name]
    assert any(_run(build, seed, _CACHE_BYTES[-1])[1] < 0.95 * _run(build, seed, 0)[1] for seed in _SEEDS)


def test_a_transient_value_between_commits_does_not_mask_a_foreign_key_join_deletion() -> None:
    app = App("app", statestore_cache_max_bytes=_CACHE_BYTES[-1])
    TOPOLOGIES["foreign_key_join"](app)
    driver = RarelyCommittingDriver(app, Random(1))
    driver.send(RIGHT, "owner", key="a")
    driver.send(LEFT, "a", key="key")
    driver.commit()
    driver.arrival_chance = 0
    driver.send(LEFT, None, key="key")
    driver.commit_chance, driver.arrival_chance = 0, 1
    driver.send(LEFT, "b", key="key")  # the response to the deletion arrives now, and is stale
    driver.send(LEFT, None, key="key")
    driver.commit()
    assert _final_tables(driver, ["out"]) == {}


@pytest.mark.parametrize("kind", _TABLES)
def test_a_key_that_changes_and_expires_between_two_commits_is_deleted(kind: str) -> None:
    app = App("app", statestore_cache_max_bytes=_CACHE_BYTES[-1])
    _table(kind, app, LEFT, ttl=ms(150)).to(OUT)
    driver = RarelyCommittingDriver(app, Random(1))
    driver.send(LEFT, "a", key="old", timestamp_ms=0)
    driver.commit()
    driver.commit_chance = 0
    driver.send(LEFT, "b", key="old", timestamp_ms=1)
    driver.send(LEFT, "c", key="new", timestamp_ms=100_000)
    driver.commit()
    assert _final_tables(driver, ["out"]) == {("out", b"new"): b"c"}


@pytest.mark.integration
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 1 + 4 * EFFORT))
def test_caching_does_not_change_final_tables_when_processes_and_brokers_fail(seed: int) -> None:
    cache_bytes = (10_000_000, 2_500)[seed // 2 % 2]
    app = App("app", statestore_cache_max_bytes=cache_bytes, state_store="memory" if seed % 3 else "lmdb")
    TOPOLOGIES["table_count_by_value" if seed % 2 else "windows_grouped"](app)
    records = as_one_backlog(inputs(seed, count=60))
    plain = TopologyTestDriver(app)
    _send(plain, app, records)
    with SimulatedTestDriver(app, seed=seed) as simulated:
        _send(simulated, app, records)
        assert _final_tables(simulated, ["out"]) == _final_tables(plain, ["out"])


def _the_latest_old_value_is_kept() -> Plant:
    merge = RecordCache._merge_added

    def forget_and_merge(cache: RecordCache) -> None:
        for key, *_ in cache.added:
            if held := cache._entries.pop(key, None):
                cache.size_bytes -= held[-1]
        merge(cache)

    return instead(RecordCache, "_merge_added", forget_and_merge)


def _steps_with_state_get_cached_changes() -> Plant:
    return instead(Topology, "_needs_each_change", lambda *_: False)


def _only_expired_aggregates_have_their_old_value() -> Plant:
    def forward(store: Any, context: Any, **_: bool) -> None:
        forward_expired(store, context, sends_old=True)

    return instead(aggregating, "forward_expired", forward)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("plant", "generate"),
    [
        (_the_latest_old_value_is_kept, random_tables),
        (_steps_with_state_get_cached_changes, random_tables),
        (_only_expired_aggregates_have_their_old_value, random_expiry),
    ],
)
def test_random_topologies_catch_a_planted_bug(
    plant: Callable[[], Plant], generate: Callable[[int, App], None]
) -> None:
    with plant():
        assert any(_differs(partial(generate, seed), seed) for seed in _SEEDS)
