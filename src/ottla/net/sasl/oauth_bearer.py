"""OAUTHBEARER: sends an access token (RFC 7628, KIP-255)."""

_ACKNOWLEDGEMENT = b"\x01"


class OauthBearer:
    """Authenticates with a token."""

    name = "OAUTHBEARER"

    def __init__(self, token: str) -> None:
        self._token = token

    def first(self) -> bytes:
        return f"n,,\x01auth=Bearer {self._token}\x01\x01".encode()

    def respond(self, challenge: bytes) -> bytes | None:
        # A node that rejects the token sends the reason, and then expects an acknowledgement.
        return _ACKNOWLEDGEMENT if challenge else None
