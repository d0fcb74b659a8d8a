"""Validates the JSON Web Tokens that an identity provider issues (RFC 7519, KIP-768)."""

from collections.abc import Callable
from typing import Any, Final, NamedTuple

import jwt

from ottla.server.core.security.sasl.mechanism import Identity
from ottla.server.core.security.sasl.oauth_bearer import InvalidToken

_ALGORITHMS: Final = [
    "RS256",
    "RS384",
    "RS512",
    "PS256",
    "PS384",
    "PS512",
    "ES256",
    "ES384",
    "ES512",
    "EdDSA",
]
"""The accepted algorithms. All are asymmetric, because an HMAC could be forged using the provider's public
key."""
_CHARACTERS_MAX: Final = 100_000
"""Maximum token length. Unauthenticated clients could otherwise block the event loop with huge tokens."""
_TIME_MAX_S: Final = 2**63 // 1000
"""The latest acceptable expiry time, since responses carry the session lifetime as 64-bit milliseconds."""


class TokenRules(NamedTuple):
    """The rules that a valid token must satisfy, named after Kafka's `sasl.oauthbearer.*` settings."""

    expected_issuer: str | None
    """The issuer that a token must come from, or None to accept any issuer."""
    expected_audience: tuple[str, ...]
    """A token must name one of these audiences. If empty, any audience is accepted."""
    sub_claim_name: str = "sub"
    """The claim that holds the user name."""
    clock_skew_seconds: int = 30


class AccessTokens:
    """Validates access tokens (`BrokerJwtValidator`)."""

    def __init__(
        self, rules: TokenRules, find_key: Callable[[str | None], Any], wall_ms: Callable[[], int]
    ) -> None:
        """Create a validator.

        Args:
            rules: The rules that tokens must satisfy.
            find_key: Looks up one of the provider's public keys by id, returning None if it is unknown.
            wall_ms: Returns the current wall-clock time in milliseconds.
        """
        self._rules = rules
        self._find_key = find_key
        self._wall_ms = wall_ms

    def validate(self, token: str) -> Identity:
        """Validate a token and return the identity that it carries. Raises InvalidToken."""
        if len(token) > _CHARACTERS_MAX:
            raise InvalidToken(f"The token is longer than {_CHARACTERS_MAX} characters")

        rules = self._rules
        try:
            key_id = jwt.get_unverified_header(token).get("kid")
            key = self._find_key(key_id)
            if key is None:
                raise InvalidToken(f"The identity provider has no key {key_id!r}")
            claims = jwt.decode(
                token,
                key,
                algorithms=_ALGORITHMS,
                issuer=rules.expected_issuer,
                audience=rules.expected_audience or None,
                options={
                    "require": ["exp", "iat"],
                    "verify_aud": bool(rules.expected_audience),
                    "verify_iss": rules.expected_issuer is not None,
                    "verify_sub": False,
                    # The library would read the system clock, so `_identity` checks the times instead.
                    "verify_exp": False,
                    "verify_iat": False,
                    "verify_nbf": False,
                },
            )
        except (jwt.PyJWTError, ValueError, TypeError) as error:
            raise InvalidToken(f"{type(error).__name__}: {error}") from None

        return self._identity(claims)

    def _identity(self, claims: dict[str, Any]) -> Identity:
        user = claims.get(self._rules.sub_claim_name)
        expires_s = claims["exp"]
        valid_from_s = claims.get("nbf", 0)

        if not isinstance(user, str) or not user.strip():
            raise InvalidToken(f"The {self._rules.sub_claim_name} claim does not contain a user name")
        if not all(
            isinstance(time, int | float) and time < _TIME_MAX_S for time in (expires_s, valid_from_s)
        ):
            raise InvalidToken("The exp or nbf claim is not a valid time")

        now_s = self._wall_ms() / 1000
        skew_s = self._rules.clock_skew_seconds
        if now_s - skew_s >= expires_s:
            raise InvalidToken("The token has expired")
        if now_s + skew_s < valid_from_s:
            raise InvalidToken("The token is not valid yet")

        return Identity(user.strip(), expires_ms=int(expires_s * 1000))
