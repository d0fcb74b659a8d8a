"""The entry types used by the generated message index."""

from typing import Final, NamedTuple

NEVER_FLEXIBLE: Final = 32767


class ApiEntry(NamedTuple):
    """One API in Apache Kafka 4.4. Version ranges are inclusive.

    `versions` excludes unstable versions, although the message classes support them.
    """

    key: int
    versions: tuple[int, int]
    flexible_from: int
    listeners: frozenset[str]
    request: tuple[str, str]
    """The module name and class name of the request."""
    response: tuple[str, str]


class RecordEntry(NamedTuple):
    """A type of metadata record or control record."""

    type: int
    versions: tuple[int, int]
    module: str
    name: str


class CoordinatorRecordEntry(NamedTuple):
    """A coordinator record type. In Kafka's schemas, the key's version serves as the type."""

    type: int
    key: tuple[str, str]
    """The module name and class name of the record's key."""
    value: tuple[str, str]
    value_versions: tuple[int, int]
