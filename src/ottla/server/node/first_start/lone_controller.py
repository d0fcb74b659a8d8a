"""Adds a controller to the user's listener settings when Ottla has chosen the node's roles."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.config.host_port import HostPort
from ottla.config.quorum_addresses import quorum_voters
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listeners import PROTOCOL_MAP, ConfiguredEndpoint, Listeners, read_listeners
from ottla.server.node.configuration.node_config import with_resolved_variables
from ottla.server.node.system.ports import free_port, is_free

_VOTERS: Final = "controller.quorum.voters"
_BOOTSTRAP_SERVERS: Final = "controller.quorum.bootstrap.servers"
_INTER_BROKER: Final = "inter.broker.listener.name"
_INTER_BROKER_PROTOCOL: Final = "security.inter.broker.protocol"


class MissingControllerListener(ConfigException):
    """The user must configure a controller listener. `settings` lists the properties to add."""

    def __init__(self, text: str, settings: Mapping[str, str]) -> None:
        super().__init__(text)
        self.settings = settings


def controller_settings(defaults: Mapping[str, str], given: Mapping[str, str]) -> dict[str, str]:
    """Return the controller settings for a single node, adapted to the user's own settings.

    If the user hasn't configured a controller listener, one is added on a free loopback port. Because the
    added listener is unauthenticated, this only happens if no other listener requires authentication.

    Args:
        defaults: A complete configuration for a node that is both broker and controller.
        given: The user's settings, which override the defaults. The result overrides both.

    Raises:
        MissingControllerListener: If a listener requires authentication, or the user has configured a quorum.
        ConfigException: If the listeners are invalid.
    """
    default_listeners = read_listeners(BrokerValues(defaults))
    given = {"listeners": _urls(_brokers(default_listeners)), **with_resolved_variables(given)}
    node_id = given.get("node.id") or given.get("broker.id") or defaults["node.id"]

    # The default advertised listener may name a listener that the user has replaced.
    kept = {key: value for key, value in defaults.items() if key != "advertised.listeners"}
    values = BrokerValues({**kept, **given, "node.id": node_id})
    listeners = read_listeners(values)
    if not (listeners.bound and listeners.controller_names):
        return {}  # validating the full configuration will report the missing setting

    has_quorum = bool(given.keys() & {_VOTERS, _BOOTSTRAP_SERVERS})
    settings = {"node.id": node_id}
    if listeners.controllers:
        controller = listeners.controllers[0]
    elif has_quorum:
        raise _quorum_error(values, listeners)
    else:
        port = _controller_port(default_listeners.controllers[0].port, listeners)
        if any(needs_login(values, listener.listener, listener.protocol) for listener in listeners.bound):
            raise _login_error(values, listeners, port)
        name = listeners.controller_names[0]
        controller = ConfiguredEndpoint(name, SecurityProtocol.PLAINTEXT, "127.0.0.1", port)
        settings |= listener_settings([*listeners.bound, controller])

    if not has_quorum:
        address = local_address(controller)
        if _VOTERS in defaults:
            settings[_VOTERS] = f"{node_id}@{address}"
        else:
            settings[_BOOTSTRAP_SERVERS] = address

    if brokers := _brokers(listeners):
        if not values.is_given(_INTER_BROKER_PROTOCOL) and _INTER_BROKER not in given:
            settings[_INTER_BROKER] = _inter_broker(values, brokers).listener
        if "advertised.listeners" in defaults and "advertised.listeners" not in given:
            settings["advertised.listeners"] = _urls(map(_reachable, brokers))

    return settings


def needs_login(values: BrokerValues, name: str, protocol: SecurityProtocol) -> bool:
    """Return whether a listener requires clients to present a password or a certificate."""
    if protocol is SecurityProtocol.SSL:
        own = values.given.get(f"listener.name.{name.lower()}.ssl.client.auth")
        return (own or values.text("ssl.client.auth")).strip().lower() != "none"
    return protocol is not SecurityProtocol.PLAINTEXT


def listener_settings(listeners: Sequence[ConfiguredEndpoint]) -> dict[str, str]:
    """Return the properties that define `listeners` and their security protocol map."""
    protocols = ",".join(f"{listener.listener}:{listener.protocol.name}" for listener in listeners)
    return {"listeners": _urls(listeners), PROTOCOL_MAP: protocols}


def local_address(listener: ConfiguredEndpoint) -> str:
    """Return the `host:port` that this machine can use to connect to a listener."""
    return _address(_reachable(listener))


def _brokers(listeners: Listeners) -> list[ConfiguredEndpoint]:
    return [listener for listener in listeners.bound if listener not in listeners.controllers]


def _controller_port(usual: int, listeners: Listeners) -> int:
    port = usual
    while port in [listener.port for listener in listeners.bound] or not is_free(port):
        port = free_port()
    return port


def _inter_broker(values: BrokerValues, brokers: Sequence[ConfiguredEndpoint]) -> ConfiguredEndpoint:
    """Return the configured inter-broker listener, falling back to the first broker listener."""
    name = values.optional_text(_INTER_BROKER) or values.text(_INTER_BROKER_PROTOCOL)
    return next((listener for listener in brokers if listener.listener == name.upper()), brokers[0])


def _login_error(values: BrokerValues, listeners: Listeners, port: int) -> MissingControllerListener:
    text = "A listener requires authentication, so Ottla won't add an unauthenticated controller listener."
    return _propose_controller(text, values, listeners, HostPort("localhost", port))


def _quorum_error(values: BrokerValues, listeners: Listeners) -> MissingControllerListener:
    text = "A quorum is configured for this node, so Ottla won't add a controller listener."
    if voter := quorum_voters(values.words(_VOTERS)).get(values.number("node.id")):
        return _propose_controller(text, values, listeners, voter)

    name = listeners.controller_names[0]
    protocol = listeners.protocols.get(name, _inter_broker(values, listeners.bound).protocol)
    settings = {
        "process.roles": "broker",
        "controller.listener.names": name,
        "node.id": values.given["node.id"],
        PROTOCOL_MAP: listener_settings(listeners.bound)[PROTOCOL_MAP] + f",{name}:{protocol.name}",
    }
    return MissingControllerListener(f"{text} It can join that quorum as a broker.", settings)


def _propose_controller(
    text: str, values: BrokerValues, listeners: Listeners, address: HostPort
) -> MissingControllerListener:
    """Return an error that suggests settings for a controller listener.

    The suggested listener is secured in the same way as the inter-broker listener, because those credentials
    already exist.
    """
    name = listeners.controller_names[0]
    model = _inter_broker(values, listeners.bound)
    protocol = model.protocol
    if protocol is SecurityProtocol.PLAINTEXT:  # the user's protocol map may be stricter
        protocol = listeners.protocols.get(name, protocol)
    controller = ConfiguredEndpoint(name, protocol, address.host, address.port)
    settings = listener_settings([*listeners.bound, controller])

    if model.protocol.name.startswith("SASL"):
        settings["sasl.mechanism.controller.protocol"] = values.text("sasl.mechanism.inter.broker.protocol")
    elif needs_login(values, model.listener, model.protocol):
        settings[f"listener.name.{name.lower()}.ssl.client.auth"] = "required"

    prefix = f"listener.name.{model.listener.lower()}."
    if any(key.startswith(prefix) for key in values.given):
        text += f" Copy each setting {prefix}* to listener.name.{name.lower()}.*."
    return MissingControllerListener(text, settings)


def _reachable(listener: ConfiguredEndpoint) -> ConfiguredEndpoint:
    """Return the listener with a wildcard host replaced by `localhost`."""
    return listener._replace(host="localhost") if listener.host in (None, "0.0.0.0", "::") else listener


def _urls(listeners: Iterable[ConfiguredEndpoint]) -> str:
    return ",".join(f"{listener.listener}://{_address(listener)}" for listener in listeners)


def _address(listener: ConfiguredEndpoint) -> str:
    host = listener.host or ""
    return f"[{host}]:{listener.port}" if ":" in host else f"{host}:{listener.port}"
