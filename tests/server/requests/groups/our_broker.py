"""Sends the requests to Ottla's request pipeline in this process, with virtual time."""

import asyncio
from collections import deque
from struct import Struct
from types import SimpleNamespace
from typing import Any, cast

import pytest

from ottla.host.entropy import SystemEntropy
from ottla.protocol.authorization import ANONYMOUS, Session
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.register_broker_record import BrokerEndpoint, RegisterBrokerRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.primitives import Reader
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.metadata.replay import apply
from ottla.server.core.quotas.quota_manager import QuotaManager
from ottla.server.core.quotas.rate import Windows
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.connection import Connection
from ottla.server.network.connection_resources import ConnectionResources
from ottla.server.network.listener import Listener
from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from ottla.server.requests.context import Services
from ottla.server.requests.pipeline import RequestPipeline
from ottla.server.requests.throttler import Throttler
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.response_memory import ResponseMemory
from ottla.sim.loop import SimLoop
from tests.server.core.groups.offsets_partition import CoordinatorHost
from tests.support.waiting import wait_until_async

PORT = 9092
TOPIC_IDS = {"t": bytes(15) + b"\x71", "u": bytes(15) + b"\x72"}
_SIZE = Struct(">i")


class OurBroker:
    """A broker that leads all partitions."""

    port = PORT
    topic_ids = TOPIC_IDS

    def __init__(self, loop: SimLoop, *, with_offsets_topic: bool = True, **config: Any) -> None:
        """`config` has other settings of the group coordinator than the default."""
        self.loop, self.created = loop, list[str]()
        self.image = _image(with_offsets_topic)
        self.host = CoordinatorHost(loop, count=3 if with_offsets_topic else 0)
        self.groups = self.host.coordinators(GroupsConfig(group_initial_rebalance_delay_ms=0, **config))
        clock, deadlines = self.host.clock, self.host.deadlines
        services = Services(
            node_id=1,
            cluster_id="cluster",
            clock=clock,
            deadlines=deadlines,
            entropy=SystemEntropy(),
            throttler=Throttler(QuotaManager(Windows(11, 1_000), Windows(11, 1_000)), clock, deadlines),
            tasks=Tasks(lambda error: pytest.fail(repr(error))),
            response_memory=ResponseMemory(clock, deadlines),
        )
        services.broker = cast("Any", self)
        listener = Listener("PLAINTEXT", "broker", "127.0.0.1", PORT, SecurityProtocol.PLAINTEXT)
        self.pipeline = RequestPipeline(served_apis(apis, "broker"), listener, services)
        self.run(self._start())

    @property
    def auto_creation(self) -> Any:
        return SimpleNamespace(create=self.created.extend)

    def connect(self, client_id: str) -> "OurConnection":
        return OurConnection(self, client_id)

    def run(self, work: Any) -> Any:
        return self.loop.run_until_complete(work)

    async def _start(self) -> None:
        self.host.elect_all()
        await asyncio.sleep(0.1)


class OurConnection:
    """A connection that passes request frames to the pipeline and decodes the response frames."""

    def __init__(self, broker: OurBroker, client_id: str) -> None:
        self._broker, self._client_id = broker, client_id
        services = broker.pipeline.services
        resources = ConnectionResources(
            services.clock, services.deadlines, services.response_memory, lambda gathered: None
        )
        self._connection = Connection(
            broker.pipeline, resources, identity=1, frame_bytes_max=0, on_close=lambda connection: None
        )
        self._connection.session = Session(ANONYMOUS, "127.0.0.1")
        self._waiting: deque[tuple[str, int, list[Any]]] = deque()

    def send(self, api: str, version: int, request: Message) -> None:
        async def accept() -> None:
            self.accept(api, version, request)

        self._broker.run(accept())

    def accept(self, api: str, version: int, request: Message) -> None:
        """Pass the request to the pipeline. Called on the event loop."""
        frame, response = bytearray(), list[Any]()
        put_request_header(frame, REQUESTS[api].key, version, 7, self._client_id)
        request.write(frame, version)
        self._waiting.append((api, version, response))
        given = self._broker.pipeline.accept(memoryview(frame), self._connection)
        if isinstance(given, Deferred):
            given.on_result(response.append)
        else:
            response.append(given)

    def receive(self) -> Any:
        api, version, response = self._waiting.popleft()
        self._broker.run(wait_until_async(lambda: response, f"the response to {api}"))
        return _decoded(bytes(response[0]), REQUESTS[api].key, version)

    def is_silent(self) -> bool:
        self._broker.run(asyncio.sleep(0.2))
        return not self._waiting[0][2]


def _decoded(frame: bytes, key: int, version: int) -> Message:
    assert _SIZE.unpack_from(frame)[0] == len(frame) - 4, "a frame begins with its length"
    correlation_id, at = read_response_header(frame[4:], response_header_version(key, version))
    assert correlation_id == 7
    source = Reader(frame[4:], at)
    response = response_class(key).read(source, version)
    assert not source.remaining, "nothing follows a response"
    return response


def _image(with_offsets_topic: bool) -> MetadataImage:
    endpoint = BrokerEndpoint(name="PLAINTEXT", host="127.0.0.1", port=PORT, security_protocol=0)
    broker = RegisterBrokerRecord(broker_id=1, broker_epoch=1, fenced=False, end_points=[endpoint])
    image = apply(EMPTY, broker)
    topics = dict(TOPIC_IDS)
    if with_offsets_topic:
        topics[GROUP_METADATA_TOPIC] = bytes(15) + b"\x73"
    for name, topic_id in topics.items():
        image = apply(image, TopicRecord(name=name, topic_id=Uuid(topic_id)))
        for index in range(3):
            record = PartitionRecord(partition_id=index, topic_id=topic_id, replicas=[1], isr=[1], leader=1)
            image = apply(image, record)
    return image
