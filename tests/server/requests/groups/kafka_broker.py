"""Sends the requests to Apache Kafka over real connections."""

import socket
from collections import deque
from select import select
from struct import Struct
from typing import Any

from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.primitives import Reader
from tests.support.waiting import wait_until

_SIZE = Struct(">i")
_TOPICS = ("t", "u")


class KafkaBroker:
    """A new node, prepared for the requests."""

    def __init__(self, port: int) -> None:
        self.port = port
        self._connections: list[KafkaConnection] = []
        connection = self.connect("setup")
        topics = [CreatableTopic(name=name, num_partitions=3, replication_factor=1) for name in _TOPICS]
        connection.send("create_topics", 7, CreateTopicsRequest(topics=topics, timeout_ms=10_000))
        assert not any(topic.error_code for topic in connection.receive().topics)
        self.topic_ids = self._ids(connection)
        self._wait_for_coordinator(connection)

    def connect(self, client_id: str) -> "KafkaConnection":
        connection = KafkaConnection(self.port, client_id)
        self._connections.append(connection)
        return connection

    def close(self) -> None:
        for connection in self._connections:
            connection.close()

    def _ids(self, connection: "KafkaConnection") -> dict[str, bytes]:
        topics = [MetadataRequestTopic(name=name) for name in _TOPICS]
        connection.send("metadata", 12, MetadataRequest(topics=topics))
        return {topic.name: bytes(topic.topic_id) for topic in connection.receive().topics}

    def _wait_for_coordinator(self, connection: "KafkaConnection") -> None:
        def errors() -> tuple[int, int]:
            connection.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
            found = connection.receive().coordinators[0].error_code
            connection.send("list_groups", 4, ListGroupsRequest())
            return found, connection.receive().error_code

        wait_until(errors, "a coordinator", equals=(0, 0), interval_s=0.1)


class KafkaConnection:
    """One connection."""

    def __init__(self, port: int, client_id: str) -> None:
        self._socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self._client_id = client_id
        self._waiting: deque[tuple[int, int]] = deque()

    def send(self, api: str, version: int, request: Message) -> None:
        key, frame = REQUESTS[api].key, bytearray(4)
        put_request_header(frame, key, version, 7, self._client_id)
        request.write(frame, version)
        _SIZE.pack_into(frame, 0, len(frame) - 4)
        self._socket.sendall(frame)
        self._waiting.append((key, version))

    def receive(self) -> Any:
        key, version = self._waiting.popleft()
        frame = self._read(_SIZE.unpack(self._read(4))[0])
        _, at = read_response_header(frame, response_header_version(key, version))
        return response_class(key).read(Reader(frame, at), version)

    def is_silent(self) -> bool:
        return not select([self._socket], [], [], 0.3)[0]

    def close(self) -> None:
        self._socket.close()

    def _read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            more = self._socket.recv(size - len(data))
            assert more, "Kafka hung up"
            data += more
        return data
