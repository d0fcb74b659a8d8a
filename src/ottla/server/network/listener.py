"""A listener: the name, address and security protocol of a socket that accepts connections."""

from dataclasses import dataclass
from typing import Literal

from ottla.protocol.security_protocol import SecurityProtocol


@dataclass(frozen=True, slots=True)
class Listener:
    """A socket that accepts Kafka connections."""

    name: str
    kind: Literal["broker", "controller"]
    host: str
    port: int
    security_protocol: SecurityProtocol
