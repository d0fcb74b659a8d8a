"""The records that are stored in the `_schemas` topic.

Our keys must match other registries' keys byte for byte, or compaction wouldn't replace their records.
"""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from msgspec import json, to_builtins

from ottla.schemas.schema import Version

LAST_ID_SUBJECT: Final = "__last_id"
"""The subject of the NOOP record that stores the last id. Other registries ignore this record."""


class Record(NamedTuple):
    """A record in the `_schemas` topic. A record without a value is a tombstone."""

    key: bytes
    value: bytes | None


def version_record(version: Version) -> Record:
    value = {**to_builtins(version), "deleted": version.is_deleted}
    return tombstone(version)._replace(value=json.encode(value))


def tombstone(version: Version) -> Record:
    key = {"keytype": "SCHEMA", "subject": version.subject, "version": version.version, "magic": 1}
    return Record(json.encode(key), None)


def config_record(subject: str | None, config: Mapping[str, Any] | None) -> Record:
    """Return the record that stores a configuration. If `subject` is None, the configuration is global."""
    return _record("CONFIG", subject, config)


def mode_record(subject: str | None, mode: str | None) -> Record:
    return _record("MODE", subject, None if mode is None else {"mode": mode})


def last_id_record(id_: int) -> Record:
    """Return a record that reserves the highest id after a permanent delete.

    The id must not be reused, because records in topics may still refer to it.
    """
    return _record("NOOP", LAST_ID_SUBJECT, {"id": id_})


def _record(keytype: str, subject: str | None, value: Mapping[str, Any] | None) -> Record:
    key = json.encode({"keytype": keytype, "subject": subject, "magic": 0})
    return Record(key, None if value is None else json.encode(value))
