"""Decodes a consumer's records on the event loop, without blocking the loop while a schema loads."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Any, Generic

from ottla.client.consuming.raw_iterator import RawIterator
from ottla.client.consuming.record_queue import Deserializer
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.runtime.background import ignore_outcome
from ottla.client.topic import Key, SchemaMissing, Topic, Value, load_and_deserialize, schemas_of

TypedTopics = Mapping[str, Topic[Any, Any] | None]
"""The `Topic` for each topic name, or None if the topic's records are not decoded."""


class RecordReader(Generic[Key, Value]):
    """An asynchronous iterator over the records of a `RecordStream`."""

    def __init__(self, stream: RecordStream, topics: TypedTopics) -> None:
        self._stream = stream
        self._queue = stream.queue
        self._topics = topics
        self._deserialize: Deserializer = self._decode if any(topics.values()) else None
        self._look_up: tuple[RawRecord, asyncio.Task[ConsumerRecord[Key, Value]]] | None = None
        """A record whose schema wasn't loaded yet, and the task that is decoding it. The task may outlive a
        `poll`."""

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[Key, Value]]:
        return RawIterator(self._queue, self._stream.wait) if self._deserialize is None else self

    async def __anext__(self) -> ConsumerRecord[Key, Value]:
        # This inlines `RecordQueue.pop` without its thread safety, because calling that method would cost a
        # third more per record.
        queue = self._queue
        if queue.yielder.now_s() >= queue.yielder.due_s:
            await queue.yielder.yield_if_due()

        while True:
            if not (queue.is_open and queue.runs):
                await self._stream.wait()
                continue

            run = queue.runs[0]
            try:
                record = self._decode(run[0])
            except SchemaMissing:
                await self._wait_for_schema(None)
                continue
            except Exception as error:
                queue.handle_decode_error(run[0], error)
                raise

            queue.held = run.popleft()
            if not run:
                queue.runs.popleft()
            return record

    async def poll(self, max_records: int, timeout_s: float | None) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records, or [] if none arrive within `timeout_s`.

        If a record can't be decoded, the ones before it are returned, and the next call raises the error.
        """
        deadline_s = None if timeout_s is None else asyncio.get_running_loop().time() + timeout_s
        is_ready = len(self._queue) >= max_records and not self._queue.yielder.is_due
        while is_ready or await self._stream.wait(max_records, deadline_s):
            is_ready = False
            try:
                if records := self._queue.pop_many(self._deserialize, max_records):
                    return records
            except SchemaMissing:
                if not await self._wait_for_schema(deadline_s):
                    break
        return []

    def close(self) -> None:
        """Cancel any schema lookup that is in progress."""
        if self._look_up is not None:
            self._look_up[1].cancel()
            self._look_up = None

    def _decode(self, record: RawRecord) -> ConsumerRecord[Key, Value]:
        """Decode a record. Raises SchemaMissing while its schema is being loaded in the background."""
        topic = self._topics[record.topic]
        if topic is None:
            return record  # type: ignore[return-value]  # without types, keys and values are bytes

        if (schemas := schemas_of(topic)).subjects:
            if self._look_up is not None and self._look_up[0] is record and self._look_up[1].done():
                task = self._look_up[1]
                self._look_up = None
                return task.result()
            if not schemas.are_loaded_for(record):
                if self._look_up is None or self._look_up[0] is not record:
                    self.close()
                    self._look_up = record, asyncio.create_task(load_and_deserialize(topic, record))
                    self._look_up[1].add_done_callback(ignore_outcome)
                raise SchemaMissing
        return topic.deserialize(record)

    async def _wait_for_schema(self, deadline_s: float | None) -> bool:
        """Wait for the schema lookup, and return whether it finished before the deadline."""
        assert self._look_up is not None, "`_decode` has started the lookup"
        timeout_s = None if deadline_s is None else deadline_s - asyncio.get_running_loop().time()
        self._stream.release()
        done, _ = await asyncio.wait([self._look_up[1]], timeout=timeout_s)
        return bool(done)


def blocking_deserializer(topics: TypedTopics) -> Deserializer:
    """Return a function that decodes a record, blocking its thread if it has to load a schema."""

    def deserialize(record: RawRecord) -> ConsumerRecord[Any, Any]:
        topic = topics[record.topic]
        return record if topic is None else topic.deserialize(record)

    return deserialize if any(topics.values()) else None


async def decode(topics: TypedTopics, records: Sequence[RawRecord]) -> list[ConsumerRecord[Any, Any]]:
    """Decode records, loading their schemas first if needed. Raises UndecodableRecord, RegistryError."""
    decoded: list[ConsumerRecord[Any, Any]] = []
    for record in records:
        topic = topics.get(record.topic)
        if topic is None:
            decoded.append(record)
        elif (schemas := schemas_of(topic)).subjects and not schemas.are_loaded_for(record):
            decoded.append(await load_and_deserialize(topic, record))
        else:
            decoded.append(topic.deserialize(record))
    return decoded


def by_name(topics: Any) -> TypedTopics:
    """Index a topic, or a collection of topics, by name."""
    listed = [topics] if isinstance(topics, str | Topic) else topics
    return {
        topic if isinstance(topic, str) else topic.name: None if isinstance(topic, str) else topic
        for topic in listed
    }
