"""The state of a registry's subjects. Only `apply` changes it, and other threads may read it concurrently."""

from collections.abc import Iterable
from typing import Any

from msgspec import MsgspecError, Struct, json, structs

from ottla.schemas.schema import Version
from ottla.schemas.subjects.config import LEVEL, LEVELS, MODES, Config
from ottla.schemas.subjects.records import LAST_ID_SUBJECT, Record

Place = tuple[str, int]
"""A subject name and a version number."""


class _Key(Struct, frozen=True):
    keytype: str
    subject: str | None = None
    version: int = 0


class _WithId(Struct):
    id: int


class UnknownRecord(Exception):
    """A record is corrupt, or belongs to a feature that this registry doesn't support."""


class State:
    """Every subject's versions, configuration and mode. Methods return copies of any collections."""

    def __init__(self, level: str = "BACKWARD") -> None:
        """Create an empty state, with `level` as the default compatibility level."""
        self.default_config = {LEVEL: level}
        self.configs: dict[str | None, dict[str, Any]] = {}
        """The settings for each subject. Here and in `modes`, the key None holds the global value."""
        self.modes: dict[str | None, str] = {}
        self.last_id = 0
        """The highest id that has ever been assigned."""
        self._subjects: dict[str, dict[int, Version]] = {}
        self._by_id: dict[int | str, dict[Place, Version]] = {}
        """The versions, indexed both by id and by GUID."""
        self._by_referenced: dict[Place, dict[Place, Version]] = {}
        self._spellings: dict[_Key, tuple[bytes, ...]] = {}
        """Every encoding that we have seen for each live record key. A key can have several encodings,
        because registries differ in field order and in `magic`."""

    def subjects(self) -> list[str]:
        """Return the names of all subjects, including soft-deleted ones."""
        return sorted(self._subjects.copy())

    def versions(self, subject: str, *, with_deleted: bool = False) -> list[Version]:
        """Return a subject's versions, oldest first."""
        numbered = sorted(self._subjects.get(subject, {}).copy().items())
        return [version for _, version in numbered if with_deleted or not version.is_deleted]

    def version(self, subject: str, number: int) -> Version | None:
        return self._subjects.get(subject, {}).get(number)

    def versions_with_id(self, id_or_guid: int | str) -> list[Version]:
        return list(self._by_id.get(id_or_guid, {}).copy().values())

    def ambiguous_ids(self) -> list[int]:
        """Return the ids that another registry has assigned to several schemas."""
        ids = (key for key in self._by_id.copy() if isinstance(key, int))
        return sorted(id_ for id_ in ids if len({version.text for version in self.versions_with_id(id_)}) > 1)

    def tombstones(self, tombstone: Record) -> list[Record]:
        """Return a tombstone for each encoding of the key, so that compaction removes all its records."""
        spellings = self._spellings.get(json.decode(tombstone.key, type=_Key), ())
        return [Record(spelling, None) for spelling in spellings] or [tombstone]

    def versions_referring_to(self, version: Version) -> list[Version]:
        return list(self._by_referenced.get((version.subject, version.version), {}).copy().values())

    def stored_config(self, subject: str | None) -> dict[str, Any]:
        """Return a subject's settings, falling back to the global settings."""
        return self.default_config | self.configs.get(None, {}) | self.configs.get(subject, {})

    def config(self, subject: str) -> Config:
        return Config.of(self.stored_config(subject))

    def mode(self, subject: str | None) -> str:
        common = self.modes.get(None, "READWRITE")
        return common if common == "READONLY_OVERRIDE" else self.modes.get(subject, common)

    def apply(self, record: Record) -> None:
        """Apply a record to the state.

        Raises UnknownRecord if the record can't be applied. In that case, the only change to the state is
        that the record's schema id is reserved.
        """
        try:
            key = json.decode(record.key, type=_Key)
            if (key.subject or "").startswith(":."):
                raise UnknownRecord(
                    "It belongs to a context, whose ids could collide with those of other schemas."
                )
            if key.keytype == "SCHEMA":
                self._apply_version(key, record.value)
            elif key.keytype != "NOOP" or key.subject == LAST_ID_SUBJECT:
                self._apply_other(key, record.value and json.decode(record.value, type=dict))
        except (MsgspecError, RecursionError, UnicodeError):
            raise UnknownRecord("It is not in the schema registry format.") from None

        others = tuple(spelling for spelling in self._spellings.get(key, ()) if spelling != record.key)
        spellings = others if record.value is None else (*others, record.key)
        if spellings:
            self._spellings[key] = spellings
        else:
            self._spellings.pop(key, None)

    def _apply_version(self, key: _Key, value: bytes | None) -> None:
        if value is not None:  # reserve the id even if the rest is invalid, as topics may use it
            self.last_id = max(self.last_id, json.decode(value, type=_WithId, strict=False).id)
        new = None if value is None else json.decode(value, type=Version, strict=False)
        if new is not None and (new.subject, new.version) != (key.subject, key.version):
            raise UnknownRecord("Its key and value refer to different versions.")
        if new is not None and not new.guid:
            new = structs.replace(new, guid=new.guid_for(new.text))
        self._replace(self.version(key.subject or "", key.version), new)

    def _apply_other(self, key: _Key, value: Any) -> None:
        versions = self.versions(key.subject or "", with_deleted=True)
        match key.keytype, value:
            case "CONFIG", None:
                self.configs.pop(key.subject, None)
            case "CONFIG", dict() if value.get(LEVEL) in (None, *LEVELS):
                self.configs[key.subject] = {
                    k: v for k, v in value.items() if v is not None and k != "subject"
                }
            case "MODE", None:
                self.modes.pop(key.subject, None)
            case "MODE", {"mode": mode} if mode in MODES:
                self.modes[key.subject] = mode
            case "NOOP", {"id": int(id_)}:
                self.last_id = max(self.last_id, id_)
            case "DELETE_SUBJECT", {"version": int(last)}:
                self._delete(version for version in versions if version.version <= last)
            case "CLEAR_SUBJECT", dict():
                self._delete((version for version in versions if version.is_deleted), is_permanent=True)
            case _, dict():
                raise UnknownRecord("The registry does not recognize its type or value.")

    def _delete(self, versions: Iterable[Version], *, is_permanent: bool = False) -> None:
        for version in versions:
            self._replace(version, None if is_permanent else structs.replace(version, is_deleted=True))

    def _replace(self, old: Version | None, new: Version | None) -> None:
        """Replace a version in every index.

        The new entries are added before the old ones are removed, so that readers never miss the version.
        """
        added = [] if new is None else self._entries(new)
        for index, key, place in added:
            index.setdefault(key, {})[place] = new

        for index, key, place in [] if old is None else self._entries(old):
            if index.get(key, {}).get(place) is old:
                del index[key][place]
                if not index[key]:
                    del index[key]

    def _entries(self, version: Version) -> list[tuple[dict[Any, dict[Any, Any]], Any, Any]]:
        """Return each index that lists a version, with the version's outer and inner keys."""
        place = version.subject, version.version
        return [
            (self._subjects, *place),
            (self._by_id, version.id, place),
            (self._by_id, version.guid, place),
            *(
                (self._by_referenced, (reference.subject, reference.version), place)
                for reference in version.references
            ),
        ]
