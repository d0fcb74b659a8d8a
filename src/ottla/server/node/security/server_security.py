"""The security of listeners, from the configuration."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import listener_values
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.security.sasl.mechanism import AuthenticationError
from ottla.server.network.listener import Listener
from ottla.server.network.listener_security import ListenerSecurity
from ottla.server.node.security.peer_security import node_listeners

if TYPE_CHECKING:
    import ssl

    from ottla.net.tls.settings import TlsSettings
    from ottla.server.node.node import Node


async def server_security(
    node: "Node", listener: Listener, image: Callable[[], MetadataImage]
) -> ListenerSecurity:
    """Return the security of a listener. Raises ConfigException."""
    values = listener_values(node.configs.values, listener.name)
    protocol = listener.security_protocol
    mechanisms = None
    if protocol.has_sasl:
        from ottla.server.node.security.mechanism_factory import MechanismFactory

        mechanisms = await MechanismFactory(node, listener.name, values, image).enabled()
    return ListenerSecurity(
        mechanisms=mechanisms,
        tls=_tls(node, listener) if protocol.is_encrypted else None,
        user_of_certificate=_user_of_certificate(values) if protocol is SecurityProtocol.SSL else None,
        failed_authentication_delay_ms=values.number("connection.failed.authentication.delay.ms"),
        authentication_bytes_max=values.number("sasl.server.max.receive.size"),
        frame_bytes_max=values.number("socket.request.max.bytes"),
    )


def _tls(node: "Node", listener: Listener) -> Callable[[], "ssl.SSLContext"]:
    from ottla.net.tls.contexts import server_context
    from ottla.net.tls.self_test import check_nodes_can_connect
    from ottla.server.node.security.certificate_changes import check_certificates
    from ottla.server.node.security.listener_tls import listener_tls

    def create(settings: "TlsSettings") -> "ssl.SSLContext":
        # As in Kafka, the general ssl.client.auth does not apply to SASL listeners.
        own = f"listener.name.{listener.name.lower()}.ssl.client.auth"
        if listener.security_protocol.has_sasl and own not in node.configs.values.given:
            settings = settings._replace(client_auth="none")
        context = server_context(settings)
        if listener.name in node_listeners(node.config):
            check_nodes_can_connect(context, settings)
        return context

    node.configs.add_check(partial(check_certificates, listener.name))
    node.tls_contexts[listener.name] = listener_tls(create, listener.name, lambda: node.configs.values)
    return node.tls_contexts[listener.name]


def _user_of_certificate(values: BrokerValues) -> Callable[[bytes], str]:
    from ottla.server.core.security.principal_mapping import PrincipalMapping

    mapping = PrincipalMapping(values.text("ssl.principal.mapping.rules"))

    def user(certificate: bytes) -> str:
        from ottla.net.tls.distinguished_name import subject_of

        try:
            subject = subject_of(certificate)
        except ValueError as error:
            raise AuthenticationError(f"The subject of the certificate can't be read: {error}") from None
        return mapping.user(subject)

    return user
