"""Delegates the authentication and authorization of HTTP users to the Kafka cluster."""

from collections.abc import Collection
from dataclasses import fields, replace
from http import HTTPStatus
from typing import Any, Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.permissions import cluster_permissions, permissions_by_topic
from ottla.client.core.settings import ClientSettings, SaslMechanism
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import AuthenticationFailed, KafkaError
from ottla.web.errors import HttpError, unavailable
from ottla.web.tokens import login_name
from ottla.web.users import Credentials, User, unauthenticated_error

_SCRAM: Final[tuple[SaslMechanism, ...]] = ("SCRAM-SHA-512", "SCRAM-SHA-256")
_WITH_PASSWORD: Final[tuple[SaslMechanism, ...]] = (*_SCRAM, "PLAIN")
_TOPICS_PER_REQUEST: Final = 1_000
_TIMEOUT_MS: Final = 10_000
_ADVICE: Final = "Log in with your name and password for the Kafka cluster, or with a Bearer token."


def requires_authentication(settings: ClientSettings) -> bool:
    """Return whether a client with these settings authenticates to the cluster."""
    has_certificate = settings.ssl_keystore_location or settings.ssl_keystore_key
    return settings.security_protocol.startswith("SASL") or bool(has_certificate)


def has_http_credentials(settings: ClientSettings) -> bool:
    """Return whether the SASL mechanism uses a password or a token.

    These are the only kinds of credentials that a service can forward to Kafka.
    """
    return settings.sasl_mechanism in (*_WITH_PASSWORD, "OAUTHBEARER")


class ClusterAuthenticator:
    """Authenticates users against the same Kafka listener that the service itself uses."""

    def __init__(self, settings: ClientSettings, user_claim: str = "sub") -> None:
        """Users connect with the addresses and TLS options in `settings`, but their own credentials."""
        assert has_http_credentials(settings), "otherwise the brokers would not check the credentials"
        self._user_claim = user_claim

        names = [
            field.name for field in fields(ClientSettings) if field.name.startswith(("ssl_", "bootstrap_"))
        ]
        self._shared: dict[str, Any] = {name: getattr(settings, name) for name in names}
        self._shared["security_protocol"] = settings.security_protocol
        own = settings.sasl_mechanism

        # PLAIN sends the password itself, so never fall back to it if the service uses SCRAM.
        self._mechanisms = tuple(dict.fromkeys((own, *_SCRAM))) if own in _WITH_PASSWORD else _WITH_PASSWORD

    async def verify(self, credentials: Credentials) -> User:
        for settings in self._attempts(credentials):
            user = _ClusterUser(replace(settings, default_api_timeout_ms=_TIMEOUT_MS))
            if await user.load([]):
                user.name = login_name(credentials, self._user_claim)  # only parse a token once it's verified
                return user
        raise unauthenticated_error(_ADVICE)

    def _attempts(self, credentials: Credentials) -> list[ClientSettings]:
        if credentials.token:
            return [
                ClientSettings(
                    **self._shared, sasl_mechanism="OAUTHBEARER", sasl_oauth_token=credentials.token
                )
            ]

        account: dict[str, Any] = {"sasl_username": credentials.name, "sasl_password": credentials.password}
        mechanisms = self._mechanisms if credentials.name else ()
        return [
            ClientSettings(**self._shared, **account, sasl_mechanism=mechanism) for mechanism in mechanisms
        ]


class _ClusterUser(User):
    """A Kafka user whose permissions are cached for the session, without keeping a connection open."""

    settings: ClientSettings

    def __init__(self, settings: ClientSettings) -> None:
        super().__init__()
        self.settings = settings
        self._permissions: dict[str | None, frozenset[Operation]] = {}

    async def require(self, operation: Operation, topic: str | None) -> None:
        if not await self.permitted(operation, [topic]):
            resource = "the cluster" if topic is None else f"the topic {topic}"
            text = f"This request needs the Kafka permission {operation.name} on {resource}."
            raise HttpError(HTTPStatus.FORBIDDEN, text)

    async def permitted(self, operation: Operation, topics: Collection[Any]) -> Collection[str]:
        missing = [topic for topic in topics if topic not in self._permissions]
        if missing and not await self.load(missing):
            raise unauthenticated_error(_ADVICE)
        return {topic for topic in topics if operation in self._permissions.get(topic, ())}

    async def load(self, topics: Collection[str | None]) -> bool:
        """Log in and fetch these permissions. Return False if authentication fails. Raises HttpError."""
        cluster = Cluster(self.settings.addresses, self.settings, lambda _: None)
        try:
            if not topics:
                await cluster.refresh([])  # needs no permission, so brokers won't log a denial
            if None in topics:
                self._permissions[None] = await cluster.call(cluster_permissions())
            names = [topic for topic in topics if topic is not None]
            for start in range(0, len(names), _TOPICS_PER_REQUEST):
                call = permissions_by_topic(names[start : start + _TOPICS_PER_REQUEST])
                self._permissions.update((await cluster.call(call)).items())
        except AuthenticationFailed:
            return False
        except KafkaError as error:
            raise unavailable(f"The cluster can't verify the credentials now: {error}") from None
        finally:
            await cluster.close()
        return True
