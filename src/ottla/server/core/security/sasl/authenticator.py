"""Drives SASL authentication for one connection (`SaslServerAuthenticator`)."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from ottla.server.core.security.sasl.mechanism import AuthenticationError, Identity, SaslServer

_REPEAT_MIN_MS = 1_000
"""The minimum interval between a client's re-authentications."""


class EnabledMechanism(NamedTuple):
    """A mechanism that is enabled on a listener."""

    create: Callable[[], SaslServer]
    session_max_ms: int
    """The session lifetime (`connections.max.reauth.ms`), or 0 if there is no limit."""


class SaslStep(NamedTuple):
    """The result of processing one SASL message from the client."""

    response: bytes
    session_ms: int | None = None
    """The session lifetime, or None if it is unlimited or authentication isn't complete yet."""


class SaslServerAuthenticator:
    """Tracks a client's authentication, including re-authentication before expiry (KIP-368)."""

    def __init__(self, mechanisms: Mapping[str, EnabledMechanism]) -> None:
        self.mechanisms = mechanisms
        self.is_open = False
        """Whether the client may send any request, rather than only authentication requests."""
        self.identity: Identity | None = None
        """The authenticated user, or None before the first authentication. The value stays set during
        re-authentication."""
        self.mechanism = ""
        """The mechanism requested in the latest SaslHandshake."""
        self.takes_raw_tokens = False
        """Whether the client sends raw SASL tokens, without a Kafka request header (SaslHandshake v0)."""
        self.early_requests = 0
        """The number of requests received before the first authentication."""
        self.is_refused = False
        """Whether the client has been sent a failure token that it must acknowledge. If so, the failure has
        already been logged."""
        self._server: SaslServer | None = None
        self._first_mechanism = ""
        self._is_limited = False
        self._repeated_ms = -_REPEAT_MIN_MS

    @property
    def is_started(self) -> bool:
        """Whether the handshake is complete, so that the next message is a SASL token."""
        return self._server is not None

    @property
    def claimed_user(self) -> str | None:
        """The user name that the client has claimed, but not yet proved."""
        return None if self._server is None else self._server.claimed_user

    def may_start(self, mono_ms: int) -> bool:
        """Return whether the client may send a SaslHandshake now."""
        if self.identity is None:
            return self._server is None
        return self._is_limited and mono_ms - self._repeated_ms >= _REPEAT_MIN_MS

    def start(self, mechanism: str, mono_ms: int, *, has_headers: bool) -> None:
        """Start authentication with one of `mechanisms`."""
        assert self.may_start(mono_ms), "checked by the caller"
        if self.identity is not None:
            self._repeated_ms = mono_ms

        self.is_open = False
        self.takes_raw_tokens = not has_headers
        self._server = self.mechanisms[mechanism].create()
        self.mechanism = mechanism

    def respond(self, message: bytes, wall_ms: int) -> SaslStep:
        """Process a SASL token and return the response. Raises AuthenticationError on failure."""
        assert self._server is not None, "started by a SaslHandshake"
        before = self.identity
        if before is not None and self.mechanism != self._first_mechanism:
            raise AuthenticationError(
                f"SASL mechanism '{self.mechanism}' requested by client is not supported for "
                f"re-authentication of mechanism '{self._first_mechanism}'"
            )

        response = self._server.respond(message)
        identity = self._server.identity
        if identity is None:
            return SaslStep(response)
        if before is not None and identity.user != before.user:
            raise AuthenticationError(
                "Cannot change principals during re-authentication from "
                f"User.{before.user}: User.{identity.user}"
            )

        self.identity = identity
        self._first_mechanism = self.mechanism
        self._server = None
        self.is_open = True
        self.takes_raw_tokens = False
        self.is_refused = False

        session_ms = self._session_ms(identity, wall_ms)
        self._is_limited = session_ms is not None
        return SaslStep(response, session_ms)

    def expire(self) -> None:
        """Expire the session. The client must re-authenticate before any other request."""
        self.is_open = False

    def _session_ms(self, identity: Identity, wall_ms: int) -> int | None:
        limits = [self.mechanisms[self.mechanism].session_max_ms or None]
        if identity.expires_ms is not None:
            limits.append(max(0, identity.expires_ms - wall_ms))
        return min((limit for limit in limits if limit is not None), default=None)
