"""The interface that every SASL mechanism implements."""

from typing import Protocol


class SaslClient(Protocol):
    """The client side of one SASL exchange. Send `first()`, then `respond(challenge)` for each challenge."""

    @property
    def name(self) -> str:
        """The mechanism's name, as sent in SaslHandshake."""

    def first(self) -> bytes:
        """Return the first message."""

    def respond(self, challenge: bytes) -> bytes | None:
        """Return the next message, or None when finished. Raises ValueError if the node can't be trusted.

        This may take tens of milliseconds.
        """
