"""An identity provider that signs access tokens."""

import json
import time
from pathlib import Path
from typing import Any, Final

import jwt
from cryptography.hazmat.primitives.asymmetric import ec
from jwt.algorithms import ECAlgorithm

ISSUER, AUDIENCE, KEY_ID = "https://login.example", "kafka", "first"


def allowing(file: Path) -> str:
    """Return the value of KAFKA_OPTS that allows a file with keys or with a token."""
    return f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={file.as_uri()}"


class IdentityProvider:
    """Signs tokens for the user `ana`, and publishes its key."""

    def __init__(self) -> None:
        self._key: Final = ec.generate_private_key(ec.SECP256R1())

    @property
    def public_key(self) -> ec.EllipticCurvePublicKey:
        return self._key.public_key()

    def new_token(self, key_id: str = KEY_ID, **claims: Any) -> str:
        """Return a token. Claims that are None are left out."""
        now = int(time.time())
        usual = {"sub": "ana", "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + 600}
        given = {name: value for name, value in {**usual, **claims}.items() if value is not None}
        return jwt.encode(given, self._key, "ES256", {"kid": key_id})

    def properties(self, keys: Path, key_id: str = KEY_ID) -> dict[str, str]:
        """Write the file with the key, and return the properties of a node that accepts the tokens."""
        key = {**ECAlgorithm.to_jwk(self.public_key, as_dict=True), "kid": key_id, "use": "sig"}
        keys.write_text(json.dumps({"keys": [key]}))
        return {
            "sasl.oauthbearer.jwks.endpoint.url": keys.as_uri(),
            "sasl.oauthbearer.expected.issuer": ISSUER,
            "sasl.oauthbearer.expected.audience": AUDIENCE,
        }
