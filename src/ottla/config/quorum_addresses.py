"""Parses the addresses in the controller quorum's configuration (`QuorumConfig`, `Utils.getHost`)."""

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from ottla.config.config_exception import ConfigException

_HOST_PORT: Final = r"(?:[0-9a-zA-Z\-%._]*://)?\[?([0-9a-zA-Z\-%._:]*)]?:([0-9]+)"
_HOST: Final = r"[0-9a-zA-Z\-%._:]*"
QUORUM_VOTERS: Final = "controller.quorum.voters"
QUORUM_BOOTSTRAP_SERVERS: Final = "controller.quorum.bootstrap.servers"
NON_ROUTABLE_HOST: Final = "0.0.0.0"


class HostPort(NamedTuple):
    """An unresolved address."""

    host: str
    port: int


def is_host(text: str) -> bool:
    """Return whether `text` contains only characters that are valid in host names and IP addresses."""
    return re.fullmatch(_HOST, text) is not None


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
        address = re.fullmatch(_HOST_PORT, entry)
        if address is None:
            raise ConfigException(
                f"Failed to parse host name from {entry} for the configuration {QUORUM_BOOTSTRAP_SERVERS}. "
                'Each entry should be in the form "{host}:{port}"'
            )
        servers.append(HostPort(address[1], int(address[2])))
    return servers


def _voter_id(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ConfigException(f"Failed to parse voter ID as an integer from {text}", QUORUM_VOTERS) from None


def _voter_address(entry: str, address: str) -> HostPort:
    parts = re.fullmatch(_HOST_PORT, address)
    if parts is None:
        raise ConfigException(
            f"Failed to parse host name from entry {entry} for the configuration {QUORUM_VOTERS}. Each entry "
            "should be in the form `{id}@{host}:{port}`."
        )

    port = int(parts[2])
    if port > 65_535:
        raise ConfigException(f"port out of range:{port}", QUORUM_VOTERS)
    return HostPort(parts[1], port)
