"""Lists every message class with its name in Kafka."""

import re
import sys
from importlib import import_module
from pkgutil import iter_modules

import ottla.protocol.wire.messages
from ottla.protocol.wire.catalogue import message_class, metadata_record_class
from ottla.protocol.wire.index import COORDINATOR_RECORDS, METADATA_RECORDS
from ottla.protocol.wire.message import Message

METADATA_CLASSES = {metadata_record_class(type_) for type_ in METADATA_RECORDS}
COORDINATOR_CLASSES = {
    family: {message_class(place) for record in records.values() for place in (record.key, record.value)}
    for family, records in COORDINATOR_RECORDS.items()
}
_STORAGE = "org.apache.kafka.server.log.remote.metadata.storage.generated"
_OTHERS = {
    "QuorumStateData": "org.apache.kafka.raft.generated",
    "ProducerSnapshot": _STORAGE,
    "RemoteLogSegmentMetadataRecord": _STORAGE,
    "RemoteLogSegmentMetadataUpdateRecord": _STORAGE,
    "RemotePartitionDeleteMetadataRecord": _STORAGE,
}


def every_message() -> list[type[Message]]:
    """Return all message classes without the structs in them."""
    return [_message(module.name) for module in iter_modules(ottla.protocol.wire.messages.__path__)]


def _message(module: str) -> type[Message]:
    found = vars(import_module(f"ottla.protocol.wire.messages.{module}"))
    classes = [value for value in found.values() if isinstance(value, type) and issubclass(value, Message)]
    return next(one for one in classes if "VERSIONS" in vars(one) and one is not Message)


def versions(message: type[Message]) -> range:
    low, high = message.VERSIONS
    return range(low, high + 1)


def flexible_versions(message: type[Message]) -> range:
    """Return the flexible versions, which the first line of the message's module names."""
    headline = sys.modules[message.__module__].__doc__ or ""
    flexible = re.search(r"flexible from (\d+)", headline)
    return range(int(flexible[1]), message.VERSIONS[1] + 1) if flexible else range(0)


def written(message: Message, version: int) -> bytes:
    out = bytearray()
    message.write(out, version)
    return bytes(out)


def kafka_class(message: type[Message]) -> str:
    """Return the name of the Java class of a message."""
    name = message.__name__
    if name.endswith(("Request", "Response", "Header")):
        return f"org.apache.kafka.common.message.{name}Data"
    return f"{_package(message)}.{name}"


def _package(message: type[Message]) -> str:
    name = message.__name__
    if message in METADATA_CLASSES:
        return "org.apache.kafka.common.metadata"
    for family, classes in COORDINATOR_CLASSES.items():
        if message in classes:
            return f"org.apache.kafka.coordinator.{family}.generated"
    return _OTHERS.get(name, "org.apache.kafka.common.message")
