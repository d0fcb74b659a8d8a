"""Parses the configuration of listeners (`AbstractKafkaConfig`)."""

import re
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.quorum_addresses import quorum_voters
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.pairs import parse_pairs

_ENDPOINT: Final = r"(.*)://\[?([0-9a-zA-Z\-%._:]*)\]?:(-?[0-9]+)"
WILDCARD: Final = "0.0.0.0"
PROTOCOL_MAP: Final = "listener.security.protocol.map"


class ConfiguredEndpoint(NamedTuple):
    """A configured listener. If the host is None, the listener binds to all interfaces."""

    listener: str
    protocol: SecurityProtocol
    host: str | None
    port: int


class Listeners(NamedTuple):
    """All listeners in a configuration. `bound` has the addresses to listen on."""

    bound: tuple[ConfiguredEndpoint, ...]
    controller_names: tuple[str, ...]
    advertised_brokers: tuple[ConfiguredEndpoint, ...]
    advertised_controllers: tuple[ConfiguredEndpoint, ...]
    protocols: Mapping[str, SecurityProtocol]

    @property
    def controllers(self) -> list[ConfiguredEndpoint]:
        return [endpoint for endpoint in self.bound if endpoint.listener in self.controller_names]

    @property
    def names(self) -> list[str]:
        return [endpoint.listener.upper() for endpoint in self.bound]


def read_listeners(values: BrokerValues) -> Listeners:
    """Parse all configuration of listeners. Raises ConfigException."""
    protocols = _protocols(values)
    names = values.words("controller.listener.names")
    bound = endpoints("listeners", values, protocols)
    given = values.value("advertised.listeners")
    advertised = bound
    if given is not None:
        advertised = endpoints("advertised.listeners", values, protocols, distinct_ports=False)
    return Listeners(
        bound=bound,
        controller_names=names,
        advertised_brokers=tuple(endpoint for endpoint in advertised if endpoint.listener not in names),
        advertised_controllers=_advertised_controllers(
            values, names, bound, advertised if given is not None else ()
        ),
        protocols=protocols,
    )


def endpoints(
    key: str, values: BrokerValues, protocols: Mapping[str, SecurityProtocol], *, distinct_ports: bool = True
) -> tuple[ConfiguredEndpoint, ...]:
    """Parse entries like `NAME://host:port`. Raises ConfigException."""
    texts = values.words(key)
    try:
        found = tuple(_endpoint(text, protocols) for text in texts)
        _check_distinct(found, texts, distinct_ports)
    except ConfigException as error:
        raise ConfigException(
            f"Error creating broker listeners from '[{', '.join(texts)}]': {error}", key
        ) from None
    return found


def _endpoint(text: str, protocols: Mapping[str, SecurityProtocol]) -> ConfiguredEndpoint:
    found = re.fullmatch(_ENDPOINT, text)
    if found is None:
        raise ConfigException(f"Unable to parse {text} to a broker endpoint")
    name = _normalised(found[1])
    port = int(found[3])
    if name not in protocols:
        raise ConfigException(f"No security protocol defined for listener {name}")
    if not -1 < port < 65_536:
        raise ConfigException(f"The port of {text} is out of range")
    return ConfiguredEndpoint(name, protocols[name], found[2] or None, port)


def _normalised(name: str) -> str:
    if not name.strip():
        raise ConfigException("The provided listener name is null or empty string", PROTOCOL_MAP)
    return name.upper()


def _check_distinct(found: Sequence[ConfiguredEndpoint], texts: Sequence[str], distinct_ports: bool) -> None:
    shown = f"[{', '.join(texts)}]"
    if len({endpoint.listener for endpoint in found}) != len(found):
        raise ConfigException(f"Each listener must have a different name, listeners: {shown}")
    if not distinct_ports:
        return
    for port in dict.fromkeys(endpoint.port for endpoint in found if endpoint.port):
        same = [endpoint.host for endpoint in found if endpoint.port == port]
        if len(same) > 1:
            _check_same_port(same, port, shown)


