"""The numeric codes used in topology descriptions, which brokers store for tools (KIP-1331)."""

from enum import IntEnum


class NodeType(IntEnum):
    """The kinds of node in a Streams topology."""

    SOURCE = 1
    PROCESSOR = 2
    SINK = 3


class DescriptionStatus(IntEnum):
    """Whether a response includes the topology description.

    Java: `StreamsGroupTopologyDescriptionStatus`.
    """

    NOT_REQUESTED = 0
    NOT_STORED = 1
    ERROR = 2
    AVAILABLE = 3
