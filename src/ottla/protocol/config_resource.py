"""Resources that can be configured, such as topics and brokers (`ConfigResource`)."""

from enum import IntEnum
from typing import NamedTuple


class ConfigResourceType(IntEnum):
    """The types of configurable resource. Java: `ConfigResource.Type`."""

    UNKNOWN = 0
    TOPIC = 2
    BROKER = 4
    BROKER_LOGGER = 8
    CLIENT_METRICS = 16
    GROUP = 32


class ConfigResource(NamedTuple):
    """A configurable resource. For a broker, the name is its id, or empty for the cluster-wide default.

    Java: `ConfigResource`.
    """

    type: ConfigResourceType
    name: str