def _check_same_port(hosts: Sequence[str | None], port: int, shown: str) -> None:
    """Check two listeners that share a port.

    Raises ConfigException unless one listener has an IPv4 address and the other an IPv6 address.
    """
    versions = [_ip_version(host) for host in hosts]
    if versions.count(None) > 1:
        raise ConfigException(f"Each listener must have a different port, listeners: {shown}")
    addresses = sorted(version for version in versions if version is not None)
    if len(addresses) == 2:
        if addresses == [4, 6] and None not in versions:
            return
        raise ConfigException(
            "If you have two listeners on the same port then one needs to be IPv4 and the other IPv6, "
            f"listeners: {shown}, port: {port}"
        )
    if addresses:
        raise ConfigException(
            "Each listener must have a different port unless exactly one listener has an IPv4 address and "
            f"the other IPv6 address, listeners: {shown}, port: {port}"
        )


def _ip_version(host: str | None) -> int | None:
    if host is None:
        return None
    parts = host.split(".")
    if len(parts) == 4 and all(part.isdecimal() and int(part) < 256 for part in parts):
        return 4
    return 6 if ":" in host else None


def _protocols(values: BrokerValues) -> dict[str, SecurityProtocol]:
    """Return the security protocol of each listener name."""
    found = {
        _normalised(name): _protocol(protocol, PROTOCOL_MAP)
        for name, protocol in parse_pairs(PROTOCOL_MAP, values.text(PROTOCOL_MAP)).items()
    }
    if not values.is_given(PROTOCOL_MAP):
        found |= _implied(values)
    return found


def _implied(values: BrokerValues) -> dict[str, SecurityProtocol]:
    """Return PLAINTEXT for controller listeners, unless the configuration uses other security protocols."""
    names = values.words("controller.listener.names")
    secured = [protocol.name for protocol in SecurityProtocol if protocol is not SecurityProtocol.PLAINTEXT]
    if any(name in secured for name in names) or any(
        _name_of(listener) in secured for listener in values.words("listeners")
    ):
        return {}
    return {name: SecurityProtocol.PLAINTEXT for name in names if name != "PLAINTEXT"}


def _name_of(listener: str) -> str:
    name, colon, _ = listener.partition(":")
    if not colon:
        raise ConfigException(f"Unable to parse a listener name from {listener}", "listeners")
    return name.upper()


def _protocol(name: str, key: str) -> SecurityProtocol:
    if name.upper() not in SecurityProtocol.__members__:
        raise ConfigException(f"Invalid security protocol `{name}` defined in {key}")
    return SecurityProtocol[name.upper()]


def inter_broker_listener(values: BrokerValues, protocols: Mapping[str, SecurityProtocol]) -> str:
    """Return the name of the listener for connections between brokers."""
    name = "inter.broker.listener.name"
    protocol = "security.inter.broker.protocol"
    given = values.optional_text(name)
    if given is None:
        return _protocol(values.text(protocol), protocol).name
    if values.is_given(protocol):
        raise ConfigException(f"Only one of {name} and {protocol} should be set.")
    listener = _normalised(given)
    if listener not in protocols:
        raise ConfigException(f"Listener with name {listener} defined in {name} not found in {PROTOCOL_MAP}.")
    return listener


def _advertised_controllers(
    values: BrokerValues,
    names: Sequence[str],
    bound: Sequence[ConfiguredEndpoint],
    advertised: Sequence[ConfiguredEndpoint],
) -> tuple[ConfiguredEndpoint, ...]:
    """Return the advertised or bound address of each controller listener.

    The address of the first listener may also come from `controller.quorum.voters`.
    """
    found = []
    for name in names:
        chosen = [
            endpoint
            for endpoint in advertised
            if endpoint.listener in names and endpoint.listener == name.upper()
        ]
        own = [
            endpoint for endpoint in bound if endpoint.listener in names and endpoint.listener == name.upper()
        ]
        if chosen:
            found.append(chosen[0])
        elif own:
            found.append(_reachable(values, own[0], is_first=name == names[0]))
    return tuple(found)


def _reachable(values: BrokerValues, bound: ConfiguredEndpoint, *, is_first: bool) -> ConfiguredEndpoint:
    if bound.host not in (None, WILDCARD):
        return bound
    voters = quorum_voters(values.words("controller.quorum.voters"))
    mine = voters.get(values.number("node.id")) if is_first else None
    if mine is None:
        return bound._replace(host=None)
    if mine.host == WILDCARD:
        raise ConfigException(f"Host string ({mine.host}) is not routeable", "controller.quorum.voters")
    return bound._replace(host=mine.host, port=mine.port)
