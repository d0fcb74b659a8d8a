"""Parse the message definitions in Kafka's jars: names, types, versions, tags and defaults."""

import json
import re
import zipfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tools.messages import versions
from tools.messages.extensions import extended
from tools.messages.names import snake_case
from tools.messages.versions import Versions

JARS = (
    "kafka-clients",
    "kafka-metadata",
    "kafka-raft",
    "kafka-group-coordinator",
    "kafka-transaction-coordinator",
    "kafka-share-coordinator",
    "kafka-storage",
)
_FOLDERS = ("common/message/", "common/metadata/", "message/")
_UNUSED = "RemoteLogSegmentMetadataSnapshotRecord"
"""Apache Kafka no longer writes this record."""
_COMMENT = re.compile(r"^\s*//.*$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class FieldSpec:
    """A field of a struct. `type` is spelled as in Kafka's definitions: `int32`, `[]string`, `Topic`."""

    name: str
    type: str
    versions: Versions
    nullable: Versions
    flexible: Versions
    default: str | None
    ignorable: bool
    tag: int | None

    @property
    def attribute(self) -> str:
        return snake_case(self.name)

    @property
    def element(self) -> str | None:
        """The element type of an array, or None for other types."""
        return self.type[2:] if self.type.startswith("[]") else None


@dataclass(frozen=True, slots=True)
class Structure:
    """A message or a struct inside it, with the versions in which it can occur."""

    name: str
    versions: Versions
    fields: tuple[FieldSpec, ...]


@dataclass(frozen=True, slots=True)
class Definition:
    """A message definition, with its structs.

    `structures[0]` is the message itself, and `family` names the jar that it comes from. `stable` is the same
    as `versions`, but excludes the latest version if Kafka marks that as unstable.
    """

    name: str
    kind: str
    family: str
    key: int | None
    versions: Versions
    stable: Versions
    flexible: Versions
    listeners: tuple[str, ...]
    structures: tuple[Structure, ...]

    @property
    def module(self) -> str:
        return snake_case(self.name)

    def structure(self, name: str) -> Structure:
        return next(structure for structure in self.structures if structure.name == name)


def load(jars: Path) -> list[Definition]:
    """Return all messages that the Kafka release in `jars` supports, sorted by name.

    Raises `FileNotFoundError` if a jar is missing.
    """
    definitions = [definition for jar in JARS for definition in _of_jar(jars, jar)]
    return sorted(definitions, key=lambda definition: definition.name)


def _of_jar(jars: Path, jar: str) -> Iterator[Definition]:
    matches = sorted(jars.glob(f"{jar}-[0-9]*.jar"))
    if not matches:
        raise FileNotFoundError(f"no {jar} in {jars}")

    with zipfile.ZipFile(matches[-1]) as archive:
        for name in archive.namelist():
            if name.startswith(_FOLDERS) and name.endswith(".json"):
                raw = json.loads(_COMMENT.sub("", archive.read(name).decode()))
                if raw["validVersions"] != "none" and raw["name"] != _UNUSED:
                    yield _definition(raw, jar.removeprefix("kafka-"))


def _definition(raw: dict[str, Any], family: str) -> Definition:
    valid = versions.parse(raw["validVersions"])
    flexible = versions.parse(raw["flexibleVersions"]) & valid
    unstable = bool(raw.get("latestVersionUnstable"))
    return Definition(
        name=raw["name"],
        kind=raw["type"],
        family=family,
        key=raw.get("apiKey"),
        versions=valid,
        stable=Versions(valid.low, valid.high - 1) if unstable else valid,
        flexible=flexible,
        listeners=tuple(sorted(raw.get("listeners", ()))),
        structures=tuple(_structures(raw, valid, flexible)),
    )


def _structures(raw: dict[str, Any], valid: Versions, flexible: Versions) -> Iterator[Structure]:
    """Yield the message, then its structs in the order in which fields first refer to them."""
    shared = {struct["name"]: struct for struct in raw.get("commonStructs", ())}
    pending = [(raw["name"], raw["fields"], valid)]
    seen = set()

    while pending:
        name, fields, known = pending.pop(0)
        if name in seen:
            continue
        seen.add(name)

        fields = extended(name, fields)
        parsed = tuple(_field(field, known, flexible) for field in fields)
        yield Structure(name, known, parsed)

        for field, inner in zip(fields, parsed, strict=True):
            struct = field["type"].removeprefix("[]")
            if "fields" in field:
                pending.append((struct, field["fields"], inner.versions))
            elif struct in shared:
                common = shared[struct]
                pending.append((struct, common["fields"], versions.parse(common["versions"]) & valid))


def _field(raw: dict[str, Any], known: Versions, flexible: Versions) -> FieldSpec:
    tagged = versions.parse(raw.get("taggedVersions"))
    present = versions.parse(raw["versions"]) if "versions" in raw else tagged
    if tagged:
        assert tagged == present, f"{raw['name']} is tagged in some of its versions only"

    own_flexible = versions.parse(raw["flexibleVersions"]) if "flexibleVersions" in raw else flexible
    default = raw.get("default")
    return FieldSpec(
        name=raw["name"],
        type=raw["type"],
        versions=present & known,
        nullable=versions.parse(raw.get("nullableVersions")) & known,
        flexible=own_flexible & known,
        default=None if default is None else str(default),
        ignorable=raw.get("ignorable", False) in (True, "true"),
        tag=raw.get("tag"),
    )
