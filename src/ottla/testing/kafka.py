"""Test helpers for creating topics, writing and reading records, running services, and causing outages."""

import asyncio
from collections.abc import Coroutine, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from typing import Any, Protocol, overload
from uuid import uuid4  # noqa: TID251  # a name that no other test has

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.topics import create_topic
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.settings import ClientSettings
from ottla.client.producer import Producer
from ottla.client.topic import Key, Topic, UndecodableRecord, Value, load_and_deserialize, name_of
from ottla.protocol.ids import TopicPartition
from ottla.server.config.definitions import TOPIC
from ottla.testing.loop_thread import LoopThread, Result
from ottla.testing.settings import Setting, properties

_POLL_MS = 10
_CLEANUP_STEP_S = 0.5
"""How long each step of a service's cleanup may take once the broker is down for good."""


class RestartableNode(Protocol):
    """A node that keeps its address and its data while it is stopped."""

    @property
    def is_running(self) -> bool: ...

    def stop(self) -> None: ...

    def restart(self) -> None: ...


class Kafka:
    """A running broker. Use its `bootstrap` address as your client's `bootstrap.servers`."""

    def __init__(self, host: str, port: int, loop: LoopThread, node: RestartableNode | None = None) -> None:
        self.bootstrap = f"{host}:{port}"
        self._address = (host, port)
        self._loop = loop
        self._node = node
        self._failures: list[Future[BaseException]] = []
        """A future for each running service, which resolves to its exception if the service fails."""

    @overload
    def topic(
        self, partitions: int = 1, *, name: str | None = None, like: None = None, **config: Setting
    ) -> str: ...

    @overload
    def topic(
        self, partitions: int = 1, *, name: str | None = None, like: Topic[Key, Value], **config: Setting
    ) -> Topic[Key, Value]: ...

    def topic(
        self,
        partitions: int = 1,
        *,
        name: str | None = None,
        like: Topic[Any, Any] | None = None,
        **config: Setting,
    ) -> str | Topic[Any, Any]:
        """Create a topic and return its name, or a `Topic` with the types of `like`.

        The topic gets a unique name, unless you pass `name`. In setting names, write `_` instead of dots, as
        in `retention_ms=9`.

        Raises:
            ApiError: If the topic already exists, or if its name or a setting is invalid.
        """
        self._check_is_up("topic")
        if not isinstance(partitions, int):
            raise TypeError(f"partitions is the number of partitions, not {partitions!r}.")
        if not isinstance(name, str | None):
            raise TypeError(f"name must be a string, not {name!r}. Pass a Topic as `like`.")

        if name is None:
            name = f"test-{uuid4().hex[:12]}"
        configs = properties(config, TOPIC.names(), "partitions", "name", "like")
        self._loop.run(self._create(name, partitions, configs))
        return name if like is None else Topic(name, key=like.key, value=like.value)

    @overload
    def produce(
        self, topic: str, *values: bytes | None, key: bytes | None = None, partition: int | None = None
    ) -> None: ...

    @overload
    def produce(
        self, topic: Topic[Key, Value], *values: Value, key: Key | None = None, partition: int | None = None
    ) -> None: ...

    def produce(
        self, topic: str | Topic[Any, Any], *values: Any, key: Any = None, partition: int | None = None
    ) -> None:
        """Write one record for each of `values`, and wait until all of them are acknowledged.

        Raises ApiError if the broker rejects a record, or TypeError if a key or value doesn't match the
        topic's types.
        """
        self._check_is_up("produce")
        self._loop.run(self._produce(topic, values, key, partition))

    @overload
    def read(self, topic: str, count: int | None = None, timeout_ms: int = 30_000) -> list[RawRecord]: ...

    @overload
    def read(
        self, topic: Topic[Key, Value], count: int | None = None, timeout_ms: int = 30_000
    ) -> list[ConsumerRecord[Key, Value]]: ...

    def read(
        self, topic: str | Topic[Any, Any], count: int | None = None, timeout_ms: int = 30_000
    ) -> list[ConsumerRecord[Any, Any]]:
        """Return the topic's first `count` records or, without a `count`, all of its current records.

        Records are in order within each partition, and records from open and aborted transactions are
        skipped. Waits up to `timeout_ms` for the topic and for the records. The default timeout is long
        enough to cover a record's default retries.

        This method blocks. In an async test, use `await asyncio.to_thread(kafka.read, topic, count)`.

        Raises:
            TimeoutError: If the topic or the records don't appear in time.
            Exception: The error from a service that `running` started, as soon as that service fails.
        """
        self._check_is_up("read")

        failures = [*self._failures]
        reading = self._loop.run(_run_until_failure(self._read(topic, count, timeout_ms / 1000), failures))

        for failure in failures:
            if failure.done():
                raise failure.result()
        return reading.result()

    @contextmanager
    def running(self, service: Coroutine[Any, Any, object]) -> Iterator[None]:
        """Run a service in the background during the `with` block, and cancel it at the end.

        If the service fails, `read` raises the service's error immediately. Leaving the block also raises
        that error.
        """
        try:
            self._check_is_up("running")
        except RuntimeError:
            service.close()  # otherwise Python would also warn that it was never awaited
            raise

        failure = Future[BaseException]()
        loop = LoopThread()
        try:
            task = loop.run(_start(service, failure))
            self._failures.append(failure)
            try:
                yield
            finally:
                self._failures.remove(failure)
                loop.run(_abort(task) if self._is_down else _stop(task))
                if failure.done():
                    raise failure.result()
        finally:
            loop.close()

    @contextmanager
    def outage(self) -> Iterator[None]:
        """Shut the broker down cleanly for the `with` block, and restart it at the end.

        The broker returns with the same address, records and open transactions. Inside the block, all
        methods of this object raise RuntimeError.

        Raises:
            RuntimeError: If the broker runs in its own process, as `kafka_process` does, or if it can't
                restart, for example because another program has taken its port.

        Example:
            ```python
            with kafka.outage():
                producer.enqueue("admissions", b"ana")
            assert kafka.read("admissions", 1)
            ```
        """
        if self._node is None:
            raise RuntimeError(
                "Can't stop a broker that runs in its own process, because other tests may share it. "
                "Use the `kafka` fixture or `broker()` to test an outage."
            )
        self._check_is_up("outage")

        self._node.stop()
        try:
            yield
        finally:
            self._node.restart()

    @property
    def _is_down(self) -> bool:
        return self._node is not None and not self._node.is_running

    def _check_is_up(self, method: str) -> None:
        if self._is_down:
            raise RuntimeError(
                f"Can't call `{method}` during an outage. Call it before or after `with kafka.outage()`."
            )

    async def _create(self, name: str, partitions: int, configs: dict[str, str]) -> None:
        cluster = self._cluster()
        try:
            await cluster.call(create_topic(name, partitions, configs=configs))
        finally:
            await cluster.close()

    async def _produce(
        self, topic: str | Topic[Any, Any], values: tuple[Any, ...], key: Any, partition: int | None
    ) -> None:
        records = [await _encoded(topic, value, key) for value in values]
        async with Producer(bootstrap_servers=self.bootstrap) as producer:
            for value, key in records:
                await producer.enqueue(name_of(topic), value, key=key, partition=partition)

    async def _read(
        self, topic: str | Topic[Any, Any], count: int | None, timeout_s: float
    ) -> list[ConsumerRecord[Any, Any]]:
        records: list[ConsumerRecord[Any, Any]] = []
        async with Consumer(
            topic,
            bootstrap_servers=self.bootstrap,
            allow_auto_create_topics=False,
            default_api_timeout_ms=int(1000 * max(timeout_s, 60)),
        ) as consumer:
            try:
                async with asyncio.timeout(timeout_s):
                    if count is None:
                        await _read_to_end(consumer, name_of(topic), records)
                    else:
                        while len(records) < count:
                            records += await consumer.poll(max_records=count - len(records))
            except TimeoutError:
                exists = cluster_of(consumer).view.partitions_of(name_of(topic))
                wanted = "not all records" if count is None else f"{len(records)} of {count} records"
                state = f"has {wanted}" if exists else "does not exist"
                raise TimeoutError(f"Topic {name_of(topic)} {state} after {timeout_s:g} s.") from None
        return records

    def _cluster(self) -> Cluster:
        return Cluster([self._address], ClientSettings(client_id="ottla-testing"))


