"""Deterministic random numbers for simulated nodes."""

from random import Random

from ottla.protocol.uuid import Uuid, format_uuid, is_reserved


class SimEntropy:
    """A simulated `Entropy` port, which always produces the same ids for the same seed."""

    def __init__(self, random: Random) -> None:
        self._random = random

    def uuid(self) -> Uuid:
        while True:
            uuid = Uuid(self._random.randbytes(16))
            if not is_reserved(uuid) and not format_uuid(uuid).startswith("-"):
                return uuid

    def below(self, bound: int) -> int:
        return self._random.randrange(bound)

    def jitter(self) -> float:
        """Return 0.

        The simulated network already varies every delay, and adding jitter would change how recorded seeds
        play out.
        """
        return 0
