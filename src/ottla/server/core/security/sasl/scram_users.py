"""Looks up SCRAM credentials for users and delegation tokens in the metadata."""

import hmac
from base64 import b64encode
from collections.abc import Callable
from functools import lru_cache
from typing import Final

from ottla.protocol.scram import ITERATIONS_MIN, SCRAM_HASHES, scram_salt
from ottla.server.core.metadata.delegation_tokens import TokenSecret
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.scram import ScramCredential, ScramKey, ScramMechanism, credential_of
from ottla.server.core.security.sasl.mechanism import Identity
from ottla.server.core.security.sasl.scram import ScramUser

_TOKENS_CACHED_MAX: Final = 10_000


class ScramUsers:
    """The credential lookup for one SCRAM mechanism."""

    def __init__(
        self,
        mechanism: str,
        image: Callable[[], MetadataImage],
        secret: str,
        token_secret: TokenSecret | None = None,
    ) -> None:
        """Create the lookup.

        Args:
            mechanism: The SASL mechanism name, such as `SCRAM-SHA-256`.
            image: Returns the current metadata image.
            secret: A string that all nodes share and that unauthenticated clients can't know. The salts for
                unknown users are derived from this string, so the salts are the same on every node.
            token_secret: The delegation token key, or None if delegation tokens are disabled.
        """
        self._mechanism = ScramMechanism[mechanism.replace("-", "_")]
        self._image = image
        self._secret = secret.encode()
        self._token_secret = token_secret
        # Cache the token credentials, because computing one blocks the node for a few milliseconds.
        self._token_credential = lru_cache(_TOKENS_CACHED_MAX)(self._compute_token_credential)

    def find(self, name: str, is_token: bool) -> ScramUser:
        """Look up a user's or token's credential. Unknown names get a dummy that accepts no password."""
        image = self._image()
        if is_token:
            token = image.delegation_tokens.get(name)
            if token is not None and self._token_secret is not None:
                credential = self._token_credential(name, self._token_secret)
                return ScramUser(credential, Identity(token.owner.partition(":")[2], token.expiry_ms, True))
            return ScramUser(self._dummy_credential(name), Identity(name))

        credential = image.scram.get(ScramKey(self._mechanism, name)) or self._dummy_credential(name)
        return ScramUser(credential, Identity(name))

    def _compute_token_credential(self, token_id: str, secret: TokenSecret) -> ScramCredential:
        """Derive a credential that accepts a token's secret as its password."""
        password = b64encode(secret.hmac_of(token_id)).decode()
        salt = self._salt(token_id)
        salted = SCRAM_HASHES[self._mechanism.title].salted_password(password, salt, ITERATIONS_MIN)
        return credential_of(self._mechanism, salted, salt, ITERATIONS_MIN)

    def _dummy_credential(self, name: str) -> ScramCredential:
        """Return a dummy credential that accepts no password.

        The same name always gets the same salt, so that a client can't tell the dummy from a real user.
        """
        return ScramCredential(self._salt(name), b"", b"", ITERATIONS_MIN)

    def _salt(self, name: str) -> bytes:
        return scram_salt(hmac.digest(self._secret, name.encode(), SCRAM_HASHES[self._mechanism.title].name))
