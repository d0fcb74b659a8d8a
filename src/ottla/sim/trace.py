"""Hashes everything that happens in a simulation, to check that the simulation is deterministic."""

from hashlib import blake2b


class Trace:
    """A running hash of all events, network traffic and disk writes."""

    def __init__(self) -> None:
        self._hash = blake2b(digest_size=16)
        self.events = 0

    def note(self, what: str, *details: object) -> None:
        self.events += 1
        self._hash.update(repr((what, details)).encode())

    def record_bytes(self, what: str, data: bytes | bytearray | memoryview) -> None:
        self.events += 1
        self._hash.update(what.encode())
        self._hash.update(data)

    def digest(self) -> str:
        """Return the hash of all events so far, as 32 hexadecimal digits."""
        return self._hash.hexdigest()
