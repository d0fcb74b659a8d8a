"""Signed JWTs that a client presents to obtain a token (RFC 7523, section 2.2; SMART Backend Services)."""

from secrets import token_hex
from typing import Final

import jwt
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from ottla.client.runtime.ports import wall_ms

ASSERTION_TYPE: Final = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
_LIFETIME_S: Final = 240
"""How long an assertion is valid. SMART allows at most five minutes, and we leave a margin because the
server's clock may be behind ours."""
_BY_CURVE: Final = {"secp256r1": "ES256", "secp384r1": "ES384", "secp521r1": "ES512"}


class Signer:
    """Signs assertions with one key."""

    def __init__(self, pem: str, rsa_algorithm: str) -> None:
        """Load the private key, raising ValueError if it can't be used for signing."""
        try:
            key = load_pem_private_key(pem.encode(), password=None)
        except (ValueError, TypeError, UnsupportedAlgorithm):
            key = None

        if isinstance(key, rsa.RSAPrivateKey):
            self._algorithm = rsa_algorithm
        elif isinstance(key, ec.EllipticCurvePrivateKey) and key.curve.name in _BY_CURVE:
            self._algorithm = _BY_CURVE[key.curve.name]
        else:
            raise ValueError("Provide an RSA or EC signing key in PEM format, without a password")
        self._key: rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey = key

    def assertion(self, client_id: str, audience: str, key_id: str | None) -> str:
        """Sign a new assertion. Servers accept each assertion only once."""
        now_s = wall_ms() // 1000
        times = {"iat": now_s, "exp": now_s + _LIFETIME_S}
        claims = {"iss": client_id, "sub": client_id, "aud": audience, "jti": token_hex(), **times}
        return jwt.encode(claims, self._key, self._algorithm, {"kid": key_id} if key_id else None)
