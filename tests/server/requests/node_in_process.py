"""A real node on this process's event loop, and connections that send it frames."""

import asyncio
import sys
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, closing, contextmanager
from pathlib import Path
from struct import Struct
from tempfile import TemporaryDirectory
from types import FrameType
from typing import Any

import ottla
from ottla import compiled
from ottla.host.entropy import SystemEntropy
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.primitives import Reader
from ottla.server.config.defaults import WITHOUT_FSYNC
from ottla.server.node.configuration.node_config import node_config
from ottla.server.node.first_start.quick_start import (
    choose_ports,
    format_on_first_use,
    single_node_properties,
)
from ottla.server.node.node import Node
from ottla.server.node.roles.resources import Platform
from ottla.server.requests.request_metrics import RequestMetrics
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock
from ottla.sim.checkers.whole_node import partitions_of
from tests.support.waiting import wait_until_async

_SIZE = Struct(">i")
_FETCH_BYTES_MAX = 1_000_000
_SOURCE = Path(ottla.__file__).parent
_GENERATED = _SOURCE / "protocol/wire/messages"


class RunningNode:
    """A node that serves clients on 127.0.0.1."""

    def __init__(self, node: Node, port: int) -> None:
        self.node, self._port = node, port

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self._port}"

    @property
    def metrics(self) -> RequestMetrics:
        assert self.node.services is not None, "the node has started"
        return self.node.services.request_metrics

    @asynccontextmanager
    async def connection(self) -> "AsyncIterator[Client]":
        reader, writer = await asyncio.open_connection("127.0.0.1", self._port)
        try:
            yield Client(reader, writer)
        finally:
            writer.close()
            await writer.wait_closed()

    async def create_topic(self, name: str, partitions: int = 1, configs: Mapping[str, str] = {}) -> bytes:
        """Create a topic and return its id when its partitions are led."""
        topic = CreatableTopic(name=name, num_partitions=partitions, replication_factor=1)
        topic.configs = [CreatableTopicConfig(name=key, value=value) for key, value in configs.items()]
        request = CreateTopicsRequest(topics=[topic], timeout_ms=10_000)
        async with self.connection() as client:
            response = await client.ask("create_topics", 7, request)
        assert not response.topics[0].error_code, response
        await wait_until_async(
            lambda: (
                sum(partition.topic_partition.topic == name for partition in partitions_of(self.node))
                >= partitions
            ),
            interval_s=0.001,
        )
        return bytes(response.topics[0].topic_id)


class Client:
    """One connection that sends and receives frames. It does not use Ottla's client code."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer

    async def ask(self, api: str, version: int, request: Message) -> Any:
        self.send(a_frame(api, version, request))
        return decoded(await self.receive(), api, version)

    async def exchange(self, *frames: bytes) -> None:
        """Send requests with one write, and wait for all responses."""
        self.send(b"".join(frames))
        for _ in frames:
            await self.receive()

    def send(self, data: bytes) -> None:
        self._writer.write(data)

    async def receive(self) -> bytes:
        """Return the next response without its size.

        Raises IncompleteReadError if the node closes the connection.
        """
        (size,) = _SIZE.unpack(await self._reader.readexactly(_SIZE.size))
        return await self._reader.readexactly(size)


def a_produce_request(topic_id: bytes, partition: int = 0) -> ProduceRequest:
    """One batch with one record."""
    batch = bytes(build_batch([Record(0, 1_700_000_000_000, None, b"value")]))
    data = PartitionProduceData(index=partition, records=batch)
    topic = TopicProduceData(topic_id=topic_id, partition_data=[data])
    return ProduceRequest(acks=-1, timeout_ms=10_000, topic_data=[topic])


def a_fetch_request(
    topic_id: bytes, partition: int = 0, offset: int = 0, max_wait_ms: int = 0
) -> FetchRequest:
    """Fetch from one partition without a session."""
    requested = FetchPartition(partition=partition, fetch_offset=offset, partition_max_bytes=_FETCH_BYTES_MAX)
    topic = FetchTopic(topic_id=topic_id, partitions=[requested])
    return FetchRequest(
        max_wait_ms=max_wait_ms, min_bytes=1, max_bytes=_FETCH_BYTES_MAX, session_epoch=-1, topics=[topic]
    )


def a_frame(api: str, version: int, request: Message) -> bytes:
    """A whole request frame with its size in front."""
    frame = bytearray(_SIZE.size)
    put_request_header(frame, REQUESTS[api].key, version, 7, "client")
    request.write(frame, version)
    _SIZE.pack_into(frame, 0, len(frame) - _SIZE.size)
    return bytes(frame)


def decoded(frame: bytes, api: str, version: int) -> Any:
    key = REQUESTS[api].key
    _, body_at = read_response_header(frame, response_header_version(key, version))
    return response_class(key).read(Reader(frame, body_at), version)


@asynccontextmanager
async def a_node(**overrides: str) -> AsyncIterator[RunningNode]:
    """Run a node with a broker and a controller. Configuration keys have `_` for the dots."""
    with TemporaryDirectory(prefix="ottla-", ignore_cleanup_errors=True) as directory:
        ports = choose_ports(0)
        given = {key.replace("_", "."): value for key, value in overrides.items()}
        node = new_node({**single_node_properties(directory, ports), **WITHOUT_FSYNC, **given})
        try:
            await node.start()
            yield RunningNode(node, ports.broker)
        finally:
            await node.stop()


def new_node(properties: Mapping[str, str]) -> Node:
    """Return a node that is formatted but not started."""
    config = node_config(properties)
    disk = LocalDisk(_fail_to_remove)
    platform = Platform(disk, SystemEntropy(), Clock(), _halt)
    format_on_first_use(config, platform)

    class NodeThatClosesItsDisk(Node):
        """A real node's files are closed when its process exits."""

        async def stop(self) -> None:
            with closing(disk):
                await super().stop()

    return NodeThatClosesItsDisk(config, platform)


def _halt(reason: str) -> None:
    raise AssertionError(reason)


def _fail_to_remove(path: str, error: OSError) -> None:
    raise error


@contextmanager
def called_files() -> Iterator[set[str]]:
    """Collect the source files of ours whose functions are called in the `with` block."""
    names, files = set[str](), set[str]()

    def record(frame: FrameType, event: str, argument: object) -> None:
        names.add(frame.f_code.co_filename)

    sys.setprofile(record)
    try:
        yield files
    finally:
        sys.setprofile(None)
        names -= set(map(compiled.source_of, compiled.MODULES))
        ours = (Path(name) for name in names if name.startswith(str(_SOURCE)))
        files.update(str(path.relative_to(_SOURCE)) for path in ours if _GENERATED not in path.parents)
