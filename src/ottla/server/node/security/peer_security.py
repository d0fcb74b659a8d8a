"""Builds the TLS and SASL settings that a node uses to connect to other nodes."""

import logging
from collections.abc import Callable, Mapping

from ottla.host.ports import Entropy
from ottla.net.connection_security import Security
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import listener_values
from ottla.server.config.listeners import inter_broker_listener
from ottla.server.node.configuration.node_config import NodeConfig

_log = logging.getLogger("kafka.server.KafkaRaftServer")


def peer_security(
    config: NodeConfig, current: Callable[[], BrokerValues], entropy: Entropy
) -> Mapping[str, Security]:
    """Return the security settings for each listener this node connects to. Raises ConfigException.

    `current` returns the latest configuration, since certificates can change at runtime.
    """
    return {name: _security(name, config, current, entropy) for name in node_listeners(config)}


def node_listeners(config: NodeConfig) -> set[str]:
    """Return the names of the listeners that this node connects to on other nodes."""
    names = {config.controller_listener_name.upper()}
    if "broker" in config.roles:
        names.add(inter_broker_listener(config.values, config.protocols))
    return names


def _security(
    listener: str, config: NodeConfig, current: Callable[[], BrokerValues], entropy: Entropy
) -> Security:
    values = listener_values(config.values, listener)
    protocol = config.protocols[listener]
    tls = authenticate = None

    if protocol.is_encrypted:
        from ottla.net.tls.contexts import client_context
        from ottla.server.node.security.listener_tls import listener_tls

        tls = listener_tls(client_context, listener, current)

    if protocol.has_sasl:
        from ottla.server.node.security.peer_authentication import sasl_client_factory

        is_controller = listener == config.controller_listener_name.upper()
        purpose = "controller" if is_controller else "inter.broker"
        name = config.values.text(f"sasl.mechanism.{purpose}.protocol")
        authenticate = sasl_client_factory(name, listener, values, entropy)
        if is_controller and "controller" in config.roles and name.startswith("SCRAM"):
            _log.warning(
                "Controllers that authenticate with %s can't elect a leader, because the credentials are "
                "stored in the metadata log. Unless this is the only controller, set "
                "sasl.mechanism.controller.protocol to another mechanism.",
                name,
            )

    return Security(tls, authenticate)
