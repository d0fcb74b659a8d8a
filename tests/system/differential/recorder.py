"""Send requests to a broker over blocking sockets, and record the responses as JSON.

Tests compare the recorded responses of Apache Kafka and Ottla. Values that differ between runs, such as ids,
ports and times, are replaced by descriptions.
"""

import re
import select
import socket
from collections.abc import Mapping
from copy import copy
from struct import Struct
from typing import Any

from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.primitives import Reader
from tests.support.waiting import wait_until

_SIZE = Struct(">i")
_TIME_RANGE = re.compile(r"\[-?\d+, -?\d+\]")
_UNAUTHORIZED = re.compile(r"Request (Request\(.*\) )?needs \w+ permission\.")
"""Kafka's message contains a description of objects. Some APIs send the error's own text instead."""
_DIRECTORY_ID = re.compile(r"directoryId=[\w-]{22}")
_TIME_MS_MIN = 1_750_000_000_000
"""Requests use earlier timestamps only, so later ones in responses are times of the broker's clock."""
UNKNOWN_ID = b"\x05" * 16
CONNECTION_CLOSED = "the broker closes the connection"


class ConnectionClosed(Exception):
    """The broker closed the connection without a response."""


class Connection:
    """A blocking connection to a broker."""

    def __init__(self, port: int, client_id: str = "talk", address: str = "") -> None:
        """`address` is the client's local address, by default any."""
        self._socket = socket.create_connection(("127.0.0.1", port), timeout=10, source_address=(address, 0))
        self._client_id = client_id

    def send(self, api: str, version: int, *requests: Message) -> None:
        """Send several requests with one write."""
        self._socket.sendall(b"".join(self.frame(api, version, request) for request in requests))

    def send_raw(self, data: bytes) -> None:
        self._socket.sendall(data)

    def receive(self, api: str, version: int) -> Any:
        key, frame = REQUESTS[api].key, self.receive_frame()
        correlation_id, at = read_response_header(frame, response_header_version(key, version))
        assert correlation_id == 7, "responses arrive in order"
        return response_class(key).read(Reader(frame, at), version)

    def set_timeout(self, seconds: float) -> None:
        """Set the timeout for receiving, after which TimeoutError is raised."""
        self._socket.settimeout(seconds)

    def is_readable(self, timeout_s: float) -> bool:
        """Wait until bytes arrive or the broker closes the connection. Return False on a timeout."""
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return bool(poll.poll(timeout_s * 1_000))

    def receive_frame(self) -> bytes:
        return self._read(_SIZE.unpack(self._read(4))[0])

    def receive_some(self) -> bytes:
        """Return the bytes that have arrived, or none if the broker closed the connection."""
        return self._socket.recv(65_536)

    def close(self) -> None:
        self._socket.close()

    def frame(self, api: str, version: int, request: Message) -> bytes:
        key, frame = REQUESTS[api].key, bytearray(4)
        put_request_header(frame, key, version, 7, self._client_id)
        request.write(frame, version)
        _SIZE.pack_into(frame, 0, len(frame) - 4)
        return bytes(frame)

    def _read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            try:
                more = self._socket.recv(size - len(data))
            except ConnectionResetError:
                more = b""
            if not more:
                raise ConnectionClosed
            data += more
        return data


