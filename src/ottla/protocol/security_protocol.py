"""The security protocols that a listener can use (`SecurityProtocol`)."""

from enum import IntEnum
from typing import Final

GSSAPI_NO_PROTECTION: Final = b"\x01\0\0\0"
"""Tells GSSAPI not to add a security layer after authentication (RFC 4752). TLS protects the messages
instead."""


class SecurityProtocol(IntEnum):
    """The values of `listener.security.protocol.map`, numbered as they are in node registrations."""

    PLAINTEXT = 0
    SSL = 1
    SASL_PLAINTEXT = 2
    SASL_SSL = 3

    @property
    def is_encrypted(self) -> bool:
        return self in (SecurityProtocol.SSL, SecurityProtocol.SASL_SSL)

    @property
    def has_sasl(self) -> bool:
        """Whether clients authenticate with SASL."""
        return self in (SecurityProtocol.SASL_PLAINTEXT, SecurityProtocol.SASL_SSL)
