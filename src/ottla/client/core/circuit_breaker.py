"""A circuit breaker for each key, for readers in which other keys wait while a record is retried."""

from collections import OrderedDict
from collections.abc import Callable
from hashlib import blake2b
from typing import Final

OPEN_S: Final = 3_600
KEYS_MAX: Final = 10_000
_DIGEST_BYTES: Final = 16


class CircuitBreaker:
    """The keys that had a dead letter in the last hour. Their records get no retries.

    So a device that keeps sending invalid records delays the other keys only once. A success does not close
    the breaker, because such a device can send valid records in between. Null keys have no breaker.
    """

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._closes_s = OrderedDict[tuple[str, bytes], float]()
        """By topic and digest of the key, the earliest first. Digests bound the memory for long keys."""

    def is_open(self, topic: str, key: bytes | None) -> bool:
        closes_s = None if key is None else self._closes_s.get(_entry(topic, key))
        return closes_s is not None and self._now_s() < closes_s

    def open(self, topic: str, key: bytes | None) -> None:
        """Note a dead letter. Beyond `KEYS_MAX`, the key with the oldest letter gets its retries back."""
        if key is None:
            return
        entry = _entry(topic, key)
        self._closes_s[entry] = self._now_s() + OPEN_S
        self._closes_s.move_to_end(entry)
        if len(self._closes_s) > KEYS_MAX:
            self._closes_s.popitem(last=False)

    def close(self, topic: str, key: bytes | None) -> None:
        """Give a key its retries back."""
        if key is not None:
            self._closes_s.pop(_entry(topic, key), None)


def _entry(topic: str, key: bytes) -> tuple[str, bytes]:
    return topic, blake2b(key, digest_size=_DIGEST_BYTES).digest()
