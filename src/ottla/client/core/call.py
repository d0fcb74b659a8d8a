"""A request to a cluster: the message, the node that must handle it, and how to read the response.

Calls are executed by `client/connecting/cluster.py`, which finds the node, waits for the response and handles
retries.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Final, Generic, NamedTuple, TypeVar

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.message import Message

Result = TypeVar("Result")


class Node(NamedTuple):
    """Addresses a call to the node with this id."""

    id: int


class Coordinator(NamedTuple):
    """Addresses a call to the coordinator for a group or transactional id."""

    key: str
    kind: int = 0
    """FindCoordinator's `key_type`: 0 for a group, 1 for a transaction, 2 for a share partition."""


class AnyNode:
    """Addresses a call to whichever node is available."""


class Controller:
    """Addresses a call to the node that the metadata names as the controller.

    With KRaft this is a broker, which forwards the request to the active controller.
    """


CallTarget = Node | Coordinator | AnyNode | Controller
ANYONE: Final = AnyNode()
CONTROLLER: Final = Controller()


class RetriableError(Exception):
    """The response contained a transient error. The caller should retry, possibly on another node."""

    def __init__(self, code: ErrorCode, message: str | None = None) -> None:
        super().__init__(code.name)
        self.code = code
        self.message = message


@dataclass(frozen=True, slots=True)
class Call(Generic[Result]):
    """A request, along with the node that it should be sent to.

    `read` converts the response to the result, or raises ApiError or RetriableError.
    """

    name: str
    """The call's name in timeout messages, as in Kafka's clients."""
    to: CallTarget
    request: Message
    read: Callable[[Any], Result]
    version_max: int | None = None
    """The highest API version to use, for cases where later versions need data that the client doesn't
    have."""


MOVED: Final = frozenset(
    {ErrorCode.NOT_CONTROLLER, ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_LEADER_OR_FOLLOWER}
)
"""Errors that mean the node is no longer the right target for the call."""
COORDINATOR_RETRIABLE: Final = frozenset(
    {
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.NOT_COORDINATOR,
    }
)


def raise_error(code: int, message: str | None = None, *, retriable: Iterable[ErrorCode] = ()) -> None:
    """Raise RetriableError if `code` is in `retriable`, or ApiError if it is any other non-zero code."""
    if code == 0:
        return
    error = error_code(code)
    if error in retriable:
        raise RetriableError(error, message)
    raise ApiError(error, message)


def topic_error(code: ErrorCode, topic: str, message: str | None = None) -> ApiError:
    """Build the error for a fetch or write. As in Java, an authorization failure names the topic."""
    if code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
        message = f"Not authorized to access topics: [{topic}]"
    return ApiError(code, message)


def error_code(code: int) -> ErrorCode:
    """Convert a number to an `ErrorCode`. As in Kafka's clients, unknown ones are UNKNOWN_SERVER_ERROR."""
    try:
        return ErrorCode(code)
    except ValueError:
        return ErrorCode.UNKNOWN_SERVER_ERROR


def error_of(code: int, message: str | None = None) -> ApiError | None:
    """Convert an error code and message to an exception. Returns None if `code` is 0."""
    return ApiError(error_code(code), message) if code else None
