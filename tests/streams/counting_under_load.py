"""Runs `counting.py` processes, sends them a continuous stream of records, and checks every result."""

import asyncio
import re
import subprocess
import sys
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from itertools import count, product
from pathlib import Path
from uuid import uuid4

from ottla.client import Admin, Consumer, Producer
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.murmur2 import partition_for_key
from tests.streams.counting import counting
from tests.support.waiting import wait_until_async

_PARTITIONS = 4
_SEND_INTERVAL_S = _CHECK_INTERVAL_S = 0.05
_STEP_TIMEOUT_S = 180
"""For each single wait. The longest ones usually take 10 to 20 seconds."""
_DESCRIBE_TIMEOUT_S = 10
_SHOWN_LINES = 20


class CountingProcess:
    """A process of the application."""

    def __init__(self, arguments: list[str], state_dir: Path | None, output: Path) -> None:
        self.state_dir, self.output, self.is_killed = state_dir, output, False
        command = [sys.executable, "-m", "tests.streams.counting", *arguments, str(state_dir or "")]
        with output.open("wb") as file:
            self.popen = subprocess.Popen(command, stdout=file, stderr=file)

    def started_tasks(self) -> list[str]:
        """Return the ids of all tasks that the process has started, also of those that it has stopped."""
        return re.findall(r"Task (\S+) processes", self.output.read_text())

    def kill(self) -> None:
        self.is_killed = True
        self.popen.kill()
        self.popen.wait()


