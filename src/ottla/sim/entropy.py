"""Deterministic random numbers for simulated nodes."""

from random import Random

from ottla.protocol.uuid import Uuid, is_reserved, uuid_text


class SimEntropy:
    """The `Entropy` port. The same seed gives the same ids."""

    def __init__(self, random: Random, seed: int) -> None:
        self._random = random
        self._jitter_random = Random(f"jitter {seed}")
        """Separate, so that a retry does not shift all later ids and faults of a seed."""

    def uuid(self) -> Uuid:
        while True:
            uuid = Uuid(self._random.randbytes(16))
            if not is_reserved(uuid) and not uuid_text(uuid).startswith("-"):
                return uuid

    def below(self, bound: int) -> int:
        return self._random.randrange(bound)

    def jitter(self) -> float:
        return self._jitter_random.uniform(-1, 1)
