"""A request to a cluster: the message, the node that must handle it, and how to read the response.

`client/connecting/cluster.py` makes the calls: it finds the node, waits for the response and retries.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Final, Generic, NamedTuple, TypeVar

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.message import Message

Result = TypeVar("Result")


class Node(NamedTuple):
    """Target: the node with this id."""

    id: int


class Coordinator(NamedTuple):
    """Target: the coordinator of a group or a transactional id."""

    key: str
    kind: int = 0
    """`key_type` of FindCoordinator: 0 groups, 1 transactions, 2 shares."""


class AnyNode:
    """Target: any node."""


class Controller:
    """Target: the controller according to the metadata.

    With KRaft this is a broker, which forwards the request to the active controller.
    """


CallTarget = Node | Coordinator | AnyNode | Controller
ANYONE: Final = AnyNode()
CONTROLLER: Final = Controller()


class RetriableError(Exception):
    """The response has a temporary error. The caller should retry, possibly with another node."""

    def __init__(self, code: ErrorCode, message: str | None = None) -> None:
        super().__init__(code.name)
        self.code = code
        self.message = message


@dataclass(frozen=True, slots=True)
class Call(Generic[Result]):
    """A request with its target.

    `read` converts the response to the result, or raises ApiError or RetriableError.
    """

    name: str
    """The call's name in timeout messages, as in Kafka's clients."""
    to: CallTarget
    request: Message
    read: Callable[[Any], Result]
    version_max: int | None = None
    """The highest version to use, if later ones need data that the client does not have."""


MOVED: Final = frozenset(
    {ErrorCode.NOT_CONTROLLER, ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_LEADER_OR_FOLLOWER}
)
"""Errors of a node that is no longer the right target."""
COORDINATOR_RETRIABLE: Final = frozenset(
    {
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.NOT_COORDINATOR,
    }
)


def raise_error(code: int, message: str | None = None, *, retriable: Iterable[ErrorCode] = ()) -> None:
    """Raise RetriableError for codes in `retriable`, ApiError for others, nothing for 0."""
    if code == 0:
        return
    error = error_code(code)
    if error in retriable:
        raise RetriableError(error, message)
    raise ApiError(error, message)


def topic_error(code: ErrorCode, topic: str, message: str | None = None) -> ApiError:
    """Return the error of a fetch or a write. As in Java, a missing permission names its topic."""
    if code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
        message = f"Not authorized to access topics: [{topic}]"
    return ApiError(code, message)


def error_code(code: int) -> ErrorCode:
    """Return the error code. Unknown numbers become UNKNOWN_SERVER_ERROR, as in Kafka's clients."""
    try:
        return ErrorCode(code)
    except ValueError:
        return ErrorCode.UNKNOWN_SERVER_ERROR


def error_of(code: int, message: str | None = None) -> ApiError | None:
    """Convert an error code and message to an exception. Returns None if `code` is 0."""
    return ApiError(error_code(code), message) if code else None
