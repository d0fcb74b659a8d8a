"""Translates Bitnami and ZooKeeper-based broker settings into settings for a KRaft node."""

import re
from collections.abc import Mapping
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER
from ottla.server.config.listeners import ConfiguredEndpoint, read_listeners
from ottla.server.config.misspelt import unknown_names
from ottla.server.config.support_checks import check_supported
from ottla.server.config.synonyms import without_listener
from ottla.server.node.configuration.files import variable_name
from ottla.server.node.configuration.node_config import node_config
from ottla.server.node.configuration.support import check_node_supported
from ottla.server.node.first_start.lone_controller import listener_settings, local_address
from ottla.server.node.first_start.quick_start import ONE_REPLICA

SEVERAL_BROKERS: Final = (
    "Several brokers need a quorum of controllers: start from Ottla's compose.yaml, which has three of each."
)
_VOTERS: Final = "controller.quorum.voters"
_BOOTSTRAP_SERVERS: Final = "controller.quorum.bootstrap.servers"
_CONTROLLER: Final = "CONTROLLER"
_DEFAULT_REPLICAS: Final = 3
_REPLICA_COUNTS: Final = (*ONE_REPLICA, "default.replication.factor", "min.insync.replicas")
_BITNAMI_SECURITY: Final = (
    *("client.users", "client.passwords", "inter.broker.user", "controller.user"),
    *("certificate.password", "tls.type", "tls.client.auth"),
)
"""Bitnami's own variables, which its scripts use to set up authentication and TLS."""
_OLD_ADDRESS: Final = ("advertised.host.name", "advertised.port", "port")
"""The settings that defined a broker's address before listeners were introduced."""
TRANSLATED: Final = ("zookeeper.connect", "broker.id", *_OLD_ADDRESS)
"""The old settings that the translation replaces with new ones."""


class Untranslatable(Exception):
    """Raised when the settings can't be translated safely. The message explains why, and what to do."""


def has_equivalent(key: str, value: str) -> bool:
    """Return whether a setting still exists in Apache Kafka 4, and Ottla supports this value for it."""
    try:
        check_supported({key: value})
    except ConfigException:
        return False
    return not unknown_names([key])


def is_secret(key: str) -> bool:
    """Return whether a setting's value may be a secret. Plug-in settings are always assumed to be."""
    definition = BROKER.get(without_listener(key))
    return definition is None or definition.is_sensitive


def kraft_settings(old: Mapping[str, str], *, is_bitnami: bool) -> dict[str, str]:
    """Return the settings for a KRaft node that can serve the same clients as the old broker.

    Raises Untranslatable if there is no safe translation.
    """
    if old.get("authorizer.class.name"):
        raise Untranslatable(_protected("authorizes its clients"))
    if names := [variable_name(key) for key in _BITNAMI_SECURITY if key in old]:
        raise Untranslatable(_protected(f"has {', '.join(names)}"))

    has_quorum = "zookeeper.connect" not in old and bool(old.keys() & {"process.roles", _VOTERS})
    old = {"process.roles": "broker,controller", **old} if has_quorum else old
    new = {key: value for key, value in old.items() if key not in TRANSLATED and has_equivalent(key, value)}
    node_id = old.get("node.id") or old.get("broker.id", "")
    new["node.id"] = node_id if node_id.isdecimal() else "1"  # -1 meant that ZooKeeper assigned the id
    new |= _client_listeners(old, is_bitnami=is_bitnami)

    try:
        new |= _quorum(new) if has_quorum else _single_node(new)
        if "broker" in new["process.roles"] and not _has_three_combined_nodes(new):
            new = ONE_REPLICA | new  # Kafka's default of three replicas would need three brokers
        _check_plaintext(new)
        if is_bitnami:
            new = _bitnami_inter_broker(new) | new
        if new["process.roles"] == "controller" and _BOOTSTRAP_SERVERS not in new:
            # The image rejects this setting, and the voter list already provides the address.
            new.pop("advertised.listeners", None)
        check_node_supported(node_config(new))
    except ConfigException as error:
        raise Untranslatable(
            f"Its settings would not work under their new names: {error.sentence.rstrip('.')}. "
            "Correct that setting, and start the container again."
        ) from None
    return new


