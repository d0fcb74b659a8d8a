"""Two clients that send the same requests to one node, one through the fast paths and one through the general
path.

Each client has its own topic and group, named after it. The general twin changes its client id with every
request, so none of its requests counts as a repeat.
"""

import asyncio
import re
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from struct import Struct
from typing import Any

from ottla.protocol.records.batch import LOG_APPEND_TIME, LOG_APPEND_TIME_FLAG, batches, set_max_timestamp
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from tests.server.requests.node_in_process import Client, RunningNode, decoded

_INT32 = Struct(">i")
_TIME = re.compile(r"\d{13,}")
Request = Callable[["Twin"], Message]


class Twin:
    """One of the two clients. Its connections are opened when they are needed."""

    def __init__(self, name: str, node: RunningNode, stack: AsyncExitStack, *, repeats: bool) -> None:
        self.name = name
        self.topic_id: bytes = ZERO
        self._node, self._stack, self._repeats = node, stack, repeats
        self._connections: dict[str, Client] = {}
        self._correlation = 0

    async def ask(self, connection: str, api: str, version: int, requests: Sequence[Request]) -> list[Any]:
        """Send requests with one write. Return their responses, and None if the node then disconnects."""
        if connection not in self._connections:
            self._connections[connection] = await self._stack.enter_async_context(self._node.connection())
        client, messages = self._connections[connection], [request(self) for request in requests]
        frames = [self._frame(api, version, message) for message in messages]
        if getattr(messages[0], "acks", None) == 0:
            api, version = "api_versions", 0  # its response shows that the connection is still open
            client.send(b"".join(frames))
            frames = [self._frame(api, version, ApiVersionsRequest())]
        client.send(b"".join(frames))
        responses: list[Any] = []
        for frame in frames:
            try:
                response = await client.receive()
            except (asyncio.IncompleteReadError, ConnectionError):
                del self._connections[connection]
                return [*responses, None]
            assert response[:4] == frame[8:12], "each response has the correlation id of its request"
            responses.append(decoded(response, api, version))
        return responses

    def comparable(self, responses: Sequence[Any]) -> list[str]:
        """Return responses as text, without what differs between the twins: names, ids and the clock."""
        for response in responses:
            for topic in getattr(response, "responses", ()):
                for partition in getattr(topic, "partitions", ()):
                    partition.records = without_append_times(partition.records).hex()
        texts = [repr(each).replace(repr(self.topic_id), "id").replace(self.name, "") for each in responses]
        return [text if "records=" in text else _TIME.sub("time", text) for text in texts]

    def _frame(self, api: str, version: int, request: Message) -> bytes:
        self._correlation += 1
        frame, client_id = bytearray(_INT32.size), "client" if self._repeats else str(self._correlation)
        put_request_header(frame, REQUESTS[api].key, version, self._correlation, client_id)
        request.write(frame, version)
        _INT32.pack_into(frame, 0, len(frame) - _INT32.size)
        return bytes(frame)


def without_append_times(records: bytes | memoryview | None) -> bytearray:
    """Return batches without the times that the node has set. Of markers only the offset is left."""
    data, result = bytes(records or b""), bytearray()
    for position, header in batches(data):
        batch = bytearray(data[position : position + header.size])
        if header.attributes & LOG_APPEND_TIME_FLAG:
            set_max_timestamp(batch, LOG_APPEND_TIME, 0)
        result += batch[:8] if header.is_control else batch
    return result
