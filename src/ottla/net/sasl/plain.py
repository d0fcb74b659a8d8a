"""PLAIN: sends the user name and password in clear text (RFC 4616). Only use it with TLS."""


class Plain:
    """Authenticates with a password."""

    name = "PLAIN"

    def __init__(self, username: str, password: str) -> None:
        self._username = username
        self._password = password

    def first(self) -> bytes:
        return f"\0{self._username}\0{self._password}".encode()

    def respond(self, challenge: bytes) -> None:
        return None
