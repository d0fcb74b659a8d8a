"""Creates a listener's SASL mechanisms from the configuration."""

from collections.abc import Callable
from functools import partial
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.net.sasl.jaas import parse_jaas
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import login_module, mechanism_text
from ottla.server.core.security.sasl.authenticator import EnabledMechanism
from ottla.server.core.security.sasl.mechanism import SaslServer
from ottla.server.core.security.sasl.plain import PlainServer, users_of
from ottla.server.core.security.sasl.scram import ScramServer
from ottla.server.core.security.sasl.scram_users import ScramUsers
from ottla.server.node.configuration.settings import token_secret
from ottla.server.node.security.token_rules import required_url, token_rules
from ottla.server.requests.context import Services

_SESSION_MAX: Final = "connections.max.reauth.ms"


class MechanismFactory:
    """Creates the SASL mechanisms that are enabled on one listener."""

    def __init__(self, services: Services, listener: str, values: BrokerValues) -> None:
        self._services = services
        self._listener = listener
        self._values = values

    async def enabled(self) -> dict[str, EnabledMechanism]:
        """Return the enabled mechanisms, keyed by name. Raises ConfigException."""
        names = self._values.words("sasl.enabled.mechanisms")
        if not names:
            raise ConfigException(
                "sasl.enabled.mechanisms is empty, so clients can't authenticate on listener "
                f"{self._listener}."
            )

        try:
            return {
                name: EnabledMechanism(await self._server(name), self._session_max_ms(name)) for name in names
            }
        except ConfigException as error:
            if self._values.is_given("sasl.enabled.mechanisms"):
                raise
            reason = str(error).removesuffix(".")
            raise ConfigException(
                f"{reason}. sasl.enabled.mechanisms is not set, so GSSAPI (Kerberos) is used. Set it, for "
                "example to SCRAM-SHA-512."
            ) from None

    def _session_max_ms(self, mechanism: str) -> int:
        """Return the maximum session lifetime in ms. As in Kafka, 0 or less means no limit."""
        own = mechanism_text(self._values, mechanism, _SESSION_MAX)
        values = self._values if own is None else BrokerValues({_SESSION_MAX: own})
        return max(0, values.number(_SESSION_MAX))

    async def _server(self, mechanism: str) -> Callable[[], SaslServer]:
        """Return a factory that creates SASL servers for `mechanism`."""
        match mechanism:
            case "PLAIN":
                return partial(PlainServer, users_of(login_module(mechanism, self._listener, self._values)))
            case "SCRAM-SHA-256" | "SCRAM-SHA-512":
                services = self._services
                users = ScramUsers(mechanism, services.image, services.cluster_id, token_secret(self._values))
                return lambda: ScramServer(mechanism, users.find, services.entropy.uuid().hex())
            case "OAUTHBEARER":
                return await self._oauth_bearer()
            case "GSSAPI":
                return self._gssapi()
            case _:
                raise ConfigException(
                    f"SASL mechanism {mechanism} on listener {self._listener} is not supported. Choose a "
                    "different one in sasl.enabled.mechanisms."
                )

    def _gssapi(self) -> Callable[[], SaslServer]:
        from ottla.net.kerberos import KerberosKeys, KerberosService
        from ottla.server.core.security.kerberos_names import KerberosNames
        from ottla.server.core.security.sasl.gssapi import GssapiServer

        options = login_module("GSSAPI", self._listener, self._values).options
        service = KerberosService(KerberosKeys.read(options))

        rules = self._values.words("sasl.kerberos.principal.to.local.rules")
        names = KerberosNames(rules, service.default_realm)
        return lambda: GssapiServer(service.new_ticket_check(), names.user)

    async def _oauth_bearer(self) -> Callable[[], SaslServer]:
        from ottla.net.provider_endpoint import configured_endpoint
        from ottla.server.core.security.access_tokens import AccessTokens
        from ottla.server.core.security.sasl.oauth_bearer import OauthBearerServer
        from ottla.server.runtime.signing_keys import SigningKeys

        values = self._values
        url = required_url(values)
        rules = token_rules(values)
        clock = self._services.clock
        refresh_ms = values.number("sasl.oauthbearer.jwks.endpoint.refresh.ms")

        jaas = mechanism_text(values, "OAUTHBEARER", "sasl.jaas.config")
        options = {} if jaas is None else parse_jaas(jaas).options
        endpoint = configured_endpoint("sasl.oauthbearer.jwks.endpoint.url", url, options)

        keys = SigningKeys(endpoint, refresh_ms, clock, self._services.tasks)
        try:
            await keys.start()
        except (OSError, ValueError) as error:
            raise ConfigException(f"Can't fetch the identity provider's keys from {url}: {error}") from None

        tokens = AccessTokens(rules, keys.find, lambda: clock.now().wall_ms)
        return lambda: OauthBearerServer(tokens.validate)
