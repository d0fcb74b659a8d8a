"""A service with an outbox, and the tasks that capture it as a user with few permissions."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from random import Random

from ottla.client import Admin
from ottla.connect import ConnectError, SourceRecord
from ottla.connect.connectors.postgres.source import PostgresSource
from ottla.connect.core.source_offsets import SourceOffset, decode_offset, encode_offset
from ottla.connect.tasks.source.runner import SourceRunner
from ottla.testing import Kafka
from tests.connect.tasks.running import Storage, exactly_once, read, runner, until
from tests.support.postgres import Database
from tests.support.seeded import Violation, must

_TABLES = """
    create table beds (id int primary key); insert into beds select generate_series(1, 6);
    create table outbox (
        id int primary key, aggregatetype text, aggregateid text, payload text,
        at timestamptz default now(), price numeric(5, 2), secret text
    );
    create publication dbz_publication for table beds, outbox
"""
_KEYS = {
    "table.include.list": "public.beds,public.outbox",
    "column.exclude.list": "public.outbox.secret",
    "topic.creation.default.partitions": "2",
    "topic.creation.default.replication.factor": "-1",
    **dict.fromkeys(("key.converter", "value.converter", "header.converter"), "StringConverter"),
    "transforms": "outbox",
    "transforms.outbox.type": "EventRouter",
    "transforms.outbox.route.topic.replacement": "${routedByValue}",
    "transforms.outbox.table.field.event.timestamp": "at",
    "transforms.outbox.predicate": "outbox",
    "predicates": "outbox",
    "predicates.outbox.type": "TopicNameMatches",
    "predicates.outbox.pattern": ".*outbox",
}


class _StallsInSnapshot(PostgresSource):
    """Passes the first row of a snapshot and no more, so that an interruption comes within the snapshot."""

    async def poll(self) -> list[SourceRecord]:
        if "_last_key" in (self.task.offset({"server": self.topic_prefix}) or {}):
            await asyncio.Event().wait()
        records = await super().poll()
        is_snapshot = any(record.value and record.value["op"] == "r" for record in records)
        return records[:1] if is_snapshot else records


class _StoredOffsets(Storage):
    """The offsets that a worker has stored. Capture has one source partition."""

    async def load(self) -> list[SourceOffset]:
        return self.offsets[-1:]


class _CommittedOffsets(Storage):
    """The offsets that exactly-once tasks have written in their transactions."""

    def __init__(self, kafka: Kafka) -> None:
        super().__init__()
        self._kafka = kafka
        self.topic = kafka.topic()

    async def load(self) -> list[SourceOffset]:
        records = await read(self._kafka, self.topic)
        return [decode_offset(record.key or b"", record.value)[1] for record in records[-1:]]

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        for offset in offsets:
            key, value = encode_offset("outbox", offset)
            self._kafka.produce(self.topic, value, key=key)


class Outbox:
    """Events are numbered in the order of their commits. Each new task gets the current `keys`."""

    def __init__(
        self,
        database: Database,
        kafka: Kafka,
        admin: Admin,
        login: Mapping[str, str],
        *,
        random: Random,
        is_exactly_once: bool,
    ) -> None:
        self.database = database
        self.admin = admin
        self.topic = f"test-{database.name}"
        """The topic of the next events."""
        names = {"name": database.name, "slot.name": database.name, "topic.prefix": self.topic}
        self.keys = _KEYS | names | database.capture_keys()
        self._kafka = kafka
        self._random = random
        self._is_exactly_once = is_exactly_once
        self._may_repeat = not is_exactly_once
        self._events: list[tuple[str, str]] = []
        """The topic and the key of each event."""
        self.worker = {f"{client}{key}": login[key] for key in login for client in ("", "producer.")}
        self._storage: Storage = _StoredOffsets()
        if is_exactly_once:
            self._storage = committed = _CommittedOffsets(kafka)
            self.worker |= exactly_once(committed.topic)
        database.execute(_TABLES)

    def emit(self, key: str, *, size: int = 0, is_kept: bool = False, **columns: str) -> None:
        """Commit an event, whose row is deleted at once unless it `is_kept`."""
        number = len(self._events)
        self._events.append((self.topic, key))
        row = {"id": number, "aggregatetype": self.topic, "aggregateid": key, **columns}
        row["payload"] = str(number).ljust(size)
        with self.database.connect() as connection:
            marks = ", ".join(["%s"] * len(row))
            connection.execute(f"insert into outbox ({', '.join(row)}) values ({marks})", list(row.values()))
            if not is_kept:
                connection.execute("delete from outbox where id = %s", [number])

    def emit_some(self) -> None:
        for key in self._random.sample(["ana", "ana", "luis", "kept", "kept"], 5):
            self.emit(key, is_kept=key == "kept")

    async def interrupt_snapshot(self) -> None:
        self._start(_StallsInSnapshot)
        await self._until(lambda: self._runner.progress.records)
        await self._interrupt()

    async def interrupt_stream(self) -> None:
        self._start()
        await self._until(lambda: self._runner.progress.records >= 6)
        await self._interrupt()

    async def run_until_failure(self) -> str:
        """Return the error in the status."""
        try:
            await self.run_to_end()
        except ConnectError as error:
            return str(error)
        raise Violation("Capture passes no change that it has not delivered")

    async def run_to_end(self) -> None:
        """Run a task until it has written all changes."""
        async with self.running():
            pass

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Run a task during the block, and then until it has written all changes."""
        self._start()
        yield
        await self.catch_up()
        self._runner.stop()
        await self._task

    async def catch_up(self) -> None:
        for _ in range(3):  # two snapshots, and then a transaction that waits for the markers of theirs
            ((end,),) = self.database.execute("select pg_logical_emit_message(true, '', '') - '0/0'")
            await self._until(partial(self._has_written, end))

    @property
    def warning(self) -> str | None:
        return self._runner.progress.warning

    async def delete_offsets(self) -> None:
        self._may_repeat = True
        await self._storage.store([SourceOffset({"server": self.keys["topic.prefix"]}, None)])

    @asynccontextmanager
    async def lost_in_restore(self) -> AsyncIterator[None]:
        """Let Kafka lose the events and the offsets of the block."""
        offsets = [SourceOffset({"server": self.keys["topic.prefix"]}, None), *await self._storage.load()]
        topic = self.topic
        self.topic += "-restored"
        yield
        await self.admin.delete_topics([self.topic])
        await self.admin.create_topic(self.topic, 2)
        await self._storage.store(offsets[-1:])
        self.topic = topic

    async def arrivals(self) -> list[int]:
        topics = {topic for topic, _ in self._events}
        records = [record for topic in topics for record in await read(self._kafka, topic)]
        return [int(record.value or b"") for record in records]

    async def compare(self) -> None:
        arrivals = await self.arrivals()
        first = list(dict.fromkeys(arrivals))
        must(sorted(first) == list(range(len(self._events))), "All events arrive", arrivals)
        for place in set(self._events):
            numbers = [number for number in first if self._events[number] == place]
            must(numbers == sorted(numbers), "The events of a key first arrive in order", numbers)
        must(arrivals == first or self._may_repeat, "No event repeats", arrivals)

    def _start(self, source: type[PostgresSource] = PostgresSource) -> None:
        keys = source.with_defaults(self.keys | {"status.update.interval.ms": "50"})
        self._runner = runner("", source.from_properties(keys), keys, self.worker, self._storage)
        self._task = asyncio.create_task(self._runner.run())

    def _has_written(self, lsn: int) -> bool:
        task = self._runner
        assert isinstance(task, SourceRunner)
        if not task.progress.is_started or task._writer.submitted.count:
            return False
        offset_of = task.stored_offset if self._is_exactly_once else task.offset
        offset = offset_of({"server": self.keys["topic.prefix"]}) or {}
        position = int(offset.get("position", 0))
        return lsn <= position and "snapshot_table" not in offset and position <= self._end_of_wal()

    def _end_of_wal(self) -> int:
        return int(self.database.execute("select pg_current_wal_lsn() - '0/0'")[0][0])

    async def _until(self, condition: Callable[[], object]) -> None:
        await until(lambda: self._task.done() or condition())
        if self._task.done():
            await self._task

    async def _interrupt(self) -> None:
        """Stop the task in order, or end it before it stores its offset."""
        ends: list[Callable[[], object]] = [self._runner.stop, self._task.cancel]
        self._random.choice(ends)()
        with suppress(asyncio.CancelledError):
            await self._task
