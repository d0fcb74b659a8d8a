"""A consumer process that decodes JSON records into objects and passes them to a handler.

Run as `python -m bench.programs.handlers LIBRARY STYLE BOOTSTRAP TOPIC COUNT DATABASE`. STYLE is `async`,
`blocking`, `loop` or `batches`. The last two receive a list of records. The handler runs one INSERT per
record, or one per list with `batches`. DATABASE is a PostgreSQL connection string. If it is empty, the
handler only counts. The output format is the same as for `bench.programs.python_client`.

Each consumer is the only member of a new group, and commits offsets only after handling their records.
"""

import asyncio
import json
import os
import sys
import time
from collections.abc import Callable, Iterator
from operator import attrgetter
from typing import Any
from uuid import uuid4

import confluent_kafka
import msgspec
import psycopg

from bench.programs.readings import SQL_TYPES, Reading

BATCH_SIZE = 500
_LOOP_SIZE = 100
_INSERT = f"insert into readings values ({', '.join(['%s'] * len(SQL_TYPES))})"
_ARRAYS = ", ".join(f"%b::{type_}[]" for type_ in SQL_TYPES.values())
_INSERT_BATCH = f"insert into readings select * from unnest({_ARRAYS})"
_GROUP = str(uuid4())
_SHORT_PAUSE = {"fetch.queue.backoff.ms": 5}
"""By default, librdkafka stops fetching for a second whenever its queue is full."""
_FASTSTREAM_SETTINGS = {
    "group_id": _GROUP,
    "auto_offset_reset": "earliest",
    "isolation_level": "read_committed",
}
_row = attrgetter(*SQL_TYPES)
_decode = msgspec.json.Decoder(Reading).decode


class _Handlers:
    """A handler for each style. The process exits after `count` records."""

    def __init__(self, count: int, database: str) -> None:
        self._left = count
        self._database = database
        self._cursor = psycopg.connect(database, autocommit=True).cursor() if database else None
        self._async_cursor: psycopg.AsyncCursor | None = None
        self._cpu_before_s = self._first_s = 0.0

    def start(self) -> None:
        """Start counting CPU time. Call this after importing the library."""
        self._cpu_before_s = time.process_time()

    async def start_async(self) -> None:
        if self._database:
            connection = await psycopg.AsyncConnection.connect(self._database, autocommit=True)
            self._async_cursor = connection.cursor()
        self.start()

    async def handle_async(self, value: Reading) -> None:
        if self._async_cursor:
            await self._async_cursor.execute(_INSERT, _row(value))
        self._count(1)

    def handle(self, value: Reading) -> None:
        if self._cursor:
            self._cursor.execute(_INSERT, _row(value))
        self._count(1)

    def handle_each(self, values: list[Reading]) -> None:
        for value in values:
            self.handle(value)

    def handle_batch(self, values: list[Reading]) -> None:
        if self._cursor:
            self._cursor.execute(_INSERT_BATCH, [*map(list, zip(*map(_row, values), strict=True))])
        self._count(len(values))

    def _count(self, handled: int) -> None:
        """Count handled records. Timing starts at the first, because the group may take a second to form."""
        self._first_s = self._first_s or time.perf_counter()
        self._left -= handled
        if not self._left:
            seconds = [time.perf_counter() - self._first_s, time.process_time() - self._cpu_before_s]
            print(json.dumps(seconds), flush=True)
            os._exit(0)


def _ottla(style: str, bootstrap: str, topic: str, handlers: _Handlers) -> None:
    from ottla.client import Consumer, ConsumerRecord, Topic, blocking

    readings = Topic(topic, key=bytes, value=Reading)

    async def handle(record: ConsumerRecord[bytes, Reading]) -> None:
        await handlers.handle_async(record.value)

    async def run() -> None:
        await handlers.start_async()
        async with Consumer(readings, bootstrap_servers=bootstrap, group_id=_GROUP) as consumer:
            await consumer.process(handle)

    if style == "async":
        asyncio.run(run())

    handlers.start()
    with blocking.Consumer(readings, bootstrap_servers=bootstrap, group_id=_GROUP) as consumer:
        if style == "blocking":
            consumer.process(lambda record: handlers.handle(record.value))
        elif style == "loop":
            consumer.process(
                lambda records: handlers.handle_each([record.value for record in records]),
                batch_size=_LOOP_SIZE,
                batch_wait_ms=0,
            )
        else:
            consumer.process(
                lambda records: handlers.handle_batch([record.value for record in records]),
                batch_size=BATCH_SIZE,
            )


