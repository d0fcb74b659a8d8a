"""A node's validated configuration, as read from server.properties."""

import posixpath  # a simulated node has the paths of Unix, also on Windows
from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.host_port import HostPort
from ottla.config.quorum_addresses import quorum_bootstrap_servers, quorum_voters
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.config.broker_checks import check_values, log_dirs
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER, OWN_BROKER
from ottla.server.config.listeners import ConfiguredEndpoint, Listeners, read_listeners
from ottla.server.config.misspelt import unknown_names
from ottla.server.core.raft.voters import Address
from ottla.server.network.listener import Listener


class NodeConfig(NamedTuple):
    """The configuration of a broker, a controller, or both."""

    node_id: int
    roles: frozenset[str]
    listeners: tuple[Listener, ...]
    """Addresses to listen on. An empty host means all interfaces."""
    advertised: tuple[Listener, ...]
    """Addresses that clients and other nodes connect to. An empty host means this machine's name."""
    controller_listener_name: str
    log_dirs: tuple[str, ...]
    metadata_log_dir: str
    voters: Mapping[int, HostPort]
    """The members of a static quorum, from `controller.quorum.voters`."""
    bootstrap_servers: tuple[HostPort, ...]
    protocols: Mapping[str, SecurityProtocol]
    """The security protocol of each listener that this node opens or connects to, by listener name."""
    values: BrokerValues

    def with_absolute_paths(self) -> "NodeConfig":
        """Return a copy with absolute directory paths, which a running node reports and compares."""
        return self._replace(
            log_dirs=tuple(map(posixpath.abspath, self.log_dirs)),
            metadata_log_dir=posixpath.abspath(self.metadata_log_dir),
        )

    @property
    def controller_listener(self) -> Listener:
        """This node's controller listener, which is the first in `controller.listener.names`."""
        return next(listener for listener in self.advertised if listener.kind == "controller")

    def static_voters(self) -> dict[int, Address]:
        return {node_id: Address(*voter) for node_id, voter in self.voters.items()}


def node_config(properties: Mapping[str, str]) -> NodeConfig:
    """Validate `properties` and build a `NodeConfig` from them. Raises ConfigException."""
    try:
        return _node_config(properties)
    except ConfigException as error:
        # A required setting may be missing because it is misspelt.
        misspelt = {name: meant for name, meant in unknown_names(properties).items() if meant}
        error.hint = " ".join(f"Did you mean {meant} instead of {name}?" for name, meant in misspelt.items())
        raise


def _node_config(properties: Mapping[str, str]) -> NodeConfig:
    given = _with_synonyms(with_resolved_variables(properties))
    BROKER.check(given)
    OWN_BROKER.check(given)

    values = BrokerValues(given)
    listeners = read_listeners(values)
    check_values(values, listeners)

    directories = log_dirs(values)
    used = {*(endpoint.listener for endpoint in listeners.bound), listeners.controller_names[0].upper()}
    return NodeConfig(
        node_id=values.number("node.id"),
        roles=frozenset(values.words("process.roles")),
        listeners=_listeners(listeners.bound, listeners),
        advertised=_listeners((*listeners.advertised_brokers, *listeners.advertised_controllers), listeners),
        controller_listener_name=listeners.controller_names[0],
        log_dirs=directories,
        metadata_log_dir=values.optional_text("metadata.log.dir") or directories[0],
        voters=quorum_voters(values.words("controller.quorum.voters")),
        bootstrap_servers=tuple(
            quorum_bootstrap_servers(values.words("controller.quorum.bootstrap.servers"))
        ),
        protocols={name: protocol for name, protocol in listeners.protocols.items() if name in used},
        values=values,
    )


def with_overrides(properties: Mapping[str, str], overrides: Iterable[str]) -> dict[str, str]:
    """Return `properties` with each `--override key=value` applied. Raises ConfigException."""
    merged = dict(properties)
    for override in overrides:
        key, equals, value = override.partition("=")
        if not equals or not key.strip():
            raise ConfigException(f"--override takes key=value, not '{override}'")
        merged[key.strip()] = value
    return merged


def with_resolved_variables(properties: Mapping[str, str]) -> Mapping[str, str]:
    """Return `properties` with config provider variables resolved. Raises ConfigException."""
    if "config.providers" not in properties:
        return properties
    from ottla.config.providers import resolve_variables  # lazy, because few nodes use providers

    return resolve_variables(properties)


def _with_synonyms(properties: Mapping[str, str]) -> dict[str, str]:
    """Set `broker.id` from `node.id`, or the reverse. `broker.id` is the older name of the setting."""
    given = dict(properties)
    for name, other in (("broker.id", "node.id"), ("node.id", "broker.id")):
        if name not in given and other in given:
            given[name] = given[other]
    return given


def _listeners(endpoints: Iterable[ConfiguredEndpoint], listeners: Listeners) -> tuple[Listener, ...]:
    def kind(endpoint: ConfiguredEndpoint) -> Literal["broker", "controller"]:
        return "controller" if endpoint.listener in listeners.controller_names else "broker"

    return tuple(
        Listener(endpoint.listener, kind(endpoint), endpoint.host or "", endpoint.port, endpoint.protocol)
        for endpoint in endpoints
    )