async def _read_to_end(
    consumer: Consumer[Any, Any], topic: str, records: list[ConsumerRecord[Any, Any]]
) -> None:
    """Append every record that has been committed so far to `records`."""
    cluster = cluster_of(consumer)
    while not (numbers := cluster.view.partitions_of(topic)):
        records += await consumer.poll(timeout_ms=_POLL_MS)

    partitions = [TopicPartition(topic, number) for number in numbers]
    starts = await find_offsets(cluster, dict.fromkeys(partitions, EARLIEST))
    ends = await find_offsets(cluster, dict.fromkeys(partitions, LATEST), read_committed=True)
    unread = {partition: ends.results[partition].offset for partition in partitions}
    while any(
        (consumer.position(partition) or starts.results[partition].offset) < end
        for partition, end in unread.items()
    ):
        records += await consumer.poll(timeout_ms=_POLL_MS)


async def _run_until_failure(
    work: Coroutine[Any, Any, Result], failures: list[Future[BaseException]]
) -> "asyncio.Task[Result]":
    """Run `work`, cancelling it if a service fails first, and return the finished task."""
    task = asyncio.create_task(work)
    outcomes: list[asyncio.Future[Any]] = [task, *(asyncio.wrap_future(failure) for failure in failures)]
    await asyncio.wait(outcomes, return_when=asyncio.FIRST_COMPLETED)

    task.cancel()
    await asyncio.gather(task, return_exceptions=True)  # let the task close its connections
    return task


