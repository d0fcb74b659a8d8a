"""Implements `kafka-metadata-quorum add-controller` and `remove-controller` (KIP-853)."""

import re
import sys
from collections.abc import Mapping
from pathlib import Path

from ottla.cli.java.exceptions import IllegalArgument, TerseFailure
from ottla.cli.java.uuid import uuid_argument
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import unregister_controller
from ottla.client.core.admin.quorum import VoterEndpoint, add_voter, remove_voter
from ottla.config.host_port import HOST
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.uuid import Uuid, format_uuid
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.node.storage.meta_properties import META_PROPERTIES_FILE, parse_meta_properties

_LISTENER = re.compile(rf"([^,:/]+)://\[?({HOST}?)]?:([0-9]+)").findall
_QUESTION = "Is this a valid controller configuration file?"


class NewController:
    """A controller to add, read from its server.properties and its formatted metadata directory.

    The constructor raises TerseFailure if either of them is incomplete or invalid.
    """

    def __init__(self, properties: Mapping[str, str]) -> None:
        self.id = _node_id(properties)
        self.directory_id = _directory_id(_metadata_directory(properties))
        self.endpoints = _endpoints(properties)

    def __str__(self) -> str:
        listed = ", ".join(map(str, self.endpoints))
        return (
            f"controller {self.id} with directory id {format_uuid(self.directory_id)} and endpoints: {listed}"
        )


async def add(cluster: Cluster, controller: NewController, *, dry_run: bool) -> None:
    if not dry_run:
        await cluster.call(add_voter(controller.id, controller.directory_id, controller.endpoints))
    sys.stdout.write(f"{'DRY RUN of adding' if dry_run else 'Added'} {controller}\n")


async def remove(
    cluster: Cluster, controller_id: int, directory: str, *, dry_run: bool, unregister: bool
) -> None:
    """Remove a voter from the quorum, and also unregister it if `unregister` is true."""
    if controller_id < 0:
        raise TerseFailure(f"Invalid negative --controller-id: {controller_id}")
    try:
        directory_id = uuid_argument(directory)
    except IllegalArgument as error:
        raise TerseFailure(f"Failed to parse --controller-directory-id: {error}") from None

    if not dry_run:
        await _remove_voter(cluster, controller_id, directory_id, unregister=unregister)
    done = "DRY RUN of removing " if dry_run else "Removed "
    sys.stdout.write(
        f"{done}KRaft controller {controller_id} with directory id {format_uuid(directory_id)}\n"
    )

    if unregister:
        if not dry_run:
            await _unregister(cluster, controller_id)
        done = "DRY RUN of unregistering " if dry_run else "Unregistered "
        sys.stdout.write(f"{done}KRaft controller {controller_id}\n")


async def _remove_voter(
    cluster: Cluster, controller_id: int, directory_id: Uuid, *, unregister: bool
) -> None:
    try:
        await cluster.call(remove_voter(controller_id, directory_id))
    except (ApiError, UnsupportedVersion) as error:
        code = error.code if isinstance(error, ApiError) else ErrorCode.UNSUPPORTED_VERSION
        if unregister and code in (ErrorCode.UNSUPPORTED_VERSION, ErrorCode.VOTER_NOT_FOUND):
            raise _not_unregistered("remove KRaft voter", controller_id, error) from None
        raise


async def _unregister(cluster: Cluster, controller_id: int) -> None:
    try:
        await cluster.call(unregister_controller(controller_id))
    except (ApiError, CallTimedOut, UnsupportedVersion) as error:
        raise _not_unregistered("unregister controller", controller_id, error) from None


def _not_unregistered(step: str, controller_id: int, error: Exception) -> TerseFailure:
    return TerseFailure(
        f"Failed to {step} {controller_id}: {error}. To unregister the controller from the cluster, run "
        f"`kafka-cluster.sh unregister-controller --id {controller_id}`."
    )


def _node_id(properties: Mapping[str, str]) -> int:
    if "node.id" not in properties:
        raise TerseFailure(f"node.id not found in configuration file. {_QUESTION}")
    node_id = int(properties["node.id"])
    if node_id < 0:
        raise TerseFailure(f"node.id was negative in configuration file. {_QUESTION}")
    if "controller" not in properties.get("process.roles", ""):
        raise TerseFailure(f"process.roles did not contain 'controller' in configuration file. {_QUESTION}")
    return node_id


def _metadata_directory(properties: Mapping[str, str]) -> Path:
    if "metadata.log.dir" in properties:
        return Path(properties["metadata.log.dir"])
    if "log.dirs" in properties:
        return Path(properties["log.dirs"].strip().partition(",")[0])
    raise TerseFailure(f"Neither metadata.log.dir nor log.dirs were found. {_QUESTION}")


def _directory_id(directory: Path) -> Uuid:
    try:
        meta = parse_meta_properties((directory / META_PROPERTIES_FILE).read_bytes())
    except OSError:
        raise TerseFailure(f"Unable to read meta.properties from {directory}") from None
    if meta.directory_id is None:
        raise TerseFailure(f"No directory id found in {directory}")
    return meta.directory_id


def _endpoints(properties: Mapping[str, str]) -> list[VoterEndpoint]:
    """Return each controller listener's advertised address, falling back to its bind address."""
    if "controller.listener.names" not in properties:
        raise TerseFailure(f"controller.listener.names was not found. {_QUESTION}")

    texts = [properties.get(key, "") for key in ("listeners", "advertised.listeners")]
    addresses = {
        listener.upper(): (host, int(port)) for text in texts for listener, host, port in _LISTENER(text)
    }

    endpoints = []
    for name in properties["controller.listener.names"].upper().split(","):
        if name not in addresses:
            raise TerseFailure(f"Cannot find information about controller listener name: {name}")
        host, port = addresses[name]
        endpoints.append(VoterEndpoint(name, host or "localhost", port))
    return endpoints