def _confluent_batches(bootstrap: str, topic: str) -> Iterator[list[Reading]]:
    settings = {
        "group.id": _GROUP,
        "group.protocol": "consumer",
        "auto.offset.reset": "earliest",
        "enable.auto.offset.store": False,
        **_SHORT_PAUSE,
    }
    consumer: Any = confluent_kafka.Consumer({"bootstrap.servers": bootstrap, **settings})
    consumer.subscribe([topic])

    while True:
        if messages := consumer.consume(BATCH_SIZE, 1):
            yield [_decode(message.value()) for message in messages]
            consumer.store_offsets(messages[-1])  # the topic has one partition


def _confluent(style: str, bootstrap: str, topic: str, handlers: _Handlers) -> None:
    async def run() -> None:
        await handlers.start_async()
        for values in _confluent_batches(bootstrap, topic):
            for value in values:
                await handlers.handle_async(value)

    if style == "async":
        asyncio.run(run())

    handlers.start()
    for values in _confluent_batches(bootstrap, topic):
        if style == "batches":
            handlers.handle_batch(values)
        else:
            handlers.handle_each(values)


def _faststream(style: str, bootstrap: str, topic: str, handlers: _Handlers) -> None:
    """Run FastStream without logging or dependency injection, on the client that is faster for this style.

    Its confluent-kafka broker switches threads for every poll, so it is only the better choice for batches.
    We commit manually, because the built-in policies either commit after every call or commit too early.
    """
    subscribe = _faststream_batches if style in ("loop", "batches") else _faststream_records

    async def run() -> None:
        broker = subscribe(style, bootstrap, topic, handlers)
        await handlers.start_async()
        await broker.start()
        await asyncio.Event().wait()

    asyncio.run(run())


def _faststream_records(style: str, bootstrap: str, topic: str, handlers: _Handlers) -> Any:
    """Return an aiokafka broker whose subscriber handles one record at a time."""
    from aiokafka import TopicPartition
    from faststream import AckPolicy
    from faststream.kafka import KafkaBroker

    async def decode(message: Any) -> Reading:
        return _decode(message.body)

    loop = asyncio.get_running_loop()
    broker = KafkaBroker(bootstrap, logger=None, apply_types=False, decoder=decode)
    subscriber = broker.subscriber(topic, ack_policy=AckPolicy.MANUAL, **_FASTSTREAM_SETTINGS)

    async def commit(value: Reading) -> None:
        await subscriber.consumer.commit({TopicPartition(topic, 0): value.id + 1})

    async def handle_async(value: Reading) -> None:
        await handlers.handle_async(value)
        if _is_commit_due(value):
            await commit(value)

    def handle(value: Reading) -> None:
        handlers.handle(value)
        if _is_commit_due(value):
            asyncio.run_coroutine_threadsafe(commit(value), loop).result()

    subscriber(handle_async if style == "async" else handle)
    return broker


def _faststream_batches(style: str, bootstrap: str, topic: str, handlers: _Handlers) -> Any:
    """Return a confluent-kafka broker whose subscriber handles lists of records."""
    from faststream import AckPolicy
    from faststream.confluent import KafkaBroker

    async def decode(message: Any) -> list[Reading]:
        return [*map(_decode, message.body)]

    size, handler = (
        (_LOOP_SIZE, handlers.handle_each) if style == "loop" else (BATCH_SIZE, handlers.handle_batch)
    )
    broker = KafkaBroker(bootstrap, logger=None, apply_types=False, decoder=decode, config=_SHORT_PAUSE)
    subscriber = broker.subscriber(
        topic, ack_policy=AckPolicy.MANUAL, batch=True, max_records=size, **_FASTSTREAM_SETTINGS
    )

    def handle(values: list[Reading]) -> None:
        handler(values)
        if _is_commit_due(values[-1], handled=len(values)):
            subscriber.consumer.consumer.commit(asynchronous=True)

    subscriber(handle)
    return broker


def _is_commit_due(last: Reading, handled: int = 1) -> bool:
    """Return whether the records just handled complete another `BATCH_SIZE`. A reading's id is its offset."""
    return (last.id + 1) % BATCH_SIZE < handled


LIBRARIES: dict[str, Callable[[str, str, str, _Handlers], None]] = {
    "Ottla": _ottla,
    "confluent-kafka": _confluent,
    "FastStream": _faststream,
}


def main() -> None:
    library, style, bootstrap, topic, count, database = sys.argv[1:]
    LIBRARIES[library](style, bootstrap, topic, _Handlers(int(count), database))


if __name__ == "__main__":
    main()
