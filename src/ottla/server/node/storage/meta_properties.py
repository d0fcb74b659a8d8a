"""Reads and writes a log directory's `meta.properties` file (KIP-631, KIP-858).

The file stores the cluster id, the node id and the directory id.
"""

from dataclasses import dataclass

from ottla.config.properties_file import format_properties, parse_properties
from ottla.protocol.uuid import Uuid, format_uuid, parse_uuid

META_PROPERTIES_FILE = "meta.properties"
VERSION_0 = 0
VERSION_1 = 1
"""Version 0 comes from ZooKeeper clusters. It uses `broker.id` instead of `node.id`, and may omit ids."""


class InvalidMetaProperties(Exception):
    """The file is invalid or incomplete. The messages match Kafka's."""


@dataclass(frozen=True, slots=True)
class MetaProperties:
    """The contents of `meta.properties`."""

    version: int = VERSION_1
    cluster_id: str | None = None
    node_id: int | None = None
    directory_id: Uuid | None = None

    def __str__(self) -> str:
        fields = [f"version={self.version}"]
        if self.cluster_id is not None:
            fields.append(f"clusterId={self.cluster_id}")
        if self.node_id is not None:
            fields.append(f"nodeId={self.node_id}")
        if self.directory_id is not None:
            fields.append(f"directoryId={format_uuid(self.directory_id)}")
        return f"MetaProperties({', '.join(fields)})"

    def properties(self) -> dict[str, str]:
        """Return the key-value pairs to store in the file."""
        properties = {"version": str(self.version)}
        if self.cluster_id is not None:
            properties["cluster.id"] = self.cluster_id
        if self.node_id is not None:
            properties[_node_id_key(self.version)] = str(self.node_id)
        if self.directory_id is not None:
            properties["directory.id"] = format_uuid(self.directory_id)
        return properties

    def file_content(self, wall_ms: int) -> bytes:
        return format_properties(self.properties(), wall_ms)


def parse_meta_properties(content: bytes) -> MetaProperties:
    """Parse the file. Raises InvalidMetaProperties."""
    try:
        # Kafka reads this file as Latin-1, and all nodes must read the same cluster id.
        properties = parse_properties(content.decode("latin-1").encode(), META_PROPERTIES_FILE)
    except ValueError as error:
        raise InvalidMetaProperties(str(error)) from error

    version = _version(properties.get("version", "0"))
    key = _node_id_key(version)
    node_id = _number(properties, key) if version == VERSION_1 or key in properties else None
    if version == VERSION_1 and "cluster.id" not in properties:
        raise InvalidMetaProperties("cluster.id was not found.")
    return MetaProperties(version, properties.get("cluster.id"), node_id, _directory_id(properties))


def _node_id_key(version: int) -> str:
    return "broker.id" if version == VERSION_0 else "node.id"


def _version(text: str) -> int:
    try:
        version = int(text.strip())
    except ValueError:
        raise InvalidMetaProperties(f"Invalid meta.properties version string '{text}'") from None
    if version not in (VERSION_0, VERSION_1):
        raise InvalidMetaProperties(f"Unknown meta.properties version number {version}")
    return version


def _number(found: dict[str, str], key: str) -> int:
    if key not in found:
        raise InvalidMetaProperties(f"Failed to find {key}")
    try:
        return int(found[key])
    except ValueError:
        raise InvalidMetaProperties(f"Unable to read {key} as a base-10 number.") from None


def _directory_id(found: dict[str, str]) -> Uuid | None:
    text = found.get("directory.id")
    try:
        return parse_uuid(text) if text is not None else None
    except ValueError as error:
        raise InvalidMetaProperties(f"Unable to read directory.id as a Uuid: {error}") from error
