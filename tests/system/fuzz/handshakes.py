"""Send valid and corrupt TLS handshakes, and plaintext requests, to an encrypted listener."""

import ssl
from collections import Counter
from collections.abc import Iterable, Iterator
from random import Random
from typing import Final

from tests.system.differential.recorder import Connection
from tests.system.fuzz.listeners import TLS
from tests.system.fuzz.mutations import mutate
from tests.system.fuzz.resources import Resources
from tests.system.fuzz.series import ANSWERED, CLOSED, WAITING, Finding, Series, frame_for
from tests.system.fuzz.watched_node import WatchedNode

HANDSHAKES: Final = Series(TLS, "api_versions", 3)
"""The request that follows a successful handshake."""
_DAMAGED_SHARE, _UNENCRYPTED_SHARE = 0.3, 0.1
_MESSAGES_MAX: Final = 6
_VERSIONS: Final = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
_TIMEOUT_S: Final = 0.1


def send_handshakes(
    node: WatchedNode,
    resources: Resources,
    series: Series,
    numbers: Iterable[int],
    seed: int,
    counts: Counter[str],
) -> Iterator[Finding]:
    """Open a connection for each number, and count the outcomes. Yields findings.

    Damaged messages depend on the seed and number, but not the keys in them.
    """
    for number in numbers:
        random = Random(f"{seed} {series} {number}")
        frame = bytes(frame_for(resources, series, number, seed))
        line = Connection(node.ports[TLS])
        line.set_timeout(_TIMEOUT_S)
        try:
            if random.random() < _UNENCRYPTED_SHARE:
                line.send_raw(frame)
            else:
                _shake_hands(line, random, frame)
            counts[ANSWERED if line.receive_some() else CLOSED] += 1
        except TimeoutError:
            counts[WAITING] += 1
        except OSError:
            counts[CLOSED] += 1
        line.close()
        if wrong := node.faults():
            yield Finding(series, number, wrong)


def _shake_hands(line: Connection, random: Random, frame: bytes) -> None:
    """Start TLS, with damage to some of the messages, and then send a frame. Raises OSError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = random.choice(_VERSIONS)
    received, sent = ssl.MemoryBIO(), ssl.MemoryBIO()
    client, is_done = context.wrap_bio(received, sent), False
    for _ in range(_MESSAGES_MAX):
        try:
            client.do_handshake()
            client.write(frame)
            is_done = True
        except ssl.SSLWantReadError:
            pass
        message = bytearray(sent.read())
        if random.random() < _DAMAGED_SHARE:
            mutate(message, random)
        line.send_raw(bytes(message))
        if is_done:
            return
        received.write(line.receive_some())
