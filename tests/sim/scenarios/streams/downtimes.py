"""Simulates an application with default settings under backlogs, downtimes, bad clocks and mixed producers.

Each run must either end with the model's results, or stop with an error that its history explains.
"""

import asyncio
from collections import Counter
from datetime import timedelta
from itertools import count
from typing import Any, Final
from zlib import crc32

from ottla.client import Admin, Consumer, Producer, Topic
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic
from ottla.protocol.murmur2 import key_hash
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.streams.process import BROKER_SETTINGS, SESSION_S, ProcessFault, SimProcess
from ottla.sim.world import SimWorld
from ottla.streams import App, TimeWindows, windowed
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.scenario import Options
from tests.sim.scenarios.single_node import HOST, PORT, single_node
from tests.sim.scenarios.streams.ward_model import GRACE_MS, NO_WARD, WINDOW_MS, WardModel
from tests.support.quiet_week import EAGER_CLEANING

_WINDOW: Final = timedelta(milliseconds=WINDOW_MS)
_DOSES, _ORDERS, _WARDS, _LATE = (
    Topic(name, key=str, value=int) for name in ("doses", "orders", "wards", "late")
)
_COUNTS: Final = Topic("counts", key=windowed(str, _WINDOW), value=int)
_DELIVERIES: Final = Topic("deliveries", key=str, value=tuple[int, int])
_CENSUS: Final = Topic("census", key=int, value=int)
_OUTPUTS: Final[tuple[Topic[Any, Any], ...]] = (_COUNTS, _LATE, _DELIVERIES, _CENSUS)
_PATIENTS: Final = [f"patient-{number}" for number in range(10)]
_PARTITIONS: Final = 3
"""More than there are processes, because a process can only find a split key within its own partitions."""
_SERVERS: Final[dict[str, Any]] = {"bootstrap_servers": f"{HOST}:{PORT}"}
_SETTINGS: Final = (
    BROKER_SETTINGS
    | EAGER_CLEANING
    | {
        "default.replication.factor": "1",
        "min.insync.replicas": "1",
        "offsets.topic.num.partitions": "1",
        "transaction.state.log.num.partitions": "1",
    }
)
_DAY_S: Final = 86_400
_SETTLE_S: Final = 3
_TRANSACTION_TIMEOUT_S: Final = 12


def _create_app() -> App:
    app = App("ward", **_SERVERS)
    windows = TimeWindows(_WINDOW, grace=timedelta(milliseconds=GRACE_MS))
    doses = app.stream(_DOSES).group_by_key().windowed_by(windows, late=lambda late: late.to(_LATE))
    doses.count("counts").to(_COUNTS)

    wards = app.table(_WARDS, name="wards")
    wards.group_by(int, key=int).count("census").to(_CENSUS)
    app.stream(_ORDERS).left_join(wards, lambda number, ward: (number, ward or NO_WARD)).to(_DELIVERIES)
    return app


