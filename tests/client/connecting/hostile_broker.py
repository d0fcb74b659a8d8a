"""A fake Kafka broker that tests can make misbehave."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from struct import Struct

from ottla.protocol.wire.catalogue import request_class
from ottla.protocol.wire.index import BY_KEY
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.api_versions_response import ApiVersion, ApiVersionsResponse
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.metadata_response import (
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponsePartition,
    MetadataResponseTopic,
)

_SIZE, _HEAD = Struct(">i"), Struct(">hhi")
TOPIC_ID = bytes(15) + b"1"
Reply = Message | bytes
"""A response, or bytes to send instead of one. Empty bytes: the client gets no response."""
Replies = Mapping[type[Message], Reply]


@asynccontextmanager
async def hostile_broker(replies: Replies, *, leader: int = 1) -> AsyncIterator[str]:
    """Yield the address of a broker that replies to requests of these classes as given.

    It answers ApiVersions and Metadata properly by default, and says that `leader` leads the only partition.
    """

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                (size,) = _SIZE.unpack(await reader.readexactly(_SIZE.size))
                reply = _reply(await reader.readexactly(size), {**proper, **replies})
                writer.write(reply)
                await writer.drain()
        except (asyncio.IncompleteReadError, asyncio.CancelledError, ConnectionError):
            writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    host, port = server.sockets[0].getsockname()
    proper = {ApiVersionsRequest: _versions(), MetadataRequest: metadata(host, port, leader)}
    async with server:
        yield f"{host}:{port}"


def metadata(host: str, port: int, leader: int) -> MetadataResponse:
    partition = MetadataResponsePartition(partition_index=0, leader_id=leader, leader_epoch=0)
    return MetadataResponse(
        brokers=[MetadataResponseBroker(node_id=1, host=host, port=port)],
        cluster_id="hostile",
        controller_id=1,
        topics=[MetadataResponseTopic(name="t", topic_id=TOPIC_ID, partitions=[partition])],
    )


def _versions() -> ApiVersionsResponse:
    return ApiVersionsResponse(
        api_keys=[
            ApiVersion(api_key=key, min_version=api.versions[0], max_version=api.versions[1])
            for key, api in BY_KEY.items()
        ]
    )


def _reply(request: bytes, replies: Replies) -> bytes:
    """Return the bytes to send for a request."""
    key, version, correlation = _HEAD.unpack_from(request)
    reply = replies.get(request_class(key), b"")
    if isinstance(reply, bytes):
        return reply
    out = bytearray(_SIZE.pack(correlation))
    if version >= BY_KEY[key].flexible_from and request_class(key) is not ApiVersionsRequest:
        out.append(0)
    reply.write(out, version)
    return _SIZE.pack(len(out)) + out
