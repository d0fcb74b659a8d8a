"""Send a series of frames for one API and version, and check the outcome of each."""

import struct
from collections import Counter
from collections.abc import Iterable, Iterator
from random import Random
from typing import NamedTuple

from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import read_response_header, response_header_version
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import ProtocolError, Reader
from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.system.differential.recorder import Connection, ConnectionClosed
from tests.system.fuzz.excluded import is_excluded, read
from tests.system.fuzz.listeners import (
    BEFORE_LOGIN,
    BROKER,
    CONTROLLER,
    MECHANISMS,
    USERS,
    log_in,
    start_login,
)
from tests.system.fuzz.mutations import mutate
from tests.system.fuzz.requests import frame_of
from tests.system.fuzz.resources import Resources
from tests.system.fuzz.watched_node import WatchedNode

ANSWERED, CLOSED, WAITING, GARBLED = "answered", "closed", "waiting", "garbled"
_BEFORE_LOGIN = ("api_versions", "sasl_handshake", "sasl_authenticate")
"""APIs that are served before a login."""
_MUTATED_SHARE = 0.45
_TIMEOUT_S = 0.1
"""After this time, the client disconnects. The request may be waiting, for example for records."""


class Series(NamedTuple):
    """An API and version on one of the `listeners`."""

    listener: str
    api: str
    version: int

    def __str__(self) -> str:
        return f"{self.listener}:{self.api}:{self.version}"


class Finding(NamedTuple):
    """An error, with the number of the frame that preceded it."""

    series: Series
    number: int
    what: str


def all_series() -> Iterator[Series]:
    """Yield every supported API and version."""
    for listener in (BROKER, CONTROLLER, BEFORE_LOGIN, *USERS):
        for api in served_apis(apis, CONTROLLER if listener.startswith(CONTROLLER) else BROKER).values():
            low, high = api.entry.versions
            if listener == BEFORE_LOGIN:
                low = high  # requests are refused before their version matters
            yield from (Series(listener, api.name, version) for version in range(low, high + 1))


def send_frames(
    node: WatchedNode,
    resources: Resources,
    series: Series,
    numbers: Iterable[int],
    seed: int,
    counts: Counter[str],
) -> Iterator[Finding]:
    """Send the frames with these numbers and count their outcomes. Yields findings."""
    line = _connect(node, series, seed)
    for number in numbers:
        frame = frame_for(resources, series, number, seed)
        request = read(frame)
        if is_excluded(request):
            continue
        outcome, response = _send(line, series, frame)
        counts[outcome] += 1
        counts["decoded" if request else "not decoded"] += 1
        if wrong := node.faults() or _error_of(request, outcome) or _leak(series, resources, frame, response):
            yield Finding(series, number, wrong)
        if outcome != ANSWERED:
            line.close()
            try:
                line = _connect(node, series, number)
            except ConnectionRefusedError:
                yield Finding(series, number, "The node does not accept connections any more.")
                return
    line.close()


def _connect(node: WatchedNode, series: Series, number: int) -> Connection:
    line = Connection(node.ports[series.listener])
    if series.listener in USERS:
        log_in(line, USERS[series.listener])
    elif series.listener == BEFORE_LOGIN and series.api == "sasl_authenticate":
        start_login(line, MECHANISMS[number % len(MECHANISMS)])
    return line


def frame_for(resources: Resources, series: Series, number: int, seed: int) -> bytearray:
    """Return a frame that depends only on the seed and number, except for ids of the node's resources."""
    random = Random(f"{seed} {series} {number}")
    frame = frame_of(resources, series.api, series.version, random)
    if random.random() < _MUTATED_SHARE:
        mutate(frame, random)
    return frame


def _error_of(request: Message | None, outcome: str) -> str:
    if outcome == GARBLED:
        return "The response can't be decoded."
    if request is None and outcome == ANSWERED:
        return "A malformed request got a response."
    return ""


def _leak(series: Series, resources: Resources, frame: bytearray, response: bytes) -> str:
    """Return what the response contains that this client must not see."""
    if series.listener == BEFORE_LOGIN and response and series.api not in _BEFORE_LOGIN:
        return "A client got a response before its login."
    if series.listener in (BEFORE_LOGIN, *USERS):
        for secret in resources.secrets_from(USERS.get(series.listener)):
            if secret in response and secret not in frame:
                return f"A user got {secret!r} without a permission: {response[:500]!r}"
    return ""


def _send(line: Connection, series: Series, frame: bytearray) -> tuple[str, bytes]:
    """Send a frame and return its outcome, and the response if there is one."""
    line.set_timeout(_TIMEOUT_S)
    try:
        line.send_raw(struct.pack(">i", len(frame)) + frame)
        response = line.receive_frame()
    except TimeoutError:
        return WAITING, b""
    except (ConnectionClosed, BrokenPipeError, ConnectionResetError):
        return CLOSED, b""
    return ANSWERED if _is_valid(response, series) else GARBLED, response


def _is_valid(response: bytes, series: Series) -> bool:
    """Return whether the response can be decoded without remaining bytes."""
    key = REQUESTS[series.api].key
    try:
        _, at = read_response_header(response, response_header_version(key, series.version))
        source = Reader(response, at)
        response_class(key).read(source, series.version)
    except ProtocolError:
        return False
    return not source.remaining
