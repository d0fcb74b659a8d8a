"""Parses the addresses in the controller quorum's configuration (`QuorumConfig`)."""

from collections.abc import Iterable
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.config.host_port import PORT_MAX, HostPort, parse_host_port

QUORUM_VOTERS: Final = "controller.quorum.voters"
QUORUM_BOOTSTRAP_SERVERS: Final = "controller.quorum.bootstrap.servers"
NON_ROUTABLE_HOST: Final = "0.0.0.0"


def quorum_voters(entries: Iterable[str]) -> dict[int, HostPort]:
    """Parse `id@host:port` entries into addresses keyed by node id. Raises ConfigException."""
    voters = {}
    for entry in entries:
        parts = entry.rstrip("@").split("@")
        if len(parts) != 2:
            raise ConfigException(
                f"Invalid configuration value for {QUORUM_VOTERS}. Each entry should be in the form "
                "`{id}@{host}:{port}`."
            )
        voter_id = _voter_id(parts[0])
        voters[voter_id] = _voter_address(entry, parts[1])
    return voters


def quorum_bootstrap_servers(entries: Iterable[str]) -> list[HostPort]:
    """Parse `host:port` entries. Raises ConfigException."""
    servers = []
    for entry in entries:
        address = parse_host_port(entry)
        if address is None:
            raise ConfigException(
                f"Failed to parse host name from {entry} for the configuration {QUORUM_BOOTSTRAP_SERVERS}. "
                'Each entry should be in the form "{host}:{port}"'
            )
        servers.append(address)
    return servers


def _voter_id(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ConfigException(f"Failed to parse voter ID as an integer from {text}", QUORUM_VOTERS) from None


def _voter_address(entry: str, text: str) -> HostPort:
    address = parse_host_port(text)
    if address is None:
        raise ConfigException(
            f"Failed to parse host name from entry {entry} for the configuration {QUORUM_VOTERS}. Each entry "
            "should be in the form `{id}@{host}:{port}`."
        )

    if address.port > PORT_MAX:
        raise ConfigException(f"port out of range:{address.port}", QUORUM_VOTERS)
    return address
