"""Principals, resources and operations for authorization (KIP-11), using Kafka's codes."""

from collections.abc import Callable
from enum import IntEnum
from typing import NamedTuple


class Operation(IntEnum):
    """Operations on resources. Java: `AclOperation`."""

    READ = 3
    WRITE = 4
    CREATE = 5
    DELETE = 6
    ALTER = 7
    DESCRIBE = 8
    CLUSTER_ACTION = 9
    DESCRIBE_CONFIGS = 10
    ALTER_CONFIGS = 11
    IDEMPOTENT_WRITE = 12
    CREATE_TOKENS = 13
    DESCRIBE_TOKENS = 14
    TWO_PHASE_COMMIT = 15


class ResourceType(IntEnum):
    """Types of protected resources. Java: `ResourceType`."""

    TOPIC = 2
    GROUP = 3
    CLUSTER = 4
    TRANSACTIONAL_ID = 5
    DELEGATION_TOKEN = 6
    USER = 7

    @property
    def title(self) -> str:
        """The name as it appears in logs, such as `TransactionalId`."""
        return self.name.title().replace("_", "")


class Resource(NamedTuple):
    """A protected resource."""

    type: ResourceType
    name: str


CLUSTER = Resource(ResourceType.CLUSTER, "kafka-cluster")


class Principal(NamedTuple):
    """An authenticated identity. Java: `KafkaPrincipal`."""

    type: str
    name: str

    @classmethod
    def parse(cls, text: str) -> "Principal":
        """Parse a principal such as `User:alice`."""
        type_, _, name = text.partition(":")
        return cls(type_, name)

    def __str__(self) -> str:
        return f"{self.type}:{self.name}"


ANONYMOUS = Principal("User", "ANONYMOUS")
"""The principal of clients that have not authenticated."""


class Session(NamedTuple):
    """The authenticated client behind a request. A forwarded request keeps the original session."""

    principal: Principal
    client_host: str
    """The client's IP address."""
    is_by_token: bool = False
    """Whether the client authenticated with a delegation token.

    Such a client may not create further tokens.
    """


PermissionCheck = Callable[[Operation, Resource], bool]
"""Returns whether a client may perform an operation on a resource."""


def allow_all(operation: Operation, resource: Resource) -> bool:
    """Allow everything, as brokers without an authorizer do."""
    return True