class CountingUnderLoad:
    """The processes of one application, a producer of its input and a consumer of its results."""

    def __init__(self, bootstrap: str, admin: Admin, directory: Path) -> None:
        self._bootstrap, self.admin, self._directory = bootstrap, admin, directory
        self._id = f"counting-{uuid4().hex[:8]}"
        self._source = f"{self._id}-in"
        _, self._results = counting(bootstrap, self._id, self._source)
        self._processes: list[CountingProcess] = []
        self._sent, self._counted = Counter[str](), Counter[str]()
        self._clients: list[asyncio.Task[None]] = []
        self._is_sending = True

    @property
    def running(self) -> list[CountingProcess]:
        """The processes that were not killed, oldest first."""
        return [process for process in self._processes if not process.is_killed]

    async def start_load(self) -> None:
        await self.admin.create_topic(self._source, _PARTITIONS)
        await self.admin.create_topic(self._results.name, 1)
        self._clients = [asyncio.create_task(self._send()), asyncio.create_task(self._read())]

    def start_process(self, state_dir: Path | None = None) -> CountingProcess:
        output = self._directory / f"process-{len(self._processes)}.out"
        self._processes.append(CountingProcess([self._bootstrap, self._id, self._source], state_dir, output))
        return self._processes[-1]

    async def close(self) -> None:
        for process in self.running:
            process.kill()
        for client in self._clients:
            client.cancel()
        await asyncio.gather(*self._clients, return_exceptions=True)

    async def expect(self, is_reached: Callable[[], Awaitable[bool]], goal: str) -> None:
        """Wait for `goal`. Fails immediately if a result is wrong, or a process or a client has failed."""

        async def check() -> bool:
            for client in self._clients:
                if client.done():
                    client.result()
            for process in self.running:
                assert process.popen.poll() is None, f"{process.output.stem} has ended before {goal}"
            return await is_reached()

        await wait_until_async(check, goal, timeout_s=_STEP_TIMEOUT_S, interval_s=_CHECK_INTERVAL_S)

    async def wait_for_members(self, members: int) -> None:
        """Wait until the group has this number of members, and each of them has tasks."""

        async def has_members() -> bool:
            if not all(process.started_tasks() for process in self.running):
                return False
            group = await cluster_of(self.admin).call(describe_streams_group(self._id))
            return len(group.members) == members and all(each.tasks.active for each in group.members)

        await self.expect(has_members, f"a group of {members} with tasks for each member")

    async def wait_for_progress(self, situation: str) -> None:
        """Wait until each task has committed results of records that are sent after this call."""
        wanted = Counter({key: self._sent[key] + 1 for key in _keys("beat")})
        await self._wait_for_counts(wanted, f"new results {situation}")

    async def expect_exact_counts(self) -> None:
        """End the load, and check that each record was counted once."""
        self._is_sending = False
        await self._wait_for_counts(Counter(_keys("last").keys()), "the results of the last records")
        assert self._counted == self._sent, f"Sent {self._sent}, but counted {self._counted}"

    async def describe(self) -> str:
        """Return the state of the application and the cluster, for the message of a failure."""
        lines = [f"Sent, but not counted: {dict(self._sent - self._counted)}"]
        for describe in (self._describe_group, self._describe_partitions, self._describe_transactions):
            try:
                async with asyncio.timeout(_DESCRIBE_TIMEOUT_S):
                    lines += await describe()
            except (ApiError, CallTimedOut, TimeoutError) as error:
                lines.append(f"{describe.__name__} has failed: {error!r}")
        for process in self.running:
            lines += [f"{process.output}:", *process.output.read_text().splitlines()[-_SHOWN_LINES:]]
        return "\n".join(lines)

    async def _wait_for_counts(self, wanted: Counter[str], goal: str) -> None:
        async def is_counted() -> bool:
            return self._counted >= wanted

        await self.expect(is_counted, goal)

    async def _send(self) -> None:
        async with Producer(bootstrap_servers=self._bootstrap) as producer:
            beats = _keys("beat")
            while self._is_sending:
                await self._enqueue(producer, beats)
                await asyncio.sleep(_SEND_INTERVAL_S)
            # The results of these records follow all others, including any duplicates.
            await self._enqueue(producer, _keys("last"))

    async def _enqueue(self, producer: Producer, partitions: Mapping[str, int]) -> None:
        for key, partition in partitions.items():
            self._sent[key] += 1
            await producer.enqueue(self._source, key, partition=partition)

    async def _read(self) -> None:
        async with Consumer(
            self._results,
            bootstrap_servers=self._bootstrap,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
        ) as consumer:
            async for record in consumer:
                expected = self._counted[record.key] + 1
                assert record.value == expected, f"Expected the count {expected} in {record}"
                self._counted[record.key] = expected

    async def _describe_group(self) -> list[str]:
        group = await cluster_of(self.admin).call(describe_streams_group(self._id))
        return [f"{each.id} has {each.tasks.active}, target {each.target.active}" for each in group.members]

    async def _describe_partitions(self) -> list[str]:
        view = await cluster_of(self.admin).refresh(None)
        return [
            f"Leaders and ISRs of {name}: {[(each.leader, each.isr) for each in sorted(partitions)]}"
            for name, topic in view.topics.items()
            if name.startswith((self._id, "__")) and (partitions := topic.partitions.values())
        ]

    async def _describe_transactions(self) -> list[str]:
        view = await cluster_of(self.admin).refresh(None)
        topics = [name for name in view.topics if name.startswith((self._id, "__consumer_offsets"))]
        partitions = [TopicPartition(name, index) for name in topics for index in view.partitions_of(name)]
        listed = await self.admin.list_transactions(id_pattern=f"{self._id}.*")
        return [str(each) for each in listed] + [
            f"{partition} has an open transaction of {each.producer} since offset {each.transaction_start}"
            for partition, producers in (await self.admin.describe_producers(partitions)).items()
            for each in producers
            if each.transaction_start is not None
        ]


@asynccontextmanager
async def counting_under_load(bootstrap: str, directory: Path) -> AsyncIterator[CountingUnderLoad]:
    """Start the load, and kill all processes at the end. Adds the state of the application to any error."""
    async with Admin(bootstrap_servers=bootstrap) as admin:
        app = CountingUnderLoad(bootstrap, admin, directory)
        try:
            await app.start_load()
            yield app
        except Exception as error:
            error.add_note(await app.describe())
            raise
        finally:
            await app.close()


def _keys(prefix: str) -> dict[str, int]:
    """Return a key for each pair of tasks that a record can pass, with its partition of the input."""
    keys = {}
    for first, second in product(range(_PARTITIONS), repeat=2):
        names = (f"{prefix}-{number} via 0_{first} and 1_{second}" for number in count())
        keys[next(name for name in names if partition_for_key(name.encode(), _PARTITIONS) == second)] = first
    return keys