class DowntimesRun:
    """One node, and two processes whose clocks may be wrong. The seed chooses the episodes."""

    def __init__(self, seed: int, options: Options) -> None:
        self._world = world = SimWorld(seed)
        self._random = world.random
        self._seconds = options.seconds
        standby = {"group.streams.num.standby.replicas": world.random.choice(["0", "1"])}
        self._machine = single_node(world, _SETTINGS | standby)
        self._model = WardModel()
        self._numbers = count(1)
        self._injected = Counter[str]()
        self._allowed_errors: set[str] = set()
        """Parts of the error messages with which the episodes so far may stop the application."""

    def run(self) -> Outcome:
        """Run the simulation. Raises Violation."""
        world = self._world
        with failures_as_violations():
            trace = world.run(self._run())
        records = next(self._numbers) - 1
        return Outcome(world.seed, world.loop.time(), records, self._injected, world.trace.events, trace)

    async def _run(self) -> None:
        survivable = [
            self._backlog,
            self._weekend,
            self._one_process_off,
            self._wrong_clocks,
            self._hide_rows,
        ]
        fatal = [self._long_downtime, self._mix_producers, self._lose_offsets]
        all_episodes = [*survivable, *fatal]

        await self._machine.start()
        async with Producer(**_SERVERS) as self._producer:
            await self._start()
            ends_s = self._world.loop.time() + self._seconds
            while self._world.loop.time() < ends_s and not self._has_stopped():
                await self._play(self._random.choice(survivable))
            # Consecutive seeds end with different episodes, so that a few seeds cover all of them.
            await self._play(all_episodes[self._world.seed % len(all_episodes)])

            await asyncio.sleep(_TRANSACTION_TIMEOUT_S)
            if self._has_stopped():
                self._injected["visible stop"] += 1
            else:
                self._model.check({topic.name: await self._read(topic) for topic in _OUTPUTS})
            await asyncio.gather(*(process.stop() for process in self._processes))

    async def _start(self) -> None:
        for topic in (_DOSES, _ORDERS, _WARDS, *_OUTPUTS):
            await cluster_of(self._producer).call(create_topic(topic.name, _PARTITIONS))
        app = _create_app()
        self._processes = [self._start_process(name, app) for name in ("process-1", "process-2")]
        await self._write_round()

    def _start_process(self, name: str, app: App) -> SimProcess:
        error_s = self._random.choice([0, -600, 600])
        return SimProcess(
            self._world, name, app.topology, app.settings, lambda: self._world.wall_s() + error_s
        )

    async def _play(self, episode: Any) -> None:
        self._injected[episode.__name__.strip("_").replace("_", " ")] += 1
        await asyncio.sleep(_SETTLE_S)
        await episode()
        await self._write_round()

    def _has_stopped(self) -> bool:
        """Return whether a process has failed. Raises Violation if the history doesn't explain its error."""
        errors = [process.failure.result() for process in self._processes if process.failure.done()]
        for error in errors:
            if not any(text in str(error) for text in self._allowed_errors):
                raise Violation(Invariant.NO_UNEXPECTED_ERRORS, repr(error))
        return bool(errors)

    # --- records -----------------------------------------------------------------------------------

    async def _write_round(self, *, clock_error_s: float = 0, hash_of: Any = key_hash) -> None:
        """Write an order and a dose for each patient, and move or discharge some patients."""
        for patient in _PATIENTS:
            place = {"key": patient, "partition": hash_of(patient.encode()) % _PARTITIONS}
            await asyncio.sleep(0.002)  # rows and orders never share a timestamp
            order, dose = next(self._numbers), next(self._numbers)
            await self._producer.send(_ORDERS, order, **place)
            self._model.order(patient, order)

            given_ms = int((self._world.wall_s() + self._random.choice([0, clock_error_s])) * 1000)
            await self._producer.send(_DOSES, dose, timestamp_ms=given_ms, **place)
            self._model.dose(patient, dose, place["partition"], given_ms)

            if self._random.random() < 0.5:
                await asyncio.sleep(0.002)
                await self._move(patient, self._random.choice([None, 1, 2, 3]), place["partition"])

    async def _move(self, patient: str, ward: int | None, partition: int | None = None) -> None:
        value = None if ward is None else _WARDS.value.serialize(ward)
        await self._producer.send(_WARDS.name, value, key=patient.encode(), partition=partition)
        self._model.move(patient, ward)

    async def _read(self, topic: Topic[Any, Any]) -> list[tuple[Any, Any]]:
        found: list[tuple[Any, Any]] = []
        async with Consumer(topic, **_SERVERS) as consumer:
            while records := await consumer.poll(timeout_ms=500):
                found += [(record.key, record.value) for record in records]
        return found

    # --- episodes ----------------------------------------------------------------------------------

    async def _pass_time(self, seconds: float) -> None:
        self._world.skipped_s += seconds
        await asyncio.sleep(_SETTLE_S)

    async def _end_all(self, *faults: ProcessFault) -> None:
        for process in self._processes:
            await process.end(self._random.choice(faults))

    def _start_all(self) -> None:
        for process in self._processes:
            process.start()

    async def _backlog(self) -> None:
        await self._end_all(ProcessFault.RESTART, ProcessFault.KILL)
        for _ in range(4):
            await self._write_round()
            self._world.skipped_s += self._random.uniform(0, 3600)
        self._start_all()

    async def _weekend(self) -> None:
        await self._end_all(ProcessFault.RESTART, ProcessFault.REPLACE)
        await self._write_round()
        await self._pass_time(3 * _DAY_S)
        self._start_all()

    async def _long_downtime(self) -> None:
        self._allowed_errors.add("needs windows that have expired")
        await self._end_all(ProcessFault.REPLACE)
        await self._write_round()
        await self._pass_time(9 * _DAY_S)
        self._start_all()

    async def _one_process_off(self) -> None:
        """Discharge patients while a process is off for days, and then leave all tasks to that process."""
        off, other = self._random.sample(self._processes, 2)
        await off.end(ProcessFault.RESTART)
        for patient in _PATIENTS:
            await self._move(patient, None)
        for _ in range(3):  # new records roll the segments, so that compaction reaches the tombstones
            await asyncio.sleep(_SETTLE_S)
            await self._pass_time(1.1 * _DAY_S)
            for number in range(2 * _PARTITIONS):
                await self._move(f"visitor-{number}", self._random.randint(1, 3))
        await asyncio.sleep(_SETTLE_S)

        await other.end(ProcessFault.RESTART)
        off.start()
        await self._write_round()
        await asyncio.sleep(_SETTLE_S)
        other.start()

    async def _wrong_clocks(self) -> None:
        for error_s in (-120, self._random.choice([-7200, 3000])):
            await self._write_round(clock_error_s=error_s)

    async def _hide_rows(self) -> None:
        """Keep a transaction open in the table's topic, which hides the rows that are written meanwhile."""
        async with Producer(transactional_id="admissions", **_SERVERS) as other:
            other.begin_transaction()
            for partition in range(_PARTITIONS):
                await other.send(_WARDS, 9, key="never admitted", partition=partition)
            for _ in range(2):
                await self._write_round()
            await asyncio.sleep(2 * _SETTLE_S)
            await other.abort_transaction()

    async def _mix_producers(self) -> None:
        self._allowed_errors.add("partitioner=murmur2_random")
        await asyncio.sleep(_TRANSACTION_TIMEOUT_S)  # so that both rounds reach the same processes
        await self._write_round(hash_of=crc32)

    async def _lose_offsets(self) -> None:
        self._allowed_errors.add("has state, but no committed offsets")
        await self._end_all(ProcessFault.RESTART)
        await asyncio.sleep(_TRANSACTION_TIMEOUT_S + SESSION_S)
        async with Admin(**_SERVERS) as admin:
            await admin.delete_group("ward")
        self._start_all()
