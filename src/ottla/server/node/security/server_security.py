"""Builds the TLS and SASL settings for a node's own listeners."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import listener_values
from ottla.server.core.security.sasl.mechanism import AuthenticationError
from ottla.server.network.listener import Listener
from ottla.server.network.listener_security import ListenerSecurity
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.security.peer_security import node_listeners
from ottla.server.requests.context import Services

if TYPE_CHECKING:
    import ssl

    from ottla.net.tls.current_context import CurrentContext
    from ottla.net.tls.settings import TlsSettings


async def server_security(
    listener: Listener,
    config: NodeConfig,
    configs: BrokerConfigs,
    services: Services,
    tls_contexts: dict[str, "CurrentContext"],
) -> ListenerSecurity:
    """Set up a listener's security, adding any TLS context to `tls_contexts`. Raises ConfigException."""
    values = listener_values(configs.values, listener.name)
    protocol = listener.security_protocol

    mechanisms = None
    if protocol.has_sasl:
        from ottla.server.node.security.mechanism_factory import MechanismFactory

        mechanisms = await MechanismFactory(services, listener.name, values).enabled()
    if protocol.is_encrypted:
        tls_contexts[listener.name] = _tls(listener, config, configs)

    return ListenerSecurity(
        mechanisms=mechanisms,
        tls=tls_contexts.get(listener.name),
        user_of_certificate=_user_of_certificate(values) if protocol is SecurityProtocol.SSL else None,
        failed_authentication_delay_ms=values.number("connection.failed.authentication.delay.ms"),
        authentication_bytes_max=values.number("sasl.server.max.receive.size"),
        frame_bytes_max=values.number("socket.request.max.bytes"),
    )


def _tls(listener: Listener, config: NodeConfig, configs: BrokerConfigs) -> "CurrentContext":
    from ottla.net.tls.contexts import server_context
    from ottla.net.tls.self_test import check_nodes_can_connect
    from ottla.server.node.security.certificate_changes import check_certificates
    from ottla.server.node.security.listener_tls import listener_tls

    def create(settings: "TlsSettings") -> "ssl.SSLContext":
        # As in Kafka, the broker-wide ssl.client.auth setting doesn't apply to SASL listeners.
        own = f"listener.name.{listener.name.lower()}.ssl.client.auth"
        if listener.security_protocol.has_sasl and own not in configs.values.given:
            settings = settings._replace(client_auth="none")

        context = server_context(settings)
        if listener.name in node_listeners(config):
            check_nodes_can_connect(context, settings)
        return context

    configs.add_check(partial(check_certificates, listener.name))
    return listener_tls(create, listener.name, lambda: configs.values)


def _user_of_certificate(values: BrokerValues) -> Callable[[bytes], str]:
    from ottla.server.core.security.principal_mapping import PrincipalMapping

    mapping = PrincipalMapping(values.text("ssl.principal.mapping.rules"))

    def user(certificate: bytes) -> str:
        from ottla.net.tls.distinguished_name import subject_of

        try:
            subject = subject_of(certificate)
        except ValueError as error:
            raise AuthenticationError(f"Can't read the certificate's subject: {error}") from None
        return mapping.user(subject)

    return user