def _has_three_combined_nodes(settings: Mapping[str, str]) -> bool:
    """Return whether a broker is one of at least three voters, which are all assumed to be brokers too."""
    values = BrokerValues(settings)
    voters = values.words(_VOTERS) or values.words(_BOOTSTRAP_SERVERS)
    return "controller" in values.words("process.roles") and len(voters) >= _DEFAULT_REPLICAS


def _client_listeners(old: Mapping[str, str], *, is_bitnami: bool) -> dict[str, str]:
    """Return the listeners that the old image would have derived from other settings."""
    port = old.get("port", "")
    port = port if port.isdecimal() else "9092"  # Kubernetes sets KAFKA_PORT to a URL

    derived = {}
    if (host := old.get("advertised.host.name")) and "advertised.listeners" not in old:
        derived["advertised.listeners"] = f"PLAINTEXT://{host}:{old.get('advertised.port', port)}"
    if "listeners" in old:
        return derived

    if "advertised.listeners" in old and not is_bitnami:
        return {"listeners": re.sub("://[^:]*:", "://:", old["advertised.listeners"])}
    controller = f",{_CONTROLLER}://:9093" if "controller" in old.get("process.roles", "") else ""
    return derived | {"listeners": f"PLAINTEXT://:{port}{controller}"}


def _bitnami_inter_broker(settings: Mapping[str, str]) -> dict[str, str]:
    """Return Bitnami's default inter-broker listener setting, if the node has that listener."""
    has_listener = "INTERNAL" in read_listeners(BrokerValues(settings)).names
    if has_listener and "security.inter.broker.protocol" not in settings:
        return {"inter.broker.listener.name": "INTERNAL"}
    return {}


def _single_node(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the settings that make a broker its own controller."""
    values = BrokerValues({"controller.listener.names": _CONTROLLER, **settings})
    _check_plaintext(values.given)
    for key in _REPLICA_COUNTS:
        if key in settings and values.number(key) > 1:
            raise Untranslatable(f"It is one of several brokers, because {key} is above 1. {SEVERAL_BROKERS}")

    listeners = read_listeners(values)
    brokers = [listener for listener in listeners.bound if listener not in listeners.controllers]
    port = next(port for port in range(9093, 65_536) if all(broker.port != port for broker in brokers))
    controller = ConfiguredEndpoint(_CONTROLLER, SecurityProtocol.PLAINTEXT, "127.0.0.1", port)
    return {
        "process.roles": "broker,controller",
        "controller.listener.names": _CONTROLLER,
        _VOTERS: f"{settings['node.id']}@127.0.0.1:{port}",
        **listener_settings([*brokers, controller]),
    }


def _quorum(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the quorum settings that a KRaft node needs when Bitnami's scripts don't format it."""
    values = BrokerValues(settings)
    quorum = {"controller.listener.names": settings.get("controller.listener.names", _CONTROLLER)}
    servers = values.words(_BOOTSTRAP_SERVERS)
    if _VOTERS in settings or "controller" not in values.words("process.roles"):
        return quorum
    if len(servers) > 1:
        return quorum | {"controller.quorum.auto.join.enable": "true"}

    controllers = read_listeners(BrokerValues({**settings, **quorum})).controllers
    addresses = servers or [local_address(listener) for listener in controllers]
    return quorum | {_VOTERS: f"{settings['node.id']}@{addresses[0]}"} if addresses else quorum


def _check_plaintext(settings: Mapping[str, str]) -> None:
    """Reject TLS and SASL, because the old image may have set up their keys and users from files."""
    listeners = read_listeners(BrokerValues(settings))
    for name in (*listeners.names, *listeners.controller_names):
        protocol = listeners.protocols.get(name, SecurityProtocol.PLAINTEXT)
        if protocol is not SecurityProtocol.PLAINTEXT:
            raise Untranslatable(_protected(f"uses {protocol.name} on its listener {name}"))


def _protected(how: str) -> str:
    return (
        f"It {how}. An automatic translation could weaken that, so set up TLS, authentication and ACLs as "
        "docs/operations/security.md and docs/operations/image.md describe."
    )