async def _start(
    service: Coroutine[Any, Any, object], failure: Future[BaseException]
) -> "asyncio.Task[object]":
    """Start a service, and report its exception to `failure`."""

    async def serve() -> None:
        try:
            await service
        except asyncio.CancelledError:
            raise
        except BaseException as error:  # noqa: BLE001  # SystemExit would otherwise stop the event loop
            failure.set_result(error)

    return asyncio.create_task(serve())


async def _stop(service: "asyncio.Task[object]") -> None:
    service.cancel()
    with suppress(asyncio.CancelledError):
        await service


async def _abort(service: "asyncio.Task[object]") -> None:
    """Cancel a service and also its cleanup, which could wait minutes for a broker that won't return."""
    while service.cancel():
        await asyncio.wait([service], timeout=_CLEANUP_STEP_S)


async def _encoded(topic: str | Topic[Any, Any], value: Any, key: Any) -> tuple[bytes | None, bytes | None]:
    """Encode a value and key as bytes, raising TypeError if they don't match the topic's types."""
    if isinstance(topic, str):
        for field in (key, value):
            if not isinstance(field, bytes | None):
                raise TypeError(
                    f"Keys and values must be bytes, like b'text' or 'text'.encode(), not {field!r}."
                )
        return value, key

    await topic.register()
    encoded = topic.serialize(value, key)
    try:  # read the record back, because dataclass fields are only checked on reading
        await load_and_deserialize(topic, ConsumerRecord(topic.name, 0, 0, 0, encoded[1], encoded[0]))
    except UndecodableRecord as error:
        raise TypeError(f"{value!r} does not fit topic {topic.name}: {error.__cause__}") from None
    return encoded
