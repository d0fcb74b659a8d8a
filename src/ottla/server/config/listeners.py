"""Parses the listener settings (`AbstractKafkaConfig`)."""

import re
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.host_port import HOST
from ottla.config.quorum_addresses import quorum_voters
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.pairs import parse_pairs

_ENDPOINT: Final = rf"(.*)://\[?({HOST})\]?:(-?[0-9]+)"
WILDCARD: Final = "0.0.0.0"
PROTOCOL_MAP: Final = "listener.security.protocol.map"


class ConfiguredEndpoint(NamedTuple):
    """A configured listener. If the host is None, the listener binds to all interfaces."""

    listener: str
    protocol: SecurityProtocol
    host: str | None
    port: int


class Listeners(NamedTuple):
    """All of a node's configured listeners. `bound` holds the addresses that it listens on."""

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
    """Parse all the listener settings. Raises ConfigException."""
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
        parsed = tuple(_endpoint(text, protocols) for text in texts)
        _check_distinct(parsed, texts, distinct_ports)
    except ConfigException as error:
        raise ConfigException(
            f"Error creating broker listeners from '[{', '.join(texts)}]': {error}", key
        ) from None
    return parsed


def _endpoint(text: str, protocols: Mapping[str, SecurityProtocol]) -> ConfiguredEndpoint:
    match = re.fullmatch(_ENDPOINT, text)
    if match is None:
        raise ConfigException(f"Unable to parse {text} to a broker endpoint")

    name = _normalised(match[1])
    port = int(match[3])
    if name not in protocols:
        raise ConfigException(f"No security protocol defined for listener {name}")
    if not -1 < port < 65_536:
        raise ConfigException(f"The port of {text} is out of range")

    return ConfiguredEndpoint(name, protocols[name], match[2] or None, port)


def _normalised(name: str) -> str:
    if not name.strip():
        raise ConfigException("The provided listener name is null or empty string", PROTOCOL_MAP)
    return name.upper()


def _check_distinct(parsed: Sequence[ConfiguredEndpoint], texts: Sequence[str], distinct_ports: bool) -> None:
    shown = f"[{', '.join(texts)}]"
    if len({endpoint.listener for endpoint in parsed}) != len(parsed):
        raise ConfigException(f"Each listener must have a different name, listeners: {shown}")
    if not distinct_ports:
        return

    for port in dict.fromkeys(endpoint.port for endpoint in parsed if endpoint.port):
        hosts = [endpoint.host for endpoint in parsed if endpoint.port == port]
        if len(hosts) > 1:
            _check_same_port(hosts, port, shown)


def _check_same_port(hosts: Sequence[str | None], port: int, shown: str) -> None:
    """Check whether listeners are allowed to share a port.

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
    """Return a mapping from listener names to security protocols."""
    protocols = {
        _normalised(name): _protocol(protocol, PROTOCOL_MAP)
        for name, protocol in parse_pairs(PROTOCOL_MAP, values.text(PROTOCOL_MAP)).items()
    }
    if not values.is_given(PROTOCOL_MAP):
        protocols |= _implied_protocols(values)
    return protocols


def _implied_protocols(values: BrokerValues) -> dict[str, SecurityProtocol]:
    """Map controller listeners to PLAINTEXT, unless the configuration uses another security protocol."""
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
    """Return the name of the inter-broker listener."""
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
    """Return each controller listener's advertised address, falling back to its bound address.

    The first listener's address may also come from `controller.quorum.voters`.
    """
    addresses = []
    for name in names:
        advertised_matches = [
            endpoint
            for endpoint in advertised
            if endpoint.listener in names and endpoint.listener == name.upper()
        ]
        bound_matches = [
            endpoint for endpoint in bound if endpoint.listener in names and endpoint.listener == name.upper()
        ]

        if advertised_matches:
            addresses.append(advertised_matches[0])
        elif bound_matches:
            addresses.append(_reachable_endpoint(values, bound_matches[0], is_first=name == names[0]))

    return tuple(addresses)


def _reachable_endpoint(
    values: BrokerValues, bound: ConfiguredEndpoint, *, is_first: bool
) -> ConfiguredEndpoint:
    if bound.host not in (None, WILDCARD):
        return bound

    voters = quorum_voters(values.words("controller.quorum.voters"))
    voter = voters.get(values.number("node.id")) if is_first else None
    if voter is None:
        return bound._replace(host=None)
    if voter.host == WILDCARD:
        raise ConfigException(f"Host string ({voter.host}) is not routeable", "controller.quorum.voters")
    return bound._replace(host=voter.host, port=voter.port)