class Recorder:
    """Sends requests to a broker and records the responses by label."""

    def __init__(self, port: int, controller_port: int = 0) -> None:
        self.port = port
        self._ports = (port, controller_port or port)
        self.responses: dict[str, Any] = {}
        self.topic_ids: dict[str, bytes] = {}
        self._masked: set[str] = set()
        self._address = ""
        self._connection = Connection(port)
        everything = self.send("metadata", 12, MetadataRequest(topics=[]))
        self.cluster_id = everything.cluster_id

    def set_timeout(self, seconds: float) -> None:
        """Set the time to wait for a response on the current connection."""
        self._connection.set_timeout(seconds)

    def with_controller(self) -> "Recorder":
        """Return a recorder for requests to the controller. Both share their recorded responses."""
        other = copy(self)
        other.port = self._ports[1]
        other._connection = other._connect()
        return other

    def from_address(self, address: str) -> "Recorder":
        """Return a recorder with another client address. Both share their recorded responses."""
        other = copy(self)
        other._address = address
        other._connection = other._connect()
        return other

    def record(self, label: str, api: str, version: int, request: Message) -> Any:
        """Send a request and record its response. Returns None if the broker closes the connection."""
        try:
            response = self.send(api, version, request)
        except ConnectionClosed:
            self._connection.close()
            self._connection = self._connect()
            self.add(label, CONNECTION_CLOSED)
            return None
        self.add(label, response)
        return response

    def record_unanswered(self, label: str, api: str, version: int, request: Message) -> None:
        """Send a request without a response, and record whether the connection stays open."""
        self._connection.send(api, version, request)
        try:
            self.send("api_versions", 0, ApiVersionsRequest())
        except (ConnectionClosed, BrokenPipeError):
            self._connection.close()
            self._connection = self._connect()
            self.add(label, CONNECTION_CLOSED)
        else:
            self.add(label, "the connection stays open")

    def send(self, api: str, version: int, request: Message) -> Any:
        self._connection.send(api, version, request)
        return self._connection.receive(api, version)

    def add(self, label: str, responses: Any) -> None:
        assert label not in self.responses, f"{label} was recorded before"
        self.responses[label] = self._to_json(responses)

    def mask(self, *fields: str) -> None:
        """Replace the values of these fields in all following recorded responses."""
        self._masked |= set(fields)

    def create(
        self,
        name: str,
        partitions: int = 1,
        configs: Mapping[str, str] | None = None,
    ) -> None:
        """Create a topic and wait until the broker leads it."""
        topic = CreatableTopic(
            name=name,
            num_partitions=partitions,
            replication_factor=1,
            configs=[CreatableTopicConfig(name=key, value=value) for key, value in (configs or {}).items()],
        )
        response = self.send("create_topics", 7, CreateTopicsRequest(topics=[topic], timeout_ms=10_000))
        assert response.topics[0].error_code == 0, response
        self.wait_for_topic(name, partitions)

    def wait_for_topic(self, name: str, partitions: int = 1) -> None:
        def is_led() -> bool:
            found = self._metadata(name)
            self.topic_ids[name] = bytes(found.topic_id)
            led = [each for each in found.partitions if each.leader_id == 1]
            return not found.error_code and len(led) == partitions and self._is_served(name, partitions)

        wait_until(is_led)

    def _is_served(self, name: str, partitions: int) -> bool:
        """Return whether the broker serves all partitions. It may not yet lead them when metadata says so."""
        asked = [ListOffsetsPartition(partition_index=index, timestamp=-1) for index in range(partitions)]
        topics = [ListOffsetsTopic(name=name, partitions=asked)]
        response = self.send("list_offsets", 1, ListOffsetsRequest(replica_id=-1, topics=topics))
        return not any(each.error_code for each in response.topics[0].partitions)

    def wait_for_no_topic(self, name: str) -> None:
        wait_until(lambda: bool(self._metadata(name).error_code))

    def close(self) -> None:
        self._connection.close()

    def _connect(self) -> Connection:
        return Connection(self.port, address=self._address)

    def _metadata(self, name: str) -> Any:
        request = MetadataRequest(topics=[MetadataRequestTopic(name=name)], allow_auto_topic_creation=False)
        response = self.send("metadata", 12, request)
        return response.topics[0]

    def _to_json(self, value: Any) -> Any:
        """Convert a value to JSON: lists are sorted, topic ids have names, and default values are omitted."""
        if isinstance(value, Message):
            return self._fields(value)
        if isinstance(value, dict):
            return {key: self._to_json(each) for key, each in value.items()}
        if isinstance(value, list):
            return sorted((self._to_json(each) for each in value), key=_order)
        if isinstance(value, bytes | bytearray | memoryview):
            return self._name_topic_id(bytes(value))
        if isinstance(value, str):
            return self._mask_text(value)
        if isinstance(value, bool) or not isinstance(value, int):
            return value
        if value >= _TIME_MS_MIN and value < 2 * _TIME_MS_MIN:
            return "a time"
        return "the port" if value in self._ports else value

    def _mask_text(self, text: str) -> str:
        text = _TIME_RANGE.sub("[from, to]", text).replace(self.cluster_id, "the cluster")
        text = _DIRECTORY_ID.sub("directoryId=", text)
        text = _UNAUTHORIZED.sub("Cluster authorization failed.", text)
        return "this host" if text in ("127.0.0.1", "localhost") else text

    def _fields(self, message: Message) -> dict[str, Any]:
        defaults = type(message)()
        values = {name: getattr(message, name) for name in message.FIELDS}
        self._store_topic_id(values)
        return {
            name: "hidden" if name in self._masked else self._to_json(value)
            for name, value in values.items()
            if value != getattr(defaults, name)
        }

    def _store_topic_id(self, values: Mapping[str, Any]) -> None:
        name, topic_id = values.get("name"), bytes(values.get("topic_id") or ZERO)
        if isinstance(name, str) and name and topic_id != ZERO:
            self.topic_ids.setdefault(name, topic_id)

    def _name_topic_id(self, value: bytes) -> str:
        names = {topic_id: name for name, topic_id in self.topic_ids.items()}
        return f"the id of {names[value]}" if value in names else value.hex()


def _order(value: Any) -> str:
    if not isinstance(value, dict):
        return str(value)
    keys = ("name", "topic", "topic_id", "partition_index", "index", "partition", "feature", "api_key")
    return " ".join(f"{value.get(key, '')!s:>6}" for key in keys) + str(value)
