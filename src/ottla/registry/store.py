"""Runs commands and writes their records. There is no leader, so any instance can write.

All instances share one transactional id, so starting a producer fences every other instance's producer. An
instance starts its producer, catches up with the topic, and then runs the command. If its transaction
commits, no other instance can have written in between.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from typing import Final, TypeVar

from ottla.client import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.host.entropy import SystemEntropy
from ottla.protocol.errors import AuthorizationFailed, KafkaError, RecordTooLarge
from ottla.registry.config import RegistryConfig
from ottla.registry.topic_reader import TopicReader
from ottla.schemas.errors import Code, Refusal
from ottla.schemas.schema import Version
from ottla.schemas.subjects.change import SubjectChange
from ottla.schemas.subjects.parser import Parser
from ottla.schemas.subjects.records import Record

Result = TypeVar("Result")
_TURN_MAX_S: Final = 1
_CLOSE_S: Final = 1


class Store:
    """Holds the registry's state and commits changes to it."""

    def __init__(self, config: RegistryConfig) -> None:
        self.reader = TopicReader(config)
        self.state = self.reader.state
        self._config = config
        self._transactional_id = f"schema-registry-{config.topic}"
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="schemas")
        self._look_up_thread = ThreadPoolExecutor(1, thread_name_prefix="look-ups")
        self._look_up_parser = Parser(self.state)
        self._writing = asyncio.Lock()
        self._producer: Producer | None = None
        """The current producer. It is discarded as soon as one of its transactions fails."""
        self._turn_s = 0.0
        """How long it took, on the last occasion, to start a producer and run its first transaction."""
        self._resumes_s = 0.0

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Load the state and keep it up to date within the block. Raises ConfigException or KafkaError."""
        try:
            async with self.reader.reading():
                yield
        finally:
            for executor in (self._thread, self._look_up_thread):
                executor.shutdown(wait=False, cancel_futures=True)
            await self._close_producer()

    async def compute(self, work: Callable[[], Result]) -> Result:
        """Run schema parsing or comparison in a thread, so that it doesn't block lookups."""
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)

    async def serialized(self, version: Version) -> str:
        """Return a Protobuf schema as a base64-encoded descriptor. Raises Refusal.

        This uses a different thread than `compute`, so that a slow schema comparison does not block it.
        """
        loop = asyncio.get_running_loop()
        parsed = await loop.run_in_executor(self._look_up_thread, self._look_up_parser.parse, version)
        return str(parsed.model.serialized)

    async def execute(self, command: Callable[[], SubjectChange[Result]]) -> Result:
        """Run a command, and return its result once its records are committed and applied. Raises Refusal."""
        applied = self.reader.applied
        change = await self.compute(command)
        failure = ""
        if not change.records:
            return change.result

        with suppress(TimeoutError):
            async with asyncio.timeout(self._config.timeout_ms / 1000), self._writing:
                while True:
                    try:
                        async with self._fencing() as producer:
                            if applied != self.reader.applied:
                                applied = self.reader.applied
                                change = await self.compute(command)
                            self._assert_unique(change, applied)
                            await self._write(producer, change.records)
                        return change.result
                    except (AuthorizationFailed, RecordTooLarge) as error:
                        raise self._refusal(error) from None
                    except KafkaError as error:
                        failure = f" {error}"

        text = (
            f"Kafka did not confirm the change within {self._config.timeout_ms} ms. Retry the "
            f"request.{failure}"
        )
        raise Refusal(Code.TIMED_OUT, text)

    def _assert_unique(self, change: SubjectChange[Result], applied: int) -> None:
        """Assert the id and version invariants for a change that was computed after `applied` records."""
        new = change.result
        if not (change.records and isinstance(new, Version)) or applied != self.reader.applied:
            return  # another instance that wrote in the meantime has fenced this change

        replaced = self.state.version(new.subject, new.version)
        assert replaced is None or replaced.id == new.id, "a version keeps its id"
        if same_id := self.state.versions_with_id(new.id):
            assert any(version.text == new.text for version in same_id), "an id keeps its schema"
        elif self.state.mode(new.subject) != "IMPORT":
            assert new.id > self.state.last_id, "an id is never reused, even after its schema is deleted"

    @asynccontextmanager
    async def _fencing(self) -> AsyncIterator[Producer]:
        """Yield a producer that can commit only if no other instance has written since we caught up."""
        loop = asyncio.get_running_loop()
        await asyncio.sleep(max(self._resumes_s - loop.time(), 0))
        started_s = loop.time()
        is_starting = self._producer is None

        try:
            await self.reader.check_topic()
            yield self._producer or await self._start_producer()
        except Refusal:
            raise
        except BaseException:
            await self._close_producer()
            raise
        finally:
            if is_starting:
                self._turn_s = min(loop.time() - started_s, _TURN_MAX_S)
            if self._producer is None:
                # Back off with jitter, because instances that retry immediately would keep fencing each
                # other.
                self._resumes_s = loop.time() + self._turn_s * (3 + 2 * SystemEntropy().jitter())

    async def _start_producer(self) -> Producer:
        self._producer = Producer(**self._config.client, transactional_id=self._transactional_id, linger_ms=0)
        cluster_of(self._producer).never_created = frozenset({self._config.topic})
        await self._producer.start()
        await self.reader.catch_up()
        return self._producer

    async def _write(self, producer: Producer, records: Sequence[Record]) -> None:
        assert self._writing.locked(), "an instance writes one change at a time"
        if records:
            async with producer.transaction():
                for key, value in records[:-1]:
                    await producer.enqueue(self._config.topic, value, key=key, partition=0)
                last = await producer.send(
                    self._config.topic, records[-1].value, key=records[-1].key, partition=0
                )
            await self.reader.topic.wait_for(partition=0, end_offset=last.offset + 1)

    async def _close_producer(self) -> None:
        producer = self._producer
        self._producer = None
        if producer is not None:
            with suppress(TimeoutError, KafkaError):
                async with asyncio.timeout(_CLOSE_S):
                    await producer.close()

    def _refusal(self, error: KafkaError) -> Refusal:
        if isinstance(error, RecordTooLarge):
            return Refusal(Code.TOO_LARGE, "The schema is too large. Split it into parts with references.")
        needed = (
            f"WRITE on the topic {self._config.topic} and on the transactional id {self._transactional_id}"
        )
        return Refusal(Code.STORE_ERROR, f"The registry's own user needs the Kafka permission {needed}.")
