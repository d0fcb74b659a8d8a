"""Reserve free ports on this machine.

A server may take seconds to bind its port. To keep other tests from taking the port in the meantime, a
process locks one byte of a shared file for each port that it has recently chosen.
"""

import fcntl
import os
import secrets
import tempfile
from collections import deque
from contextlib import suppress

from ottla.server.node.system.ports import is_free

_PORTS = range(10_000, 16_000)
"""Below the ports that nodes choose themselves."""
_RESERVED_MAX = 100
_LOCKS = os.open(f"{tempfile.gettempdir()}/ottla-test-ports-{os.getuid()}", os.O_CREAT | os.O_WRONLY, 0o600)
_reserved = deque[int]()


def free_ports(count: int) -> list[int]:
    """Return different ports on which no process listens."""
    return [consecutive_free_ports(1)[0] for _ in range(count)]


def consecutive_free_ports(count: int) -> list[int]:
    """Return free ports with consecutive numbers, as `ottla start --nodes` uses them."""
    while len(_reserved) > _RESERVED_MAX:
        fcntl.lockf(_LOCKS, fcntl.LOCK_UN, 1, _reserved.popleft())
    while True:
        first = secrets.choice(_PORTS)
        ports = list(range(first, first + count))
        if all(port not in _reserved and is_free(port) for port in ports):
            with suppress(BlockingIOError, PermissionError):  # another process has a lock
                fcntl.lockf(_LOCKS, fcntl.LOCK_EX | fcntl.LOCK_NB, count, first)
                _reserved.extend(ports)
                return ports
