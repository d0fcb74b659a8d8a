"""Valid requests that the fuzzer does not send, as they would stop or slow the node or its other clients."""

from ottla.protocol.wire.catalogue import request_class
from ottla.protocol.wire.headers import read_header
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.alter_client_quotas_request import AlterClientQuotasRequest
from ottla.protocol.wire.messages.create_partitions_request import CreatePartitionsRequest
from ottla.protocol.wire.messages.create_topics_request import CreateTopicsRequest
from ottla.protocol.wire.messages.envelope_request import EnvelopeRequest
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion

_PARTITIONS_MAX = 50
"""Maximum of new partitions. Each one blocks the event loop for half a millisecond."""


def read(frame: bytes | bytearray) -> Message | None:
    """Decode a frame. Returns None if it is malformed."""
    try:
        header = read_header(frame)
        return request_class(header.key).read(Reader(frame, header.body_at), header.version)
    except (ProtocolError, UnsupportedVersion):
        return None


def is_excluded(request: Message | None) -> bool:
    match request:
        case EnvelopeRequest():
            return is_excluded(read(bytes(request.request_data)))
        case AlterClientQuotasRequest():  # a quota without a name is for all clients
            return any(part.entity_name is None for entry in request.entries for part in entry.entity)
        case UnregisterBrokerRequest():
            return request.broker_id == 1
        case CreatePartitionsRequest():
            return any(topic.count > _PARTITIONS_MAX for topic in request.topics)
        case CreateTopicsRequest():
            return sum(topic.num_partitions for topic in request.topics) > _PARTITIONS_MAX
    return False
